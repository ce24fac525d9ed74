package check

// This file finds functions that need the flag check-keys.

import (
	"slices"

	"github.com/evald/evald/scripting/lua/syntax"
)

func (u *unit) uncheckedKeys() {
	for _, f := range u.functions {
		if slices.Contains(f.flags, "check-keys") {
			continue
		}
		computed := slices.Contains(f.flags, "")
		switch h := f.header; {
		case h != nil && !computed && (h.NamesCaller() || slices.Contains(h.Flags, "check-keys")):
			u.report(u.lines[h.Line-1], "flag", "the server enforces this header only for a function that is registered with the flag 'check-keys'")
		case f.fcall && !computed && slices.Contains(f.flags, "run-as-owner") && mayUseKeys(f.callback):
			u.report(f.place, "owner-keys", "this function runs as its owner, and a caller can pass any of its own keys in any role: "+
				"add key templates and the flag 'check-keys'")
		}
	}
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
