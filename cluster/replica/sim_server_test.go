package replica

import (
	"errors"
	"math/rand/v2"
	"time"

	"go.etcd.io/raft/v3"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/tests/testutil/enginetest"
)

// This file is the server above a simulated replica: the loop with its turns, on a real keyspace.

// request is a client's request at a server. One of the functions is called, or none if the process stands still for ever.
type request struct {
	op     *operation
	reply  func(version, saw int)
	refuse func() // not run
	close  func() // the client will never know
}

// held is a reply that waits for a turn.
type held struct {
	request
	turn         uint64
	version, saw int
}

type simServer struct {
	p       *process
	rng     *rand.Rand
	ks      *engine.Keyspace // nil: it is not loaded yet
	applier *engine.Applier  // nil while this server leads
	noise   *enginetest.Workload
	feed    feed
	clock   clock.Clock
	shown   []shownTime // replies of TIME that wait for a turn
	heard   int64       // for the bug entryIsNow
	woken   bool
	queue   []request
	held    []held
	wrote   [groups]uint64 // last turn that wrote a group
}

// clientDB is the database of the clients' keys. Those before it have the noise of enginetest.Workload.
const clientDB = enginetest.Databases

func newSimServer(p *process) *simServer {
	return &simServer{p: p, rng: rand.New(rand.NewPCG(p.w.rng.Uint64(), 1))}
}

// load makes the keyspace from the tables.
func (s *simServer) load() {
	ks := engine.New(engine.Options{Databases: clientDB + 1, Random: s.rng.Uint64})
	enginetest.LowLimits(&ks.Limits)
	ks.OpenGate() // it hashes keys with a seed of its own, so it would not give the same run twice
	if err := s.p.m.tables.rows.Load(ks); err != nil {
		s.p.w.violation("machine %d cannot load its tables: %v", s.p.m.number, err)
	}
	s.noise = enginetest.NewWorkload(ks, s.rng.Uint64())
	s.noise.MaxUnits, s.noise.MaxOps, s.noise.KeepOthers = 1, 3, true
	s.ks, s.applier = ks, ks.NewApplier()
	s.feed.index = s.p.m.tables.rows.index
	s.startClock()
	s.p.core.setLastApplied(s.feed.index)
}

// wake makes the loop run a turn soon.
func (s *simServer) wake() {
	if !s.woken && s.ks != nil {
		s.woken = true
		s.p.after(s.p.w.between(time.Microsecond, 100*time.Microsecond), s.turn)
	}
}

func (s *simServer) ask(r request) {
	if s.ks == nil {
		r.refuse() // LOADING
		return
	}
	s.queue = append(s.queue, r)
	s.wake()
}

// leads reports whether this server may write.
func (s *simServer) leads() bool { return s.applier == nil }

func (s *simServer) turn() {
	if s != s.p.server || !s.takeRole() {
		return
	}
	if to := s.p.core.preferredLeader(); to != 0 {
		s.p.core.transfer(to, func(error) {})
	}
	s.tick()
	began := s.p.m.now()
	var reads []held
	for _, r := range s.queue {
		if !s.leads() {
			s.passOn(r)
			continue
		}
		if h := s.run(r); r.op.write {
			s.held = append(s.held, h)
		} else {
			reads = append(reads, h)
		}
	}
	s.queue = s.queue[:0]
	if !s.leads() {
		s.p.pump() // it may have questions for the leader
		s.woken = false
		return
	}
	if !s.p.w.quiet && !s.p.w.reading && s.rng.IntN(20) == 0 {
		s.noise.Now = 0 // only the clock moves the time
		s.noise.Turn()
	}
	s.showTime(len(reads) > 0)
	end := func() {
		s.commit(reads, began)
		s.acknowledge()
		s.woken = false
	}
	if s.rng.IntN(20) > 0 {
		end()
		return
	}
	if s.rng.IntN(10) == 0 && !s.p.w.healthy {
		s.p.m.stop(s.p.w.between(0, time.Second), false)
	}
	s.p.after(s.p.w.between(0, 20*time.Millisecond), func() { // a long turn
		end()
		s.wake()
	})
}

// passOn answers a client that has come to a follower: MOVED, or a read as with cluster-reads quorum. The leader says then how much
// the keyspace must have.
func (s *simServer) passOn(r request) {
	if r.op.write || s.rng.IntN(2) == 0 {
		r.refuse()
		return
	}
	s.p.core.readIndex(s.p.m.now(), func(ok bool) {
		switch {
		case !ok || s != s.p.server:
			r.refuse()
		case s.leads():
			s.ask(r) // it leads now, and its keyspace may be ahead of what is committed
		default:
			version, saw, err := readGroup(s.ks.DB(clientDB), r.op.group)
			if err != nil {
				s.p.w.violation("machine %d follows: %v", s.p.m.number, err)
			}
			r.reply(version, saw)
		}
	})
}

// takeRole follows, and takes or gives up the lead. It returns false if this server has to make room for a new one.
func (s *simServer) takeRole() bool {
	c := s.p.core
	elected := c.offersLead()
	if s.leads() && !elected {
		clean, followed := c.stepDown()
		s.p.w.note("machine %d: the server has lost the lead, clean: %v", s.p.m.number, clean)
		s.feed.index, s.applier = followed, s.ks.NewApplier()
		if !clean && !s.repair() {
			s.close()
			s.p.begin()
			return false
		}
		s.clock.SetLeads(false)
		s.closeHeld()
	}
	if s.leads() {
		return true
	}
	if !s.follow() {
		s.p.w.note("machine %d: the server must load its keyspace anew", s.p.m.number)
		s.close()
		s.p.begin()
		return false
	}
	if s.p.w.bug == leadsTooEarly && c.state == raft.StateLeader {
		elected, c.lead.term, c.lead.lastApplied, s.applier = true, c.term, s.feed.index, nil
		return true
	}
	if elected && s.mayLead() && c.becomeLeader(s.feed.index) {
		s.p.w.note("machine %d: the server leads from entry %d on", s.p.m.number, s.feed.index)
		s.applier = nil
		s.clock.SetLeads(true)
		s.p.w.checkResumed(s)
	}
	return true
}

