package server

import (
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
	s.ks.Access().LFU, s.ks.Access().LRM = s.memory.policy.LFU(), s.memory.policy.LRM()
	s.ks.ProtectPrefixes(strings.Fields(s.config.MaxMemoryProtect))
	s.sizeStore()
	return nil
}

// sizeStore lets the store fit its write buffers to maxmemory.
func (s *Server) sizeStore() {
	if store, ok := s.store.(interface{ FitBuffers(maxMemory int) }); ok {
		store.FitBuffers(s.config.MaxMemory)
	}
}

// evict deletes keys until the memory is within maxmemory or the time is used up. It returns false if no
// key is left that may be evicted. Nothing is evicted during CLIENT PAUSE, while another node leads, or inside a script or
// transaction: no key may vanish in the middle of a unit.
func (s *Server) evict() bool {
	limit := int64(s.config.MaxMemory)
	full := limit != 0 && s.usedMemory() > limit
	if !full && !s.triggers.LettersUnchecked() || s.env.Loading || s.ks.InUnit() || s.paused.until != 0 || !s.member.leads ||
		s.ks.Linked() {
		return true
	}
	s.triggers.TrimLetters() // before any key is evicted for them
	if !full {
		return true
	}
	s.clients.evict() // first: no key may go for clients that have more than their share
	_, foreign := s.ks.Foreign()
	limit += foreign // no key goes for those of a slot move, which fails instead
	if s.usedMemory() <= limit {
		return true
	}
	if s.memory.policy == engine.NoEviction {
		return false
	}
	start := s.env.Nanotime()
	fits, found := false, true
	least, futile := s.evictionProgress(), 0 // triggers may add as much as eviction frees
	before, evicted := least, s.ks.Stats().Evicted
	budget := evictBudget * int64(s.config.EvictionTenacity+1) / 11
	for !fits && found && futile < evictBatch && (s.config.EvictionTenacity == 100 || s.env.Nanotime()-start < budget) {
		found = s.ownUnit(func() {
			var n int
			n, fits = s.ks.Evict(s.memory.policy, s.config.MaxMemorySamples, limit-s.memory.startup-s.clients.memory,
				removalBatch(s.ks, evictBatch))
			found = n > 0 || s.ks.EvictMissed()
		}) && found
		if s.ks.Watched {
			s.triggers.TrimLetters()
			fits, futile = s.usedMemory() <= limit, futile+1
			if used := s.evictionProgress(); used < least {
				least, futile = used, 0
			}
		}
	}
	s.latency.Record("eviction-cycle", s.env.Nanotime()-start)
	s.memory.stuck = !fits && (!found || s.evictionProgress() >= before && s.ks.Stats().Evicted > evicted && s.ks.Watched)
	return !s.memory.stuck || s.ks.Frozen()
}

// evictionProgress returns the memory that eviction must lower. It leaves out dead letters, which stop growing at their limit.
func (s *Server) evictionProgress() int64 { return s.usedMemory() - s.triggers.LetterMemory() }
