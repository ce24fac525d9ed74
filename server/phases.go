package server

// The only list of the loop's work. CONTRIBUTING.md has the recipe for adding a subsystem.

import "github.com/evald/evald/server/internal/stats"

// declarePhases returns the phases of a turn, in order.
func (s *Server) declarePhases() []phase {
	const running, always = ordinary | nested, ordinary | nested | restricted
	unsharded := !s.shards.Enabled()
	return []phase{
		// Time and roles.
		{in: ordinary, step: s.beginTurn, deadline: func() int64 { return dueIf(s.ks.Compacting()) }},
		{in: nested, step: s.tick},
		{in: ordinary, branch: s.takeRole, deadline: s.roleDeadline},
		{in: nested, step: s.stopIfDeposed},
		{in: ordinary, step: s.leadership.advance},
		{in: ordinary, step: s.raiseFormat},

		// Results of other goroutines.
		{in: always, step: s.acknowledge},
		{in: always, step: s.takeInbox, deadline: s.inbox.deadline},
		{in: running, step: s.flow.release},
		s.group.phase(),
		{in: ordinary, off: unsharded, branch: func() flow { return proceedIf(s.shards.Step()) }, close: s.shards.Close},
		s.recognizer.phase(), // before the commands, so that it never meets the keys of a new store

		// Commands. A turn inside a unit first runs the input that the outer turn has already read.
		{in: nested | restricted, step: s.serveBatch},
		{in: ordinary, step: func() { s.sched.serve(s.sockets.events) }},
		{in: nested, step: s.serveNested},
		{in: restricted, step: s.serveRestricted},
		s.waits.retryPhase(),
		s.indexWaits.phase(),
		s.valueWaits.phase(),
		{in: running, step: s.waits.expire, deadline: func() int64 { return dueAt(s.waits.nextDeadline()) }},
		{in: running, step: s.stopIfAsked},
		{in: running, step: s.housekeeping.run, deadline: func() int64 { return s.housekeeping.next }, close: func() { s.gc.Close() }},
		{in: nested, step: s.refuseOverdue},
		{in: running, step: s.sched.resume, deadline: s.resumeDeadline},
		{in: always, step: s.sched.serveBulk, deadline: s.bulkDeadline},

		// Background work, each within a budget.
		{in: ordinary, step: s.repl.Step, deadline: func() int64 { return s.dueSoon(s.repl.Ready(), s.repl.Polls()) },
			close: s.repl.Close},
		{in: running, step: s.expire, deadline: s.expiryDeadline},
		{in: running, step: func() { s.triggers.RunDue(jobBudget) }, deadline: s.jobDeadline},
		s.upkeep.wakePhase(),
		{in: running, step: func() { s.memory.evict(); s.memory.timeExcess(s.clock.Uptime) }},
		{in: ordinary, step: s.keyScan.step, deadline: func() int64 { return dueIf(s.keyScan.current != nil) }},
		{in: ordinary, step: s.converter.step, deadline: func() int64 { return dueIf(!s.ks.InUnit() && s.converter.due()) }},
		s.repacker.phase(),
		s.luaState.phase(),
		{in: running, off: unsharded, step: s.shards.StepMoves, deadline: s.moveDeadline},
		s.archive.phase(),
		s.live.phase(),
		s.pushes.lossPhase(),

		// A shutdown ends here, so that the last turn starts no script that it would have to stop.
		{in: always, step: s.drain, deadline: func() int64 { return s.dueSoon(false, s.ending.draining) }},

		// The commit, and what must follow it.
		{in: running, commits: true, branch: s.commitPhase, deadline: s.commitDeadline},
		{in: running, step: s.saving.poll, close: s.saving.wait},
		{in: always, off: s.config.IOThreads == 1, step: s.sockets.Collect},
		{in: running, step: s.repl.EndTurn},
		{in: always, step: s.sendReplies},
		{in: ordinary, step: s.updateIndexes, deadline: func() int64 { return dueIf(s.indexes.Behind() && !s.ks.InUnit()) },
			close: s.indexes.Close},
		s.upkeep.fillPhase(),
	}
}

