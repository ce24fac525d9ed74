package paged

// This file has the table's buckets and their overflow chains.

import "math/bits"

const (
	slots = 8
	ones  = 0x0101010101010101
	lows  = 0x7f7f7f7f7f7f7f7f
)

// bucket is one cache line with up to eight Refs.
type bucket struct {
	tags    uint64 // a byte of the hash for each slot; 0: vacant
	pages   [slots]uint32
	offsets [slots]uint16
	next    uint32 // 1 + the index of the next bucket in table.overflow; 0: none
	home    uint32 // in an overflow bucket, the first bucket of its chain
}

// tagOf takes the tag from the top of the hash; the bucket number comes from the bottom.
func tagOf(hash uint64) uint64 { return max(hash>>56, 1) }

// slotOf returns the first slot of a mask from match or occupied.
func slotOf(mask uint64) int { return bits.TrailingZeros64(mask) >> 3 & (slots - 1) }

// match returns a mask with the top bit of every byte that equals tag.
func (b *bucket) match(tag uint64) uint64 {
	x := b.tags ^ tag*ones
	return ^(x&lows + lows | x | lows)
}

func (b *bucket) occupied() uint64    { return ^(b.match(0) | lows) }
func (b *bucket) tag(i int) uint64    { return b.tags >> (8 * i & 63) & 0xff }
func (b *bucket) clear(i int)         { b.tags &^= 0xff << (8 * i & 63) }
func (b *bucket) ref(i int) Ref       { return makeRef(b.pages[i], int(b.offsets[i])) }
func (b *bucket) setRef(i int, r Ref) { b.pages[i], b.offsets[i] = r.page(), uint16(r) }

// fill stores r in the vacant slot i.
func (b *bucket) fill(i int, tag uint64, r Ref) {
	b.tags |= tag << (8 * i & 63)
	b.setRef(i, r)
}

// next returns the bucket after b in its chain, or nil.
func (t *table) next(b *bucket) *bucket {
	if b.next == 0 {
		return nil
	}
	return t.overflow.At(b.next - 1)
}

// put stores r in the chain that starts at home.
func (t *table) put(home uint32, tag uint64, r Ref) {
	b := t.buckets.At(home)
	for depth := uint32(1); ; depth++ {
		if m := b.match(0); m != 0 {
			b.fill(slotOf(m), tag, r)
			return
		}
		if b.next != 0 {
			b = t.next(b)
			continue
		}
		b.next = uint32(t.overflow.Len()) + 1 // before Push, which may move b
		b = t.overflow.At(t.overflow.Push(&t.mem))
		b.home = home
		t.depth, t.newDepth = max(t.depth, depth), max(t.newDepth, depth)
	}
}

// dropNext removes the bucket after b from its chain. The last overflow bucket takes its place, which keeps the array dense.
func (t *table) dropNext(b *bucket) {
	link, gone := b.next, t.next(b)
	b.next = gone.next
	if last := uint32(t.overflow.Len()); link != last {
		*gone = *t.overflow.At(last - 1)
		parent := t.buckets.At(gone.home)
		for parent.next != last {
			parent = t.next(parent)
		}
		parent.next = link
	}
	t.overflow.Pop(&t.mem)
	t.depth = min(t.depth, uint32(t.overflow.Len()))
}

// tighten refills slot i of b, which was just cleared, from the end of the chain at head. It drops the last bucket if that is empty.
func (t *table) tighten(head, b *bucket, i int) {
	parent, last := head, t.next(head)
	for last.next != 0 {
		parent, last = last, t.next(last)
	}
	if last != b && last.tags != 0 {
		j := slotOf(last.occupied())
		b.fill(i, last.tag(j), last.ref(j))
		last.clear(j)
	}
	if last.tags == 0 {
		t.dropNext(parent)
	}
}

// drain empties the chain at home, and appends its Refs to refs.
func (t *table) drain(refs []Ref, home uint32) []Ref {
	head := t.buckets.At(home)
	for b := head; b != nil; b = t.next(b) {
		for m := b.occupied(); m != 0; m &= m - 1 {
			refs = append(refs, b.ref(slotOf(m)))
		}
	}
	for head.next != 0 {
		t.dropNext(head)
	}
	head.tags = 0
	return refs
}
