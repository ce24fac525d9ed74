package server

import (
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/help"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/session"
	"github.com/evald/evald/server/internal/sharding"
)

// connectionCommands has CLIENT, and the commands about the caller's own connection.
type connectionCommands struct {
	config  *config.Table
	clock   *clock.Clock
	ks      *engine.Keyspace
	acl     *accounts
	clients *clients
	member  *member
	paused  *pauser
	shards  *sharding.Shard
	tracked *tracker
	waits   *waits
	forget  func(c *conn)
}

// client declares CLIENT.
func (cc *connectionCommands) client() []command.Spec {
	const base = command.NoScript | command.Loading | command.Stale
	const admin = base | command.Admin
	return command.Family(command.GroupConnection, []command.Spec{
		{Name: "client", Arity: -2, Since: "2.4.0",
			Summary:    "A container for client connection commands.",
			Complexity: "Depends on subcommand.",
			Sub: []command.Spec{
				{Name: "caching", Arity: 3, Since: "6.0.0", Do: clientCaching,
					Flags:      base,
					Syntax:     "<YES | NO>",
					Summary:    "Instructs the server whether to track the keys in the next request.",
					Complexity: "O(1)"},
				{Name: "getname", Arity: 2, Since: "2.6.9", Do: clientGetName,
					Flags:      base,
					Summary:    "Returns the name of the connection.",
					Complexity: "O(1)"},
				{Name: "getredir", Arity: 2, Since: "6.0.0", Do: clientGetRedir,
					Flags: base,
					Summary: "Returns the client ID to which the connection's tracking notifications are " +
						"redirected.",
					Complexity: "O(1)"},
				{Name: "id", Arity: 2, Since: "5.0.0", Do: clientID,
					Flags:      base | command.LeaderOnly,
					Summary:    "Returns the unique client ID of the connection.",
					Complexity: "O(1)"},
				{Name: "info", Arity: 2, Since: "6.2.0", Do: clientInfo,
					Flags:      base,
					Summary:    "Returns information about the connection.",
					Complexity: "O(1)",
					Tips:       []string{"nondeterministic_output"}},
				{Name: "kill", Arity: -3, Since: "2.4.0", Do: cc.clientKill,
					Flags:      admin | command.NodeLocal,
					Syntax:     "<ip:port | " + clientFilterSyntax() + ">",
					Summary:    "Terminates open connections.",
					Complexity: "O(N) where N is the number of client connections"},
				{Name: "list", Arity: -2, Since: "2.4.0", Do: cc.clientList,
					Flags:      admin | command.NodeLocal,
					Syntax:     clientFilterSyntax(),
					Summary:    "Lists open connections.",
					Complexity: "O(N) where N is the number of client connections",
					Tips:       []string{"nondeterministic_output"}},
				{Name: "no-evict", Arity: 3, Since: "7.0.0", Do: clientNoEvict,
					Flags:      admin,
					Syntax:     "<ON | OFF>",
					Summary:    "Sets the client eviction mode of the connection.",
					Complexity: "O(1)"},
				{Name: "capa", Arity: -3, Since: "8.0.0", Do: clientCapa,
					Flags:      base | command.AllowBusy,
					Syntax:     "capability [capability ...]",
					Summary:    "Announces what the client can handle.",
					Complexity: "O(1)"},
				{Name: "triggers", Arity: 3, Since: "extension", Do: clientTriggers,
					Flags:      base | command.Admin | command.NoMulti | command.LeaderOnly,
					Syntax:     "<ON | OFF>",
					Summary:    "Controls whether the connection's writes fire triggers.",
					Complexity: "O(1)"},
				{Name: "no-touch", Arity: 3, Since: "7.2.0", Do: clientNoTouch,
					Flags:  base,
					Syntax: "<ON | OFF>",
					Summary: "Controls whether commands sent by the client affect the LRU/LFU of accessed " +
						"keys.",
					Complexity: "O(1)"},
				{Name: "pause", Arity: -3, Since: "3.0.0", Do: cc.paused.clientPause,
					Flags:      admin | command.NodeLocal,
					Syntax:     "timeout [WRITE | ALL]",
					Summary:    "Suspends commands processing.",
					Complexity: "O(1)"},
				{Name: "reply", Arity: 3, Since: "3.2.0", Do: clientReply,
					Flags:      base | command.LeaderOnly,
					Syntax:     "<ON | OFF | SKIP>",
					Summary:    "Instructs the server whether to reply to commands.",
					Complexity: "O(1)"},
				{Name: "setinfo", Arity: 4, Since: "7.2.0", Do: clientSetInfo,
					Flags:      base,
					Syntax:     "<LIB-NAME libname | LIB-VER libver>",
					Summary:    "Sets information specific to the client or connection.",
					Complexity: "O(1)"},
				{Name: "setname", Arity: 3, Since: "2.6.9", Do: clientSetName,
					Flags:      base,
					Syntax:     "connection-name",
					Summary:    "Sets the connection name.",
					Complexity: "O(1)"},
				{Name: "tracking", Arity: -3, Since: "6.0.0", Do: cc.tracked.clientTracking,
					Flags: base | command.LeaderOnly,
					Syntax: "<ON | OFF> [REDIRECT client-id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] " +
						"[OPTIN] [OPTOUT] [NOLOOP]",
					Summary:    "Controls server-assisted client-side caching for the connection.",
					Complexity: "O(1). Some options may introduce additional complexity."},
				{Name: "trackinginfo", Arity: 2, Since: "6.2.0", Do: clientTrackingInfo,
					Flags: base,
					Summary: "Returns information about server-assisted client-side caching for the " +
						"connection.",
					Complexity: "O(1)"},
				{Name: "unblock", Arity: -3, Since: "5.0.0", Do: cc.waits.clientUnblock,
					Flags:      admin | command.LeaderOnly,
					Syntax:     "client-id [TIMEOUT | ERROR]",
					Summary:    "Unblocks a client blocked by a blocking command from a different connection.",
					Complexity: "O(log N) where N is the number of client connections"},
				{Name: "unpause", Arity: 2, Since: "6.2.0", Do: cc.paused.clientUnpause,
					Flags:      admin | command.NodeLocal,
					Summary:    "Resumes processing commands from paused clients.",
					Complexity: "O(N) Where N is the number of paused clients"},
				help.Spec("client", "5.0.0", clientHelp...),
			}},
	})
}

