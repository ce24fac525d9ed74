package engine

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"

	"github.com/evald/evald/engine/compact"
	"github.com/evald/evald/engine/zset"
	"github.com/evald/evald/internal/siphash"
)

// ZSet is a sorted set opened for one command. It is valid until another key of the database is changed.
// Members are ordered by score, then by their bytes; ranks count from 0. Scores are never NaN.
type ZSet struct {
	value
}

// ZSet opens key for reading.
func (db *DB) ZSet(key []byte) (ZSet, error) {
	v, err := db.open(key, TypeZSet, false)
	return ZSet{v}, err
}

// ZSetForUpdate opens key for changing it.
func (db *DB) ZSetForUpdate(key []byte) (ZSet, error) {
	v, err := db.open(key, TypeZSet, true)
	return ZSet{v}, err
}

func (z *ZSet) small() bool { return z.e == nil || entryKind(z.e) == KindZSetCompact }

func (z *ZSet) big() *zset.Sorted {
	_, o := z.object()
	return &o.(*bigZSet).z
}

func elemScore(e compact.Elem) float64 {
	if e.IsInt() {
		return float64(e.Int())
	}
	return e.Float()
}

// Score returns the score of a member.
func (z *ZSet) Score(member []byte) (float64, bool) {
	if z.e == nil {
		return 0, false
	}
	if !z.small() {
		return z.big().Score(member)
	}
	b := z.inline()
	off := compact.Find(b, compact.First(b), member, 1)
	if off < 0 {
		return 0, false
	}
	return elemScore(compact.Get(b, compact.Next(b, off))), true
}

// Set gives a member its score. The key is made if absent.
func (z *ZSet) Set(member []byte, score float64) (old float64, existed bool) {
	old, existed = z.Score(member)
	z.Put(member, score, old, existed)
	return old, existed
}

// Put is Set for a caller that already knows the member's present score.
func (z *ZSet) Put(member []byte, score, old float64, existed bool) {
	z.put(member, score, old, existed, false)
}

// put keeps the sign of a zero score if the set has outgrown the small encoding, or if the caller knows that it will.
func (z *ZSet) put(member []byte, score, old float64, existed, willOutgrow bool) {
	if math.IsNaN(score) {
		panic("engine: a sorted set's score is NaN")
	}
	if z.small() {
		if existed && old == score && math.Signbit(old) == math.Signbit(score) {
			return
		}
		ks, n := z.db.ks, z.Len()+1
		outgrown := z.outgrown() || !existed && !z.StaysSmall(n, len(member))
		if existed || !outgrown || ks.fitsMedium(n, ks.Limits.ZSetMaxListpackEntries, z.size()+len(member)+compact.MaxOverhead) {
			if score == 0 && !outgrown && !willOutgrow {
				score = 0 // the small encoding of Redis keeps no sign of zero
			}
			z.setCompact(member, score, existed, outgrown)
			return
		}
		z.convert()
	}
	z.touch(member)
	_, o := z.object()
	before := o.memory()
	z.big().Set(member, score)
	z.grew(o, before)
}

// Expect makes an absent key big at once if n members will not stay small. longest is the length of the
// longest member.
func (z *ZSet) Expect(n, longest int) {
	if z.e == nil && n > 0 && !z.StaysSmall(n, longest) {
		z.convert()
	}
}

// StaysSmall reports whether n members fit the small encoding. longest is the length of the longest member.
func (z *ZSet) StaysSmall(n, longest int) bool {
	l := &z.db.ks.Limits
	return n <= l.ZSetMaxListpackEntries && longest <= l.ZSetMaxListpackValue
}

// Fill makes an absent key of at least one member. The members must stay small, and be in the order of a
// sorted set.
func (z *ZSet) Fill(members [][]byte, scores []float64) {
	b := z.edit()
	for i, m := range members {
		score := scores[i]
		if score == 0 {
			score = 0 // as in Put
		}
		b = compact.AppendFloat(compact.Append(b, m), score)
	}
	z.setInline(KindZSetCompact, b)
}

// setCompact puts the pair at its place in the small encoding.
func (z *ZSet) setCompact(member []byte, score float64, existed, outgrown bool) {
	b := z.editInPlace(member)
	if existed {
		b = compact.Delete(b, compact.Find(b, compact.First(b), member, 1), 2)
	}
	var mb [32]byte
	last := compact.Last(b)
	if last < 0 || pairBelow(b, compact.Prev(b, last), last, member, score, mb[:]) {
		z.setMedium(KindZSetCompact, compact.AppendFloat(compact.Append(b, member), score), outgrown)
		return
	}
	for off := compact.First(b); off >= 0; {
		at := compact.Next(b, off)
		if !pairBelow(b, off, at, member, score, mb[:]) {
			b = compact.InsertBefore(b, off, member)
			z.setMedium(KindZSetCompact, compact.InsertFloatBefore(b, compact.Next(b, off), score), outgrown)
			return
		}
		off = compact.Next(b, at)
	}
	z.setMedium(KindZSetCompact, compact.AppendFloat(compact.Append(b, member), score), outgrown)
}

