package server

import (
	"strings"

	"github.com/evald/evald/engine"
)

const (
	liveShare   = 4       // when the memory is full, live queries keep only one part in so many
	liveMinimum = 1 << 20 // bytes that they keep in any case
	evictBatch  = 64
	evictBudget = 500_000 // ns per command or turn, at the default of maxmemory-eviction-tenacity
	scarceShare = 32      // while evictable keys are hard to find, writes may exceed maxmemory by one part in so many
)

// applyLimit puts maxmemory, its policy and the protected prefixes into effect.
func (m *memoryUse) applyLimit() error {
	m.policy, _ = engine.ParseEvictPolicy(m.config.MaxMemoryPolicy)
	m.ks.Access().LFU, m.ks.Access().LRM = m.policy.LFU(), m.policy.LRM()
	m.ks.ProtectPrefixes(strings.Fields(m.config.MaxMemoryProtect))
	m.scripts.LimitState(int64(m.config.ScriptMaxMemory), int64(m.config.MaxMemory))
	m.sizeStore()
	return nil
}

// sizeStore lets the store fit its write buffers to maxmemory.
func (m *memoryUse) sizeStore() {
	if store, ok := (*m.store).(interface{ FitBuffers(maxMemory int) }); ok {
		store.FitBuffers(m.config.MaxMemory)
	}
}

// mayEvict reports whether evict can have work: there is a limit, there was one at its last call, or dead letters may need trimming.
func (m *memoryUse) mayEvict() bool {
	return m.config.MaxMemory != 0 || m.limited || m.triggers.LettersUnchecked()
}

// evict deletes keys until the memory is within maxmemory or the time is used up. It returns false if no
// key is left that may be evicted. Nothing is evicted during CLIENT PAUSE, while another node leads, or inside a script or
// transaction: no key may vanish in the middle of a unit.
func (m *memoryUse) evict() bool {
	limit := int64(m.config.MaxMemory)
	m.indexWork, m.heldUp, m.limited = m.pendingIndexWork(), false, limit != 0
	var reserve int64
	if m.indexWork.Reserved == 0 {
		m.dataCeiling = 0
	} else {
		reserve = m.reserveForIndexes()
	}
	full := limit != 0 && m.used() > limit-reserve
	if !full && !m.triggers.LettersUnchecked() || m.env.Loading || m.ks.InUnit() || m.paused.until != 0 || !m.member.leads ||
		m.ks.Linked() {
		return true
	}
	m.triggers.TrimLetters() // before any key is evicted for them
	if !full {
		return true
	}
	m.clients.evict() // first: no key may go for clients that have more than their share
	_, foreign := m.ks.Foreign()
	limit += foreign // no key goes for those of a slot move, which fails instead
	for m.used() > limit && m.live.Memory() > max(limit/liveShare, liveMinimum) {
		m.live.Shed()
	}
	limit -= reserve
	if m.used() <= limit {
		return true
	}
	return m.policy != engine.NoEviction && m.evictTo(limit)
}

// reserveForIndexes returns by how many bytes index builds lower maxmemory at present. Their need is an estimate, and an evicted key
// does not come back. So eviction only keeps the data from growing while the estimate does not fit: it frees no more than writes add.
func (m *memoryUse) reserveForIndexes() int64 {
	need, room := m.indexWork.Reserved, m.indexRoom()
	free := room.Limit - room.Used
	if need <= free || m.policy == engine.NoEviction {
		m.dataCeiling = 0
		return need
	}
	data := m.ks.UsedMemory() - m.indexes.Memory()
	if m.dataCeiling == 0 {
		m.dataCeiling = data
	}
	return min(need, max(0, free+data-m.dataCeiling))
}

// timeExcess measures for INFO how long the memory stays above maxmemory. now is the uptime in ms.
func (m *memoryUse) timeExcess(now int64) {
	m.stats.AboveMaxMemory.Sample(now, m.config.MaxMemory != 0 && m.used() > int64(m.config.MaxMemory))
}

// evictTo is one round of eviction. It returns false if the memory exceeds limit and the round could not lower it.
func (m *memoryUse) evictTo(limit int64) bool {
	start := m.env.Nanotime()
	fits, found, scarce := false, true, false
	least, futile := m.evictionProgress(), 0 // triggers may add as much as eviction frees
	before, evicted := least, m.ks.Stats().Evicted
	budget := evictBudget * int64(m.config.EvictionTenacity+1) / 11
	for inTime := true; !fits && found && futile < evictBatch && inTime; { // at least once, even if the process has just lost the CPU
		if found = !m.lettersStopEviction(); found {
			committed := m.ownUnit(func() { // a trigger may conflict with a preempted unit
				var n int
				batch := removalBatch(m.ks, evictBatch)
				n, fits = m.ks.Evict(m.policy, m.config.MaxMemorySamples, limit-m.overhead(), batch)
				found = n > 0 || m.ks.EvictMissed()
				scarce = scarce || n < batch && m.ks.EvictMissed()
			})
			found, fits = found && committed, fits && committed
			m.heldUp = m.ks.HasSuspended() && (!committed || m.ks.EvictAvoided())
		}
		if m.ks.Watched {
			m.triggers.TrimLetters()
			fits, futile = m.used() <= limit, futile+1
			if used := m.evictionProgress(); used < least {
				least, futile = used, 0
			}
		}
		inTime = m.config.EvictionTenacity == 100 || m.env.Nanotime()-start < budget
	}
	m.latency.Record("eviction-cycle", m.env.Nanotime()-start)
	// Admitted writes would add evictable keys as fast as the search finds them, so protected data could grow without a limit.
	outrun := scarce && m.used() > limit+limit/scarceShare
	m.stuck = !fits && (!found || outrun || m.evictionProgress() >= before && m.ks.Stats().Evicted > evicted && m.ks.Watched)
	return !m.stuck || m.ks.Frozen()
}

// evictionProgress returns the memory that eviction must lower. It leaves out dead letters, which lettersStopEviction bounds.
func (m *memoryUse) evictionProgress() int64 { return m.used() - m.triggers.LetterMemory() }
