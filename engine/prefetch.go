package engine

import "github.com/evald/evald/engine/dict"

// PrefetchBatch is the most keys that Prefetch takes.
const PrefetchBatch = dict.PrefetchBatch

// OutgrowsCache reports whether db has so many keys that lookups often miss the CPU cache.
func (db *DB) OutgrowsCache() bool { return db.dict.Len() >= 1<<14 }

// Prefetch makes the next lookups of keys faster. It has no other effect, and does not count as a read.
func (db *DB) Prefetch(keys [][]byte) {
	db.dict.Prefetch(keys)
	if g := &db.ks.gate; g.last > g.committed {
		db.prefetchGate(keys)
	}
}

// prefetchTouches prefetches the entries of PrefetchBatch touches from index first on: a large commit batch has pushed them
// out of the cache again. It covers only the database of the first one.
func (ks *Keyspace) prefetchTouches(first int) {
	id := ks.turn.touches.At(first).db
	if db := ks.byID[id]; db != nil && db.OutgrowsCache() {
		keys := make([][]byte, 0, PrefetchBatch)
		for i := first; i < first+PrefetchBatch; i++ {
			if t := ks.turn.touches.At(i); t.kind == touchEntry && t.db == id {
				keys = append(keys, ks.span(t.name))
			}
		}
		db.dict.Prefetch(keys)
	}
}

// prefetchGate loads what Keyspace.read will look at. The result only keeps the loads in the code.
//
//go:noinline
func (db *DB) prefetchGate(keys [][]byte) (sum uint64) {
	var places [PrefetchBatch]*uint64
	for i, key := range keys {
		places[i] = db.ks.gate.place(db.ks.keyHash(uint8(db.id), key))
	}
	for _, p := range places[:len(keys)] {
		sum += *p
	}
	return sum
}

// prefetchBytes loads b into the CPU cache faster than a walk over its elements would. The result only keeps the loads in the code.
//
//go:noinline
func prefetchBytes(b []byte) (sum byte) {
	for ; len(b) >= 256; b = b[256:] {
		sum += b[0] + b[64] + b[128] + b[192]
	}
	return sum
}
