// Package redact finds the arguments of a command that must not be shown.
package redact

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/config"
)

// Text stands for a secret argument wherever commands are shown.
const Text = "(redacted)"

// IsSecret reports whether argument i of a call is a password or a user's name beside it. Everything that
// shows commands must ask here first, as SLOWLOG and MONITOR do. A call with a syntax error can hold a
// password too.
func IsSecret(spec *command.Spec, args [][]byte, i int) bool {
	switch spec.FullName() {
	case "auth":
		return i > 0
	case "hello":
		return i > 1 && followsAuth(args[2:], i-2, 2)
	case "migrate":
		return i > 5 && followsAuth(args[6:], i-6, 1)
	case "acl|setuser":
		return i > 1
	case "config|set":
		return i > 2 && i%2 == 1 && config.IsSecret(string(args[i-1]))
	}
	return false
}

// followsAuth reports whether options[i] is an argument of AUTH, which takes n, or of AUTH2, which takes two.
func followsAuth(options [][]byte, i, n int) bool {
	for k := 0; k < i; k++ {
		switch {
		case command.EqualFold(options[k], "keys"):
			return false
		case command.EqualFold(options[k], "setname"):
			k++
		case command.EqualFold(options[k], "auth2"):
			k += 2
			if i <= k {
				return true
			}
		case command.EqualFold(options[k], "auth"):
			k += n
			if i <= k {
				return true
			}
		}
	}
	return false
}
