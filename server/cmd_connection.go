package server

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/internal/info"
)

// connection declares the commands about the caller's own connection, except CLIENT.
func (cc *connectionCommands) connection() []command.Spec {
	const base = command.NoScript | command.Loading | command.Stale | command.Fast
	return command.Family(command.GroupConnection, []command.Spec{
		{Name: "auth", Arity: -2, Since: "1.0.0", Do: cc.acl.auth,
			Flags:      base | command.NoAuth | command.AllowBusy,
			Syntax:     "[username] password",
			Summary:    "Authenticates the connection.",
			Complexity: "O(N) where N is the number of passwords defined for the user"},
		{Name: "echo", Arity: 2, Since: "1.0.0", Do: echo,
			Flags:      command.Loading | command.Stale | command.Fast,
			Syntax:     "message",
			Summary:    "Returns the given string.",
			Complexity: "O(1)"},
		{Name: "hello", Arity: -1, Since: "6.0.0", Do: cc.hello,
			Flags:      base | command.NoAuth | command.AllowBusy,
			Syntax:     "[protover [AUTH username password] [SETNAME clientname] [RAFT]]",
			Summary:    "Handshakes with the Redis server.",
			Complexity: "O(1)"},
		{Name: "ping", Arity: -1, Since: "1.0.0", Do: ping,
			Flags:      command.Fast | command.Subscribed,
			Syntax:     "[message]",
			Summary:    "Returns the server's liveliness response.",
			Complexity: "O(1)",
			Tips:       []string{"request_policy:all_shards", "response_policy:all_succeeded"}},
		{Name: "quit", Arity: -1, Since: "1.0.0", Do: quitCmd,
			Flags:      base | command.NoAuth | command.AllowBusy | command.Subscribed,
			Summary:    "Closes the connection.",
			Complexity: "O(1)"},
		{Name: "reset", Arity: 1, Since: "6.2.0", Do: cc.resetCmd,
			Flags:      base | command.NoAuth | command.AllowBusy | command.Subscribed,
			Summary:    "Resets the connection.",
			Complexity: "O(1)"},
		{Name: "select", Arity: 2, Since: "1.0.0", Do: cc.selectCmd, Replication: command.AlwaysAccepted,
			Flags:      command.Loading | command.Stale | command.Fast,
			Syntax:     "index",
			Summary:    "Changes the selected database.",
			Complexity: "O(1)"},
	})
}

func echo(x *command.Ctx) error {
	x.Reply.Bulk(x.Args[1])
	return nil
}

func ping(x *command.Ctx) error {
	if len(x.Args) > 2 {
		return command.WrongArity(x.Spec.Name)
	}
	c, isConn := x.Client.(*conn)
	if isConn && x.Mode&command.InScript == 0 && c.Subs.Count() > 0 && !c.out.Writer().RESP3 {
		x.Reply.Array(2)
		x.Reply.BulkString("pong")
		if len(x.Args) == 2 {
			x.Reply.Bulk(x.Args[1])
		} else {
			x.Reply.BulkString("")
		}
		return nil
	}
	if len(x.Args) == 2 {
		x.Reply.Bulk(x.Args[1])
	} else {
		x.Reply.Status("PONG")
	}
	return nil
}

func (cc *connectionCommands) selectCmd(x *command.Ctx) error {
	n, err := x.Int(1)
	if err != nil {
		return err
	}
	if n < 0 || n >= int64(cc.ks.Databases()) {
		return command.ErrDBIndex
	}
	x.Client.Select(x, int(n))
	x.Reply.Status("OK")
	return nil
}

func quitCmd(x *command.Ctx) error {
	x.Reply.Status("OK")
	x.Client.(*conn).flags |= closeAfter
	return nil
}

// resetCmd gives the connection the state of a new one.
func (cc *connectionCommands) resetCmd(x *command.Ctx) error {
	c := x.Client.(*conn)
	cc.forget(c)
	c.resetSession()
	x.Reply.Status("RESET")
	return nil
}

func (ac *accounts) auth(x *command.Ctx) error {
	if len(x.Args) > 3 {
		return command.ErrSyntax
	}
	c, name, password := x.Client.(*conn), "default", x.Args[len(x.Args)-1]
	if len(x.Args) == 3 {
		name = string(x.Args[1])
	} else if ac.DefaultUser.NoPass() {
		return ac.loginError(c, "ERR AUTH <password> called without any password configured for the default user. "+
			"Are you sure your configuration is correct?")
	}
	if err := ac.authenticate(c, name, password, x.Mode); err != nil {
		return err
	}
	x.Reply.Status("OK")
	return nil
}

const errWrongPass command.Error = "WRONGPASS invalid username-password pair or user is disabled."

