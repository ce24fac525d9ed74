package server

// The server as the host of its sharding.Shard.

import (
	"fmt"
	"net"
	"slices"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/server/internal/replication"
	"github.com/evald/evald/server/internal/session"
	"github.com/evald/evald/server/internal/sharding"
	"github.com/evald/evald/server/internal/transport"
)

// openShards runs once the keyspace and the configuration exist.
func (s *Server) openShards() {
	clients := &shardClients{ks: s.ks, clients: &s.clients, hub: &s.hub, live: &s.live, member: &s.member, paused: &s.paused, repl: &s.repl,
		router: &s.router, tracked: &s.tracked, waits: &s.waits, ownUnit: s.ownUnit, serveStream: s.serveStream, split: s.closeSentinel}
	shared := &shardShared{config: s.config, acl: &s.acl, clients: &s.clients, member: &s.member, scripts: &s.scripts}
	s.shards.Open(sharding.Host{KS: s.ks, Env: &s.env, Config: s.config, Clock: &s.clock, Log: s.opts.Log, Indexes: &s.indexes,
		Random: s.opts.Random, Mesh: s.opts.Shard, Loop: s.hostLoop(), Store: s.hostStore(), Group: s.hostGroup(), Clients: clients,
		Shared: shared})
	if s.opts.Shard == nil || s.opts.Shard.Options().Replicated {
		s.config.Find("cluster-announce-ip").NoEffect = "only unreplicated shards announce it"
	}
	if s.opts.Shard == nil {
		return
	}
	for name, shared := range s.opts.SharedValues {
		p := s.config.Find(name)
		p.Mode, p.Rewritten = config.Immutable, &shared
	}
}

// joinShards runs after joinCluster, before the store is loaded. An unreplicated shard gets the view of a group of one.
func (s *Server) joinShards() {
	sh := &s.shards
	if !sh.Enabled() {
		return
	}
	o := s.opts.Shard.Options()
	s.member.shards, s.env.Redirect, s.hub.otherShards = sh, sh.Redirect, (&shardPublisher{s: s}).client
	s.env.Split = sh.Distributed
	s.scripts.Distributed, s.scripts.OnFlush, s.acl.Distributed = sh.Distributed, sh.ScriptsFlushed, sh.Distributed
	if !s.member.inCluster() {
		self := o.Node
		self.Alive = true
		s.member.view = &cluster.View{Cluster: o.Group, Self: self.ID, Leader: self.ID, Elected: true, Term: o.Starts,
			Nodes: []cluster.Node{self}}
	}
	s.gc.Share(o.Processes)
	sh.Join(string(respclient.AppendCommand(nil, pubsub.Greeting, s.runID)))
}

// forward lets the leader of another shard run the command, as the client's user.
func (s *Server) forward(c *conn, x *command.Ctx) error {
	if err := c.Refuses(x); err != nil {
		return err
	}
	if x.Spec.Placement == command.OnAllShards {
		s.scatter(c, x)
	} else {
		s.replyLater(c, x, s.shards.Forward(x))
	}
	return nil
}

// runAcrossShards runs a command without keys. If that changes the catalog, its reply waits for the other shards.
func (s *Server) runAcrossShards(c *conn, x *command.Ctx, from output.Mark) {
	call, spec, args := s.shards.Begin(x), x.Spec, x.Args
	s.runUnit(c, x, from)
	answer := c.out.Reply(from)
	if len(answer) == 0 || answer[0] == '-' || c.flags&(closed|closeAfter) != 0 {
		return
	}
	if spread := call.Spread(answer, c.out.Awaited()); spread != nil {
		x.Spec, x.Args, x.Mode = spec, args, command.FromClient
		c.out.TakeBack(from)
		s.commit()
		s.replyLater(c, x, spread)
	}
}

func (s *Server) replyLater(c *conn, x *command.Ctx, work func() ([]byte, error)) {
	silent := c.Replies.Silent()
	_ = s.waits.inBackground(x, func() ([]byte, error) { // fails only in transactions and scripts
		if reply, err := work(); !silent {
			return reply, err
		}
		return nil, nil
	})
}

// replaceLink closes the earlier connections of c's sender, whose messages would now be out of order.
func (l *clients) replaceLink(c *conn) {
	for _, old := range slices.Clone(l.all) {
		if old.peer.forwarded && old.kind == peerLink && old.Name == c.Name && old != c {
			l.close(old)
		}
	}
}

// shardPublisher passes published messages to the other shards. They are the output of an internal client, so that they wait
// for their commit.
type shardPublisher struct {
	transport.None
	s    *Server
	conn *conn
}

func (p *shardPublisher) client() *conn {
	if p.conn == nil {
		p.conn = p.s.newInternalClient("shard-messages", p.s.acl.DefaultUser, p)
	}
	return p.conn
}

func (p *shardPublisher) Send(b []byte) (int, error) {
	p.s.shards.Publish(b)
	return len(b), nil
}

func (p *shardPublisher) Close(bool) { p.conn = nil }

