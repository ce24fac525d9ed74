package server

// The loop's part in keeping server time correct. internal/clock has the rules, and docs/operate/time.md the guarantees.

import (
	"log/slog"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/clock"
)

// tickIfStale is called after input has been read. If the process has paused since the last tick, the input may be newer than
// the clock, and a TTL that it sets would end early by the length of the pause.
func (s *Server) tickIfStale() {
	if s.busy.depth == 0 && s.clock.Since() > clockGrain { // a busy script keeps its instant
		s.tick()
	}
}

// applyStoresTime decides whether TIME may ask for a commit. During a leadership transfer the Raft messages carry the time.
func (s *Server) applyStoresTime() {
	s.ks.StoresTime = s.gate.enabled && s.member.leads && s.disk.err == nil && s.member.handover == nil && !s.env.Loading
}

// passShownTimes waits, after a single server has loaded its data, until its time is past any that clients can have seen before
// the restart. That takes at most engine.TimeWindow, and nothing if the server was down for so long.
func (s *Server) passShownTimes() {
	for s.member.store == nil && s.clock.Real() {
		s.tick()
		left := s.ks.Timestamp() + engine.TimeWindow - s.clock.Micros
		if left <= 0 {
			return
		}
		time.Sleep(time.Duration(left) * time.Microsecond)
	}
}

// offsetLog logs when server time and the wall clock differ, and when they agree again.
type offsetLog struct {
	warned bool
	repeat clock.Limiter
}

const (
	offsetWarning = time.Second
	offsetRepeat  = 600_000 // ms between two warnings
)

func (l *offsetLog) watch(c *clock.Clock, log *slog.Logger) {
	switch offset := c.Offset().Round(time.Millisecond); {
	case !c.Known() || !c.Real():
	case offset.Abs() >= offsetWarning && l.repeat.Due(c.Uptime, offsetRepeat):
		l.warned = true
		if offset < 0 {
			log.Warn("Server time is behind this machine's wall clock. If that clock is right, server time catches up gradually, "+
				"so that no TTL ends early; restarting all nodes together corrects it at once", "offset", offset)
		} else {
			log.Warn("Server time is ahead of this machine's wall clock. If that clock is right, server time slows down until "+
				"they agree, because it never runs backwards", "offset", offset)
		}
	case offset.Abs() < offsetWarning/10 && l.warned:
		*l = offsetLog{}
		log.Info("Server time agrees with this machine's wall clock again")
	}
}
