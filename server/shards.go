package server

// The server as the host of its sharding.Shard.

import (
	"fmt"
	"net"
	"slices"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/command"
	"github.com/evald/evald/internal/feature/output"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/server/internal/session"
	"github.com/evald/evald/server/internal/sharding"
	"github.com/evald/evald/server/internal/transport"
)

// openShards runs once the keyspace and the configuration exist.
func (s *Server) openShards() {
	h := (*shardHost)(s)
	s.shards.Open(sharding.Host{KS: s.ks, Env: &s.env, Config: s.config, Clock: &s.clock, Log: s.opts.Log, Indexes: &s.indexes,
		Random: s.opts.Random, Mesh: s.opts.Shard, Loop: h, Store: h, Group: h, Clients: h, Shared: h})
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
	sh.Join(string(appendCall(nil, []byte(pubsub.Greeting), []byte(s.runID))))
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
	_ = (*shardHost)(s).Later(x, func() ([]byte, error) { // fails only in transactions and scripts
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

// shardHost implements the interfaces of sharding.Host, where its methods are described.
type shardHost Server

func (h *shardHost) server() *Server { return (*Server)(h) }

func (h *shardHost) Unit(f func()) bool    { return h.server().ownUnit(f) }
func (h *shardHost) Units() uint64         { return h.running.units }
func (h *shardHost) Preempted() bool       { return h.preempt.depth > 0 }
func (h *shardHost) Tick()                 { h.server().tick() }
func (h *shardHost) TurnBegan() int64      { return h.turnBegan }
func (h *shardHost) Fail(err error)        { h.ending.err, h.ending.stopped = err, true }
func (h *shardHost) Leaving() bool         { return h.ending.leaving }
func (h *shardHost) Wake()                 { h.server().Wake() }
func (h *shardHost) Post(f func())         { h.inbox.post(f) }
func (h *shardHost) Done() <-chan struct{} { return h.ending.done }

func (h *shardHost) Persistent() bool        { return h.store != nil }
func (h *shardHost) Committed() uint64       { return h.commits.newest }
func (h *shardHost) Durable() uint64         { return h.gate.durable }
func (h *shardHost) Synced(turn uint64) bool { return h.server().slowDisk.synced(turn) }
func (h *shardHost) Frozen() bool            { return h.freezer.active() }
func (h *shardHost) WriteError() error       { return h.disk.err }
func (h *shardHost) UsedMemory() int64       { return h.server().memory.used() }

func (h *shardHost) Commit() {
	if !h.freezer.holdsTurn() {
		h.server().commit()
	}
}

func (h *shardHost) Checkpoint(dir string, done func(error)) {
	h.freezer.checkpoint(h.store.Checkpoint, dir, done)
}

func (h *shardHost) View() *cluster.View                  { return h.member.view }
func (h *shardHost) Leads() bool                          { return h.member.leads }
func (h *shardHost) Fresh() bool                          { return h.member.fresh(h.config.ReplicaMaxLag) }
func (h *shardHost) Transfer(to uint64, done func(error)) { h.server().leadership.transfer(to, done) }
func (h *shardHost) Transferring() bool                   { return h.member.handover != nil }
func (h *shardHost) FailingOver() bool                    { return h.repl.FailingOver() }

func (h *shardHost) CatchUp() func(done func()) {
	store := h.member.store
	if h.member.leads {
		return nil
	}
	return func(done func()) { store.ReadIndex(func(bool) { done() }) }
}

func (h *shardHost) Route(x *command.Ctx) error                   { return h.router.redirect(x) }
func (h *shardHost) SlotOf(spec *command.Spec, args [][]byte) int { return h.router.slotOf(spec, args) }
func (h *shardHost) SlotOfTransaction(c sharding.Client) int {
	return h.router.slotOfAll(c.(*conn).Tx.Queued)
}
func (h *shardHost) Unpark()                             { h.router.unpark() }
func (h *shardHost) Pause(until int64)                   { h.paused.pause(until, false) }
func (h *shardHost) Unpause()                            { h.paused.unpause() }
func (h *shardHost) Paused() (until int64, ended uint64) { return h.paused.asked.until, h.paused.ended }

func (h *shardHost) Moved(client sharding.Client, slot int, to *cluster.Node) error {
	c := client.(*conn)
	if to == nil {
		return h.router.moved(c, slot)
	}
	return command.Error(fmt.Sprintf("MOVED %d %s:%d", slot, h.member.topologyFor(c).HostFor(to), h.member.topologyFor(c).PortFor(to)))
}

func (h *shardHost) Later(x *command.Ctx, work func() ([]byte, error)) error {
	return h.waits.later(x, func(done func([]byte, error)) {
		go func() { done(work()) }()
	})
}

// Accept serves a process that speaks as in cluster_proxy_handshake.go.
func (h *shardHost) Accept(nc net.Conn) {
	h.server().serveStream(nc, func(c *conn) bool {
		c.kind, c.peer.forwarded, c.in.Unauthenticated = newPeer, true, false
		h.clients.add(c)
		return true
	})
}

// SlotsChanged runs on the leader and on followers.
func (h *shardHost) SlotsChanged(gone func(key string) bool) {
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
	h.Unit(func() {
		h.ks.SawAll()
		h.tracked.invalidateSlots(gone)
	})
	h.hub.RemoveShardChannels(gone, h.clients.wrote)
}

func (h *shardHost) Split() {
	if h.sentinel == nil {
		return
	}
	h.opts.Log.Info("Closing the Sentinel port: several shards own slots")
	h.listeners.CloseSentinel()
	for _, c := range slices.Clone(h.clients.all) {
		if c.kind == sentinelClient {
			h.clients.close(c)
		}
	}
	h.sentinel = nil
}

func (h *shardHost) SharesParameter(p *config.Parameter) bool { return h.member.sharesWithShards(p) }
func (h *shardHost) FlushScripts()                            { h.scripts.FlushScripts() }

func (h *shardHost) DefaultUser() (rules string, inFile bool) {
	return h.acl.DefaultUser.Rules(), h.config.ACLFile != "" || h.acl.InFile("default")
}

func (h *shardHost) LoadACLFile() error              { return h.acl.LoadFile() }
func (h *shardHost) ReconcileUsers(ownsCatalog bool) { h.acl.Reconcile(ownsCatalog) }

func (h *shardHost) Updated(full bool) {
	h.scripts.Changed()
	if full {
		h.acl.Protect()
	}
}

func (h *shardHost) Admitted() {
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
	return string(appendCall(nil, c.Introduce()...)), appendCall(nil, args...)
}