// scoreBelow reports whether the score at off is below the given one. It returns true if off is negative:
// there is no score.
func scoreBelow(b []byte, off int, score float64) bool {
	return off < 0 || elemScore(compact.Get(b, off)) < score
}

// pairBelow reports whether a pair sorts before the given one. Its member is at off, and its score at `at`.
func pairBelow(b []byte, off, at int, member []byte, score float64, scratch []byte) bool {
	s := elemScore(compact.Get(b, at))
	return s < score || s == score && bytes.Compare(elemBytes(compact.Get(b, off), scratch), member) < 0
}

func (z *ZSet) convert() {
	big := z.db.ks.newBigZSet()
	z.Walk(0, z.Len(), false, func(m []byte, s float64) bool { big.z.Stage(m, s); return true })
	big.z.Index()
	z.promote(KindZSetBig, big)
}

// Remove takes a member out and reports whether it was there. Finish then removes an empty key.
func (z *ZSet) Remove(member []byte) bool {
	if z.e == nil {
		return false
	}
	if z.small() {
		b := z.inline()
		off := compact.Find(b, compact.First(b), member, 1)
		if off < 0 {
			return false
		}
		z.setInline(KindZSetCompact, compact.Delete(z.editInPlace(), off, 2))
		return true
	}
	if _, ok := z.big().Score(member); !ok {
		return false
	}
	z.touch(member)
	_, o := z.object()
	before := o.memory()
	z.big().Remove(member)
	z.grew(o, before)
	return true
}

// RemoveRange removes the members of the ranks from <= rank < to and returns how many.
func (z *ZSet) RemoveRange(from, to int) int {
	from, to = max(from, 0), min(to, z.Len())
	if from >= to {
		return 0
	}
	if z.small() {
		b := z.editInPlace()
		z.setInline(KindZSetCompact, compact.Delete(b, compact.Index(b, 2*from), 2*(to-from)))
		return to - from
	}
	ks := z.db.ks
	if !z.touched {
		z.touched = true
		z.db.modified(z.key)
	}
	for left := to - from; left > 0; left -= removeAtOnce {
		n := min(left, removeAtOnce)
		i, o := z.object()
		cur, before := z.big().Seek(from), o.memory()
		cur.Prefetch(min(n, PrefetchBatch))
		for range n {
			var score [8]byte
			binary.BigEndian.PutUint64(score[:], math.Float64bits(cur.Score()))
			ks.touchWith(i, cur.Member(), score[:], true)
			cur.Next()
		}
		z.big().DeleteRange(from, from+n-1, nil)
		ks.effort += n * elementEffort
		z.grew(o, before)
	}
	return to - from
}

// removeAtOnce is how many members RemoveRange removes between two yield points.
const removeAtOnce = 32

// Rank returns the rank and score of a member.
func (z *ZSet) Rank(member []byte) (rank int, score float64, ok bool) {
	if z.e == nil {
		return 0, 0, false
	}
	if !z.small() {
		if rank, ok = z.big().Rank(member); ok {
			score, _ = z.big().Score(member)
		}
		return rank, score, ok
	}
	b := z.inline()
	for off := compact.First(b); off >= 0; rank++ {
		at := compact.Next(b, off)
		if compact.Get(b, off).Equal(member) {
			return rank, elemScore(compact.Get(b, at)), true
		}
		off = compact.Next(b, at)
	}
	return 0, 0, false
}

// Walk calls f for up to n members, beginning at rank from, until f returns false. With reverse the ranks
// fall. The bytes are valid only during the call. f must not change the keyspace.
func (z *ZSet) Walk(from, n int, reverse bool, f func(member []byte, score float64) bool) {
	if z.e == nil || from < 0 || from >= z.Len() || n <= 0 {
		return
	}
	if z.small() {
		z.walkCompact(from, n, reverse, f)
		return
	}
	cur := z.big().Seek(from)
	if reverse {
		cur.Prefetch(-min(n, PrefetchBatch))
	} else {
		cur.Prefetch(min(n, PrefetchBatch))
	}
	for ; n > 0 && cur.Valid(); n-- {
		m := cur.Member()
		z.db.ks.YieldPoint(len(m))
		if !f(m, cur.Score()) {
			return
		}
		if reverse {
			cur.Prev()
		} else {
			cur.Next()
		}
	}
}