var clientHelp = strings.Split(`CACHING (YES|NO)
    Enable/disable tracking of the keys for next command in OPTIN/OPTOUT modes.
GETREDIR
    Return the client ID we are redirecting to when tracking is enabled.
GETNAME
    Return the name of the current connection.
ID
    Return the ID of the current connection.
INFO
    Return information about the current client connection.
KILL <ip:port>
    Kill connection made from <ip:port>.
KILL <option> <value> [<option> <value> [...]]
    Kill connections. Options are:
    * ADDR (<ip:port>|<unixsocket>:0)
      Kill connections made from the specified address
    * LADDR (<ip:port>|<unixsocket>:0)
      Kill connections made to specified local address
    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)
      Kill connections by type.
    * USER <username>
      Kill connections authenticated by <username>.
    * SKIPME (YES|NO)
      Skip killing current connection (default: yes).
    * ID <client-id>
      Kill connections by client id.
    * MAXAGE <maxage>
      Kill connections older than the specified age.
LIST [options ...]
    Return information about client connections. Options:
    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)
      Return clients of specified type.
UNPAUSE
    Stop the current client pause, resuming traffic.
PAUSE <timeout> [WRITE|ALL]
    Suspend all, or just write, clients for <timeout> milliseconds.
REPLY (ON|OFF|SKIP)
    Control the replies sent to the current connection.
SETNAME <name>
    Assign the name <name> to the current connection.
SETINFO <option> <value>
    Set client meta attr. Options are:
    * LIB-NAME: the client lib name.
    * LIB-VER: the client lib version.
UNBLOCK <clientid> [TIMEOUT|ERROR]
    Unblock the specified blocked client.
TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]]
         [OPTIN] [OPTOUT] [NOLOOP]
    Control server assisted client side caching.
TRACKINGINFO
    Report tracking status for the current connection.
NO-EVICT (ON|OFF)
    Protect current client connection from eviction.
NO-TOUCH (ON|OFF)
    Will not touch LRU/LFU stats when this mode is on.`, "\n")

