package engine

// A compact collection is one row, of up to several KB. A store that still has the row in memory needs only a patch of a small change.
//
// A unit computes that patch when it ends, from the copy that undo has kept. Both versions are then in the CPU cache. A mutator that knows
// which bytes it has replaced can save the comparison too.
//
// The patch holds only if the turn changes the key no further. Any further change has its own touch, which EncodeTurn encodes first.
// That writes the whole row and clears flagDirty, so the patch is dropped.

import "unsafe"

// A patchWriter is a RowWriter that can take patches.
type patchWriter interface {
	// AppendPatch appends a patch from base to value, or returns false if that saves little. It may be called between turns.
	AppendPatch(dst, base, value []byte) ([]byte, bool)
	// AppendEdit is AppendPatch for a value whose first head and last tail bytes are those of a base of that size.
	AppendEdit(dst, value []byte, baseSize, head, tail int) []byte
	// Patch changes a row whose value after the previous turn is the base. If it returns false, the row must be Set.
	Patch(key, patch []byte) bool
}

const (
	minPatched = 1 << 10 // a shorter row is copied faster than compared
	// patchPause is how many changes get no patch once most have been in vain, as with rows that are rarely written.
	patchPause = 1024
	// maxPatchedTouches bounds the work at the end of a unit.
	maxPatchedTouches = 64
)

// patches are those of the turn. The prev of a patched touch points into arena.
type patches struct {
	writer      patchWriter // that of the previous turn, or nil
	arena, base []byte
	edit        edit
	wasted      int // patches that were not used, less those that were
	pause       int
}

// An edit describes the last change of an entry. DB.change forgets it.
type edit struct {
	touch      int // index of the change's first touch, which is a touchEntry only if the unit had not changed the entry before
	head, tail int // bytes at both ends of the value that have stayed. Without an edit, head is 0
}

// makePatches runs at the end of a unit, while undo has its records.
func (ks *Keyspace) makePatches(u *unit) {
	if ks.UnitTouches() > maxPatchedTouches || u.prepared != nil || u.suspension != nil && u.suspension.detached {
		return
	}
	for i := u.first; i < ks.turn.touches.Len(); i++ {
		if t := ks.turn.touches.At(i); t.kind == touchEntry && !t.part && t.prev.to-t.prev.from >= minPatched {
			ks.makePatch(t, ks.patches.edit.head > 0 && ks.patches.edit.touch == i)
		}
	}
}

func (ks *Keyspace) makePatch(t *touch, edited bool) {
	p, old := &ks.patches, entry(unsafe.Pointer(&ks.undo[t.prev.from]))
	if entryHas(old, flagDirty) || entryKind(old) == KindRaw || entryKind(old).big() { // strings are mostly replaced whole
		return
	}
	if p.pause > 0 {
		p.pause--
		return
	}
	e := ks.byID[t.db].dict.Find(ks.span(t.name))
	if e == nil || entryKind(e) != entryKind(old) {
		return
	}
	p.wasted++
	ks.rowBuf.val = ks.headerValue(ks.rowBuf.val[:0], e)
	row, arena, ok := ks.rowBuf.val, p.arena, true
	if start := len(row) - len(entryValue(e)); edited && p.edit.head+p.edit.tail <= len(entryValue(e)) { // else the key was replaced
		arena = p.writer.AppendEdit(arena, row, start+len(entryValue(old)), start+p.edit.head, p.edit.tail)
	} else {
		p.base = ks.headerValue(p.base[:0], old)
		arena, ok = p.writer.AppendPatch(arena, p.base, row)
	}
	if ok {
		t.patched, t.prev, p.arena = true, span{uint32(len(p.arena)), uint32(len(arena))}, arena
	}
}

// encodePatches writes the rows of the patched touches, after those of all others.
func (ks *Keyspace) encodePatches(w RowWriter) {
	p := &ks.patches
	p.writer, _ = w.(patchWriter)
	for i := 0; len(p.arena) > 0 && i < ks.turn.touches.Len(); i++ {
		if t := ks.turn.touches.At(i); t.patched && !ks.encodePatch(t) {
			ks.encodeTouch(w, t)
		}
	}
	if p.wasted = max(p.wasted, 0); p.wasted > patchPause/16 {
		p.wasted, p.pause = 0, patchPause
	}
}

func (ks *Keyspace) encodePatch(t *touch) bool {
	p, db, key := &ks.patches, ks.byID[t.db], ks.span(t.name)
	e := db.dict.Find(key)
	if p.writer == nil || e == nil || !entryHas(e, flagDirty) {
		return false
	}
	ks.rowBuf.key = headerKey(ks.rowBuf.key[:0], db.id, key)
	if !p.writer.Patch(ks.rowBuf.key, p.arena[t.prev.from:t.prev.to]) {
		return false
	}
	*entryMeta(e) &^= flagDirty
	p.wasted -= 2
	return true
}
