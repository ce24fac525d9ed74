package breaking

// This file compares the commands that libraries add. A command has no header: the syntax of module.command describes its arguments,
// and nothing describes its reply.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
)

// command is what the source tells about a command.
type command struct {
	function
	terms []string // of its syntax and options, after the name; nil for redis.register_command, and if they are computed
}

// readCommands returns the commands by upper-case name, and reports whether the code computes the name of any other.
func readCommands(libs []Library) (commands map[string]*command, computed bool) {
	commands = map[string]*command{}
	for _, lib := range libs {
		tree, err := syntax.Parse(lib.Source, "library")
		if err != nil {
			continue
		}
		syntax.Walk(tree.Main, func(n syntax.Node) bool {
			call, ok := n.(*syntax.Call)
			if !ok || len(call.Args) != 1 {
				return true
			}
			field := declaringField(call.Func)
			if field == "" {
				return true
			}
			declared, flags := registration(call.Args[0], field)
			terms := splitTerms(declared)
			if len(terms) == 0 {
				computed = true
				return true
			}
			c := &command{function: function{name: strings.ToUpper(terms[0]), flags: flags}}
			if options, known := optionTerms(call.Args[0]); field == "syntax" && known {
				c.terms = append(terms[1:], options...)
			}
			commands[c.name] = c
			return true
		})
	}
	return commands, computed
}

// optionTerms returns the terms of the named options in the argument of module.command, and false if they are computed.
func optionTerms(description syntax.Expr) (terms []string, known bool) {
	t, ok := syntax.Follow(description).(*syntax.Table)
	if !ok {
		return nil, false
	}
	for _, f := range t.Fields {
		if f.Key == nil || constant(f.Key) != "options" {
			continue
		}
		groups, ok := syntax.Follow(f.Value).(*syntax.Table)
		if !ok || slices.ContainsFunc(groups.Fields, func(g syntax.Field) bool { return constant(g.Value) == "" }) {
			return nil, false
		}
		for _, group := range groups.Fields {
			terms = append(terms, splitTerms(constant(group.Value))...)
		}
	}
	return terms, true
}

// declaringField returns the field that names the command in a call of callee, or "" if the call adds no command.
func declaringField(callee syntax.Expr) string {
	if path := syntax.Path(callee); path == "redis.register_command" || path == "server.register_command" {
		return "name"
	}
	if index, ok := syntax.Follow(callee).(*syntax.Index); ok && constant(index.Key) == "command" {
		if module, ok := syntax.Follow(index.X).(*syntax.Call); ok && strings.HasSuffix(syntax.Path(module.Func), ".register_module") {
			return "syntax"
		}
	}
	return ""
}

// splitTerms splits a syntax at the spaces outside brackets.
func splitTerms(declared string) (terms []string) {
	depth := 0
	for _, word := range strings.Fields(declared) {
		if depth > 0 {
			terms[len(terms)-1] += " " + word
		} else {
			terms = append(terms, word)
		}
		for _, c := range word {
			switch c {
			case '[', '(', '<':
				depth++
			case ']', ')', '>':
				depth--
			}
		}
	}
	return terms
}

func compareCommands(served, next []Library, mentions func(name string) bool) (changes []string) {
	before, _ := readCommands(served)
	after, computed := readCommands(next)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		old, now := before[name], after[name]
		var found []string
		switch {
		case now != nil:
			found = compareFlags(&old.function, &now.function, "calls from read-only scripts")
			if old.terms != nil && now.terms != nil && !extends(now.terms, old.terms) {
				found = append(found, fmt.Sprintf("the arguments changed from %q to %q", strings.Join(old.terms, " "), strings.Join(now.terms, " ")))
			}
		case computed && mentions(name):
		case computed:
			found = []string{"the command seems to be removed: the new code computes its command names, and does not mention this one"}
		default:
			found = []string{"the command was removed"}
		}
		for _, text := range found {
			changes = append(changes, name+": "+text)
		}
	}
	return changes
}

// extends reports whether now is old with more optional terms. Only one that starts with a keyword may come before an old term.
func extends(now, old []string) bool {
	for _, term := range now {
		switch {
		case len(old) > 0 && term == old[0]:
			old = old[1:]
		case len(term) < 2 || term[0] != '[':
			return false
		case len(old) > 0 && (term[1] < 'A' || term[1] > 'Z'):
			return false
		}
	}
	return len(old) == 0
}
