package dict

import (
	"runtime"
	"unsafe"
)

// Clone returns a dict with what clone returns for each entry, which must have the same key. It copies the buckets as
// they are and hashes nothing. clone must not change d.
func (d *Dict) Clone(clone func(Entry) Entry) *Dict {
	c := &Dict{hashKey: d.hashKey, keyOff: d.keyOff, weak: d.weak, used: d.used, depth: d.depth, newDepth: d.newDepth}
	c.lookups = new(lookups)
	const group = 16
	for i := range d.n {
		if i%group == 0 {
			d.prefetch(i, min(i+group, d.n))
		}
		c.addBucket()
		for from, to := d.bucket(i), c.bucket(i); ; from, to = from.child(), to.child() {
			to.ctrl = from.ctrl
			for m := from.occupied(); m != 0; m &= m - 1 {
				to.slots[slotOf(m)] = clone(from.slots[slotOf(m)])
			}
			if !from.chained() {
				break
			}
			to.slots[lastSlot] = unsafe.Pointer(c.newChild(c.page(i)))
		}
	}
	c.mask = d.mask
	return c
}

// prefetch reads the entries of some buckets in a tight loop, so that their cache misses overlap.
func (d *Dict) prefetch(from, to uint64) {
	sum := 0
	for i := from; i < to; i++ {
		for b := d.bucket(i); ; b = b.child() {
			for m := b.occupied(); m != 0; m &= m - 1 {
				sum += d.keyLen(b.slots[slotOf(m)])
			}
			if !b.chained() {
				break
			}
		}
	}
	runtime.KeepAlive(sum)
}
