// Package zset is the big sorted set: members by score, by rank, and by name.
//
// Shape: a paged.Scores holds each member's record and finds it by name; a counted B+tree keeps references
// to the records in order of (score, member bytes). Leaves hold up to 63 (score, reference) pairs in 1 KB
// and are linked both ways; inner nodes hold up to 31 kids with the number of elements below each, so that
// rank to member and member to rank are both O(log n). Records and nodes lie in pages without pointers.
// About 52 bytes for each member of 10 bytes, everything included.
//
// Scores order as numbers (-0 equals 0), equal scores by bytes.Compare of the members. A NaN score panics:
// the caller must refuse it with an error.
package zset

import (
	"math"
	"reflect"

	"github.com/evald/evald/internal/siphash"
)

// Sorted is a sorted set. The zero value is an empty one.
type Sorted struct {
	tree   tree
	staged []scored // members that wait for Index
}

func mustBeNumber(score float64) {
	if score != score {
		panic("zset: NaN score")
	}
}

// SetHashKey gives an empty set its hash key, which is otherwise random. Sets with the same key scan in the same order.
func (z *Sorted) SetHashKey(key *siphash.Key) { z.tree.members.SetHashKey(key) }

// HashKey returns the set's hash key.
func (z *Sorted) HashKey() *siphash.Key { return z.tree.members.HashKey() }

// Len returns the number of members.
func (z *Sorted) Len() int { return z.tree.members.Len() }

// Score returns the score of member, and whether it is there.
func (z *Sorted) Score(member []byte) (float64, bool) {
	_, score, ok := z.tree.members.Find(member)
	return score, ok
}

// Set gives member the score, adding it if it is new. It returns the score from before.
func (z *Sorted) Set(member []byte, score float64) (old float64, existed bool) {
	mustBeNumber(score)
	e, old, existed := z.tree.members.Set(member, score)
	if !existed {
		z.tree.insert(score, e)
	} else if math.Float64bits(old) != math.Float64bits(score) {
		z.tree.move(old, e, score)
	}
	return old, existed
}

// Remove removes member and returns its score.
func (z *Sorted) Remove(member []byte) (old float64, existed bool) {
	t := &z.tree
	e, old, existed := t.members.Unlink(member)
	if existed {
		t.remove(old, e)
		t.members.Compact(t.members.Free(e), t)
	}
	return old, existed
}

// DeleteRange removes the members of ranks from to to, both included. It calls fn, if that is not nil, for
// each before. The member that fn is given stays valid.
func (z *Sorted) DeleteRange(from, to int, fn func(member []byte, score float64)) {
	from, to = max(from, 0), min(to, z.Len()-1)
	for left := to - from + 1; left > 0; {
		left -= z.tree.removeRun(from, left, fn)
	}
}

// Rank returns how many members come before member.
func (z *Sorted) Rank(member []byte) (int, bool) {
	e, score, ok := z.tree.members.Find(member)
	if !ok {
		return 0, false
	}
	var p path
	_, i := z.tree.mustLocate(score, e, &p)
	return p.rank() + i, true
}

// RankOfScore returns how many members have a score below score, or with afterEqual, at most score.
func (z *Sorted) RankOfScore(score float64, afterEqual bool) int {
	return z.rankOf(&probe{by: byScore, score: score, orEqual: afterEqual})
}

// RankOfLex returns how many members come before member in byte order, or with afterEqual, up to and
// including it. It has a meaning only if all scores are equal.
func (z *Sorted) RankOfLex(member []byte, afterEqual bool) int {
	return z.rankOf(&probe{by: byLex, member: member, orEqual: afterEqual})
}

func (z *Sorted) rankOf(pr *probe) int {
	if z.Len() == 0 {
		return 0
	}
	var p path
	_, i := z.tree.locate(pr, &p)
	return p.rank() + i
}

// At returns the member of a rank, which must be in 0..Len()-1. The member is a view that stays valid.
func (z *Sorted) At(rank int) (member []byte, score float64) {
	c := z.Seek(rank)
	return c.Member(), c.Score()
}

// Random returns a member, each with the same probability; the set must not be empty.
func (z *Sorted) Random(rnd func() uint64) (member []byte, score float64) {
	return z.At(int(rnd() % uint64(z.Len()))) // the bias is below n in 2^64
}

// Scan calls fn for the members at the cursor and returns the next one; see dict.Dict.Scan. fn may remove
// members.
func (z *Sorted) Scan(cursor uint64, fn func(member []byte, score float64)) uint64 {
	return z.tree.members.Scan(cursor, fn)
}

// All calls fn for every member in order until it returns false. fn must not change the set.
func (z *Sorted) All(fn func(member []byte, score float64) bool) {
	for c := z.Seek(0); c.Valid(); c.Next() {
		if !fn(c.Member(), c.Score()) {
			return
		}
	}
}

// Reserve makes room in the table for n members in all.
func (z *Sorted) Reserve(n int) { z.tree.members.Reserve(n) }

// Clone returns a copy. It calls yield, unless that is nil, with the bytes of each step.
func (z *Sorted) Clone(yield func(bytes int)) Sorted {
	t := z.tree
	t.members, t.leaves, t.inners = t.members.Clone(yield), t.leaves.Clone(yield), t.inners.Clone(yield)
	return Sorted{tree: t}
}

// MemUsage returns the bytes that the set takes, members included.
func (z *Sorted) MemUsage() int { return int(reflect.TypeFor[Sorted]().Size()) + *z.tree.members.Mem() }
