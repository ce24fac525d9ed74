package engine

// What a unit's result depends on, and when that changes. Live queries are built on this. It runs on the goroutine that owns
// the keyspace.

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/evald/evald/engine/namedrow"
)

// A Dependency is something that a unit can read: a key, a view, or one of the constants below. Two keys may share a value.
type Dependency uint64

// The values below 64 are the bits of a ViewSet.
const (
	// OnEverything changes when a database is flushed or swapped, or a library, user, index or parameter changes. Every unit
	// depends on it.
	OnEverything Dependency = 64 + iota
	// OnClock stands for the time, and for statistics of the server. The keyspace never announces it.
	OnClock
	// OnExpiry stands for keys and fields that may expire. The keyspace announces their removal, but not that they are hidden
	// until then, as on a replica.
	OnExpiry
)

// Reads are what one unit has read.
type Reads struct {
	// MaxKeys is how many different keys are recorded.
	MaxKeys int

	// The unit's end completes these.
	List    []Dependency // without duplicates
	Keys    int          // how many of them are keys
	TooMany bool         // it has read more than MaxKeys keys
	AllKeys bool         // it has read something that depends on all keys
	Turn    uint64       // its result must not be shown until this turn is durable

	clock, expiry bool
}

// RecordReads records in r what the running unit reads from now on. If the unit is rolled back, r stays incomplete.
func (ks *Keyspace) RecordReads(r *Reads) {
	*r = Reads{MaxKeys: r.MaxKeys, List: r.List[:0]}
	ks.unit.reads, ks.checksReads = r, true
}

// ReadNow is Now for a command whose reply depends on the time.
func (ks *Keyspace) ReadNow() int64 {
	ks.readClock()
	return ks.now
}

func (ks *Keyspace) readClock() {
	if r := ks.unit.reads; r != nil {
		r.clock = true
	}
}

func (r *Reads) addKey(db *DB, key []byte, hash uint64) {
	if r.TooMany {
		return
	}
	word, bit := db.ks.prefixesRead.of(key)
	*word |= bit
	if r.List = append(r.List, Dependency(hash)); len(r.List)/2 > r.MaxKeys {
		r.compact()
	}
	if e := db.dict.Find(key); e != nil && (entryHas(e, flagTTL) || db.fieldsMayExpire(e)) {
		r.expiry = true
	}
}

func (r *Reads) compact() {
	slices.Sort(r.List)
	if r.List = slices.Compact(r.List); len(r.List) > r.MaxKeys {
		r.List, r.TooMany = r.List[:r.MaxKeys], true
	}
}

func (ks *Keyspace) completeReads(u *unit) {
	r := u.reads
	r.compact()
	r.Keys, r.AllKeys, r.Turn = len(r.List), u.readAll, u.saw
	if ks.UnitTouched() && !u.applied {
		r.Turn = ks.turn.seq
	}
	r.List = append(r.List, OnEverything)
	u.viewsRead.each(func(d Dependency) { r.List = append(r.List, d) })
	if r.clock {
		r.List = append(r.List, OnClock)
	}
	if r.expiry || u.viewsRead != 0 {
		r.List = append(r.List, OnExpiry)
	}
}

func (views ViewSet) each(f func(Dependency)) {
	for ; views != 0; views &= views - 1 {
		f(Dependency(bits.TrailingZeros64(uint64(views))))
	}
}

// prefixFilter has a bit for the first four bytes of every key that was ever recorded. Applications name their keys by kind, so
// writes of other kinds need not be hashed (make bench-live).
type prefixFilter [64]uint64

func (f *prefixFilter) of(key []byte) (word *uint64, bit uint64) {
	h := uint32(len(key))
	if len(key) >= 4 {
		h = binary.LittleEndian.Uint32(key) * 0x9e3779b1 >> 20
	}
	return &f[h/64%64], 1 << (h % 64)
}

// announceUnit tells OnChange what the unit that is ending has changed. It may leave out keys that no Reads have had.
func (ks *Keyspace) announceUnit(u *unit) {
	for i := u.first; i < ks.turn.touches.Len(); i++ {
		switch t := ks.turn.touches.At(i); t.kind {
		case touchEntry, touchModified, touchAside:
			key := ks.span(t.name)
			if word, bit := ks.prefixesRead.of(key); *word&bit != 0 {
				ks.OnChange(Dependency(ks.keyHash(t.db, key)))
			}
		case touchFlush, touchSwap:
			ks.OnChange(OnEverything)
		}
	}
	u.viewsChanged.each(ks.OnChange)
}

// announceRow tells OnChange of a named row. Cached scripts change often, and no function can read them.
func (ks *Keyspace) announceRow(name []byte) {
	if ks.OnChange != nil && name[0] != namedrow.Script && name[0] != namedrow.ScriptName && name[0] != namedrow.Catalog {
		ks.OnChange(OnEverything)
	}
}
