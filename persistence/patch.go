package persistence

// Patches are deltas (delta.go) that the engine has computed. The batch and the WAL get only the patch, and the write buffer applies it, so
// the row is neither copied nor compared again.
//
// A patch is accepted only if the active write buffer has its base: the buffer has the row, and all earlier commits. A flush may take that
// buffer before the patch arrives. It then leaves copies of the bases in the new one. The archive needs whole rows, so a store with a Tap
// accepts no patch.

import (
	"encoding/binary"
	"time"

	"github.com/evald/evald/persistence/rowbatch"
)

// deltaHeader is the size of a delta's mark and checksum.
const deltaHeader = 5

// takesPatches reports whether the write buffer has all turns before the one that begins. mu is held.
func (s *Store) takesPatches() bool {
	return s.opts.Tap == nil && s.spare != nil && s.growing.Empty() && s.late.bytes.Load() == 0
}

// AppendPatch implements the engine's patchWriter.
func (*rows) AppendPatch(dst, base, value []byte) ([]byte, bool) {
	return appendDelta(dst, base, value)
}

// AppendEdit implements the engine's patchWriter.
func (*rows) AppendEdit(dst, value []byte, baseSize, head, tail int) []byte {
	dst = appendDeltaPart(appendDeltaStart(dst, value, baseSize), nil, 0, head)
	return appendDeltaPart(dst, value[head:len(value)-tail], baseSize-tail, tail)
}

// Patch implements the engine's patchWriter. The loop must not wait for the applier.
func (r *rows) Patch(key, patch []byte) bool {
	a := r.applier
	if !r.takesPatches || !a.mu.TryLock() {
		return false
	}
	defer a.mu.Unlock()
	size, _ := binary.Uvarint(patch[deltaHeader:])
	base := a.active.find(key) // the row exists, so no range delete covers its newest record
	if base == nil || uint64(base.length()) != size {
		return false
	}
	a.bases, a.active.awaitsPatches = append(a.bases, base), true
	_ = r.b.Merge(key, patch, nil) // only indexed batches have errors
	return true
}

// keepBases copies the bases of the pending patches into the active buffer, whose rows a flush has just taken. mu is held.
func (a *applier) keepBases() {
	for i, r := range a.bases {
		a.active.reserve(1)
		a.active.put(&batchRow{rowbatch.Set, r.key(), r.room()[:r.length()], rowHash(r.key())}, false)
		a.bases[i], a.active.awaitsPatches = a.active.find(r.key()), true
	}
	a.began = time.Now()
}

// dropBases follows the commit that has the pending patches. It returns the size of their rows. mu is held.
func (a *applier) dropBases() (size int) {
	for _, r := range a.bases {
		size += len(r.room())
	}
	clear(a.bases)
	a.bases = a.bases[:0]
	return size
}

// patch applies a row that is a patch.
func (w *writeBuffer) patch(row *batchRow) (err error) {
	slot := *w.slot(row.key, row.hash)
	if !w.awaitsPatches || slot == 0 { // the batches of other nodes have none
		return errBadDelta
	}
	r := w.record(uint32(slot))
	base, _ := w.value(r)
	if patchInPlace(base, row.value[deltaHeader:]) {
		r.setField(0, uint32(len(w.ranges)))
		return nil
	}
	if w.patched, err = applyDelta(w.patched[:0], base, row.value); err == nil {
		w.put(&batchRow{rowbatch.Set, row.key, w.patched, row.hash}, false)
	}
	return err
}

// patchInPlace applies a delta without its header, if that moves no byte of base and keeps its length. Otherwise it changes nothing.
func patchInPlace(base, delta []byte) bool {
	var literals [maxCopies + 1]struct{ to, from, size int32 }
	pos := 0
	number := func() int {
		if pos++; delta[pos-1] < 0x80 {
			return int(delta[pos-1])
		}
		v, n := binary.Uvarint(delta[pos-1:])
		pos += n - 1
		return int(v)
	}
	size, at, count := number(), 0, 0
	for ; pos < len(delta); count++ {
		n, l := number(), &literals[count]
		l.to, l.from, l.size = int32(at), int32(pos), int32(n)
		if pos += n; number() != at+n {
			return false
		}
		at += n + number()
	}
	if at != size || size != len(base) {
		return false
	}
	for _, l := range literals[:count] {
		copy(base[l.to:], delta[l.from:][:l.size])
	}
	return true
}
