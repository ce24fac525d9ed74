package engine

// The order of a scan, and the cursors that clients get.
//
// All tables of a keyspace hash with one key, and a scan visits names in the order of their reversed hashes. So a position in that order
// holds in every collection, whatever its layout and whatever replaces it. The key derives from a secret of the store, which snapshots and
// backups copy. So a position also holds after a restart, and on every node of a group.
//
// A cursor is a position with a checksum. Any cursor whose checksum is wrong, such as one from Redis or another shard, starts the scan
// again. That repeats names, but misses none.

import (
	"crypto/sha256"
	"encoding/binary"
	"math/bits"

	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/internal/siphash"
)

// hashKeys are two keys, so that a cursor's checksum reveals no name's hash.
type hashKeys struct{ tables, cursors siphash.Key }

// UseSecret derives the hash keys from the secret of the store. It must precede the first row. Without it the keys are random.
func (l *Loader) UseSecret(secret uint64) {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64([]byte("evald hash keys"), secret))
	word := func(i int) uint64 { return binary.LittleEndian.Uint64(sum[8*i:]) }
	*l.ks.keys = hashKeys{siphash.NewKey(word(0), word(1)), siphash.NewKey(word(2), word(3))}
}

// A cursorLayout has the widths of a cursor's fields. From the top, these are a set bit, the checksum, the position and zeros.
type cursorLayout struct{ checksum, position, zeros int }

// shortCursors have 14 digits, which Lua's tostring and cjson keep exact.
func shortCursors() cursorLayout { return cursorLayout{19, 26, 0} }

// paddedCursors are for a cluster that may have a node of store format 10. Such a node has its own order, and takes a cursor's low bits
// for a position in it. Zeros make it start again, in a table of up to 50 million names. 53 bits still fit a double.
func paddedCursors() cursorLayout { return cursorLayout{12, 17, 23} }

func (l cursorLayout) encode(key *siphash.Key, position uint64) uint64 {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], position)
	checksum := (key.Sum(b[:])>>1 | 1<<63) >> (63 - l.checksum)
	return (checksum<<l.position | position) << l.zeros
}

// position returns where a cursor continues.
func (ks *Keyspace) position(cursor uint64) uint64 {
	for _, l := range [...]cursorLayout{shortCursors(), paddedCursors()} {
		if position := cursor >> l.zeros & (1<<l.position - 1); cursor != 0 && l.encode(&ks.keys.cursors, position) == cursor {
			return position
		}
	}
	return 0
}

// ScanPage repeats step from a client's cursor until the scan has ended or the page is full, and returns the next cursor. step is a
// call of DB.Scan, ScanQueues or a collection's Scan. If a cursor cannot express its position, the page continues to one that it can.
func (ks *Keyspace) ScanPage(cursor uint64, step func(position uint64) (next uint64, full bool)) uint64 {
	layout := shortCursors()
	if ks.UsableFormat() < storeformat.V11 {
		layout = paddedCursors()
	}
	position := ks.position(cursor)
	for {
		var full bool
		if position, full = step(position); position == 0 {
			return 0
		}
		if full && position>>layout.position == 0 {
			return layout.encode(&ks.keys.cursors, position)
		}
	}
}

// A keyed collection has a hash table.
type keyed interface{ HashKey() *siphash.Key }

// mustShareKey guards the scan of a table. Under a key of its own, a position from elsewhere would skip elements.
func (ks *Keyspace) mustShareKey(t keyed) {
	if t.HashKey() != &ks.keys.tables {
		panic("engine: a table does not have the keyspace's hash key")
	}
}

const (
	scanCount  = 10      // about how many elements a step of a table's scan has
	scanHashes = 1 << 16 // the ranges into which an inline collection is divided
)

// A scanStep is a range of the first 16 bits of reversed hashes.
type scanStep struct {
	key      *siphash.Key
	from, to uint64
}

// scanStep returns the step of a scan of an inline collection that has about count elements. As in Redis, a small one is a single step.
func (v *value) scanStep(position uint64, count int) scanStep {
	s, n := scanStep{key: &v.db.ks.keys.tables, to: scanHashes}, v.Len()
	if !v.outgrown() {
		return s
	}
	s.from = uint64(bits.Reverse16(uint16(position)))
	if count < n {
		s.to = min(s.to, s.from+uint64(max(count, 1)*scanHashes/n))
	}
	v.db.ks.effort += n * elementEffort
	return s
}

func (s scanStep) has(name []byte) bool {
	return s.to-s.from == scanHashes || uint64(bits.Reverse16(uint16(s.key.Sum(name))))-s.from < s.to-s.from
}

// next returns the position after the step, which is 0 at the end.
func (s scanStep) next() uint64 { return uint64(bits.Reverse16(uint16(s.to))) }