// repair discards the uncommitted turns. It returns false if the keyspace must be loaded again.
func (s *simServer) repair() bool {
	u, rows := s.p.core.takeUncommitted(), &s.p.m.tables.rows
	if s.p.w.bug == forgottenBatch {
		u.entries = nil
	}
	d, err := u.divergence(s.p.log, rows.index)
	if rows.index < u.lastApplied || err != nil {
		return false
	}
	s.applier.Begin()
	if err := errors.Join(s.applier.Repair(d, rows.Scan), s.applier.End(), errors.Join(s.ks.Check()...)); err != nil {
		s.p.w.violation("machine %d: repair the keyspace: %v", s.p.m.number, err)
	}
	s.p.w.note("machine %d: the keyspace is repaired to entry %d", s.p.m.number, rows.index)
	s.feed, s.wrote = feed{}, [groups]uint64{}
	s.feed.index = rows.index
	s.p.core.repaired(rows.index)
	s.p.w.compare(s)
	return true
}

// follow gives committed entries to the keyspace. It returns false if the log lacks some that the keyspace needs.
func (s *simServer) follow() bool {
	c, log, from := s.p.core, s.p.log, s.feed.index
	if from >= c.readable {
		return true
	}
	s.applier.Begin()
	to := engine.PatchWriter(s.applier)
	if s.p.w.bug == skippedElement {
		to = lossy{to, s.p.w}
	}
	_, err := s.feed.next(log, c.readable, to)
	if errors.Is(err, ErrBehind) {
		return false
	}
	if err = errors.Join(err, s.applier.End()); err != nil {
		s.p.w.violation("machine %d: apply entries %d to %d to the keyspace: %v", s.p.m.number, from+1, c.readable, err)
	}
	c.setLastApplied(s.feed.index)
	if at := s.applier.Time(); at != 0 && (s.heard == 0 || at*1000-s.p.m.now() > s.heard) {
		s.heard = at*1000 - s.p.m.now()
	}
	s.p.w.compare(s)
	s.peek()
	return true
}

// peek looks for half scripts.
func (s *simServer) peek() {
	for g := range groups {
		if _, _, err := readGroup(s.ks.DB(clientDB), g); err != nil {
			s.p.w.violation("machine %d follows: %v", s.p.m.number, err)
		}
	}
}

// run runs a client's script.
func (s *simServer) run(r request) held {
	h, db := held{request: r}, s.ks.DB(clientDB)
	s.ks.Begin(false)
	if r.op.write {
		filling := 0
		if s.rng.IntN(20) == 0 {
			filling = s.rng.IntN(20 << 10)
		}
		if c := s.p.w.simCluster; c.largeWrite > 0 {
			filling, c.largeWrite = c.largeWrite, 0
		}
		h.version = writeGroup(db, r.op, filling)
		s.wrote[r.op.group] = s.ks.Turn()
	} else {
		var err error
		if h.version, h.saw, err = readGroup(db, r.op.group); err != nil {
			s.p.w.violation("machine %d: %v", s.p.m.number, err)
		}
	}
	h.turn = s.wrote[r.op.group]
	s.ks.End()
	return h
}

// commit hands over what the turn has changed. Replies to reads may leave at once if the replica holds a lease
// now, not only when the turn began.
func (s *simServer) commit(reads []held, began int64) {
	now := s.p.m.now()
	if s.p.w.bug == leaseByOldClock {
		now = began
	}
	lease := s.p.core.mayRead(now) && !s.p.w.suspends // as with cluster-reads quorum
	if lease {
		s.p.w.watchLeases(s.p)
	}
	free := lease || len(reads) == 0
	s.holdTime(free)
	if free && !s.ks.TurnTouched() {
		s.ks.EncodeTurn(nil)
	} else {
		turn := s.ks.EncodeTurn(s.p.core.begin())
		s.p.w.remember(s, turn)
		s.p.core.commitTurn(s.p.m.now(), turn, s.p.m.wallClock()/1000)
		for i := range reads {
			if !free {
				reads[i].turn = turn
			}
		}
		s.p.pump()
	}
	s.held = append(s.held, reads...)
}

// acknowledge lets the replies go whose turns are durable.
func (s *simServer) acknowledge() {
	kept, durable := s.held[:0], s.p.core.lead.durable
	if s.p.w.bug == replyBeforeCommit {
		durable = s.ks.Turn()
	}
	for _, h := range s.held {
		if h.turn <= durable {
			h.reply(h.version, h.saw)
		} else {
			kept = append(kept, h)
		}
	}
	s.held = kept
	s.releaseTimes(durable)
}

// close ends all connections.
func (s *simServer) close() {
	for _, r := range s.queue {
		r.close()
	}
	s.queue = nil
	s.closeHeld()
}

func (s *simServer) closeHeld() {
	for _, h := range s.held {
		h.close()
	}
	s.held, s.shown = nil, nil
}