// shardClients implements sharding.Clients, where its methods are described.
type shardClients struct {
	ks      *engine.Keyspace
	clients *clients
	hub     *hub
	live    *liveQueries
	member  *member
	paused  *pauser
	repl    *replication.Replicator
	router  *router
	tracked *tracker
	waits   *waits

	ownUnit     func(func()) bool
	serveStream func(net.Conn, func(*conn) bool)
	split       func()
}

func (h *shardClients) Route(x *command.Ctx) error { return h.router.redirect(x) }
func (h *shardClients) SlotOf(spec *command.Spec, args [][]byte) int {
	return h.router.slotOf(spec, args)
}
func (h *shardClients) SlotOfTransaction(c sharding.Client) int {
	return h.router.slotOfAll(c.(*conn).Tx.Queued)
}
func (h *shardClients) Unpark()           { h.router.unpark() }
func (h *shardClients) Pause(until int64) { h.paused.pause(until, false) }
func (h *shardClients) Unpause()          { h.paused.unpause() }
func (h *shardClients) Paused() (until int64, ended uint64) {
	return h.paused.asked.until, h.paused.ended
}

func (h *shardClients) Moved(client sharding.Client, slot int, to *cluster.Node) error {
	c := client.(*conn)
	if to == nil {
		return h.router.moved(c, slot)
	}
	return command.Error(fmt.Sprintf("MOVED %d %s:%d", slot, h.member.topologyFor(c).HostFor(to), h.member.topologyFor(c).PortFor(to)))
}

func (h *shardClients) Later(x *command.Ctx, work func() ([]byte, error)) error {
	return h.waits.inBackground(x, work)
}

// inBackground blocks the client of x, and replies what work returns on a goroutine of its own.
func (w *waits) inBackground(x *command.Ctx, work func() ([]byte, error)) error {
	return w.later(x, func(done func([]byte, error)) {
		go func() { done(work()) }()
	})
}

// Accept serves a process that speaks as in cluster_proxy_handshake.go.
func (h *shardClients) Accept(nc net.Conn) {
	h.serveStream(nc, func(c *conn) bool {
		c.kind, c.peer.forwarded, c.in.Unauthenticated = newPeer, true, false
		h.clients.add(c)
		return true
	})
}

// SlotsChanged runs on the leader and on followers.
func (h *shardClients) SlotsChanged(gone func(key string) bool) {
	h.repl.EndStream("the shard's slots have changed")
	h.live.slotsChanged(gone)
	if gone == nil {
		return
	}
	for _, c := range h.clients.all {
		if slices.ContainsFunc(c.Watched, func(w *session.Watch) bool { return gone(w.Key[1:]) }) {
			c.Tx.Conflict = true
		}
		if w := c.wait.block; w != nil && slices.ContainsFunc(w.keys, func(name string) bool { return gone(name[1:]) }) {
			h.router.park(c, h.waits.suspend(c))
		}
	}
	h.ownUnit(func() {
		h.ks.SawAll()
		h.tracked.invalidateSlots(gone)
	})
	h.hub.RemoveShardChannels(gone, h.clients.wrote)
}

func (h *shardClients) Split()      { h.split() }
func (h *shardClients) Feeds() bool { return h.repl.Streams() }

// shardShared implements sharding.Shared.
type shardShared struct {
	config  *config.Table
	acl     *accounts
	clients *clients
	member  *member
	scripts **scripting.Runtime // set later
}

func (h *shardShared) SharesParameter(p *config.Parameter) bool { return h.member.sharesWithShards(p) }
func (h *shardShared) FlushScripts()                            { (*h.scripts).FlushScripts() }

func (h *shardShared) DefaultUser() (rules string, inFile bool) {
	return h.acl.DefaultUser.Rules(), h.config.ACLFile != "" || h.acl.InFile("default")
}

func (h *shardShared) LoadACLFile() error { return h.acl.LoadFile() }

func (h *shardShared) Reconcile(ownsCatalog bool) {
	if ownsCatalog {
		deployAsLeader(*h.scripts, h.acl.Log)
	}
	h.acl.Reconcile(ownsCatalog)
}

func (h *shardShared) Updated(full bool) {
	(*h.scripts).Changed()
	if full {
		h.acl.Protect()
	}
}

func (h *shardShared) Admitted() {
	for _, c := range h.clients.all {
		if c.User == h.acl.DefaultUser {
			c.setUser(c.User, c.User.Open() && !h.acl.isProtectedFrom(c))
		}
	}
}

// A conn is a sharding.Client.
var _ sharding.Client = (*conn)(nil)

func (c *conn) Slot() int          { return c.slot }
func (c *conn) SetSlot(slot int)   { c.slot = slot }
func (c *conn) Forwarded() bool    { return c.peer.forwarded }
func (c *conn) HasParts() bool     { return c.peer.merging.parts != nil }
func (c *conn) ReadsReplica() bool { return c.ReadOnly }

func (c *conn) Queued(i int) (*command.Spec, [][]byte) {
	if i >= len(c.Tx.Queued) {
		return nil, nil
	}
	return c.Tx.Queued[i].Spec, c.Tx.Queued[i].Args
}

func (c *conn) Forwarding(args [][]byte) (handshake string, command []byte) {
	return string(respclient.AppendCommand(nil, c.Introduce()...)), respclient.AppendCommand(nil, args...)
}
