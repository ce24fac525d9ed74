package paged

// This file has SCAN's cursor, the plain walk and random draws.

import "math/bits"

// scan visits the chains at the cursor. The cursor counts with its bits reversed, and says that all names whose reversed hash is below
// it have been reported. This stays true when buckets split or fold.
func (t *table) scan(cursor uint64, fn func(name, body []byte) bool) uint64 {
	if t.used == 0 {
		return 0
	}
	t.paused++
	defer t.unpause()
	for i := int(uint32(cursor) & t.mask); i < t.buckets.Len(); i += int(t.mask) + 1 {
		t.prefetchChains(i, i+1)
		t.walk(uint32(i), fn)
	}
	return bits.Reverse64(bits.Reverse64(cursor|^uint64(t.mask)) + 1)
}

func (t *table) all(fn func(name, body []byte) bool) {
	const ahead = 8
	t.paused++
	defer t.unpause()
	for i := range t.buckets.Len() {
		if i%ahead == 0 && t.buckets.large != nil {
			t.prefetchChains(i, min(i+ahead, t.buckets.Len()))
		}
		if !t.walk(uint32(i), fn) {
			return
		}
	}
}

func (t *table) unpause() { t.paused-- }

// prefetchChains is prefetch for the records of a range of chains.
//
//go:noinline
func (t *table) prefetchChains(from, to int) (sum byte) {
	for i := from; i < to; i++ {
		for b := t.buckets.At(uint32(i)); b != nil; b = t.next(b) {
			for m := b.occupied(); m != 0; m &= m - 1 {
				sum += t.pages.At(b.pages[slotOf(m)]).b[b.offsets[slotOf(m)]]
			}
		}
	}
	return sum
}

// walk calls fn for the records of the chain at bucket i, and reports false if fn did.
func (t *table) walk(i uint32, fn func(name, body []byte) bool) bool {
	for in := &t.buckets; ; in, i = &t.overflow, in.At(i).next-1 {
		for m := in.At(i).occupied(); m != 0; m &= m - 1 {
			b, slot := in.At(i), slotOf(m) // fn may have changed or moved the bucket
			if b.tag(slot) == 0 {
				continue
			}
			rec := t.pages.At(b.pages[slot]).b[b.offsets[slot]:]
			v, w := uvarint(rec)
			if end := w + v>>1; !fn(rec[w:end:end], rec[end:]) {
				return false
			}
		}
		if in.At(i).next == 0 {
			return true
		}
	}
}

// random draws a chain and a position in it until that slot is occupied. The table must not be empty.
func (t *table) random(rnd func() uint64) (name, body []byte) {
	for {
		i, fraction := bits.Mul64(rnd(), uint64(t.buckets.Len()))
		pos, _ := bits.Mul64(fraction, uint64(t.depth+1)*slots)
		b := t.buckets.At(uint32(i))
		for ; b != nil && pos >= slots; pos -= slots {
			b = t.next(b)
		}
		if b != nil && b.tag(int(pos)) != 0 {
			return t.record(b.ref(int(pos)))
		}
	}
}
