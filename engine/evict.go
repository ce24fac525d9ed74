package engine

import (
	"math"
	"slices"
)

// EvictPolicy is redis.conf's maxmemory-policy: it says which keys may be evicted, and in which order.
type EvictPolicy uint8

// The policies.
const (
	NoEviction EvictPolicy = iota
	VolatileLRU
	VolatileLFU
	VolatileRandom
	VolatileTTL
	AllKeysLRU
	AllKeysLFU
	AllKeysRandom
	volatileLRM
	allKeysLRM
)

// policyNames are the policies' names in redis.conf.
var policyNames = [...]string{"noeviction", "volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
	"allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lrm", "allkeys-lrm"}

// ParseEvictPolicy finds the policy of that name.
func ParseEvictPolicy(name string) (EvictPolicy, bool) {
	for i, n := range policyNames {
		if n == name {
			return EvictPolicy(i), true
		}
	}
	return NoEviction, false
}

func (p EvictPolicy) String() string { return policyNames[p] }

// LFU reports whether the policy evicts the least frequently used keys first.
func (p EvictPolicy) LFU() bool { return p == VolatileLFU || p == AllKeysLFU }

// LRM reports whether the policy evicts the least recently modified keys first.
func (p EvictPolicy) LRM() bool { return p == volatileLRM || p == allKeysLRM }

func (p EvictPolicy) volatile() bool { return p >= VolatileLRU && p <= VolatileTTL || p == volatileLRM }
func (p EvictPolicy) random() bool   { return p == VolatileRandom || p == AllKeysRandom }

const (
	evictPoolSize = 16
	maxSpareKey   = 1 << 10 // memory of longer keys is not used again
)

// A candidate is a key that was sampled for eviction. The highest score is evicted first.
type candidate struct {
	score uint64
	db    int // database id
	key   []byte
}

// evictPool keeps the best candidates of all samples so far, best last. Thanks to it, a few samples per
// eviction come near the true order.
type evictPool struct {
	policy     EvictPolicy
	candidates []candidate
	nextDB     int  // for the random policies: databases take turns
	missed     bool // see EvictMissed
	avoided    bool // see EvictAvoided
	backlogs   int  // streams with a backlog that were drawn since the last victim
}

// Evict removes keys by the policy until the data takes at most limit bytes or max keys are gone. Each step
// samples so many keys of every database. Evict returns the number of removed keys and whether the limit is
// met. It gives up when no key qualifies. Protected keys never do, nor streams with a backlog. Until RecognizeStored is complete, a key
// may turn out to need protection. It then counts as one of max and of the result.
//
// The caller surrounds it with a unit of its own: the removals are ordinary deletes with "evicted" events.
func (ks *Keyspace) Evict(policy EvictPolicy, samples int, limit int64, max int) (n int, ok bool) {
	if ks.pool.policy != policy {
		ks.pool = evictPool{policy: policy}
	}
	ks.pool.missed, ks.pool.avoided = false, false
	gone, avoided := ks.goneMemory(), 0
	for ks.UsedMemory()-gone > limit {
		if n >= max || policy == NoEviction || avoided > maxAvoided {
			return n, false
		}
		db, e := ks.victim(samples)
		if e == nil {
			return n, false
		}
		ks.pool.backlogs = 0
		if len(ks.suspended) > 0 && db.usedBySuspended(e) {
			avoided++
			ks.pool.avoided = true
			continue
		}
		if !ks.recognition.done && db.recognize(e) {
			n++
			continue
		}
		if entryKind(e).big() {
			gone += ks.objects.at(entryObject(e)).memory()
		}
		key := ks.span(ks.save(entryKey(e)))
		first := ks.turn.touches.Len()
		db.remove(key, e)
		ks.blame(first, ByEviction)
		ks.stats.Evicted++
		db.Notify(EventEvicted, "evicted", key)
		n++
	}
	return n, true
}

// maxAvoided is how often Evict finds a key of a suspended unit before it gives up.
const maxAvoided = 100

// goneMemory returns the size of the objects that the running unit has removed. They are freed when it ends.
func (ks *Keyspace) goneMemory() (n int64) {
	for i := ks.unit.first; i < ks.turn.touches.Len(); i++ {
		if t := ks.turn.touches.At(i); t.kind == touchObject && t.had {
			n += ks.objects.at(t.obj).memory()
		}
	}
	return n
}

