package prompt

// This file says what may follow the words that a person has typed: as a hint, and as completions.

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/evald/evald/internal/wire/quote"
	"github.com/evald/evald/internal/wire/reply"
)

// assistant answers the line editor.
type assistant struct {
	*guide
	ctx    context.Context
	server func() Server // of the person's connection
}

// typed cuts a line that ends at the cursor into its words and the last one, which is not complete. start is where that
// begins.
func typedWords(line string) (words []string, last string, start int) {
	var open byte
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case open == '"' && c == '\\':
			i++
		case open != 0:
			if c == open {
				open = 0
			}
		case c == '"' || c == '\'':
			open = c
		case quote.IsBlank(c):
			start = i + 1
		}
	}
	last = line[start:]
	if open != 0 {
		last += string(open)
	}
	if list, err := reply.Words(last); err == nil && len(list) == 1 {
		last = list[0]
	}
	_, words, _ = parseLine(line[:start] + " x") // a number before a command is not a word of it
	if len(words) > 0 {
		words = words[:len(words)-1]
	}
	return words, last, start
}

// remaining returns the arguments that may follow the words of a line, the first of which is a command.
func (a *assistant) remaining(words []string) []argument {
	d, n := a.lookup(words)
	if d == nil {
		return nil
	}
	rest := words[n:]
	switch d.name {
	case "EVAL", "EVAL_RO", "EVALSHA", "EVALSHA_RO", "FCALL", "FCALL_RO":
		if len(rest) == 0 {
			return d.args
		}
		p, _ := a.function(rest[0])
		if !strings.HasPrefix(d.name, "FCALL") {
			p.Reply.Values = nil // a script has no header here
		}
		keys, args := callArguments(p)
		return followCall(keys, args, rest[1:])
	}
	args, _ := follow(d.args, rest)
	return args
}

// hint returns what may follow a line.
func (a *assistant) hint(line string) string {
	words, last, _ := typedWords(line)
	if last != "" {
		words = append(words, last)
	}
	if len(words) == 0 {
		return ""
	}
	text := syntax(a.remaining(words))
	if d, n := a.lookup(words); d != nil && len(d.subs) > 0 && n == len(words) {
		text = strings.ToUpper(strings.Join(d.subs, "|"))
	}
	if text != "" && last != "" {
		text = " " + text
	}
	return text
}

// complete returns the words that can stand in place of the last one.
func (a *assistant) complete(line string) (start int, words []string) {
	before, last, start := typedWords(line)
	var keys bool
	words, keys = a.candidates(before, last)
	words = slices.DeleteFunc(words, func(w string) bool {
		return len(w) < len(last) || !strings.EqualFold(w[:len(last)], last)
	})
	command := append(before, last)[0]
	for i, w := range words {
		if command == strings.ToLower(command) && strings.ToUpper(w) == w {
			w = strings.ToLower(w) // as the person types
		}
		words[i] = shellWord(w) + " "
	}
	if keys {
		for _, k := range a.keys(a.ctx, a.server(), last) {
			words = append(words, shellWord(k)) // without a space: there may be longer ones
		}
	}
	return start, words
}

// shellWord quotes a word if it must be.
func shellWord(w string) string {
	special := func(r rune) bool { return r == ' ' || r == '"' || r == '\'' || !unicode.IsPrint(r) }
	if w == "" || !utf8.ValidString(w) || strings.ContainsFunc(w, special) {
		return reply.Quote(w)
	}
	return w
}

// candidates returns the words that may come after others. keys says that a key may come, too.
func (a *assistant) candidates(before []string, last string) (words []string, keys bool) {
	if len(before) == 0 {
		words, _ = a.names()
		return append(words, "HELP", "CLEAR", "CONNECT", "EXIT"), false
	}
	if name := strings.ToLower(before[0]); name == "help" || name == "?" {
		commands, groups := a.names()
		return slices.Concat(commands, groups, a.functionNames(a.ctx, a.server())), false
	}
	d, n := a.lookup(before)
	if d == nil {
		return nil, false
	}
	if n == len(before) && len(d.subs) > 0 {
		for _, sub := range d.subs {
			words = append(words, strings.ToUpper(sub))
		}
		return words, false
	}
	if d.name == "CONFIG GET" || d.name == "CONFIG SET" && len(before)%2 == 0 {
		return a.settings(a.ctx, a.server(), last), false
	}
	if strings.HasPrefix(d.name, "FCALL") {
		switch len(before) {
		case 1:
			return a.functionNames(a.ctx, a.server()), false
		case 2:
			if p, ok := a.function(before[1]); ok && described(p) {
				return []string{strconv.Itoa(len(p.Keys))}, false
			}
		}
	}
	for _, arg := range next(a.remaining(before)) {
		words = append(words, arg.tokens()...)
		keys = keys || arg.isKey()
	}
	return words, keys
}