func clientID(x *command.Ctx) error {
	x.Reply.Int(int64(x.Client.ID()))
	return nil
}

func clientInfo(x *command.Ctx) error {
	x.Reply.Verbatim("txt", x.Client.(*conn).describe()+"\n")
	return nil
}

func clientGetName(x *command.Ctx) error {
	if name := x.Client.(*conn).Name; name != "" {
		x.Reply.BulkString(name)
	} else {
		x.Reply.Nil()
	}
	return nil
}

func clientSetName(x *command.Ctx) error {
	name := string(x.Args[2])
	if err := checkClientName(name); err != nil {
		return err
	}
	x.Client.(*conn).Name = name
	x.Reply.Status("OK")
	return nil
}

func clientSetInfo(x *command.Ctx) error {
	c, value := x.Client.(*conn), string(x.Args[3])
	switch {
	case x.Is(2, "lib-name"):
		if err := checkAttribute(value, "lib-name"); err != nil {
			return err
		}
		c.LibName = value
	case x.Is(2, "lib-ver"):
		if err := checkAttribute(value, "lib-ver"); err != nil {
			return err
		}
		c.LibVer = value
	case x.Is(2, "traceparent"): // an extension
		if value != "" && !isTraceparent(value) {
			return errTraceparent
		}
		c.Trace = value
	default:
		return command.Error("ERR Unrecognized option '" + string(x.Args[2]) + "'")
	}
	x.Reply.Status("OK")
	return nil
}

func parseClass(b []byte) (class int, err error) {
	switch strings.ToLower(string(b)) {
	case "normal":
		return config.ClassNormal, nil
	case "slave", "replica":
		return config.ClassReplica, nil
	case "pubsub":
		return config.ClassPubSub, nil
	case "master", "primary":
		return config.Classes, nil // no client here is a master
	}
	return 0, command.Error("ERR Unknown client type '" + string(b) + "'")
}

// clientList replies a line per client. CLIENT LIST [filter value ...]
func (cc *connectionCommands) clientList(x *command.Ctx) error {
	f, err := cc.parseClientFilter(x, false)
	if err != nil {
		return err
	}
	x.Reply.Verbatim("txt", describeAll(f.apply(cc.listed())))
	return nil
}

func describeAll(list []*conn) string {
	var b strings.Builder
	for _, c := range list {
		b.WriteString(c.describe())
		b.WriteByte('\n')
	}
	return b.String()
}

const errNoSuchClient command.Error = "ERR No such client"

// clientKill closes connections. CLIENT KILL addr | filter value ...
func (cc *connectionCommands) clientKill(x *command.Ctx) error {
	me := x.Client.(*conn)
	if len(x.Args) == 3 {
		for _, c := range cc.listed() {
			if me.sees(c) && c.Addr == string(x.Args[2]) {
				cc.clients.kill(c, me)
				x.Reply.Status("OK")
				return nil
			}
		}
		return errNoSuchClient
	}
	f, err := cc.parseClientFilter(x, true)
	if err != nil {
		return err
	}
	list := f.apply(cc.listed())
	for _, c := range list {
		cc.clients.kill(c, me)
	}
	x.Reply.Int(int64(len(list)))
	return nil
}

