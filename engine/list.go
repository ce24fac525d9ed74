package engine

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/evald/evald/engine/compact"
	"github.com/evald/evald/engine/decimal"
	"github.com/evald/evald/engine/list"
	"github.com/evald/evald/internal/bigcopy"
)

// List is a list opened for one command. It is valid until another key of the database is changed. Indexes
// count from 0.
type List struct {
	value
}

// List opens key for reading.
func (db *DB) List(key []byte) (List, error) {
	v, err := db.open(key, TypeList, false)
	return List{v}, err
}

// ListForUpdate opens key for changing it.
func (db *DB) ListForUpdate(key []byte) (List, error) {
	v, err := db.open(key, TypeList, true)
	return List{v}, err
}

func (l *List) small() bool { return l.e == nil || entryKind(l.e) == KindListCompact }

func (l *List) big() *list.List {
	_, o := l.object()
	return o.(*bigList).l
}

// fits reports whether a small list stays small with n more elements of extra bytes in all.
func (l *List) fits(n, extra int) bool {
	if l.e != nil {
		extra += len(l.inline())
	}
	return l.db.ks.Limits.listFits(l.Len()+n, extra+n)
}

// listFits reports whether a list of n elements and so many bytes is small.
func (l *Limits) listFits(n, bytes int) bool {
	if l.ListMaxListpackSize >= 0 {
		return n <= max(l.ListMaxListpackSize, 1)
	}
	return bytes <= 2048<<min(-l.ListMaxListpackSize, 5)
}

// room makes the list big if it cannot stay small with elem added.
func (l *List) room(elem []byte) {
	if l.small() && !l.fits(1, len(elem)) {
		l.convert()
	}
}

func (l *List) convert() {
	big := newBigList()
	l.Walk(0, l.Len(), false, func(b []byte) bool { big.l.PushTail(b, noChanges); return true })
	big.changed()
	l.promote(KindListBig, big)
}

func noChanges(int64, []byte, bool) {}

// begin prepares a change of the big list. It returns the list and its size before the change.
func (l *List) begin() (big *bigList, before int64) {
	i, o := l.object()
	big = o.(*bigList)
	big.owner, big.obj = l.value, i
	return big, o.memory()
}

// end completes a change that begin has prepared.
func (l *List) end(big *bigList, before int64) {
	l.touched = big.owner.touched
	big.owner = value{}
	big.changed()
	l.grew(big, before)
}

// PushTail appends an element. It makes the key if it is absent.
func (l *List) PushTail(elem []byte) {
	if l.room(elem); l.small() {
		l.setInline(KindListCompact, compact.Append(l.editInPlace(elem), elem))
		return
	}
	big, before := l.begin()
	l.db.ks.unit.bytes += len(elem)
	big.l.PushTail(elem, big.record)
	l.end(big, before)
}

// PushHead puts an element in front. It makes the key if it is absent.
func (l *List) PushHead(elem []byte) {
	if l.room(elem); l.small() {
		b := l.editInPlace(elem)
		if off := compact.First(b); off >= 0 {
			b = compact.InsertBefore(b, off, elem)
		} else {
			b = compact.Append(b, elem)
		}
		l.setInline(KindListCompact, b)
		return
	}
	big, before := l.begin()
	l.db.ks.unit.bytes += len(elem)
	big.l.PushHead(elem, big.record)
	l.end(big, before)
}

// Pop removes the first or last element and appends it to dst. It returns false if the list is empty.
// Finish then removes an empty key.
func (l *List) Pop(head bool, dst []byte) ([]byte, bool) {
	if l.Len() == 0 {
		return dst, false
	}
	if l.small() {
		b := l.inline()
		off := compact.Last(b)
		if head {
			off = compact.First(b)
		}
		dst = compact.Get(b, off).AppendTo(dst)
		l.setInline(KindListCompact, compact.Delete(l.editInPlace(), off, 1))
		return dst, true
	}
	big, before := l.begin()
	if head {
		dst, _ = big.l.PopHead(dst, big.record)
	} else {
		dst, _ = big.l.PopTail(dst, big.record)
	}
	l.end(big, before)
	return dst, true
}

