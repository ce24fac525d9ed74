package server

// Commands that concern one node (command.NodeLocal) act on the node that the client has dialled, also after its connection has been
// proxied. The leader, which parses that connection, sends such a command back to the follower and passes the reply on. What cannot be
// sent back runs on the leader: a transaction, and MONITOR.
//
// The follower keeps a stand-in for each proxied client, for CLIENT LIST and CLIENT KILL. The client's state changes at the leader, so
// these commands first refresh the stand-ins from there. The loop runs this file.

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/cluster/shard/forward"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server/internal/proxy"
	"github.com/evald/evald/server/internal/transport"
)

// proxied is the transport of a stand-in.
type proxied struct {
	transport.None
	relay       *proxy.Relay[*conn]
	line, flags string // of CLIENT LIST at the leader; "": not known
}

func (p *proxied) Unsent() int { return p.relay.Held() }
func (p *proxied) Close(bool)  { p.relay.End() }

// standIn returns a conn that only describes c. It is not in the registry of clients.
func (c *conn) standIn() *conn {
	p := new(proxied)
	return &conn{Session: c.Session, transport: p, proxied: p, s: c.s, id: c.id, unix: c.unix, remote: c.remote, laddr: c.laddr,
		created: c.created, active: c.active, last: c.last}
}

// countStandIns makes what the relays hold count towards maxmemory-clients. The loop calls it ten times a second.
func (m *member) countStandIns() {
	l := m.clients
	for _, c := range l.standIns {
		l.uncount(c)
	}
	l.standIns = nil
	for _, r := range m.relays.Holding(keepOutput) {
		l.standIns = append(l.standIns, r.Client)
		l.recount(r.Client)
	}
}

// standIns returns those of the clients that other nodes serve, oldest first.
func (m *member) standIns() (list []*conn) {
	for _, r := range m.relays.All() {
		if m.clients.byID[r.Client.id] == nil { // else this node has become the leader
			list = append(list, r.Client)
		}
	}
	slices.SortFunc(list, func(a, b *conn) int { return int(int64(a.id - b.id)) })
	return list
}

// listed returns, in a new slice, all clients of this node. The links between nodes are none: CLIENT KILL would make them lose messages.
func (cc *connectionCommands) listed() []*conn {
	own := slices.DeleteFunc(slices.Clone(cc.clients.all), func(c *conn) bool { return c.peer.actsFor != 0 || !c.kind.isListed() })
	return append(own, cc.member.standIns()...)
}

// routeNodeCommand deals with a NodeLocal command that must not run here and now, and reports whether it has.
func (p *peers) routeNodeCommand(c *conn, x *command.Ctx) bool {
	if c.peer.origin.node != 0 && c.peer.origin.node != p.member.view.Self && !c.WantsLeader {
		return p.returnToOrigin(c, x)
	}
	if c.peer.actsFor != 0 && !p.member.leads && c.confirmation() != nil { // the client must see its own changes, as after CONFIG SET
		p.router.confirm(c, x.Args)
		return true
	}
	if own, shared := p.router.splitParameters(x); own != nil && shared != nil && !p.member.leads {
		p.setOnBoth(c, x, own, shared)
		return true
	}
	refreshed := c.wait.skips(forStandIns)
	lists := x.Spec == p.specs.clientList || x.Spec == p.specs.clientKill
	if lists && x.Mode == command.FromClient && !refreshed && !p.member.leads && p.member.relays.Len() > 0 && p.busy.depth == 0 {
		p.refreshStandIns(c, x.Args)
		return true
	}
	return false
}

// returnToOrigin lets the follower of a proxied client run a command. It returns false if the leader must run it after all.
func (p *peers) returnToOrigin(c *conn, x *command.Ctx) bool {
	switch own, shared := p.router.splitParameters(x); {
	case shared != nil && own == nil, x.Mode != command.FromClient, x.Spec.FullName() == "monitor":
		return false
	case p.busy.depth > 0:
		x.Spec.Usage().Rejected++
		p.reject(c, x.Spec, p.busy.refusal.Error())
		return true
	case c.out.Saw() > p.router.gate.durable: // its earlier writes come first
		p.flow.delay(c, x.Args, forOwnCommit)
		return true
	}
	complete := p.connections.includeOthers(c, x)
	request := respclient.AppendCommand(nil, []byte("FOR"), decimal(c.peer.origin.id))
	request = respclient.AppendCommand(respclient.AppendCommand(request, c.Introduce()...), x.Args...)
	store, node := p.member.store, c.peer.origin.node
	p.replyLater(c, x, func() (answer []byte, err error) {
		nc, err := store.Dial(node)
		if err == nil {
			defer nc.Close()
			answer, err = forward.Exchange(nc, request) // without a deadline: SAVE takes long, and a silent node is noticed
		}
		if err != nil { // the follower has gone, as after SHUTDOWN
			p.inbox.post(func() { p.clients.close(c) })
			return nil, err
		}
		return complete(answer), nil
	})
	return true
}

