package zset

// Names of earlier releases.

import "github.com/evald/evald/engine/dict"

// fillEntry is what NewEntry passes to Fill.
type fillEntry struct {
	member []byte
	score  float64
}

// NewEntry makes the entry of a member for Fill.
//
// Deprecated: use Stage.
func NewEntry(member []byte, score float64) dict.Entry {
	mustBeNumber(score)
	return dict.Entry(&fillEntry{append([]byte(nil), member...), score})
}

// Fill gives an empty set its members. entries are from NewEntry, each member once.
//
// Deprecated: use Stage and Index.
func (z *Sorted) Fill(entries []dict.Entry) {
	if z.Len() > 0 {
		panic("zset: Fill of a set that is not empty")
	}
	for _, e := range entries {
		z.Stage((*fillEntry)(e).member, (*fillEntry)(e).score)
	}
	z.Index()
}

// SeekLex returns a cursor at the first member that is not below min or, with exclusive, above it.
// All scores must be equal.
//
// Deprecated: use Seek with a rank.
func (z *Sorted) SeekLex(min []byte, exclusive bool) Cursor {
	return z.Seek(z.RankOfLex(min, exclusive))
}

// SeekScore returns a cursor at the first member with a score of at least min or, with exclusive, above min.
//
// Deprecated: use Seek with a rank.
func (z *Sorted) SeekScore(min float64, exclusive bool) Cursor {
	return z.Seek(z.RankOfScore(min, exclusive))
}
