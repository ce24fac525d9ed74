package server

import (
	"slices"

	"github.com/evald/evald/server/poll"
)

// What is short runs before what is long. If both are ready, the clients whose last command was short have a turn of their
// own, so that their replies leave at once. The next turn is for the others, and takes as much time again, or as one long command.
// So nobody starves, and a short command waits for one long one at most.
//
// A command that arrives in many parts is long, too, and so is what a client sends that has used up its share of a turn.

// longCommand is the time in ns from which on a command counts as long.
const longCommand = 250_000

// handleAll handles the events of short commands, or those of long ones. The poller reports the others again, as they are
// then.
func (s *Server) handleAll(events []poll.Event) {
	short := s.shortFirst(events)
	began, owed := s.env.Nanotime(), s.owed
	if s.owed = 0; short < len(events) && (short == 0 || owed > 0) {
		s.handleLong(events[short:], began+max(owed, longCommand))
		return
	}
	s.handleShort(events[:short])
	if short < len(events) {
		s.owed = s.env.Nanotime() - began + 1
	}
}

// handleShort handles events until there was another turn beside one of the commands.
func (s *Server) handleShort(events []poll.Event) {
	for before := s.stats.Preemptions; len(events) > 0; {
		n := s.receiveMany(events)
		s.serveBatch() // first: handle may use the buffer in which the input lies
		for _, ev := range events[:n] {
			if s.stats.Preemptions != before {
				return
			}
			s.handle(ev)
		}
		events = events[n:]
	}
}

// handleLong handles one event, and more until the given time. The poller reports clients in the same order as long as they are
// ready, and some always are. So handleLong begins behind the one that was last.
func (s *Server) handleLong(events []poll.Event, until int64) {
	before := s.stats.Preemptions
	next := 1 + slices.IndexFunc(events, func(ev poll.Event) bool { return ev.FD == s.lastLong })
	for i := range events {
		ev := events[(next+i)%len(events)]
		if c := s.clients.at(ev.FD); c != nil && c.flags&isResumed != 0 && !ev.Writable {
			continue // resume continues with it
		}
		s.lastLong = ev.FD
		if s.handle(ev); s.stats.Preemptions != before || s.env.Nanotime() >= until {
			return
		}
	}
}

// shortFirst puts the events of clients whose last command was long behind the others, and returns how many others there are.
// Otherwise the order stays.
func (s *Server) shortFirst(events []poll.Event) (short int) {
	for i, ev := range events {
		if c := s.clients.at(ev.FD); c != nil && c.flags&isSlow != 0 {
			continue
		}
		if short < i {
			copy(events[short+1:], events[short:i])
			events[short] = ev
		}
		short++
	}
	return short
}

// noteLong notes how long the last command of c took.
func (c *conn) noteLong(nanos int64) {
	if c.flags &^= isSlow; nanos >= longCommand {
		c.flags |= isSlow
	}
}
