package cli

// This file lets flags stand anywhere on a command line: evald scripts load lock --addr HOST:PORT. The library takes them
// only before the first argument.

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// flagsFirst moves the flags of a command before its arguments. `evald cli` and `evald debug` are left as they are, as
// redis-cli does: what follows their first argument belongs to the server's command or to the script.
func flagsFirst(commands []*cli.Command, args []string) []string {
	var command *cli.Command
	at := 1
	for ; at < len(args); at++ {
		i := slices.IndexFunc(commands, func(c *cli.Command) bool { return c.HasName(args[at]) })
		if i < 0 {
			break
		}
		command, commands = commands[i], commands[i].Subcommands
	}
	if command != nil && command.Name == "cli" && args[len(args)-1] == "-h" && len(args) == at+1 {
		return append(slices.Clone(args[:at]), "--help") // -h without a host
	}
	if command == nil || command.Name == "cli" || command.Name == "debug" {
		return args
	}
	first, rest := slices.Clone(args[:at]), []string(nil)
	for ; at < len(args); at++ {
		word := args[at]
		if word == "--" {
			rest = append(rest, args[at:]...)
			break
		}
		if len(word) < 2 || word[0] != '-' {
			rest = append(rest, word)
			continue
		}
		first = append(first, word)
		if takesValue(command, word) && at+1 < len(args) {
			at++
			first = append(first, args[at])
		}
		for takesWords(command, word) && at+1 < len(args) && !endsWords(command, args[at+1]) {
			at++
			first[len(first)-1] += wordSeparator + args[at]
		}
	}
	return append(first, rest...)
}

// findFlag returns the flag that a word such as --addr or --addr=HOST:PORT names, or nil.
func findFlag(command *cli.Command, word string) cli.Flag {
	name, _, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
	for _, f := range command.Flags {
		if slices.Contains(f.Names(), name) {
			return f
		}
	}
	return nil
}

// takesValue reports whether the word after a flag is its value.
func takesValue(command *cli.Command, word string) bool {
	f := findFlag(command, word)
	_, alone := f.(*cli.BoolFlag)
	return f != nil && !alone && !strings.Contains(word, "=")
}

// wordLists collects a repeated flag that takes all words up to the next flag, as those of redis-server do.
type wordLists [][]string

// wordSeparator joins those words, because the library gives a flag only one. No argument can contain it.
const wordSeparator = "\x00"

func (l *wordLists) Set(v string) error {
	*l = append(*l, strings.Split(v, wordSeparator))
	return nil
}

func (l *wordLists) String() string { return "" }

func takesWords(command *cli.Command, word string) bool {
	f, ok := findFlag(command, word).(*cli.GenericFlag)
	if ok {
		_, ok = f.Value.(*wordLists)
	}
	return ok
}

// endsWords reports whether a word is a flag, and not a value such as -1.
func endsWords(command *cli.Command, word string) bool {
	return strings.HasPrefix(word, "--") || strings.HasPrefix(word, "-") && findFlag(command, word) != nil
}