// victim finds the key to remove, or nil.
func (ks *Keyspace) victim(samples int) (*DB, entry) {
	p := &ks.pool
	if p.policy.random() {
		for range ks.dbs {
			db := ks.dbs[p.nextDB]
			p.nextDB = (p.nextDB + 1) % len(ks.dbs)
			if e := db.sample(p.policy); e != nil {
				return db, e
			}
		}
		return nil, nil
	}
	for {
		found := false
		for _, db := range ks.dbs {
			found = ks.fillPool(db, samples) || found
		}
		if !found {
			return nil, nil
		}
		for len(p.candidates) > 0 {
			last := len(p.candidates) - 1
			c := p.candidates[last]
			p.candidates = p.candidates[:last] // offer uses the key's memory again
			db := ks.byID[c.db]
			if e := db.dict.Find(c.key); e != nil && !db.protects(e) && !db.idle(e) && !db.hasBacklog(e) &&
				(!p.policy.volatile() || entryHas(e, flagTTL)) {
				return db, e
			}
		}
	}
}

const (
	maxDraws    = 256 // bounds the search for one unprotected key
	drawsPerKey = 8   // bounds it in a small database

	// Streams with a backlog are not counted. Once so many were drawn in a row, eviction assumes that no other key is left.
	maxBacklogs = 256
)

func (db *DB) hasBacklog(e entry) bool {
	ks := db.ks
	return entryKind(e) == KindStream && ks.HasBacklog != nil &&
		ks.HasBacklog(db.index, entryKey(e), ks.objects.at(entryObject(e)).v.(*bigStream).s)
}

// sample returns a random key that the policy may remove. It returns nil if there is none, or if it has drawn only
// keys that must stay.
func (db *DB) sample(policy EvictPolicy) entry {
	n, protected := db.dict.Len(), db.protected.keys+int(db.slots.idle.evictable)
	if policy.volatile() {
		n, protected = db.ttl.items.Len(), db.protected.volatile+int(db.slots.idle.evictableVolatile)
	}
	if n == protected {
		return nil
	}
	for range min(maxDraws, drawsPerKey*n) {
		var e entry
		if policy.volatile() {
			e = db.ttl.items.At(int(db.ks.random() % uint64(n))).t.entry()
		} else {
			e = db.dict.Random(db.ks.random)
		}
		switch {
		case protected > 0 && (db.protects(e) || db.idle(e)):
		case db.hasBacklog(e):
			db.ks.pool.backlogs++
		default:
			return e
		}
	}
	db.ks.pool.missed = true
	return nil
}

// EvictMissed reports whether the last Evict failed to find keys that qualify among many protected ones. Another call
// may find them.
func (ks *Keyspace) EvictMissed() bool { return ks.pool.missed && ks.pool.backlogs < maxBacklogs }

// EvictAwaitsConsumers reports whether the last Evict has found only streams with a backlog, which it can take once they are consumed.
func (ks *Keyspace) EvictAwaitsConsumers() bool { return ks.pool.missed && ks.pool.backlogs > 0 }

// EvictAvoided reports whether the last Evict has left keys because a suspended unit uses them.
func (ks *Keyspace) EvictAvoided() bool { return ks.pool.avoided }

// fillPool samples keys of db into the pool. It returns false if it finds none that qualifies.
func (ks *Keyspace) fillPool(db *DB, samples int) (found bool) {
	for range samples {
		e := db.sample(ks.pool.policy)
		if e == nil {
			break
		}
		ks.pool.offer(db, e, ks.evictScore(e))
		found = true
	}
	return found
}

// evictScore is higher for keys that should go earlier.
func (ks *Keyspace) evictScore(e entry) uint64 {
	switch {
	case ks.pool.policy.LFU():
		return lfuCountMax - uint64(ks.access.decayed(ks, e))
	case ks.pool.policy == VolatileTTL:
		return math.MaxInt64 - uint64(entryExpire(e))
	}
	return uint64(ks.idle(e))
}

// offer puts a key into the pool if there is room or if it is better than the worst candidate.
func (p *evictPool) offer(db *DB, e entry, score uint64) {
	list := p.candidates
	at := 0
	for at < len(list) && list[at].score < score {
		at++
	}
	for i := range list {
		if list[i].db == db.id && string(list[i].key) == string(entryKey(e)) {
			return // it waits there already
		}
	}
	var key []byte // memory of the candidate that goes
	if n := len(list); n < evictPoolSize {
		list = slices.Grow(list, 1)[:n+1]
		key = list[n].key
		copy(list[at+1:], list[at:])
		p.candidates = list
	} else {
		if at == 0 {
			return
		}
		at--
		key = list[0].key
		copy(list[:at], list[1:at+1])
	}
	if cap(key) > maxSpareKey {
		key = nil
	}
	list[at] = candidate{score, db.id, append(key[:0], entryKey(e)...)}
}
