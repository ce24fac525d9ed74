// Package disclose decides what a diagnostic command may show its client of other users' calls and of callbacks, which run
// with their owner's permissions. It runs on the command loop, and adds nothing to ACL LOG.
package disclose

import (
	"strings"

	"github.com/evald/evald/engine/command"
)

// Redacted stands for what a client may not see.
const Redacted = "(redacted)"

// Permitted reports whether the ACL rules of the client of c allow another call.
func Permitted(c *command.Ctx, spec *command.Spec, args ...[]byte) bool {
	call := *c
	call.Spec, call.Args = spec, args
	if client, ok := c.Client.(interface{ Permitted(*command.Ctx) bool }); ok {
		return client.Permitted(&call)
	}
	return c.Client.Allowed(&call) == nil
}

// Key reports whether the client may read a key.
func Key(c *command.Ctx, key []byte) bool {
	// NoAuth makes the rules check the key alone.
	read := command.Spec{Arity: 2, Flags: command.NoAuth, Keys: command.FirstArg(command.RO | command.Access)}
	return Permitted(c, &read, nil, key)
}

// Others reports whether the client may see the arguments and error messages of other users. These can quote any key, and
// what SLOWLOG GET would show.
func Others(c *command.Ctx) bool {
	slowlog := c.Env.Table.FindDeclared([]byte("slowlog|get"))
	return c.Client.ReadsAllKeys(c) && (slowlog == nil || Permitted(c, slowlog, []byte("slowlog"), []byte("get")))
}

// AllData reports whether the client may read every value, whatever its key and type. Key patterns alone do not say so: a user who
// may only call one function often has the pattern *.
func AllData(c *command.Ctx) bool {
	call := *c
	call.Spec, call.Args = c.Env.Table.FindDeclared([]byte("dump")), [][]byte{[]byte("dump"), nil}
	return call.Spec != nil && c.Client.ReadsAllKeys(&call)
}

// Value reports whether the client may read the value of one key, whatever its type.
func Value(c *command.Ctx, key []byte) bool {
	dump := c.Env.Table.FindDeclared([]byte("dump"))
	return dump != nil && Permitted(c, dump, []byte("dump"), key)
}

// Code returns the first word of an error if that looks like a code, and not like data.
func Code(message string) string {
	const longest = 32
	code, _, _ := strings.Cut(message, " ")
	if code == "" || len(code) > longest || strings.Trim(code, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_") != "" {
		return "ERR"
	}
	return code
}

// Error returns what every client may see of an error message, which may be "".
func Error(message string) string {
	if message == "" {
		return ""
	}
	return Code(message) + " " + Redacted
}
