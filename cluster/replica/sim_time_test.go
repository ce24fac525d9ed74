package replica

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/clock"
)

// This file runs the server's real clock on the simulated machines, and checks the guarantees of docs/operate/time.md against true time.

// trueTime is what a correct wall clock shows, in unix ns.
func (w *world) trueTime() int64 { return 1_700_000_000e9 + w.now }

// outage stops every machine for up to 8 s. Some come back with another wall clock. Beforehand the clients only read, so that the
// time they have seen is later than any write.
func (c *simCluster) outage() {
	c.reading = true
	c.later(c.w.between(0, time.Second), func() {
		c.reading = false
		down := c.w.between(0, 8*time.Second) >> c.w.rng.IntN(4)
		for _, m := range c.machines {
			if m.process != nil {
				m.crash(100)
				m.clock.wall += int64(c.w.rng.IntN(3)-1) * int64(c.w.between(0, time.Minute))
				c.w.after(down+c.w.between(0, 300*time.Millisecond), m.restart)
			}
		}
	})
}

// simGroup is what Store is to a real server's clock.
type simGroup struct{ *simServer }

func (s simGroup) Time(stored int64) (now int64, known bool) {
	m, keeper := s.p.m, s.p.core.time
	now, known = keeper.estimate(m.now(), stored)
	switch bug := m.w.bug; {
	case bug == entryIsNow && s.heard != 0:
		return m.now() + s.heard, true
	case bug == outageIgnored && !known && stored != 0:
		return stored + m.now() - keeper.appended, false
	case bug == ownWallClock:
		return max(now, m.wallClock()), known
	}
	return now, known
}

func (s simGroup) PublishTime(now, wall int64) (earliest, latest int64) {
	return s.p.core.time.publish(s.p.m.now(), s.p.core.lead.term, now, wall)
}

func (s *simServer) startClock() {
	s.clock = clock.Simulated(func() (wall, steady int64) { return s.p.m.wallClock(), s.p.m.now() })
	s.clock.Join(simGroup{s})
}

func (s *simServer) tick() {
	s.clock.Tick(s.ks)
	s.ks.StoresTime = s.leads() && s.p.w.bug != timeNotStored
}

func (s *simServer) mayLead() bool {
	if s.clock.MayLead(s.ks, engine.TimeWindow) {
		return true
	}
	s.p.after(time.Millisecond, s.wake)
	return false
}

// A shownTime is a time that a leader has shown to a client, or from which it has counted a TTL.
type shownTime struct {
	micros  int64 // server time
	asked   int64 // true time of the reading
	replied int64
	wrote   bool
	turn    uint64 // for which the reply waits
	held    bool   // turn is final
}

// showTime notes the time of a turn that writes, or runs TIME among its reads.
func (s *simServer) showTime(reads bool) {
	t := shownTime{micros: s.ks.NowMicros(), asked: s.p.w.now, wrote: s.ks.TurnTouched(), turn: s.ks.Turn()}
	if !t.wrote {
		if !reads {
			return
		}
		s.ks.Begin(false)
		s.ks.ShowTime()
		t.turn = s.ks.End().Saw
	}
	s.shown = append(s.shown, t)
}

// holdTime makes the reply of the current turn wait for the turn's end, unless the leader holds a lease.
func (s *simServer) holdTime(leased bool) {
	if n := len(s.shown); n > 0 && !s.shown[n-1].held {
		if s.shown[n-1].held = true; !leased {
			s.shown[n-1].turn = s.ks.Turn()
		}
	}
}

func (s *simServer) releaseTimes(durable uint64) {
	s.shown = slices.DeleteFunc(s.shown, func(t shownTime) bool {
		if !t.held || t.turn > durable {
			return false
		}
		t.replied = s.p.w.now
		s.p.w.checkTime(t)
		return true
	})
}

// timeWatch is what a run remembers about time.
type timeWatch struct {
	shown  []shownTime
	sent   map[*raftpb.Message]int64 // true times at which leaders sent messages
	paused bool                      // a process has been paused
	outage int64                     // true time of the newest moment without a majority
}

func (p *process) noteSent(m *raftpb.Message) {
	if t := &p.w.times; p.core.leads() {
		if t.sent == nil {
			t.sent = map[*raftpb.Message]int64{}
		}
		t.sent[m], p.informed = p.w.now, p.w.now
	}
}

// noteOutage is called when a process has ended. A majority is still up if as many of the remaining voters were in contact with
// the leader that acknowledged the latest write.
func (w *world) noteOutage() {
	latest := int64(0)
	for _, t := range w.times.shown {
		if t.wrote {
			latest = max(latest, t.asked)
		}
	}
	up := 0
	for _, m := range w.machines {
		if p := m.process; p != nil && !m.joining && p.informed != 0 && p.informed >= latest-int64(100*time.Millisecond) {
			up++
		}
	}
	if up <= len(w.machines)/2 {
		w.note("no majority is up")
		w.times.outage = max(w.times.outage, w.now)
	}
}

// noteFreeze is called when a machine's clocks stop. The guarantee assumes that a leader which is frozen for a second is replaced.
// Otherwise the followers overestimate its time, for four times as long as the freeze.
func (w *world) noteFreeze(m *machine) {
	p, began := m.process, w.now
	w.after(time.Duration(m.stopped-w.now), func() {
		if p != nil && w.now-began > int64(900*time.Millisecond) && w.leader() == p && !slices.ContainsFunc(w.machines, func(o *machine) bool {
			return o.process != nil && o.process.core.term > p.core.term
		}) {
			w.times.outage = max(w.times.outage, w.now+4*(w.now-began))
		}
	})
}

// maxRate is how fast server time may run in the simulator: 1/0.9, on a machine whose monotonic clock gains 4.5%.
const maxRate = 1.045 / 0.9

// checks reports whether a check that is meant to find these bugs is on. Other planted bugs must not be found by it.
func (w *world) checks(bugs ...bug) bool { return w.bug == "" || slices.Contains(bugs, w.bug) }

// checkTime compares a time that a client is about to see with all earlier ones.
func (w *world) checkTime(now shownTime) {
	for _, t := range w.times.shown {
		gone, real := time.Duration(now.micros-t.micros)*time.Microsecond, time.Duration(now.replied-t.asked)
		switch {
		case t.replied < now.asked && gone < 0 && w.checks(timeNotStored):
			w.violation("time runs backwards by %v after the reply at %v", -gone, time.Duration(t.replied))
			return
		case t.wrote && t.asked > w.times.outage && float64(gone) > maxRate*float64(real) && w.checks(entryIsNow, ownWallClock):
			w.violation("a TTL of %v that began at %v has ended after %v", gone, time.Duration(t.asked), real)
			return
		}
	}
	w.times.shown = append(w.times.shown, now)
}

// checkResumed is called when a server begins to lead. With correct wall clocks its time must be correct, whatever came before.
func (w *world) checkResumed(s *simServer) {
	off := time.Duration(s.clock.Nanos - w.trueTime())
	w.note("machine %d continues with a time that is off by %v", s.p.m.number, off)
	limit := time.Second
	if w.times.paused { // a sample may have waited for the process
		limit *= 2
	}
	if w.trueWalls && off.Abs() > limit && w.checks(outageIgnored) {
		w.violation("machine %d leads with a time that is off by %v", s.p.m.number, off)
	}
}