func (z *ZSet) walkCompact(from, n int, reverse bool, f func(member []byte, score float64) bool) {
	ks := z.db.ks
	buf, _ := ks.enterWalk()
	defer ks.leaveWalk()
	b := z.inline()
	for off := compact.Index(b, 2*from); off >= 0 && n > 0; n-- {
		at := compact.Next(b, off)
		if !f(elemBytes(compact.Get(b, off), buf), elemScore(compact.Get(b, at))) {
			return
		}
		if !reverse {
			off = compact.Next(b, at)
		} else if off = compact.Prev(b, off); off >= 0 {
			off = compact.Prev(b, off)
		}
	}
}

// CountBelow returns how many members have a score below the given one, or at most equal to it with
// orEqual. This is the rank at which a range begins.
func (z *ZSet) CountBelow(score float64, orEqual bool) int {
	if z.e == nil {
		return 0
	}
	if !z.small() {
		return z.big().RankOfScore(score, orEqual)
	}
	b := z.inline()
	if scoreBelow(b, compact.Last(b), score) {
		return z.Len() // for ranges up to +inf, and for the newest entries of a log
	}
	n := 0
	for off := compact.First(b); off >= 0; n++ {
		at := compact.Next(b, off)
		if s := elemScore(compact.Get(b, at)); s > score || s == score && !orEqual {
			break
		}
		off = compact.Next(b, at)
	}
	return n
}

// CountBelowLex returns how many members sort before the given one, or are at most equal to it with
// orEqual. All scores of the set must be equal.
func (z *ZSet) CountBelowLex(member []byte, orEqual bool) int {
	if z.e == nil {
		return 0
	}
	if !z.small() {
		return z.big().RankOfLex(member, orEqual)
	}
	n := 0
	z.walkCompact(0, z.Len(), false, func(m []byte, _ float64) bool {
		if d := bytes.Compare(m, member); d > 0 || d == 0 && !orEqual {
			return false
		}
		n++
		return true
	})
	return n
}

// Scan calls f for the members of one step of ZSCAN and returns the next cursor; a small set is one step.
func (z *ZSet) Scan(cursor uint64, f func(member []byte, score float64)) uint64 {
	return z.ScanCount(cursor, scanCount, f)
}

// ScanCount is Scan for a caller that wants about count members. It may get fewer.
func (z *ZSet) ScanCount(cursor uint64, count int, f func(member []byte, score float64)) uint64 {
	if !z.small() {
		z.db.ks.mustShareKey(z.big())
		return z.big().Scan(cursor, f)
	}
	step := z.scanStep(cursor, count)
	z.Walk(0, z.Len(), false, func(m []byte, s float64) bool {
		if step.has(m) {
			f(m, s)
		}
		return true
	})
	return step.next()
}

// RandomRank returns a random rank; the set must not be empty.
func (z *ZSet) RandomRank() int { return int(z.db.ks.random() % uint64(z.Len())) }

// bigZSet is a sorted set in pages. Row value: the score's bits, 8 bytes.
type bigZSet struct {
	z zset.Sorted
}

func (ks *Keyspace) newBigZSet() *bigZSet {
	o := &bigZSet{}
	o.z.SetHashKey(&ks.keys.tables)
	return o
}

func (z *bigZSet) HashKey() *siphash.Key { return z.z.HashKey() }

var errBadScore = errors.New("bad score")

func (z *bigZSet) element(dst, member []byte) ([]byte, bool) {
	s, ok := z.z.Score(member)
	if !ok {
		return dst, false
	}
	return binary.BigEndian.AppendUint64(dst, math.Float64bits(s)), true
}

func (z *bigZSet) putElement(member, val []byte) error {
	s, err := rowScore(val)
	if err == nil {
		z.z.Set(member, s)
	}
	return err
}

func (z *bigZSet) validRow(val []byte) error {
	_, err := rowScore(val)
	return err
}

func (z *bigZSet) stage(member, val []byte) {
	s, _ := rowScore(val)
	z.z.Stage(member, s)
}

// Index implements bulkObject.
func (z *bigZSet) Index() { z.z.Index() }

func rowScore(val []byte) (float64, error) {
	if len(val) != 8 {
		return 0, errBadScore
	}
	s := math.Float64frombits(binary.BigEndian.Uint64(val))
	if math.IsNaN(s) {
		return 0, errBadScore
	}
	return s, nil
}

func (z *bigZSet) dropElement(member []byte) { z.z.Remove(member) }

func (z *bigZSet) elements(f func(member, val []byte) bool) {
	var buf [8]byte
	z.z.All(func(m []byte, s float64) bool {
		binary.BigEndian.PutUint64(buf[:], math.Float64bits(s))
		return f(m, buf[:])
	})
}

func (z *bigZSet) length() int          { return z.z.Len() }
func (z *bigZSet) memory() int64        { return int64(z.z.MemUsage()) }
func (z *bigZSet) mustNotBeEmpty() bool { return true }
