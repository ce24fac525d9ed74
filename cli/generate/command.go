package generate

// This file turns the syntax of a module's command into the named inputs of a typed call.

import (
	"slices"
	"strconv"
	"strings"
	"text/template"
	"unicode/utf8"

	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripts"
)

// Command is a command of a module.
type Command struct {
	// Pattern has what its header says. Client sets the name, from which the identifiers of the call are made.
	scripts.Pattern
	Words              []string // its name, and that of a subcommand
	Terms              []scripting.Term
	ReadOnly, Blocking bool

	syntax string // for comments
}

// NewCommand describes a command of module.command. header may be nil. Its keys and arguments only explain those of the syntax.
func NewCommand(registered scripting.RegisteredCommand, header *scripts.Header) Command {
	c := Command{Words: strings.Split(registered.Name, "|"), Terms: registered.Terms,
		ReadOnly: slices.Contains(registered.Flags, "no-writes"), Blocking: slices.Contains(registered.Flags, "blocking")}
	if header != nil {
		c.Pattern = header.Pattern
	}
	if c.Purpose == "" {
		c.Purpose = strings.ToValidUTF8(registered.Summary, "\ufffd")
	}
	c.syntax = strings.TrimSpace(strings.Join(c.Words, " ") + " " + scripting.FormatTerms(c.Terms))
	return c
}

// Obstacle returns why no client can be written for the command, or "".
func (c Command) Obstacle() string {
	if !utf8.ValidString(c.syntax) {
		return "its syntax has a word that is not UTF-8"
	}
	return ""
}

// Syntax returns the command in the notation of module.command.
func (c Command) Syntax() string { return c.syntax }

// Typed reports whether a header declares the reply.
func (c Command) Typed() bool { return len(c.Reply.Values) > 0 }

// Pairs reports whether the reply is declared as rows of two values, which is how a map reads.
func (c Command) Pairs() bool { return len(c.Reply.Values) == 2 && c.Reply.Values[0].Group != "" }

// Mode says how the senders of all languages treat a call: "read", "blocking" for a write that is sent once and has no call id,
// "idempotent" for one that is resent without an id, or "write".
func (c Command) Mode() string {
	switch {
	case c.ReadOnly:
		return "read"
	case c.Idempotent:
		return "idempotent"
	case c.Blocking:
		return "blocking"
	}
	return "write"
}

// result returns the header without its keys and arguments, for the code that functions and commands share.
func (c Command) result() scripts.Pattern {
	p := c.Pattern
	p.Keys, p.Args = nil, nil
	return p
}

// calls returns the headers of a library's functions and commands.
func (l Library) calls() []scripts.Pattern {
	list := slices.Clone(l.Functions)
	for _, c := range l.Commands {
		list = append(list, c.result())
	}
	return list
}

// nameCommands returns a copy of libs whose commands have names: RING.PUSH becomes ring_push. A name gives way to all that functions
// have, so that a library with both ring_push and RING.PUSH keeps its client.
func (n naming) nameCommands(libs []Library) []Library {
	taken := map[[2]string]bool{} // by library for a method, and by "" at the top level
	identifiers := func(lib Library, f scripts.Pattern) [][2]string {
		list := [][2]string{{lib.Name, n.method(f.Name)}}
		for _, name := range n.function(f) {
			list = append(list, [2]string{"", name})
		}
		return list
	}
	take := func(ids ...[2]string) {
		for _, id := range ids {
			taken[id] = true
		}
	}
	for _, lib := range libs {
		for _, name := range n.library(lib.Name) {
			take([2]string{"", name})
		}
		take([2]string{lib.Name, n.method("command")}, [2]string{lib.Name, n.method("with_prefix")})
		for _, f := range lib.Functions {
			take(identifiers(lib, f)...)
			take([2]string{lib.Name, n.method("watch_" + f.Name)})
		}
	}
	libs = slices.Clone(libs)
	for i, lib := range libs {
		libs[i].Commands = slices.Clone(lib.Commands)
		for j, c := range lib.Commands {
			name := strings.NewReplacer(".", "_", "-", "_").Replace(strings.ToLower(strings.Join(c.Words, "_")))
			for ; ; name += "_command" {
				libs[i].Commands[j].Name, c.Name = name, name
				ids := identifiers(lib, c.result())
				for _, top := range n.command(c) {
					ids = append(ids, [2]string{"", top})
				}
				if !slices.ContainsFunc(ids, func(id [2]string) bool { return taken[id] }) {
					take(ids...)
					break
				}
			}
		}
	}
	return libs
}

