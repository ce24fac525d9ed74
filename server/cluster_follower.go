package server

// A server's Raft role. A follower applies committed entries to its keyspace in every turn. It expires and evicts nothing: the leader's
// deletions are entries too.
//
//	           elected, and has applied the whole log
//	follower ------------------------------------------> leader
//	   ^                                                   | steps down
//	   +<------ everything is committed -------------------+
//	   +<------ repair: read the uncommitted rows back ----+
//	   +<------ reload: a new server loads the keyspace ---+  if a repair is not possible
//
// A leader's keyspace is ahead of the commit index. No client has seen that (gate.go). What else remembers it ends with the leadership:
//
//   - a client that has written or read it, also without a reply or in a command that now blocks, is closed
//   - subscribers are closed, because the events of writes that may yet commit are lost (cluster_subscribers.go)
//   - libraries that keep state in Lua are loaded again
//   - live queries, the stream to Redis replicas and slot moves end (setLeads, sharding.Shard.Resign)
//   - users, parameters, scripts, indexes, call ids, jobs, WATCH and client tracking follow the repaired rows, as on any follower
//
// Statistics, the slow log and MONITOR still show the discarded commands.

import (
	"errors"
	"slices"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/server/internal/output"
)

// following is the part of member that only this file uses.
type following struct {
	applier *engine.Applier // nil on the leader
	rest    bool            // more committed entries are waiting to be applied
	term    uint64          // in which this node became the leader

	applied  uint64 // the newest log entry whose unit has ended
	applying bool   // the keyspace events of that unit are being published
}

// A repairStore is a ClusterStore that can undo uncommitted turns.
type repairStore interface {
	// Repair is called after a Resign that was not clean, between Begin and End of a. From then on those turns count as durable, and Follow
	// continues with the next committed entry. After an error the keyspace must be loaded again.
	Repair(a *engine.Applier) error
}

// updateRole applies committed entries, becomes the leader, or steps down.
func (s *Server) updateRole() {
	m := &s.member
	if m.store == nil || m.leads && m.view.Elected && m.view.Term == m.term {
		return
	}
	if m.leads {
		if s.stepDown(); s.ending.stopped {
			return
		}
	}
	if err := s.apply(s.follow); err != nil {
		s.ending.err, s.ending.stopped = err, true
		return
	}
	if m.view.Elected && !m.rest && s.group.MayLead() && s.clock.MayLead(s.ks, engine.TimeWindow) && m.store.Lead() {
		s.becomeLeader()
	}
}

// apply runs f as one unit of a follower.
func (s *Server) apply(f func(*engine.Applier) error) error {
	m := &s.member
	if m.applier == nil {
		m.applier = s.ks.NewApplier()
		m.applier.EndUnit = func() {
			s.scripts.Changed()
			m.applying = true
			s.endUnit(nil, output.Mark{})
			m.applying = false
		}
	}
	m.applier.Begin()
	err := f(m.applier)
	if end := m.applier.End(); err == nil {
		err = end
	}
	if s.group.indexed != nil {
		m.applied = s.group.indexed.Applied()
	}
	return err
}

func (s *Server) becomeLeader() {
	m := &s.member
	m.applier, m.term = nil, m.view.Term
	s.setLeads(true)
	s.group.lead()
	if s.shards.Enabled() {
		s.shards.Lead()
	} else {
		s.ownUnit(func() {
			deployAsLeader(s.scripts, s.opts.Log)
			s.acl.Reconcile(true)
		})
	}
	s.opts.Log.Info("this node is now the leader", "why", m.view.Why)
}

// stepDown makes the leader a follower, or stops the server.
func (s *Server) stepDown() {
	s.freezer.wait() // a checkpoint must still find out that its turn was not committed
	if s.shards.Enabled() {
		s.shards.Resign()
	}
	if s.ks.TurnTouched() {
		s.commit() // too late to be proposed, but the store must know its rows
	}
	clean := s.member.store.Resign()
	s.opts.Log.Info("this node is no longer the leader")
	if clean {
		s.acknowledge()
	}
	s.group.resign(clean)
	for _, c := range slices.Clone(s.clients.all) {
		s.releaseClient(c)
	}
	s.sendReplies()
	s.scripts.ForgetState() // also after a clean step-down, which may have rolled back a preempted function
	switch {
	case clean:
		s.commits.newest = s.gate.durable // the turns after it have no rows, and their reads will never be confirmed
		s.setLeads(false)
	case s.ending.leaving:
		s.ending.stopped = true
	default:
		if err := s.repair(); err != nil {
			s.opts.Log.Warn("reloading the keyspace to discard uncommitted changes", "why", err)
			s.ending.err, s.ending.stopped = ErrReload, true
		}
	}
}

// releaseClient lets a client of a leader that steps down continue elsewhere, or closes it.
func (s *Server) releaseClient(c *conn) {
	switch {
	case c.out.Saw() > s.gate.durable: // the outcome of its command is unknown
		s.clients.flush(c)
		s.clients.close(c)
	case c.wait.rule().survivesStepDown, c.peer.actsFor != 0:
	case c.kind.isPeer(): // a link, or its session has not arrived yet
	case c.peer.origin.node != 0 && c.portable():
		s.peers.handBack(c, s.waits.suspend(c))
	case c.kind == relayedClient: // its follower takes it to the new leader when it reconnects
		c.dismiss()
	case c.wait.block != nil: // it continues to wait at the new leader
		s.router.park(c, s.waits.suspend(c))
	}
}

// repair discards the uncommitted changes, and makes the server a follower. It serves no client meanwhile.
func (s *Server) repair() error {
	store, ok := s.member.store.(repairStore)
	if !ok {
		return errors.ErrUnsupported
	}
	began := time.Now()
	s.setLeads(false)
	if err := s.apply(store.Repair); err != nil {
		return err
	}
	s.acknowledge()
	s.opts.Log.Info("discarded uncommitted changes", "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// aboveLimit reports whether a follower's data take clearly more than maxmemory. It does not evict: its data are those of the
// leader, which take a little more or less memory there.
func (m *member) aboveLimit() bool {
	limit := int64(m.config.MaxMemory)
	return m.store != nil && !m.leads && limit > 0 && m.ks.UsedMemory() > limit+limit/20
}

// memoryWarnings is the least time, in ms, between two log lines about a follower that is above its limit.
const memoryWarnings = 60_000

// watchLimit warns of the evictions that begin if this node leads.
func (m *member) watchLimit() {
	if m.aboveLimit() && m.memoryWarning.Due(m.clock.Uptime, memoryWarnings) {
		m.log.Warn("The data exceeds this node's maxmemory. As leader it would refuse writes or evict keys, according to "+
			"maxmemory-policy. Use the same maxmemory on every node",
			"data", m.ks.UsedMemory(), "maxmemory", m.config.MaxMemory)
	}
}
