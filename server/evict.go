package server

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
)

const (
	evictBatch  = 64
	evictBudget = 500_000 // ns per command or turn, at the default of maxmemory-eviction-tenacity
)

// applyMaxMemory puts maxmemory, its policy and the protected prefixes into effect.
func (s *Server) applyMaxMemory() error {
	s.memory.policy, _ = engine.ParseEvictPolicy(s.config.MaxMemoryPolicy)
	s.ks.Access().LFU = s.memory.policy.LFU()
	s.ks.ProtectPrefixes(strings.Fields(s.config.MaxMemoryProtect))
	return nil
}

// evict deletes keys until the memory is within maxmemory or the time is used up. It returns false if no
// key is left that may be evicted. Nothing is evicted during CLIENT PAUSE, while another node leads, or inside a script or
// transaction: no key may vanish in the middle of a unit.
func (s *Server) evict() bool {
	limit := int64(s.config.MaxMemory)
	if limit == 0 || s.usedMemory() <= limit || s.loading() || s.ks.InUnit() || s.paused.until != 0 || !s.member.leads {
		return true
	}
	s.evictClients() // first: no key may go for clients that have more than their share
	if s.usedMemory() <= limit {
		return true
	}
	if s.memory.policy == engine.NoEviction {
		return false
	}
	start := s.env.Nanotime()
	fits, found := false, true
	budget := evictBudget * int64(s.config.EvictionTenacity+1) / 11
	for !fits && found && (s.config.EvictionTenacity == 100 || s.env.Nanotime()-start < budget) {
		found = s.ownUnit(func() {
			var n int
			n, fits = s.ks.Evict(s.memory.policy, s.config.MaxMemorySamples, limit-s.memory.startup-s.memory.clients, evictBatch)
			found = n > 0 || s.ks.EvictMissed()
		}) && found
	}
	s.latency.Record("eviction-cycle", s.env.Nanotime()-start)
	return fits || found
}

// evictClients closes clients, the largest first, until all together take no more than maxmemory-clients. What they have begun
// to send counts as a whole, as in Redis, although its memory is not taken before it comes. Among clients of about the same size
// the newest go first: those that have waited longest can finish.
func (s *Server) evictClients() {
	limit := int64(s.config.MaxMemoryClients)
	if limit < 0 { // a percentage
		limit = int64(s.config.MaxMemory) / 100 * -limit
	}
	fits := func() bool { return limit == 0 || s.memory.clients+s.memory.awaited <= limit }
	for !fits() {
		list := s.largestClients()
		if len(list) == 0 {
			return
		}
		for _, c := range list {
			if fits() {
				return
			}
			s.stats.EvictedClients++
			s.bulk.calm = s.clock.Uptime + bulkCalm
			s.opts.Log.Info("evicting client", "client", c, "awaited", c.awaited)
			s.close(c)
		}
	}
}

// largestClients returns the clients that are at least half as large as the largest one, the newest first.
func (s *Server) largestClients() (list []*conn) {
	largest := 0
	for _, c := range s.clients.all {
		if c.flags&noEvict != 0 || c == s.running.client {
			continue
		}
		switch size := bits.Len(uint(c.counted + c.awaited)); {
		case size > largest:
			largest, list = size, append(list[:0], c)
		case size == largest:
			list = append(list, c)
		}
	}
	slices.SortFunc(list, func(a, b *conn) int { return cmp.Compare(b.id, a.id) })
	return list
}