// commandFuncs returns the template functions for commands that are the same in all languages.
func commandFuncs(libs []Library, d dialect) template.FuncMap {
	return template.FuncMap{
		"commands":   func() bool { return slices.ContainsFunc(libs, func(l Library) bool { return len(l.Commands) > 0 }) },
		"calls":      Library.calls,
		"result":     Command.result,
		"inputs":     func(c Command) []*input { return c.layout().inputs },
		"statements": d.statements,
		"quoted":     quotedList,
	}
}

// An input is one named argument of a typed call: a flag, a value, a list of values, or a list of rows.
type input struct {
	name     string
	values   []scripting.TermValue // none for a flag, and several for rows
	list     bool
	optional bool
	text     string // for a comment
}

// A part is a term of the syntax with the inputs that give its words.
type part struct {
	scripting.Term
	inputs   []*input // of values: one for each, or one for their list. Of a repeated option: one for its list
	branches []branch // of another group
}

// A branch is one alternative of a group. A call has it if any of its inputs is given.
type branch struct {
	parts  []part
	inputs []*input
}

// A layout has the inputs of a command, in the order of its syntax.
type layout struct {
	parts  []part
	inputs []*input
	taken  map[string]bool   // names, without what the languages drop or change in them
	texts  map[string]string // of the header's keys and arguments
}

// layout names the inputs as a callback gets its options by name: a value has its own name, and a token without values is a flag.
// Rows are named after their values, as in field_value. A name that would be taken gets a number.
func (c Command) layout() *layout {
	l := &layout{taken: map[string]bool{}, texts: map[string]string{}}
	for _, p := range slices.Concat(c.Keys, c.Args) {
		l.texts[p.Name] = p.Text
	}
	l.parts = l.sequence(c.Terms, false)
	for _, values := range []bool{true, false} { // the values keep their names
		for _, in := range l.inputs {
			if (len(in.values) == 1) == values {
				in.name = freeName(l.taken, in.name)
			}
		}
	}
	return l
}

// freeName returns an identifier that differs in every language from those in taken, and adds it.
func freeName(taken map[string]bool, name string) string {
	name = strings.ReplaceAll(name, "-", "_")
	letters := func(s string) string { return strings.ToLower(strings.ReplaceAll(s, "_", "")) }
	free := name
	for n := 2; taken[letters(free)]; n++ {
		free = name + "_" + strconv.Itoa(n)
	}
	taken[letters(free)] = true
	return free
}

// columns returns the names of the values in a row.
func (in *input) columns() (names []string) {
	taken := map[string]bool{}
	for _, v := range in.values {
		names = append(names, freeName(taken, v.Name))
	}
	return names
}

func (l *layout) add(values []scripting.TermValue, list, optional bool) *input {
	var names []string
	for _, v := range values {
		names = append(names, v.Name)
	}
	in := &input{name: strings.Join(names, "_"), values: values, list: list, optional: optional}
	in.text = l.texts[in.name]
	l.inputs = append(l.inputs, in)
	return in
}

func (l *layout) sequence(terms []scripting.Term, optional bool) (parts []part) {
	for _, t := range terms {
		p := part{Term: t}
		switch {
		case isCount(t):
		case t.Repeats && t.Values != nil:
			p.inputs = []*input{l.add(t.Values, true, optional)}
		case t.Repeats:
			var values []scripting.TermValue
			for _, inner := range t.Alternatives[0] {
				values = append(values, inner.Values...)
			}
			p.inputs = []*input{l.add(values, true, true)}
		default:
			for i := range t.Values {
				p.inputs = append(p.inputs, l.add(t.Values[i:i+1], false, optional))
			}
			for _, alternative := range t.Alternatives {
				p.branches = append(p.branches, l.branch(alternative))
			}
		}
		parts = append(parts, p)
	}
	return parts
}

// branch gives an alternative a flag if a call can have its token without any other input.
func (l *layout) branch(terms []scripting.Term) branch {
	first := len(l.inputs)
	token := slices.IndexFunc(terms, func(t scripting.Term) bool { return t.Token != "" })
	if token >= 0 && !slices.ContainsFunc(terms, func(t scripting.Term) bool { return t.Token == "" && !t.Optional }) {
		flag := l.add(nil, false, true)
		flag.name = strings.ToLower(terms[token].Token)
		flag.text = l.texts[flag.name]
	}
	parts := l.sequence(terms, true)
	return branch{parts, slices.Clone(l.inputs[first:])}
}

func isCount(t scripting.Term) bool { return len(t.Values) == 1 && t.Values[0].Type == "count" }
