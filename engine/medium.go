package engine

// A medium collection has outgrown Redis's small encodings, but is still one block and one row. flagOutgrown makes it answer as the hash
// table or skip list that Redis would have. Since store format 10.

import (
	"github.com/evald/evald/internal/base/murmur"
	"github.com/evald/evald/internal/base/storeformat"
)

const (
	flagOutgrown = flagGrown
	// maxMedium bounds the bytes that a change copies for undo, Raft and the archive. BenchmarkMediumBound shows their cost.
	maxMedium = 4 << 10
)

// fitsMedium reports whether n elements of so many bytes can be one block, and then requires the store format. limit is Redis's for the
// number of elements: a search passes at most twice as many as that allows.
func (ks *Keyspace) fitsMedium(n, limit, bytes int) bool {
	return n-limit <= limit && bytes <= maxMedium && ks.RequireFormat(storeformat.V10) == nil
}

// isInline reports whether the collection is in its key's block, or absent.
func (v *value) isInline() bool { return v.e == nil || !entryKind(v.e).big() }

func (v *value) outgrown() bool { return v.e != nil && entryHas(v.e, flagOutgrown) }

// setMedium is setInline for a collection that may have outgrown Redis's small encoding.
func (v *value) setMedium(k Kind, b []byte, outgrown bool) {
	if v.setInline(k, b); outgrown {
		*entryMeta(v.e) |= flagOutgrown
	}
}

// reportedKind returns the kind that stands for the encoding that e would have in Redis.
func reportedKind(e entry) Kind {
	k := entryKind(e)
	if entryHas(e, flagOutgrown) || k == kindHashTimed {
		switch k.Type() {
		case TypeHash:
			return KindHashBig
		case TypeSet:
			return KindSetBig
		case TypeZSet:
			return KindZSetBig
		}
	}
	return k
}

// The cursor of a medium collection is mediumCursor plus the lowest hash value that is still to be visited. No table has so many buckets
// that it returns such a cursor. A scan starts again if the layout has changed under it, which repeats elements but misses none.
const (
	mediumCursor = 1 << 30
	scanHashes   = 1 << 16
)

// A scanStep is a range of hash values.
type scanStep struct{ from, to uint64 }

// scanStep returns the step of a scan of an inline collection that has about count elements. As in Redis, a small one is a single step.
func (v *value) scanStep(cursor uint64, count int) scanStep {
	s, n := scanStep{to: scanHashes}, v.Len()
	if !v.outgrown() {
		return s
	}
	if cursor-mediumCursor < scanHashes {
		s.from = cursor - mediumCursor
	}
	if count < n {
		s.to = min(s.to, s.from+uint64(max(count, 1)*scanHashes/n))
	}
	v.db.ks.effort += n * elementEffort
	return s
}

func (s scanStep) has(name []byte) bool {
	return s.to-s.from == scanHashes || uint64(murmur.Sum32(name, 0)%scanHashes)-s.from < s.to-s.from
}

func (s scanStep) next() uint64 {
	if s.to == scanHashes {
		return 0
	}
	return mediumCursor + s.to
}

// tableCursor returns where a scan continues in a big collection.
func tableCursor(cursor uint64) uint64 {
	if cursor-mediumCursor < scanHashes {
		return 0
	}
	return cursor
}

// scanCount is about how many elements a step of a table's scan has.
const scanCount = 10
