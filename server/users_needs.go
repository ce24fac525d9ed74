package server

// This file reports to Options.OwnerNeeds which permissions the code of libraries uses. It runs on the event loop.

import "github.com/evald/evald/engine/command"

// reportsNeeds reports whether the permissions that a call needs are wanted.
func (c *conn) reportsNeeds(x *command.Ctx) bool {
	return x.Script != nil && c.s.opts.OwnerNeeds != nil
}

// needs reports ACL rules, if the running code has the permissions of a library's owner.
func (c *conn) needs(rules ...string) {
	if library := c.s.scripts.OwnedLibrary(); library != "" {
		c.s.opts.OwnerNeeds(library, rules)
	}
}
