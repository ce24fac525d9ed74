package check

// This file finds functions whose keys the server should enforce, and cannot.

import (
	"slices"

	"github.com/evald/evald/scripting/lua/syntax"
)

func (u *unit) markOwnerCode() {
	u.asOwner = map[syntax.Node]bool{}
	for _, f := range u.functions {
		if f.callback != nil && slices.Contains(f.flags, "run-as-owner") {
			syntax.Walk(f.callback, func(n syntax.Node) bool {
				first := !u.asOwner[n]
				u.asOwner[n] = true
				return first
			})
		}
	}
}

func (u *unit) uncheckedKeys() {
	for _, f := range u.functions {
		if slices.Contains(f.flags, "check-keys") {
			continue
		}
		h, owner := f.header, f.fcall && slices.Contains(f.flags, "run-as-owner")
		if h != nil && !slices.Contains(f.flags, "") && (h.NamesCaller() && !owner || slices.Contains(h.Flags, "check-keys")) {
			u.report(u.lines[h.Line-1], "flag", "the server enforces this header only for a function that is registered with the flag 'check-keys'")
		} else if advice := undeclared(f); owner && advice != "" && mayUseKeys(f.callback) {
			u.report(f.place, "owner-keys", "this function runs as its owner, and a caller can pass any of its own keys in any role: "+advice)
		}
	}
}

// undeclared says what a function needs so that the server can enforce the role of each key, or returns "".
func undeclared(f registered) string {
	switch h := f.header; {
	case h == nil && f.name == "":
		return "its name is computed, so add the flag 'check-keys', and a header with @name and key templates"
	case h != nil && len(h.Problems) > 0:
		return "correct its header"
	case h == nil || len(h.Keys) == 0:
		return "declare each key with a template, such as @key balance=credits:{<tenant>} (string)"
	case len(h.GivenKeys()) > 0:
		return "give the key " + h.GivenKeys()[0].Name + " a template"
	}
	return ""
}

// mayUseKeys reports whether a callback, which is nil if it is unknown, can read its first parameter.
func mayUseKeys(callback *syntax.Function) bool {
	if callback == nil {
		return true
	}
	if len(callback.Params) == 0 {
		return callback.Vararg
	}
	return len(callback.Params[0].Reads) > 0
}
