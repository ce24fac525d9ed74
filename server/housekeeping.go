package server

import "github.com/evald/evald/server/internal/stats"

// Housekeeping is the work that the loop does ten times a second.

// cron runs the housekeeping if it is due.
func (s *Server) cron() {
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
	if s.beside.depth == 0 && !s.loading() { // a running script confines the collector, and a load switches it off
		s.gc.Tick(calls, s.config.MaxMemory)
	}
	s.stats.CommandsRate.Sample(s.clock.Uptime, calls)
	s.stats.InRate.Sample(s.clock.Uptime, s.stats.BytesIn)
	s.stats.OutRate.Sample(s.clock.Uptime, s.stats.BytesOut)
	if s.config.MaxMemory != 0 || s.config.MaxMemoryClients != 0 { // it walks all clients
		s.measureMemory()
		s.evictClients()
	}
	s.stats.PeakMemory = max(s.stats.PeakMemory, s.usedMemory())
	s.watchStore()
	s.watchLimit()
	s.scheduleSave()
	s.listeners.Resume()
	s.endOldHandshakes()
	s.watchCertificates()
	s.keepLinks()
	s.endParking()
	s.cronClients()
	if s.clock.Uptime >= s.nextRelease {
		s.nextRelease = s.clock.Uptime + releaseInterval
		s.sockets.spareIn.Release()
		s.sockets.spareOut.Release()
		s.ks.DropSpare()
	}
}

// clientsPerCron bounds how many clients one housekeeping round looks at.
const clientsPerCron = 200

// cronClients closes idle clients, releases their spare memory and watches soft output limits.
func (s *Server) cronClients() {
	for range min(clientsPerCron, len(s.clients.all)) {
		if len(s.clients.all) == 0 {
			return
		}
		s.clients.cronLast = (s.clients.cronLast + 1) % len(s.clients.all)
		c := s.clients.all[s.clients.cronLast]
		idle := s.clock.Uptime - c.active
		listens := c.flags&(isBlocked|monitoring|isAside) != 0 || c.subs.count() > 0
		if t := int64(s.config.Timeout); t > 0 && idle > t*1000 && !listens {
			s.logClient("closing idle client", c)
			s.close(c)
			continue
		}
		if idle > 2000 {
			c.in.Release()
			if len(c.out.Buf) == 0 {
				c.out.Buf = nil
			}
		}
		s.limitOutput(c)
	}
}
