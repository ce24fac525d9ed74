package server

// The server as the host of its replication.Replicator. That package describes the methods.

import (
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/replication"
	"github.com/evald/evald/server/internal/transport"
)

func (s *Server) openReplication() {
	clients := &replicationClients{ks: s.ks, acks: &s.acks, acl: &s.acl, clients: &s.clients, hub: &s.hub, monitors: &s.monitors,
		preempt: &s.preempt, pushes: &s.pushes, running: &s.running, waits: &s.waits, newConn: s.newConn}
	loop := &replicationLoop{hostLoop: s.hostLoop(), memory: &s.memory, paused: &s.paused, scripts: &s.scripts}
	s.repl.Open(&replication.Host{Config: s.config, Clock: &s.clock, Log: s.opts.Log, KS: s.ks, Env: &s.env, Certs: s.tls.active,
		Triggers: &s.triggers, RedisVersion: RedisVersion, CodecsWith: Codecs, LayoutsWith: Layouts, InspectModules: InspectModules,
		Loop: loop, Store: s.hostStore(), Group: s.hostGroup(), Clients: clients})
}

// replicationLoop implements replication.Loop.
type replicationLoop struct {
	*hostLoop
	memory  *memoryUse
	paused  *pauser
	scripts **scripting.Runtime // set later
}

func (h *replicationLoop) PauseWrites() (resume func()) { return h.paused.interpose(never) }
func (h *replicationLoop) UsedMemory() int64            { return h.memory.used() }
func (h *replicationLoop) ModuleFiles() []byte          { return (*h.scripts).DumpModuleFiles() }

func (h *replicationLoop) Libraries(medium attribute.Medium) []byte {
	return (*h.scripts).DumpLibraries(medium)
}

// replicationClients implements replication.Clients.
type replicationClients struct {
	ks       *engine.Keyspace
	acks     *replicaAcks
	acl      *accounts
	clients  *clients
	hub      *hub
	monitors *monitors
	preempt  *preemption
	pushes   *outbox
	running  *running
	waits    *waits
	newConn  func() *conn

	primary *conn // runs the commands of a primary
}

func (h *replicationClients) ConnOf(c command.Client) replication.Conn {
	return (*replicaConn)(c.(*conn))
}
func (h *replicationClients) Acknowledged()   { h.acks.serve() }
func (h *replicationClients) Mark() int       { return h.pushes.list.len() }
func (h *replicationClients) Unwind(mark int) { h.pushes.drop(mark) }

func (h *replicationClients) ShowSnapshot(replica replication.Conn) {
	h.monitors.snapshot((*conn)(replica.(*replicaConn)), h.preempt.depth)
}

func (h *replicationClients) UnblockWriters() {
	for _, c := range slices.Clone(h.clients.all) {
		if w := c.wait.block; w != nil && mayWrite(w.spec, w.args) {
			h.waits.fail(w, "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)")
			c.flags |= closeAfter
		}
	}
}

// CollectMessages subscribes a closed connection, whose messages are queued and rolled back like any others, but never sent.
func (h *replicationClients) CollectMessages(on bool) {
	if h.hub.replicas = nil; on {
		h.hub.replicas = &conn{flags: closed, transport: transport.None{}}
	}
}

func (h *replicationClients) EachMessage(visit func(kind string, channel, payload []byte)) {
	for i := range h.pushes.list.len() {
		if m := h.pushes.list.at(i); m.c == h.hub.replicas {
			visit(m.kind, m.channel, m.payload)
		}
	}
}

func (h *replicationClients) BeginReplay(primary string, db int) replication.Conn {
	if h.primary == nil {
		h.primary = h.newConn()
		h.primary.setUser(h.acl.NewDefaultUser(), true) // with all permissions, which SORT BY needs
	}
	h.primary.DB, h.primary.Addr = h.ks.DB(db), primary
	h.running.client, h.running.replyAt = h.primary, output.Mark{}
	return (*replicaConn)(h.primary)
}

func (h *replicationClients) EndReplay() {
	h.running.client = nil
	h.primary.out.Free()
}

// isReplica reports whether the connection's output is a replication stream, in which no reply may appear.
func (c *conn) isReplica() bool { return c.replica != nil && c.replica.Attached() }

// replicaConn implements replication.Conn.
type replicaConn conn

func (c *replicaConn) Client() command.Client         { return (*conn)(c) }
func (c *replicaConn) Addr() string                   { return c.Session.Addr }
func (c *replicaConn) UserName() string               { return c.User.Name }
func (c *replicaConn) DB() *engine.DB                 { return c.Session.DB }
func (c *replicaConn) Replica() **replication.Replica { return &c.replica }
func (c *replicaConn) Protect()                       { c.NoEvict = true }
func (c *replicaConn) LastActive() int64              { return c.active }
func (c *replicaConn) Output() *output.Buffer         { return &c.out }
func (c *replicaConn) Wrote()                         { c.s.clients.wrote((*conn)(c)) }
func (c *replicaConn) Unsent() int                    { return (*conn)(c).unsent() }
func (c *replicaConn) Congested() bool                { return c.flags&wantWrite != 0 }
func (c *replicaConn) Close()                         { c.s.clients.close((*conn)(c)) }
func (c *replicaConn) CloseAfterOutput()              { c.flags |= closeAfter }
func (c *replicaConn) Closed() bool                   { return c.flags&closed != 0 }

func (c *replicaConn) Dedicated() bool {
	return !c.Monitoring && !c.Replies.Silent() && c.Subs.Count() == 0 && c.Tracking == nil
}

func (c *replicaConn) Socket() int {
	if c.unix {
		return -1
	}
	return c.socket.FD()
}