// At returns the element at index i, which must be within the list. The bytes lie in the keyspace, or in
// scratch.
func (l *List) At(i int, scratch []byte) []byte {
	if l.small() {
		b := l.inline()
		return elemBytes(compact.Get(b, compact.Index(b, i)), scratch)
	}
	v, _ := l.big().At(i)
	return v
}

// Set replaces the element at index i, which must be within the list.
func (l *List) Set(i int, elem []byte) {
	if l.small() {
		b := l.inline()
		off := compact.Index(b, i)
		if old := compact.Get(b, off).Len(); len(elem) <= old || l.fits(0, len(elem)-old) {
			l.setInline(KindListCompact, compact.Replace(l.editInPlace(elem), off, elem))
			return
		}
		l.convert()
	}
	big, before := l.begin()
	l.db.ks.unit.bytes += len(elem)
	big.l.Set(i, elem, big.record)
	l.end(big, before)
}

// Insert puts an element before index i, 0 <= i <= Len.
func (l *List) Insert(i int, elem []byte) {
	if i == l.Len() {
		l.PushTail(elem)
		return
	}
	if l.room(elem); l.small() {
		b := l.editInPlace(elem)
		l.setInline(KindListCompact, compact.InsertBefore(b, compact.Index(b, i), elem))
		return
	}
	big, before := l.begin()
	l.db.ks.unit.bytes += len(elem)
	big.l.Insert(i, elem, big.record)
	l.end(big, before)
}

// Trim keeps the elements from <= index < to. Finish then removes an empty key.
func (l *List) Trim(from, to int) {
	n := l.Len()
	if from >= to {
		from, to = n, n
	}
	if from == 0 && to == n || n == 0 {
		return
	}
	if l.small() {
		b := l.editInPlace()
		if to < n {
			b = compact.Delete(b, compact.Index(b, to), n-to)
		}
		if from > 0 {
			b = compact.Delete(b, compact.First(b), min(from, to))
		}
		l.setInline(KindListCompact, b)
		return
	}
	l.trimEnd(n-to, false)
	l.trimEnd(from, true)
}

// trimEnd removes n elements from an end of a big list.
func (l *List) trimEnd(n int, front bool) {
	for n -= l.cutEnd(n, front); n > 0; {
		step, first := min(n, trimAtOnce), 0
		if !front {
			first = l.Len() - step
		}
		big, before := l.begin()
		big.l.DeleteRange(first, first+step-1, big.record)
		l.db.ks.effort += step * elementEffort
		l.end(big, before)
		n -= step
	}
}

// Remove removes up to count elements equal to elem and returns how many. A negative count begins at the
// tail, and 0 removes all.
func (l *List) Remove(elem []byte, count int) (n int) {
	if l.e == nil {
		return 0
	}
	if !l.small() {
		big, before := l.begin()
		n = big.l.RemoveInSteps(elem, count, big.record, l.db.ks.YieldPoint)
		l.end(big, before)
		return n
	}
	b := l.edit()
	limit := math.MaxInt
	if count != 0 {
		limit = max(count, -count)
	}
	if count >= 0 {
		for off := compact.Find(b, compact.First(b), elem, 0); off >= 0 && n < limit; n++ {
			if b = compact.Delete(b, off, 1); off >= len(b) {
				off = -1
			}
			off = compact.Find(b, off, elem, 0)
		}
	} else {
		for off := compact.Last(b); off >= 0 && n < limit; {
			prev := compact.Prev(b, off)
			if compact.Get(b, off).Equal(elem) {
				b = compact.Delete(b, off, 1)
				n++
			}
			off = prev
		}
	}
	if n > 0 {
		l.setInline(KindListCompact, b)
	}
	return n
}