func setMode(x *command.Ctx, mode *bool) error {
	switch {
	case x.Is(2, "on"):
		*mode = true
	case x.Is(2, "off"):
		*mode = false
	default:
		return command.ErrSyntax
	}
	x.Reply.Status("OK")
	return nil
}

func clientNoEvict(x *command.Ctx) error { return setMode(x, &x.Client.(*conn).NoEvict) }

// clientCapa notes Valkey's one capability, for the CAPA filter only. It allows REDIRECT errors, which evald never sends.
// The capability "leader" is evald's: the leader then runs a proxied client's NodeLocal commands itself.
func clientCapa(x *command.Ctx) error {
	for i := 2; i < len(x.Args); i++ {
		if x.Is(i, "redirect") {
			x.Client.(*conn).Redirects = true
		} else if x.Is(i, "leader") {
			c := x.Client.(*conn)
			c.WantsLeader = c.peer.origin.node != 0
		}
	}
	x.Reply.Status("OK")
	return nil
}

func clientNoTouch(x *command.Ctx) error { return setMode(x, &x.Client.(*conn).NoTouch) }

func (p *pauser) clientPause(x *command.Ctx) error {
	all := true
	if len(x.Args) == 4 {
		switch {
		case x.Is(3, "write"):
			all = false
		case x.Is(3, "all"):
		default:
			return command.Error("ERR CLIENT PAUSE mode must be WRITE or ALL")
		}
	} else if len(x.Args) > 4 {
		return command.SubcommandSyntax(x)
	}
	n, ok := command.ParseInt(x.Args[2])
	if !ok || n > 1<<62 {
		return command.Error("ERR timeout is not an integer or out of range")
	}
	if n < 0 {
		return command.Error("ERR timeout is negative")
	}
	p.pause(p.clock.Uptime+n, all)
	x.Reply.Status("OK")
	return nil
}

func (p *pauser) clientUnpause(x *command.Ctx) error {
	p.unpause()
	x.Reply.Status("OK")
	return nil
}

// clientReply turns replies on, off, or off for the next command. OFF and SKIP get no reply themselves.
func clientReply(x *command.Ctx) error {
	c := x.Client.(*conn)
	switch {
	case x.Is(2, "on"):
		c.Replies = 0
		x.Reply.Status("OK")
	case x.Is(2, "off"):
		c.Replies |= session.RepliesOff
	case x.Is(2, "skip"):
		if c.Replies&session.RepliesOff == 0 {
			c.Replies |= session.SkipNext
		}
	default:
		return command.ErrSyntax
	}
	return nil
}

// dropReply removes the command's reply, which begins at from, if CLIENT REPLY has turned it off. It
// keeps the confirmations of subscriptions.
func dropReply(c *conn, from output.Mark) {
	spec := c.last
	confirms := spec != nil && spec.Parent() == nil && spec.Flags&command.PubSub != 0 && spec.Flags&command.NoScript != 0
	if c.Replies.Silent() && !confirms && c.out.Grew(from) {
		c.out.Mute(from)
	}
	c.Replies = c.Replies.Advance()
}

// clientUnblock ends the wait of a blocked client. CLIENT UNBLOCK id [TIMEOUT | ERROR]
func (t *waits) clientUnblock(x *command.Ctx) error {
	fail := false
	if len(x.Args) > 4 {
		return command.SubcommandSyntax(x)
	}
	if len(x.Args) == 4 {
		switch {
		case x.Is(3, "timeout"):
		case x.Is(3, "error"):
			fail = true
		default:
			return command.Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
		}
	}
	id, err := x.Int(2)
	if err != nil {
		return err
	}
	c := t.clients.byID[uint64(id)]
	if !x.Client.(*conn).sees(c) || c.wait.block == nil {
		x.Reply.Int(0)
		return nil
	}
	if fail {
		t.fail(c.wait.block, "UNBLOCKED client unblocked via CLIENT UNBLOCK")
	} else {
		t.timeOut(c.wait.block)
	}
	x.Reply.Int(1)
	return nil
}