// declareChores returns the steps of a round of housekeeping, in order.
func (s *Server) declareChores() []func() {
	return []func(){
		s.countHTTP,
		func() {
			s.stats.CommandsRate.Sample(s.clock.Uptime, stats.TotalCommands(s.table))
			s.stats.InRate.Sample(s.clock.Uptime, s.stats.BytesIn)
			s.stats.OutRate.Sample(s.clock.Uptime, s.stats.BytesOut)
			repl := s.repl.Stats()
			s.stats.ReplInRate.Sample(s.clock.Uptime, repl.BytesIn)
			s.stats.ReplOutRate.Sample(s.clock.Uptime, repl.BytesOut)
		},
		s.threads.sample,
		s.memory.watch,
		s.recognizer.report,
		s.delays.recordCommits,
		func() { expireCallIDs(s) },
		s.member.watchLimit,
		s.stall.watch,
		func() { s.offsetLog.watch(&s.clock, s.opts.Log) },
		s.saving.schedule,
		s.listeners.Resume,
		s.tls.endOldHandshakes,
		s.tls.watchCertificates,
		s.group.tend,
		s.shards.Cron,
		s.leadership.place,
		s.router.endParking,
		func() { s.indexes.ExpireCursors(s.env.Nanotime()) },
		s.member.countStandIns,
		s.clients.cron,
	}
}

// releaseSpare gives back the buffers and counters that nobody has needed since the last call.
func (s *Server) releaseSpare() {
	s.sockets.spareIn.Release()
	s.sockets.spareOut.Release()
	s.ks.DropSpare()
	s.sched.shares.forget(func(name string) bool { return s.acl.Users[name] != nil })
}

func (s *Server) stopIfAsked() {
	if s.ending.quit.Load() != nil {
		s.stopRequested()
	}
}

func proceedIf(ok bool) flow {
	if ok {
		return proceed
	}
	return endTurn
}

func dueIf(due bool) int64 {
	if due {
		return atOnce
	}
	return never
}

// dueAt converts an uptime for which 0 means never.
func dueAt(uptime int64) int64 {
	if uptime == 0 {
		return never
	}
	return uptime
}

// dueSoon is the deadline of a phase that has work now, or that polls every millisecond.
func (s *Server) dueSoon(now, polls bool) int64 {
	if polls && !now {
		return s.clock.Uptime + 1
	}
	return dueIf(now)
}

func (s *Server) beginTurn() {
	s.tick()
	s.turnBegan = s.clock.UptimeNanos
	s.delays.Begin(s.delays.at(s.turnBegan))
	s.ks.Compact()
}

func (s *Server) takeRole() flow {
	s.updateRole()
	return proceedIf(!s.ending.stopped)
}

// roleDeadline polls while an elected node waits for its clock to let it lead.
func (s *Server) roleDeadline() int64 {
	m := &s.member
	return s.dueSoon(m.rest, !m.leads && m.view.Elected)
}

// resumeDeadline includes the end of CLIENT PAUSE, which resumes its clients.
func (s *Server) resumeDeadline() int64 {
	return min(dueIf(len(s.clients.resumed) > 0), dueAt(s.paused.asked.until))
}

func (s *Server) bulkDeadline() int64 {
	if s.sched.bulk.idle() {
		return never
	}
	return (s.sched.bulk.at() + 999_999) / 1e6
}

func (s *Server) expiryDeadline() int64 {
	at := s.ks.NextExpire()
	if at == 0 || !s.ks.ActiveExpire || s.ks.ExpirePaused || !s.member.leads || s.ks.Linked() {
		return never
	}
	return max(s.clock.Uptime+at+1-s.clock.Millis, s.expireAgain)
}

func (s *Server) jobDeadline() int64 {
	if at := s.triggers.NextDue(); at != 0 {
		return s.clock.Uptime + at - s.clock.Millis
	}
	return never
}

// moveDeadline only polls during a preemption, because a move then waits.
func (s *Server) moveDeadline() int64 {
	now, polls := s.shards.MovesNeed()
	return s.dueSoon(now && s.preempt.depth == 0, polls)
}

func (s *Server) commitPhase() flow {
	if !s.commitTurn() {
		return handedOver
	}
	return proceed
}

func (s *Server) commitDeadline() int64 {
	if !s.commits.gathering.waits && s.ks.TurnTouched() { // commitTurn has left the turn open
		return s.clock.Uptime + gatherTime.Milliseconds()
	}
	return dueIf(s.commits.gathering.waits)
}

// updateIndexes runs after the replies are sent, so that indexing adds nothing to their latency.
func (s *Server) updateIndexes() {
	if s.indexes.Behind() && !s.env.Loading && !s.ending.stopped {
		s.ownUnit(func() { s.indexes.Step(s.env.Nanotime, s.clock.UptimeNanos+s.clock.Since()-s.turnBegan) })
	}
}