// authenticate makes name the client's user if the password is one of the user's.
func (ac *accounts) authenticate(c *conn, name string, password []byte, mode command.Mode) error {
	ac.KS.DependOn(ac.UserTurn(name))
	u := ac.Users[name]
	if u == nil || !u.Accepts(password) {
		ac.logRefusal(c, mode, acl.Auth, "AUTH", name)
		return ac.loginError(c, errWrongPass)
	}
	c.setUser(u, true)
	if ac.Env.Loading {
		c.Password, c.MustLogIn = string(password), false
	}
	return nil
}

// loginError returns err, or LOADING while a node has not loaded its cluster's users: the same login may succeed then.
func (ac *accounts) loginError(c *conn, err command.Error) error {
	if ac.Env.Loading && ac.member.inCluster() {
		c.MustLogIn = true
		return command.ErrLoading
	}
	return err
}

// hello describes the server. Its options choose the protocol, log the client in and name it.
// HELLO [protover [AUTH username password] [SETNAME clientname] [RAFT]]
func (cc *connectionCommands) hello(x *command.Ctx) error {
	c := x.Client.(*conn)
	proto := int64(x.Reply.Proto())
	if len(x.Args) > 1 {
		n, ok := command.ParseInt(x.Args[1])
		if !ok {
			return command.Error("ERR Protocol version is not an integer or out of range")
		}
		if n != 2 && n != 3 {
			return command.Error("NOPROTO unsupported protocol version")
		}
		proto = n
	}
	var name, password []byte
	var setName *string
	raft := false
	for i := 2; i < len(x.Args); i++ {
		switch {
		case x.Is(i, "auth") && i+2 < len(x.Args):
			name, password = x.Args[i+1], x.Args[i+2]
			i += 2
		case x.Is(i, "setname") && i+1 < len(x.Args):
			text := string(x.Args[i+1])
			if err := checkClientName(text); err != nil {
				return err
			}
			setName = &text
			i++
		case x.Is(i, "raft"):
			raft = true
		default:
			return command.Error("ERR Syntax error in HELLO option '" + string(x.Args[i]) + "'")
		}
	}
	if password != nil {
		if err := cc.acl.authenticate(c, string(name), password, x.Mode); err != nil {
			return err
		}
	}
	if c.Anonymous {
		return command.Error("NOAUTH HELLO must be called with the client already authenticated, otherwise the " +
			"HELLO AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol " +
			"version at the same time")
	}
	if setName != nil {
		c.Name = *setName
	}
	c.RESP3, c.out.Writer().RESP3 = proto == 3, proto == 3
	if raft {
		c.SeesRaft = true
		c.KnowsCluster = cc.member.redirects(c)
	}
	cc.greet(x, c, proto)
	return nil
}

// greet writes the reply to HELLO.
func (cc *connectionCommands) greet(x *command.Ctx, c *conn, proto int64) {
	r, mode := x.Reply, cc.member.modeOf(c)
	split := cc.shards.Enabled() && cc.shards.Distributed()
	switch {
	case c.kind == sentinelClient:
		r.Map(6)
	default:
		r.Map(7 + info.Flag(split) + info.Flag(mode != modeAuto))
	}
	r.BulkString("server")
	r.BulkString("redis")
	r.BulkString("version")
	r.BulkString(reportedVersion(cc.config))
	r.BulkString("proto")
	r.Int(proto)
	r.BulkString("id")
	r.Int(int64(c.id))
	r.BulkString("mode")
	if c.kind == sentinelClient {
		r.BulkString("sentinel")
		r.BulkString("modules")
		r.Array(0)
		return
	}
	if hidesCluster(mode) {
		r.BulkString("standalone")
	} else {
		r.BulkString(cc.member.mode())
	}
	r.BulkString("role")
	if mode == modeStandalone || cc.member.leads && (cc.member.inCluster() || !cc.ks.Linked()) {
		r.BulkString("master")
	} else {
		r.BulkString("replica")
	}
	r.BulkString("modules")
	x.Env.Table.ReplyModules(r)
	if split { // tools learn it here if their user may run neither INFO nor CLUSTER
		r.BulkString("shard")
		r.Int(int64(cc.shards.Network().Self()))
	}
	if mode != modeAuto { // tells our tools to send RAFT
		r.BulkString("client-mode")
		r.BulkString(mode)
	}
}

// checkClientName refuses a name that would break the format of CLIENT LIST.
func checkClientName(name string) error { return checkAttribute(name, "Client names") }

func checkAttribute(text, what string) error {
	for _, b := range []byte(text) {
		if b < '!' || b > '~' {
			return command.Error("ERR " + what + " cannot contain spaces, newlines or special characters.")
		}
	}
	return nil
}
