package server

import (
	"github.com/evald/evald/server/internal/listen"
	"github.com/evald/evald/server/poll"
)

// One goroutine at a time runs the loop (commit.go). It owns the keyspace, every connection and every list of
// the server. It shares only the inbox (inbox.go), the output of streams and the store with other goroutines.
// One iteration, a turn, waits for the poller and then runs the phases of phases.go.
//
// Clients that are blocked on a key are served right after the command that changes it, as in Redis, and not
// at the end of the turn.

const (
	cronInterval    = 100  // ms between housekeeping rounds
	releaseInterval = 1000 // ms after which spare memory that nobody has needed is given back
	expireBatch     = 256
	expireBudget    = 1_000_000 // ns per turn, while other work waits
	expireRest      = 1000      // ms without expiry after it has panicked, since it would panic again at once
	clockGrain      = 1_000_000 // ns; the clock is read again after a unit with a command that took this long
)

// run runs the loop until the server stops. The loop may change goroutines meanwhile (commit.go).
func (s *Server) run() error {
	s.turns()
	return <-s.ending.loop
}

// turns runs the loop until the server stops, or until another goroutine has taken the loop over.
func (s *Server) turns() {
	for !s.ending.stopped {
		if g := &s.commits.gathering; g.waits {
			s.sockets.Rest(g.pause, int64(comeBack))
		}
		events, err := s.sockets.Wait(s.sockets.events[:0], s.delays.Poll(s.timeout(ordinary, s.countTurn())))
		if err != nil {
			s.ending.loop <- err
			return
		}
		s.sockets.events = events
		if s.phases.run(ordinary) == handedOver {
			return
		}
	}
	s.ending.loop <- nil
}

// tick reads the clock: once per turn, and after a command that took long.
func (s *Server) tick() {
	s.clock.Tick(s.ks)
	s.sharedTime.Store(s.ks.NowMicros())
	s.refreshView()
	s.paused.endPause()
	s.disk.applyWriteRefusal()
	s.applyStoresTime()
	s.ks.FeedsChanges = s.repl.Streams()
}

// countTurn notes how long the turn that ends now has taken. It returns the ns since the clock was read.
func (s *Server) countTurn() (since int64) {
	since = s.clock.Since()
	if began := s.turnBegan; began != 0 {
		s.stats.Turns.Add(s.clock.UptimeNanos + since - began)
		s.delays.End(s.delays.at(s.clock.UptimeNanos + since))
	}
	return since
}

// timeout returns how long the poller may wait in a turn of that kind, in ms. since is how many ns ago the clock was read.
func (s *Server) timeout(kind turnKind, since int64) int {
	return int(min(max(0, s.phases.deadline(kind)-s.clock.Uptime-since/1e6), cronInterval))
}

func (s *Server) handle(ev poll.Event) {
	if c := s.clients.at(ev.FD); c != nil {
		if s.busy.console.of(c) {
			s.busy.console.ready(ev)
			return
		}
		if ev.Writable {
			s.clients.writable(c)
		}
		if ev.Readable {
			s.receive(c)
		}
		return
	}
	s.acceptAt(ev.FD)
}

// acceptAt accepts connections if fd is a listening socket.
func (s *Server) acceptAt(fd int) {
	for _, l := range s.listeners.All {
		if l.FD == fd {
			s.accept(l)
		}
	}
	if s.opts.Kernel != nil {
		s.accept(&listen.Socket{FD: fd})
	}
}

// expire deletes keys whose time to live is over. Each batch is a unit of its own.
func (s *Server) expire() {
	at := s.ks.NextExpire()
	if at == 0 || at >= s.clock.Millis || s.env.Loading || s.clock.Uptime < s.expireAgain || !s.member.leads {
		return
	}
	start := s.env.Nanotime()
	for {
		if s.env.Nanotime()-start >= expireBudget {
			s.ks.Stats().ExpiredTimeCapCount++
			break
		}
		n, batch := 0, removalBatch(s.ks, expireBatch)
		if !s.ownUnit(func() { n = s.ks.ExpireDue(batch) }) {
			s.expireAgain = s.clock.Uptime + expireRest
			break
		}
		if n < batch {
			break
		}
	}
	took := s.env.Nanotime() - start
	s.stats.ExpireNanos += took
	s.latency.Record("expire-cycle", took)
}

// sendReplies sends the output that waits for no commit, and closes the sockets of the connections that
// were dropped in this turn.
func (s *Server) sendReplies() {
	s.gate.acked = 0
	s.clients.flushAll()
}