// actFor gives the connection of a returned command the place of its client, on which DEBUG and protected parameters depend.
func (m *member) actFor(c *conn) {
	for _, r := range m.relays.All() {
		if r.Client.id == c.peer.actsFor {
			c.remote, c.unix = r.Client.remote, r.Client.unix
		}
	}
}

// refreshStandIns postpones a command until the leader has described this node's proxied clients. If it does not, their last known state
// serves.
func (p *peers) refreshStandIns(c *conn, args [][]byte) {
	c.postpone(forStandIns, args)
	view, timeout := p.member.view, p.member.askTimeout()
	go func() {
		answer, _ := p.ask(view, respclient.AppendCommand(nil, []byte("PROXIED"), decimal(view.Self)), timeout)
		values, _ := reply.Parse(answer)
		p.inbox.post(func() {
			if len(values) == 1 {
				p.updateStandIns(values[0].Elems)
			}
			if c.wait.reason == forStandIns {
				c.pass()
			}
		})
	}()
}

// describeProxied replies the origin's ID and the line of CLIENT LIST for each client that a node proxies.
func (p *peers) describeProxied(c *conn, node uint64) {
	list := slices.DeleteFunc(slices.Clone(p.clients.all), func(other *conn) bool { return other.peer.origin.node != node })
	c.out.Writer().Array(2 * len(list))
	for _, other := range list {
		c.out.Writer().Bulk(decimal(other.peer.origin.id))
		c.out.Writer().BulkString(other.describe())
	}
}

func (p *peers) updateStandIns(described []reply.Value) {
	lines := map[string]string{}
	for i := 0; i+1 < len(described); i += 2 {
		lines[described[i].Text] = described[i+1].Text
	}
	for _, c := range p.member.standIns() {
		line := lines[strconv.FormatUint(c.id, 10)]
		c.proxied.line = line
		for field := range strings.FieldsSeq(line) {
			name, value, _ := strings.Cut(field, "=")
			switch n, _ := strconv.Atoi(value); {
			case name == "name":
				c.Name = value
			case name == "lib-name":
				c.LibName = value
			case name == "lib-ver":
				c.LibVer = value
			case name == "flags":
				c.proxied.flags = value
			case name == "user":
				c.User = p.acl.Users[value]
			case name == "idle":
				c.active = p.clock.Uptime - int64(n)*1000
			case name == "db" && n >= 0 && n < p.ks.Databases():
				c.DB = p.ks.DB(n)
			}
		}
	}
}

// killStandIn closes a proxied client. If that has sent the command itself, its reply gets the time to arrive.
func (m *member) killStandIn(c, caller *conn) {
	if caller.peer.actsFor == c.id {
		time.AfterFunc(m.electionTimeout(), c.proxied.relay.End)
	} else {
		c.proxied.relay.End()
	}
}

// setOnBoth runs a follower's CONFIG SET of both kinds of parameters. It checks all values, lets the leader set the shared ones, and then
// sets this node's own.
func (p *peers) setOnBoth(c *conn, x *command.Ctx, own, shared [][]byte) {
	own = cloneArgs(own)
	err := p.configs.check(x)
	if err == nil {
		err = p.askLeaderThen(x, shared, func(answer []byte) []byte {
			if string(answer) != "+OK\r\n" {
				return answer
			}
			p.inbox.post(func() { // its reply is that of the second part
				if c.wait.block != nil {
					p.waits.unblock(c)
					c.postpone(forTurn, own)
				}
			})
			return nil
		})
	}
	if err != nil {
		x.Spec.Usage().Rejected++
		p.reject(c, x.Spec, err.Error())
	}
}

// splitParameters divides a CONFIG SET into one of the parameters that each node has for itself, and one of the others. Each is nil if it
// would be empty. For another command both are.
func (rt *router) splitParameters(x *command.Ctx) (own, shared [][]byte) {
	if x.Spec.FullName() != "config|set" {
		return nil, nil
	}
	for pair := range slices.Chunk(x.Args[2:], 2) {
		part := &shared
		if p := rt.config.Find(strings.ToLower(string(pair[0]))); p != nil && p.PerNode {
			part = &own
		}
		if *part == nil {
			*part = slices.Clone(x.Args[:2])
		}
		*part = append(*part, pair...)
	}
	return own, shared
}
