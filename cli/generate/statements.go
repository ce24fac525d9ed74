package generate

// This file writes the statements that collect the words of a command. They are the same in all languages, and call the methods of a
// class in the language's template:
//
//	token(word)                    adds a word of the syntax
//	key, value, int64, number...   add an input, after checking it
//	count(list)                    adds the length of a list
//	choose(names, required, ...)   checks how many alternatives are given
//	avoid(tokens...)               refuses these as the next word if that is a value, because the server would take it for the token
//	omit(name, after, tokens...)   notes that an optional value without a token is left out, so that no later word takes its place

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A dialect is how a language spells those statements.
type dialect struct {
	indent, step string // of the first statement, and for each level
	call         string // a format for a method and its arguments
	begin        string // a format for the condition that begins a block
	otherwise    string
	end          string // "" if the indentation ends a block
	or           string
	yes, no      string

	field   func(in *input) string             // the expression for an input
	given   func(in *input) string             // whether an optional one is given
	loop    func(in *input) string             // begins the block for each element of a list, which must have one
	element func(in *input, column int) string // of that loop
	name    func(in *input) string             // as the caller writes it
}

type statementWriter struct {
	dialect
	out   strings.Builder
	depth int
}

// statements returns the lines for what follows the name of a command. Each begins with a newline.
func (d dialect) statements(c Command) string {
	w := statementWriter{dialect: d}
	w.sequence(c.layout().parts, true)
	return w.out.String()
}

func (w *statementWriter) line(text string) {
	if text != "" {
		w.out.WriteString("\n" + w.indent + strings.Repeat(w.step, w.depth) + text)
	}
}

func (w *statementWriter) do(method string, args ...string) {
	w.line(fmt.Sprintf(w.call, method, strings.Join(slices.DeleteFunc(args, func(s string) bool { return s == "" }), ", ")))
}

// block writes a line, and then a body that is indented by one more level.
func (w *statementWriter) block(head string, body func()) {
	w.line(head)
	w.depth++
	body()
	w.depth--
}

func (w *statementWriter) avoid(tokens []string) {
	if len(tokens) > 0 {
		w.do("avoid", quotedList(tokens))
	}
}

func (w *statementWriter) add(in *input, column int, expression string) {
	method := "value"
	switch v := in.values[column]; {
	case v.IsKey():
		method = "key"
	case v.Type == "int64", v.Type == "number", v.Type == "double":
		method = v.Type
	}
	w.do(method, quoted(w.name(in)), expression)
}

// sequence writes some parts. last says that nothing follows them in a call.
func (w *statementWriter) sequence(parts []part, last bool) {
	var options []string // the tokens of the adjacent options so far, any of which the server would accept next
	for i, p := range parts {
		switch {
		case p.Token != "":
			w.do("token", quoted(p.Token))
		case isCount(p.Term):
			w.do("count", w.field(parts[i+1].inputs[0]))
		case p.Repeats:
			w.list(p)
		case p.Values != nil:
			for _, in := range p.inputs {
				w.add(in, 0, w.field(in))
			}
		default:
			w.group(p, last && i == len(parts)-1)
		}
		if !isOption(p) {
			continue
		}
		options = append(options, p.Starts...)
		if i == len(parts)-1 && !last || i < len(parts)-1 && !isOption(parts[i+1]) {
			w.avoid(options)
			options = nil
		}
	}
}

func isOption(p part) bool { return p.Optional && p.Starts != nil }

// list writes a list of values, or a repeated option.
func (w *statementWriter) list(p part) {
	in, column := p.inputs[0], 0
	values := func(n int) {
		for range n {
			w.add(in, column, w.element(in, column))
			column++
		}
	}
	if p.Values != nil {
		w.block(w.loop(in), func() {
			w.avoid(p.Stops)
			values(len(p.Values))
		})
		w.line(w.end)
		return
	}
	w.block(fmt.Sprintf(w.begin, w.given(in)), func() {
		w.block(w.loop(in), func() {
			for _, t := range p.Alternatives[0] {
				if t.Token != "" {
					w.do("token", quoted(t.Token))
				}
				values(len(t.Values))
			}
		})
		w.line(w.end)
	})
	w.line(w.end)
}

func (w *statementWriter) group(p part, last bool) {
	var conditions, names []string
	for _, b := range p.branches {
		var given []string
		for _, in := range b.inputs {
			given = append(given, w.given(in))
		}
		conditions, names = append(conditions, strings.Join(given, w.or)), append(names, w.name(b.inputs[0]))
	}
	if len(p.branches) > 1 {
		required := w.yes
		if p.Optional {
			required = w.no
		}
		w.do("choose", quoted(strings.Join(names, ", ")), required, strings.Join(conditions, ", "))
	}
	for i, b := range p.branches {
		w.block(fmt.Sprintf(w.begin, conditions[i]), func() {
			w.avoid(p.Stops)
			w.sequence(b.parts, last)
		})
		if p.Starts == nil && !last {
			w.block(w.otherwise, func() { w.do("omit", quoted(names[i]), strconv.Itoa(p.After), quotedList(p.Stops)) })
		}
		w.line(w.end)
	}
}

// quoted returns a string literal that means the same in all languages, and has no quote inside. s must be UTF-8.
func quoted(s string) string {
	var b strings.Builder
	for _, r := range s {
		if r > 0xffff || r >= ' ' && r <= '~' && r != '"' && r != '\\' {
			b.WriteRune(r)
		} else {
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	return `"` + b.String() + `"`
}

func quotedList(words []string) string { return joinQuoted(words, ", ") }

func joinQuoted(words []string, separator string) string {
	var list []string
	for _, word := range words {
		list = append(list, quoted(word))
	}
	return strings.Join(list, separator)
}
