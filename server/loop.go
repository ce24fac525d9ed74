package server

import (
	"github.com/evald/evald/command"
	"github.com/evald/evald/server/poll"
)

// One goroutine at a time runs the loop (commit.go). It owns the keyspace, every connection and every list of
// the server. It shares only the inbox (conn_stream.go), the output of streams and the store with other goroutines.
// A turn of the loop is:
//
//	wait for sockets, the inbox, the committer, timers
//	acknowledge the turns that have become durable
//	read from each ready connection once (conn_read.go), run every complete command (execute.go)
//	end the waits that have timed out, go on with clients that were stopped
//	expire, run due jobs and evict, each within a budget
//	hand the turn's rows to the committer
//	send the replies that wait for no commit
//	update search indexes, within a budget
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
			s.sockets.poll.Rest(g.pause, int64(comeBack))
		}
		events, err := s.sockets.poll.Wait(s.sockets.events[:0], s.timeout(s.countTurn()))
		if err != nil {
			s.ending.loop <- err
			return
		}
		s.sockets.events = events
		if !s.turn() {
			return
		}
	}
	s.ending.loop <- nil
}

// turn handles everything that is ready. It returns false if another goroutine has taken the loop over.
func (s *Server) turn() bool {
	s.tick()
	s.turnBegan = s.clock.UptimeNanos
	s.ks.Compact()
	if s.follow(); s.ending.stopped {
		return true
	}
	s.advanceTransfer()
	s.acknowledge()
	s.takeInbox()
	if s.shards.network != nil {
		if !s.shards.step() {
			return true
		}
	}
	s.sched.serve(s.sockets.events)
	s.waits.expire()
	s.cron()
	s.sched.resume()
	s.sched.serveBulk()
	s.repl.step()
	s.expire()
	s.triggers.RunDue(jobBudget)
	s.evict()
	s.walkKeys()
	if s.shards.network != nil {
		s.moves.step()
	}
	if !s.commitTurn() {
		return false
	}
	s.endTurn()
	if s.indexes.Behind() && !s.env.Loading && !s.ending.stopped {
		s.ownUnit(func() { s.indexes.Step(s.env.Nanotime, s.clock.UptimeNanos+s.clock.Since()-s.turnBegan) })
	}
	return true
}

// endTurn runs what must follow the commit: saving, and sending replies.
func (s *Server) endTurn() {
	s.saving.poll()
	s.repl.endTurn()
	s.sendReplies()
}

// tick reads the clock: once per turn, and after a command that took long.
func (s *Server) tick() {
	s.clock.Tick(s.ks)
	s.refreshView()
	s.paused.endPause()
	s.applyWriteRefusal()
	s.applyStoresTime()
}

// applyWriteRefusal sets the error that refuses writes, or nil. Writes are refused when the store cannot
// take them, and when there are fewer replicas than min-replicas-to-write asks for.
func (s *Server) applyWriteRefusal() error {
	s.diskError = nil
	if s.store != nil {
		s.diskError = s.store.WriteError()
	}
	err := s.diskError
	if err == nil && s.config.MinReplicas > 0 && s.config.MinReplicasLag > 0 && s.repl.goodReplicas() < s.config.MinReplicas {
		err = command.ErrNoReplicas
	}
	s.env.RefuseWrites = err
	return nil
}

// countTurn notes how long the turn that ends now has taken. It returns the ns since the clock was read.
func (s *Server) countTurn() (since int64) {
	since = s.clock.Since()
	if began := s.turnBegan; began != 0 {
		s.stats.Turns.Add(s.clock.UptimeNanos + since - began)
	}
	return since
}

// timeout returns how long the poller may wait, in ms. since is how many ns ago the clock was read.
func (s *Server) timeout(since int64) int {
	next := s.nextCron
	if at := s.waits.nextDeadline(); at != 0 {
		next = min(next, at)
	}
	if at := s.ks.NextExpire(); at != 0 && s.ks.ActiveExpire && !s.ks.ExpirePaused && s.member.leads && !s.ks.Linked() {
		next = min(next, max(s.clock.Uptime+at+1-s.clock.Millis, s.expireAgain))
	}
	if at := s.triggers.NextDue(); at != 0 {
		next = min(next, s.clock.Uptime+at-s.clock.Millis)
	}
	if len(s.sched.bulk.list) > 0 {
		next = min(next, (s.sched.bulk.at()+999_999)/1e6)
	}
	if s.paused.until != 0 {
		next = min(next, s.paused.until)
	}
	if len(s.clients.resumed) > 0 || s.big != nil || s.member.rest || s.commits.gathering.waits || s.ks.Compacting() {
		return 0
	}
	if s.preempt.depth == 0 && (s.repl.up.ready() || s.moves.more || s.indexes.Behind() && !s.ks.InUnit()) {
		return 0
	}
	if s.repl.polls() || s.moves.polls() || s.member.awaitsClock() {
		next = min(next, s.clock.Uptime+1)
	}
	if s.ks.TurnTouched() { // gathers has left the turn open
		next = min(next, s.clock.Uptime+gatherTime.Milliseconds())
	}
	return int(min(max(0, next-s.clock.Uptime-since/1e6), cronInterval))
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
}

// expire deletes keys whose time to live is over. Each batch is a unit of its own.
func (s *Server) expire() {
	at := s.ks.NextExpire()
	if at == 0 || at >= s.clock.Millis || s.env.Loading || s.clock.Uptime < s.expireAgain || !s.member.leads {
		return
	}
	start := s.env.Nanotime()
	for s.env.Nanotime()-start < expireBudget {
		n, batch := 0, removalBatch(s.ks, expireBatch)
		if !s.ownUnit(func() { n = s.ks.ExpireDue(batch) }) {
			s.expireAgain = s.clock.Uptime + expireRest
			break
		}
		if n < batch {
			break
		}
	}
	s.latency.Record("expire-cycle", s.env.Nanotime()-start)
}

// sendReplies sends the output that waits for no commit, and closes the sockets of the connections that
// were dropped in this turn.
func (s *Server) sendReplies() {
	s.gate.acked = 0
	s.clients.flushAll()
}
