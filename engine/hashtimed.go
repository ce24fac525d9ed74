package engine

// An inline hash whose fields can expire has the kind kindHashTimed. Its value is a compact sequence of triples: field, value, and the
// expiry in unix ms or 0. They are in the order of insertion. Since store format 10.

import (
	"errors"

	"github.com/evald/evald/engine/compact"
)

// maxTimedFields bounds the time in which all fields expire, because each is found by a pass over the others.
const maxTimedFields = 128

// expiryOffset returns where the field at off has its expiry.
func expiryOffset(b []byte, off int) int { return compact.Next(b, compact.Next(b, off)) }

// firstExpiry returns the earliest expiry of the triples, or 0, and the offset of its field. The zeros of a new block count as no triples.
func firstExpiry(b []byte) (first int64, field int) {
	off := compact.First(b)
	for range compact.Len(b) / 3 {
		last := expiryOffset(b, off)
		if at := compact.Get(b, last).Int(); at != 0 && (first == 0 || at < first) {
			first, field = at, off
		}
		off = compact.Next(b, last)
	}
	return first, field
}

// triplesBefore returns how many triples expire before when.
func triplesBefore(b []byte, when int64) (n int) {
	for off := compact.First(b); off >= 0; off = compact.Next(b, off) {
		off = expiryOffset(b, off)
		if at := compact.Get(b, off).Int(); at != 0 && at < when {
			n++
		}
	}
	return n
}

var errBadTriples = errors.New("bad expiries of a hash's fields")

func validTriples(b []byte) error {
	if err := compact.Valid(b); err != nil {
		return err
	}
	if n := compact.Len(b); n == 0 || n%3 != 0 {
		return errBadTriples
	}
	for off := compact.First(b); off >= 0; off = compact.Next(b, off) {
		off = expiryOffset(b, off)
		if e := compact.Get(b, off); !e.IsInt() || uint64(e.Int()) >= maxFieldExpiry {
			return errBadTriples
		}
	}
	return nil
}

func (h *Hash) timed() bool { return h.e != nil && entryKind(h.e) == kindHashTimed }

// putTimed is put for an inline hash that has expiries, or gets its first. ok is false if it must become big first.
func (h *Hash) putTimed(field, val []byte, at int64) (created, ok bool) {
	if h.size() > maxMedium || len(field)+len(val) > maxMedium {
		return false, false
	}
	b := h.edit()
	if !h.timed() {
		b = b[:0]
		for pairs, off := h.inline(), compact.First(h.inline()); off >= 0; off = compact.Next(pairs, compact.Next(pairs, off)) {
			b = compact.AppendInt(compact.AppendFrom(b, pairs, off, 2), 0)
		}
	}
	off := compact.Find(b, compact.First(b), field, 2)
	if off < 0 {
		b = compact.AppendInt(compact.Append(compact.Append(b, field), val), at)
	} else {
		b = compact.ReplaceInt(b, expiryOffset(b, off), at)
		b = compact.Replace(b, compact.Next(b, off), val)
	}
	ks, n := h.db.ks, compact.Len(b)/3
	if n > maxTimedFields || !ks.fitsMedium(n, ks.Limits.HashMaxListpackEntries, len(b)) {
		return false, false
	}
	h.setMedium(kindHashTimed, b, ks.Limits.outgrowsHash(n, max(len(field), len(val))))
	return off < 0, true
}

// timedHashes orders the inline hashes of a database by the first expiry of their fields.
type timedHashes struct {
	timeHeap[blockTimer]
	bySlot *[Slots]int32 // how many there are
}

// blockTimer is an entry of kindHashTimed. The trailer of its block has its index, counted from 1, or 0 if it is not in the heap.
type blockTimer struct{ keyTimer }

func blockTimerOf(e entry) blockTimer { return blockTimer{timerOf(e)} }
func (t blockTimer) index() int       { return int(*entryTrailer(t.entry())) - 1 }
func (t blockTimer) setIndex(i int)   { *entryTrailer(t.entry()) = uint32(i + 1) }

// update must follow each change of an entry's value that may be of kindHashTimed.
func (h *timedHashes) update(e entry) {
	if entryKind(e) == kindHashTimed {
		h.follow(e)
	}
}

func (h *timedHashes) follow(e entry) {
	first, _ := firstExpiry(entryValue(e))
	h.schedule(e, first)
}

// schedule sets the time of e, which is of kindHashTimed. 0 takes it out of the heap.
func (h *timedHashes) schedule(e entry, when int64) {
	t := blockTimerOf(e)
	switch i := t.index(); {
	case i >= 0 && when != 0:
		h.change(i, t, when)
	case i >= 0:
		h.take(i)
		t.setIndex(-1)
		h.bySlot[Slot(entryKey(e))]--
	case when != 0:
		if h.bySlot == nil {
			h.bySlot = new([Slots]int32)
		}
		h.put(t, when)
		h.bySlot[Slot(entryKey(e))]++
	}
}

// due reports whether a field of e, which is of kindHashTimed, expires before now.
func (h *timedHashes) due(e entry, now int64) bool {
	i := blockTimerOf(e).index()
	if i < 0 {
		return false
	}
	first := h.items.At(i).when
	if first == Never { // parked
		first, _ = firstExpiry(entryValue(e))
	}
	return first < now
}

// replaced notes that block c has taken the place of e, which is of kindHashTimed. The value of c may not be written yet.
func (h *timedHashes) replaced(e, c entry) {
	t := blockTimerOf(e)
	if i := t.index(); i >= 0 && entryKind(c) == kindHashTimed {
		h.place(i, timeItem[blockTimer]{h.items.At(i).when, blockTimerOf(c)})
		t.setIndex(-1)
	} else {
		h.schedule(e, 0)
	}
}

// check verifies the place of e, which is of kindHashTimed. An idle entry may be parked.
func (h *timedHashes) check(e entry, idle bool) error {
	i := blockTimerOf(e).index()
	first, _ := firstExpiry(entryValue(e))
	if i < 0 && first == 0 {
		return nil
	}
	if i >= 0 && i < h.items.Len() {
		if it := h.items.At(i); it.t.entry() == e && (it.when == first || idle && it.when == Never) {
			return nil
		}
	}
	return errors.New("its place among the hashes with expiring fields is wrong")
}
