package server

import "github.com/evald/evald/server/internal/stats"

// Housekeeping is the work that the loop does ten times a second.

// cron runs the housekeeping if it is due.
func (s *Server) cron() {
	s.tuneCollector()
	if s.clock.Uptime < s.nextCron {
		if s.ending.quit.Load() != nil {
			s.stopRequested()
		}
		return
	}
	s.nextCron = s.clock.Uptime + cronInterval
	if s.ending.quit.Load() != nil {
		s.stopRequested()
	}
	calls := stats.TotalCommands(s.table)
	s.tuningDue = true
	s.tuneCollector()
	s.stats.CommandsRate.Sample(s.clock.Uptime, calls)
	s.stats.InRate.Sample(s.clock.Uptime, s.stats.BytesIn)
	s.stats.OutRate.Sample(s.clock.Uptime, s.stats.BytesOut)
	if s.config.MaxMemory != 0 || s.config.MaxMemoryClients != 0 { // it walks all clients
		s.measureMemory()
		s.clients.evict()
	}
	s.stats.PeakMemory = max(s.stats.PeakMemory, s.usedMemory())
	s.watchStore()
	expireCallIDs(s)
	s.member.watchLimit()
	s.offsetLog.watch(&s.clock, s.opts.Log)
	s.saving.schedule()
	s.listeners.Resume()
	s.tls.endOldHandshakes()
	s.tls.watchCertificates()
	s.keepLinks()
	s.shards.Cron()
	s.placeLeader()
	s.endParking()
	s.indexes.ExpireCursors(s.env.Nanotime())
	s.clients.cron()
	if s.clock.Uptime >= s.nextRelease {
		s.nextRelease = s.clock.Uptime + releaseInterval
		s.sockets.spareIn.Release()
		s.sockets.spareOut.Release()
		s.ks.DropSpare()
		s.sched.shares.forget(func(name string) bool { return s.acl.users[name] != nil })
	}
}

// tuneCollector takes the garbage collector's tick. A running script confines the collector, and a load has its own pace, so the tick
// waits for their end. It is not skipped, because slow scripts can follow each other without a pause.
func (s *Server) tuneCollector() {
	if !s.tuningDue || s.preempt.depth > 0 || s.env.Loading {
		return
	}
	s.tuningDue, s.gc.Clustered = false, s.member.inCluster()
	s.gc.Tick(stats.TotalCommands(s.table), s.config.MaxMemory)
	s.gc.Trim(s.usedMemory())
}