// Walk calls f for up to n elements, beginning at index from, until f returns false. With reverse it walks
// towards the head. The bytes are valid only during the call. f must not change the keyspace.
func (l *List) Walk(from, n int, reverse bool, f func(elem []byte) bool) {
	if l.e == nil || from < 0 || from >= l.Len() || n <= 0 {
		return
	}
	if l.small() {
		ks := l.db.ks
		buf, _ := ks.enterWalk()
		defer ks.leaveWalk()
		b := l.inline()
		for off := compact.Index(b, from); off >= 0 && n > 0; n-- {
			if !f(elemBytes(compact.Get(b, off), buf)) {
				return
			}
			if reverse {
				off = compact.Prev(b, off)
			} else {
				off = compact.Next(b, off)
			}
		}
		return
	}
	cur := l.big().Seek(from)
	for ; n > 0 && cur.Valid(); n-- {
		l.db.ks.YieldPoint(0)
		elem := cur.Bytes()
		l.db.ks.effort += len(elem)
		if !f(elem) {
			return
		}
		if reverse {
			cur.Prev()
		} else {
			cur.Next()
		}
	}
}

// Matches is Walk for the elements that equal elem: it calls f with their indexes.
func (l *List) Matches(elem []byte, from, n int, reverse bool, f func(i int) bool) {
	if l.e == nil || from < 0 || from >= l.Len() {
		return
	}
	number, isInt := decimal.ParseInt(elem)
	equal := func(e compact.Elem) bool {
		return e.IsInt() == isInt && (isInt && e.Int() == number || !isInt && string(e.Bytes()) == string(elem))
	}
	if l.small() {
		b := l.inline()
		for off := compact.Index(b, from); off >= 0 && n > 0; n-- {
			if equal(compact.Get(b, off)) && !f(from) {
				return
			}
			if reverse {
				off, from = compact.Prev(b, off), from-1
			} else {
				off, from = compact.Next(b, off), from+1
			}
		}
		return
	}
	for cur := l.big().Seek(from); n > 0 && cur.Valid(); n-- {
		l.db.ks.YieldPoint(len(elem))
		if equal(cur.Elem()) && !f(cur.Index()) {
			return
		}
		if reverse {
			cur.Prev()
		} else {
			cur.Next()
		}
	}
}

// bigList is a list in chunks. The sub-key of an element is its position: 8 bytes that sort like the
// position. The row value is the element.
type bigList struct {
	l    *list.List
	used int64 // bytes when last counted

	record list.Changes // recordChange as a function value, made once
	owner  value        // the opened key, while a command changes the list
	obj    uint32       // the object's index, while a command changes the list
	sub    [8]byte
}

func newBigList() *bigList {
	l := &bigList{l: list.New()}
	l.record = l.recordChange
	l.changed()
	return l
}

// bigListBytes is the memory of a bigList and its function value.
const bigListBytes = 128

// changed must follow every change.
func (l *bigList) changed() { l.used = int64(l.l.MemUsage()) + bigListBytes }

// posBits maps positions to integers whose big-endian bytes sort like them.
func posBits(pos int64) uint64 { return uint64(pos) ^ 1<<63 }

func subPos(sub []byte) int64 { return int64(binary.BigEndian.Uint64(sub) ^ 1<<63) }

// recordChange records that the element at pos is about to change. Its first call records the change of the
// key, too.
func (l *bigList) recordChange(pos int64, old []byte, existed bool) {
	v := &l.owner
	if !v.touched {
		v.touched = true
		v.db.modified(v.key)
	}
	binary.BigEndian.PutUint64(l.sub[:], posBits(pos))
	v.db.ks.touchWith(l.obj, l.sub[:], old, existed)
}

func (l *bigList) element(dst, sub []byte) ([]byte, bool) {
	v, ok := l.l.AtPos(subPos(sub))
	return bigcopy.Append(dst, v), ok
}

var errBadPosition = errors.New("bad list position")

func (l *bigList) putElement(sub, val []byte) error {
	if len(sub) != 8 {
		return errBadPosition
	}
	l.l.PutPos(subPos(sub), val)
	l.changed()
	return nil
}

func (l *bigList) dropElement(sub []byte) {
	l.l.DropPos(subPos(sub))
	l.changed()
}

func (l *bigList) elements(f func(sub, val []byte) bool) {
	var sub [8]byte
	for cur := l.l.Seek(0); cur.Valid(); cur.Next() {
		binary.BigEndian.PutUint64(sub[:], posBits(cur.Pos()))
		if !f(sub[:], cur.Bytes()) {
			return
		}
	}
}

func (l *bigList) length() int          { return l.l.Len() }
func (l *bigList) memory() int64        { return l.used }
func (l *bigList) mustNotBeEmpty() bool { return true }
