package server

// The server as the host of its replication.Replicator. That package describes the methods.

import (
	"slices"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/feature/output"
	"github.com/evald/evald/server/internal/replication"
	"github.com/evald/evald/server/internal/transport"
)

// replicationHost adds to the methods that shards use too.
type replicationHost struct {
	*shardHost
	primary *conn // runs the commands of a primary
}

func (s *Server) openReplication() {
	h := &replicationHost{shardHost: (*shardHost)(s)}
	s.repl.Open(&replication.Host{Config: s.config, Clock: &s.clock, Log: s.opts.Log, KS: s.ks, Env: &s.env, Certs: s.tls.active,
		Triggers: &s.triggers, RedisVersion: RedisVersion, Loop: h, Store: h, Group: h, Clients: h})
}

func (h *replicationHost) PauseWrites() (resume func()) { return h.paused.interpose(never) }
func (h *replicationHost) Libraries() []byte            { return h.scripts.DumpLibraries() }

func (h *replicationHost) CommitNow()            { h.server().commit() }
func (h *replicationHost) Freeze() (thaw func()) { return h.freezer.freeze() }
func (h *replicationHost) CommitWaits() bool     { return h.freezer.holdsTurn() }
func (h *replicationHost) FlushAhead() func()    { return flushAhead(h.store) }

func (h *replicationHost) NewestTurn() uint64 {
	if h.gate.enabled && h.ks.TurnTouched() {
		return h.ks.Turn()
	}
	return h.commits.newest
}

func (h *replicationHost) CommitIfLarge() {
	if h.ks.TurnBytes() > turnLimit {
		h.CommitNow()
	}
}

// snapshotStore is a Store that can read its rows as of the turns handed over so far, once these are durable.
type snapshotStore interface {
	ReadCommitted(read func(engine.RowScanner) error) error
}

func (h *replicationHost) RowReader() (func(func(engine.RowScanner) error) error, error) {
	switch store := h.store.(type) {
	case nil:
		return nil, nil
	case rowStore:
		return store.ReadRows, nil
	case snapshotStore:
		return store.ReadCommitted, nil
	}
	return nil, h.store.Sync()
}

func (h *replicationHost) InCluster() bool               { return h.member.inCluster() }
func (h *replicationHost) GoodFollowers() int            { return h.member.goodReplicas() }
func (h *replicationHost) RaftRole(x *command.Ctx) error { return h.member.role(x) }
func (h *replicationHost) RaftInfo(b *strings.Builder)   { h.member.infoReplication(b) }

func (h *replicationHost) Replayable(spec *command.Spec, args [][]byte) error {
	return h.shards.Replayable(spec, args)
}

func (h *replicationHost) ConnOf(c command.Client) replication.Conn { return (*replicaConn)(c.(*conn)) }
func (h *replicationHost) Acknowledged()                            { h.acks.serve() }
func (h *replicationHost) Mark() int                                { return h.pushes.list.len() }
func (h *replicationHost) Unwind(mark int)                          { h.pushes.drop(mark) }

func (h *replicationHost) ShowSnapshot(replica replication.Conn) {
	h.monitors.snapshot((*conn)(replica.(*replicaConn)), h.preempt.depth)
}

func (h *replicationHost) UnblockWriters() {
	for _, c := range slices.Clone(h.clients.all) {
		if w := c.wait.block; w != nil && mayWrite(w.spec, w.args) {
			h.waits.fail(w, "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)")
			c.flags |= closeAfter
		}
	}
}

// CollectMessages subscribes a closed connection, whose messages are queued and rolled back like any others, but never sent.
func (h *replicationHost) CollectMessages(on bool) {
	if h.hub.replicas = nil; on {
		h.hub.replicas = &conn{flags: closed, transport: transport.None{}}
	}
}

func (h *replicationHost) EachMessage(visit func(kind string, channel, payload []byte)) {
	for i := range h.pushes.list.len() {
		if m := h.pushes.list.at(i); m.c == h.hub.replicas {
			visit(m.kind, m.channel, m.payload)
		}
	}
}

func (h *replicationHost) BeginReplay(primary string, db int) replication.Conn {
	if h.primary == nil {
		h.primary = h.server().newConn()
		h.primary.setUser(h.acl.NewDefaultUser(), true) // with all permissions, which SORT BY needs
	}
	h.primary.DB, h.primary.Addr = h.ks.DB(db), primary
	h.running.client, h.running.replyAt = h.primary, output.Mark{}
	return (*replicaConn)(h.primary)
}

func (h *replicationHost) EndReplay() {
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
