package acl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
)

// Selector allows commands, keys and channels.
type Selector struct {
	all         bool             // every command is allowed, those added later included
	others      bool             // the rules begin with +@all, which allows the commands that no rule names
	allowed     []uint64         // a bit for each command id
	firstArgs   map[int][]string // by command id: the only first arguments that are allowed
	rules       []string         // command rules, as ACL LIST shows them
	allKeys     bool
	keys        []keyPattern
	allChannels bool
	channels    []string
}

// keyPattern gives access to the keys that match it.
type keyPattern struct {
	access  access
	pattern string
}

type access uint8

const (
	read access = 1 << iota
	write
)

func (sel *Selector) clone() *Selector {
	c := *sel
	c.allowed, c.rules = slices.Clone(sel.allowed), slices.Clone(sel.rules)
	c.keys, c.channels = slices.Clone(sel.keys), slices.Clone(sel.channels)
	c.firstArgs = nil
	for id, list := range sel.firstArgs {
		c.putFirstArgs(id, slices.Clone(list))
	}
	return &c
}

func (sel *Selector) putFirstArgs(id int, list []string) {
	if sel.firstArgs == nil {
		sel.firstArgs = map[int][]string{}
	}
	sel.firstArgs[id] = list
}

// setAll allows or forbids every command.
func (sel *Selector) setAll(on bool) {
	sel.all, sel.others, sel.firstArgs, sel.rules = on, on, nil, nil
	size := len(sel.allowed)
	sel.allowed = sel.allowed[:0]
	sel.grow(size)
}

// set allows or forbids one command.
func (sel *Selector) set(spec *command.Spec, on bool) {
	word, bit := &sel.allowed[spec.ID()/64], uint64(1)<<(spec.ID()%64)
	if on {
		*word |= bit
	} else {
		*word &^= bit
		sel.all = false
	}
	delete(sel.firstArgs, spec.ID())
}

func (sel *Selector) may(spec *command.Spec) bool {
	return sel.allowed[spec.ID()/64]&(1<<(spec.ID()%64)) != 0
}

// grow lengthens allowed to the given number of words.
func (sel *Selector) grow(words int) {
	for len(sel.allowed) < words {
		word := uint64(0)
		if sel.others {
			word = ^word
		}
		sel.allowed = append(sel.allowed, word)
	}
}

// words is the length of Selector.allowed for the commands of a table.
func words(table *command.Table) int { return table.Size()/64 + 1 }

// CommandsAdded lets the rules of every user decide on commands that a function library has added to the table.
func (us Users) CommandsAdded(table *command.Table, added []*command.Spec) {
	for _, u := range us {
		for _, sel := range u.selectors {
			sel.grow(words(table))
			for _, spec := range added {
				sel.decide(spec)
			}
		}
	}
}

// decide applies the selector's rules to a command that was added after they were given.
func (sel *Selector) decide(spec *command.Spec) {
	if sel.all {
		return
	}
	on, firstArgs := sel.others, []string(nil)
	for _, rule := range sel.rules {
		if root := cmp.Or(spec.Parent(), spec); root.OfLibraryModule() && !strings.Contains(root.Name, ".") {
			rule = rule[:1] + strings.TrimPrefix(rule[1:], libraryMark)
		}
		name, arg, hasArg := strings.Cut(rule[1:], "|")
		switch {
		case rule[1:] == spec.FullName(), spec.Parent() != nil && rule[1:] == spec.Parent().Name:
			on, firstArgs = rule[0] == '+', nil
		case name == spec.FullName() && hasArg && len(spec.Sub) == 0 && rule[0] == '-': // it hides a command with subcommands
			on, firstArgs = false, slices.DeleteFunc(firstArgs, func(a string) bool { return a == arg })
		case name == spec.FullName() && hasArg && len(spec.Sub) == 0:
			firstArgs = append(firstArgs, arg)
		case strings.HasPrefix(name, "@") && matchesCategory(spec, strings.TrimPrefix(name[1:], libraryMark), rule[0] == '+'):
			on, firstArgs = rule[0] == '+', nil
		}
	}
	sel.set(spec, on)
	for i := range spec.Sub {
		sel.decide(&spec.Sub[i])
	}
	if firstArgs != nil {
		sel.putFirstArgs(spec.ID(), firstArgs)
	}
}

// matchesCategory reports whether a rule that allows or denies a category applies to a command.
func matchesCategory(spec *command.Spec, category string, allows bool) bool {
	return spec.InCategory(category) || !allows && spec.HidesCategory(category)
}

// MissingCommands returns the user's rules about commands of function libraries that are not there.
func (u *User) MissingCommands(table *command.Table) []string {
	var missing []string
	for _, sel := range u.selectors {
		for _, rule := range sel.rules {
			if isMissing(table, rule[1:]) {
				missing = append(missing, rule)
			}
		}
	}
	return missing
}

// libraryMark precedes, in a rule, the name of a library's category or of its command without a dot. Users are read
// before libraries, and the dot tells a name that may come later from a misspelt one.
const libraryMark = "."

// isMissing reports whether a command rule without its sign names a library's command that is not there.
func isMissing(table *command.Table, rule string) bool {
	name, _, _ := strings.Cut(rule, "|")
	if category, ok := strings.CutPrefix(name, "@"); ok {
		category, marked := strings.CutPrefix(category, libraryMark)
		return marked && !strings.ContainsAny(rule, Space) && !table.HasCategory(category)
	}
	return strings.Contains(name, ".") && table.Lookup([]byte(name)) == nil &&
		table.Lookup([]byte(strings.TrimPrefix(name, libraryMark))) == nil
}
