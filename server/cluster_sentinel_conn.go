package server

// This file has the connection commands of the Sentinel port, and who may run them. It runs on the loop.
//
// The port needs no password, so no command there may reveal or affect keys, users or the clients of the other ports.

import (
	"slices"

	"github.com/evald/evald/command"
)

const errSentinelPause command.Error = "ERR CLIENT PAUSE is not supported on the Sentinel port"

// sentinelConnection declares the connection commands that Redis's Sentinel answers.
func (s *Server) sentinelConnection(t *sentinel) []command.Spec {
	client := onlySpecs(s.client(), "client")
	client[0].Sub = onlySpecs(client[0].Sub, "caching", "getname", "getredir", "help", "id", "info", "kill", "list", "no-evict",
		"pause", "reply", "setinfo", "setname", "tracking", "trackinginfo", "unblock", "unpause")
	for i := range client[0].Sub {
		switch sub := &client[0].Sub[i]; sub.Name {
		case "tracking":
			sub.Do = t.tracked.clientTracking
		case "pause":
			sub.Do = func(*command.Ctx) error { return errSentinelPause }
		case "unpause": // no client of this port is ever paused
			sub.Do = func(x *command.Ctx) error { x.Reply.Status("OK"); return nil }
		}
	}
	acl := s.acl.spec()
	acl.Sub = onlySpecs(acl.Sub, "cat", "genpass", "help", "whoami")
	return slices.Concat(client, command.Family(command.GroupServer, []command.Spec{acl}), command.Docs(),
		onlySpecs(s.connection(), "auth", "hello", "ping", "quit"))
}

func onlySpecs(family []command.Spec, names ...string) []command.Spec {
	return slices.DeleteFunc(family, func(c command.Spec) bool { return !slices.Contains(names, c.Name) })
}

// call runs a command that has come to the port.
func (t *sentinel) call(x *command.Ctx, c *conn, args [][]byte) {
	spec, err := t.table.Resolve(args)
	if err == nil {
		err = command.CheckArity(spec, args)
	}
	if err == nil {
		c.last = spec
		x.DB, x.Client, x.Spec, x.Args, x.Reply, x.Mode = c.db, c, spec, args, &c.out, command.FromClient
		err = t.permit(x, c)
	}
	if err != nil {
		c.out.Error(err.Error())
		return
	}
	all := x.Env.Table
	x.Env.Table = t.table // which COMMAND and ACL CAT describe
	defer func() { x.Env.Table = all }()
	command.Call(x) // it touches no key
	c.forgetCaching(spec)
	c.authed = true
}

// permit applies the user's permissions to CLIENT, COMMAND and ACL. A client that has not logged in may run those that concern only
// its own connection, as on a Sentinel without a password. What finding the leader takes is open to every client.
func (t *sentinel) permit(x *command.Ctx, c *conn) error {
	spec := x.Spec
	switch spec.FullName() {
	case "client|getname", "client|id", "client|setinfo", "client|setname":
		return nil
	}
	family := spec
	if spec.Parent() != nil {
		family = spec.Parent()
	}
	if family.Name != "client" && family.Name != "command" && family.Name != "acl" {
		return nil
	}
	if loggedIn := !c.in.Unauthenticated || c.user.Open(); !loggedIn {
		if spec.Flags&command.Admin != 0 {
			return command.ErrNoAuth
		}
		return nil
	}
	x.Spec = x.Env.Table.FindDeclared([]byte(spec.FullName())) // ACL rules refer to the server's table
	err := c.Allowed(x)
	x.Spec = spec
	return err
}

// sees reports whether c's CLIENT commands may show or affect other, which may be nil.
func (c *conn) sees(other *conn) bool {
	return other != nil && (c.flags&asksSentinel == 0 || other.flags&asksSentinel != 0)
}
