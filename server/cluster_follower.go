package server

import "github.com/evald/evald/engine"

// A server of a cluster follows until its node is elected. In every turn it takes the rows that the leader has committed
// into its keyspace. It deletes nothing by itself: the leader's deletions are rows, too.
//
//	         elected, and the keyspace has everything
//	follows -----------------------------------------> leads
//	   ^  ^                                              |
//	   |  |     the lead is lost, all is committed       |
//	   |  +----------------------------------------------+
//	   |                                                 |
//	   |        the lead is lost, something is not       v
//	   +------------------------------------------- ErrReload: a new server loads the keyspace
//
// A leader runs ahead of what is committed. No client has seen that (gate.go), so nobody misses what a reload drops.

// following is the part of member that only this file uses.
type following struct {
	applier *engine.Applier // nil while this node leads
	rest    bool            // the leader has committed more than the keyspace has
	term    uint64          // in which this node has taken the lead
}

// follow takes new rows from the leader, or begins or ends this node's own lead.
func (s *Server) follow() {
	m := &s.member
	if m.store == nil || m.leads && m.view.Elected && m.view.Term == m.term {
		return
	}
	if m.leads && !s.resign() {
		return
	}
	if err := s.takeRows(); err != nil {
		s.ending.err, s.ending.stopped = err, true
		return
	}
	if m.view.Elected && !m.rest && s.clock.MayLead(s.ks, engine.TimeWindow) && m.store.Lead() {
		m.applier, m.term = nil, m.view.Term
		s.setLeads(true)
		if s.shards.Enabled() {
			s.shards.Lead()
		}
		s.opts.Log.Info("this node is now the leader", "why", m.view.Why)
	}
}

// takeRows puts committed rows into the keyspace.
func (s *Server) takeRows() error {
	m := &s.member
	if m.applier == nil {
		m.applier = s.ks.NewApplier()
		m.applier.EndUnit = func() {
			s.scripts.Changed()
			s.endUnit(nil, 0)
		}
	}
	m.applier.Begin()
	rest, err := m.store.Follow(m.applier)
	if end := m.applier.End(); err == nil {
		err = end
	}
	m.rest = rest
	return err
}

// resign ends this node's lead. It returns false if the keyspace must be loaded again.
func (s *Server) resign() bool {
	s.freezer.wait() // a checkpoint must still find out that its turn was not committed
	if s.shards.Enabled() {
		s.shards.Resign()
	}
	if s.ks.TurnTouched() {
		s.commit() // it comes too late: the store will say that not everything was committed
	}
	clean := s.member.store.Resign()
	s.opts.Log.Info("this node is no longer the leader")
	if clean {
		s.acknowledge()
	}
	for _, c := range append([]*conn(nil), s.clients.all...) {
		switch {
		case len(c.holds) > 0: // nobody knows what became of the command
			s.clients.flush(c)
			s.clients.close(c)
		case c.wait != nil && c.wait.anyLead, c.actsFor != 0:
		case c.origin.node != 0 && c.portable() && c.wait != nil:
			s.handBack(c, c.wait.args)
		case c.origin.node != 0 && c.portable():
			s.handBack(c, c.paused)
		case !clean:
		case c.flags&relayed != 0: // the other node takes it to the new leader when it comes back
			c.paused, c.flags = nil, c.flags&^isPaused|closeAfter
			s.clients.wrote(c)
		case c.wait != nil: // it goes on waiting at the new leader
			args := c.wait.args
			s.waits.remove(c)
			s.router.park(c, args)
		}
	}
	s.sendReplies()
	switch {
	case clean:
		s.setLeads(false)
	case s.ending.leaving:
		s.ending.stopped = true
	default:
		s.opts.Log.Warn("reloading the keyspace to discard uncommitted changes")
		s.ending.err, s.ending.stopped = ErrReload, true
	}
	return clean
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
