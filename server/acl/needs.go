package acl

// This file derives rules from calls, for evald test --permissions.

import (
	"strings"

	"github.com/evald/evald/engine/command"
)

// RulesFor returns rules that allow a call, and the same call with similar keys and channels.
func RulesFor(spec *command.Spec, args [][]byte) []string {
	var rules []string
	if spec.Flags&command.NoAuth == 0 { // others need no rule, such as the nameless command that stands for setting a timer
		rules = append(rules, "+"+spec.FullName())
	}
	refs, _ := spec.KeyRefs(nil, args)
	for _, ref := range refs {
		if ref.Use&command.NotKey == 0 {
			rules = append(rules, "~"+PatternFor(string(args[ref.Arg]), false))
		}
	}
	if i := new(Selector).deniedChannel(spec, args); i > 0 { // a script cannot subscribe, so there is at most one
		rules = append(rules, "&"+PatternFor(string(args[i]), false))
	}
	return rules
}

// PatternFor returns a pattern for a name, or for all names with a prefix. What follows the first colon or brace is taken to vary, or
// else what begins with the first digit. The pattern is printable, and has no space, quote or parenthesis.
func PatternFor(name string, isPrefix bool) string {
	if i := strings.IndexAny(name, ":{"); i >= 0 {
		name, isPrefix = name[:i+1], true
	} else if i := strings.IndexAny(name, "0123456789"); i >= 0 {
		name, isPrefix = name[:i], true
	}
	var pattern []byte
	for _, b := range []byte(name) {
		switch {
		case b <= ' ' || b > '~' || strings.IndexByte(`'"()`, b) >= 0:
			pattern = append(pattern, '?')
		case strings.IndexByte(`*?[\`, b) >= 0:
			pattern = append(pattern, '\\', b)
		default:
			pattern = append(pattern, b)
		}
	}
	if isPrefix {
		pattern = append(pattern, '*')
	}
	return string(pattern)
}
