package server

// A change of many elements can be preempted at two further stages: while the leader encodes its rows, and while a follower applies them.

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

// prepareRows encodes the many rows of a client's unit before it ends. It can raise engine.Conflict.
func (s *Server) prepareRows(spec *command.Spec) {
	if s.ending.stopped || s.freezer.active() {
		return
	}
	if spec == s.specs.exec { // a transaction has no read set
		s.running.yielding = yielding{unit: s.running.units + 1, whole: true}
	}
	room := s.disk.growth - int64(s.ks.TurnBytes())
	if s.env.MaxUnit > 0 {
		room = min(room, int64(s.env.MaxUnit))
	}
	s.ks.Prepare(room - int64(s.ks.UnitBytes()))
}

// follow gives committed entries to the applier. Readers are served meanwhile if that takes long.
func (s *Server) follow(a *engine.Applier) (err error) {
	s.running.follows = true
	s.member.rest, err = s.member.store.Follow(a)
	s.running.follows = false
	return err
}

// yieldToReaders is the yield hook of a follower's applier. That unit cannot be rolled back, so it never raises engine.Conflict.
func (s *Server) yieldToReaders() {
	now, r := s.env.Nanotime(), &s.running.yielding
	if !s.yieldIsDue(now, s.scripts.Limits.AsideAfter) || !s.config.ScriptConcurrency || s.ending.stopped {
		return
	}
	if r.next = now + s.quantum(0); !s.othersWait(0, false) {
		return
	}
	s.ks.TrackReads()
	a, _ := s.ks.Suspend(true)
	if a == nil {
		r.whole = true
		return
	}
	s.nestedTurn()
	s.ks.Resume(a)
	back := s.env.Nanotime()
	s.running.yielding = yielding{unit: s.running.units + 1, next: back + s.quantum(back-now)}
}
