package engine

// Patches: a small change of a large row is stored as the bytes that have changed (package rowpatch). Since store format 12.
//
// This file patches single rows: the header of an inline value, and the entry of a module's map. patch_pages.go patches buffers and long
// strings. A row's first touch in a turn keeps a copy of its value, the base, and EncodeTurn compares the row with that.
//
// Invariant: at the start of a turn, the store and every follower have exactly the bytes that the keyspace would encode, for each row but
// the headers with flagDirty. So only an Applier may change a follower's keys. A patch ends with a checksum that detects a violation.

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"

	"github.com/evald/evald/engine/chunked"
	"github.com/evald/evald/engine/rowpatch"
	"github.com/evald/evald/engine/storeformat"
)

// A PatchWriter is a RowWriter that takes patches too. A patch never follows a range deletion of its row without a Set in between.
type PatchWriter interface {
	RowWriter
	Patch(key, patch []byte)
}

const (
	minPatched = 256      // a shorter row is written whole
	maxBases   = 32 << 20 // bytes of the turn's arena up to which it takes bases

	// A row is written whole again once its patches have about chainRows times its size, or maxChain bytes. That bounds the work of
	// reading it, and lets the write buffer patch a hot row in place.
	chainRows = 4
	maxChain  = 128 << 10
	// movesPerByte is how many bytes that a patch shifts count as one of its own.
	movesPerByte = 64
)

// patches is the state that outlasts the encoding of a turn.
type patches struct {
	wanted      bool      // the previous turn could have patches, so touches prepare for them
	entries     bool      // an entry of a map may have a base
	lastEntry   objectRow // the newest of those
	spent, next float64   // see due
}

// patchPass is the state of one pass over the touches.
type patchPass struct {
	writer  PatchWriter // nil: all rows are written whole
	dry     bool        // it only counts bytes, and must change nothing
	headers bool        // their bases hold
	entries bool        // those of entries hold
	first   map[objectRow]*touch
	patch   []byte
	edits   pageEdits
}

// due charges a patch of cost bytes to a row of that size, and reports whether the row is to be written whole instead. One sum serves all
// rows. Its threshold follows the multiples of the golden ratio, so no periodic load can keep it from falling on a row.
func (p *patches) due(cost, size int) bool {
	if p.spent += float64(cost) / float64(min(chainRows*size, maxChain)); p.spent < p.next+0.5 {
		return false
	}
	_, p.next = math.Modf(p.next + math.Phi)
	p.spent = 0
	return true
}

// beginPass prepares the encoding of touches for w. If patching is true, w gets patches if it and the store format take them.
func (ks *Keyspace) beginPass(w RowWriter, patching bool) {
	ks.rowBuf.written.reset()
	if patching && ks.localFormat() >= storeformat.V12 {
		ks.rowBuf.writer, _ = w.(PatchWriter)
	}
}

// endPass writes the pages that the pass has collected. Outside a pass, rows are written whole.
func (ks *Keyspace) endPass(w RowWriter) {
	ks.encodePages(w)
	p := &ks.rowBuf.patchPass
	p.writer, p.dry, p.headers, p.entries = nil, false, false, false
	if len(p.first) > maxKeptEdits || cap(p.patch) > maxScratch {
		p.first, p.patch = nil, nil
	}
	clear(p.first)
}

// writePatch gives the pass's writer its patch for a key.
func (ks *Keyspace) writePatch(key []byte) {
	p := &ks.rowBuf.patchPass
	if p.writer.Patch(key, p.patch); !p.dry {
		ks.wantFormat = max(ks.wantFormat, storeformat.V12)
	}
}

// wantsBase reports whether the newest touch should get a base of that size.
func (ks *Keyspace) wantsBase(size int) bool {
	return size >= minPatched && ks.patches.wanted && !ks.unit.applied && len(ks.turn.arena)+size <= maxBases
}

// keepBase gives the newest touch a base, which fill appends to its argument. It follows the touch's name in the arena, after its length.
func (ks *Keyspace) keepBase(fill func([]byte) []byte) {
	t := ks.turn.touches.At(ks.turn.touches.Len() - 1)
	if at := int(t.name.to); at == len(ks.turn.arena) {
		ks.turn.arena, t.based = fill(append(ks.turn.arena, 0, 0, 0, 0)), true
		binary.LittleEndian.PutUint32(ks.turn.arena[at:], uint32(len(ks.turn.arena)-at-4))
	}
}

func (ks *Keyspace) base(t *touch) []byte {
	b := ks.turn.arena[t.name.to:]
	return b[4:][:binary.LittleEndian.Uint32(b)]
}

// keepHeaderBase follows the touch of e, which has not changed yet.
func (db *DB) keepHeaderBase(e entry) {
	if ks := db.ks; ks.wantsBase(len(entryValue(e))) && !entryHas(e, flagDirty) && db.id != hiddenID {
		ks.keepBase(func(dst []byte) []byte { return ks.headerValue(dst, e) })
	}
}

func entryName(obj uint32, sub []byte) objectRow {
	return objectRow{obj: obj, row: crc32.Checksum(sub, crc32.MakeTable(crc32.Castagnoli))}
}

// keepEntryBase follows the touch of an entry of x, which is about to get a value of that size.
func (x ModuleMap) keepEntryBase(key []byte, size int) {
	ks := x.m.v.db.ks
	if !ks.wantsBase(size) {
		return
	}
	t := ks.turn.touches.At(ks.turn.touches.Len() - 1)
	name := entryName(t.obj, ks.span(t.name))
	if name == ks.patches.lastEntry { // only the first base is used
		return
	}
	if old, _ := x.Get(key); ks.wantsBase(len(old)) {
		ks.keepBase(func(dst []byte) []byte { return append(dst, old...) })
		ks.patches.entries, ks.patches.lastEntry = true, name
	}
}

// writeRow writes a row as a patch of the base of its touch if that pays, and otherwise whole.
func (ks *Keyspace) writeRow(w RowWriter, t *touch, patching bool, key, value []byte) {
	if p := &ks.rowBuf.patchPass; patching && t.based {
		patch, moved, ok := rowpatch.Diff(append(p.patch[:0], 0), ks.base(t), value)
		if p.patch = patch; ok && !ks.patches.due(len(patch)+moved/movesPerByte, len(value)) {
			ks.writePatch(key)
			return
		}
	}
	w.Set(key, value)
}

// madeObject is the buffer of the objectRow that says that the turn has made an object. Its rows have no stored value.
const madeObject = 1

// firstEntryTouch notes the touches of modules' values, in order. It reports whether t needs a row, and whether its base is the
// stored value.
func (ks *Keyspace) firstEntryTouch(t *touch) (needed, based bool) {
	p, made := &ks.rowBuf.patchPass, objectRow{obj: t.obj, buffer: madeObject}
	if o := ks.objects.at(t.obj); o.id != t.id || !isModule(o.v) {
		return true, false
	}
	if p.first == nil {
		p.first = map[objectRow]*touch{}
	}
	if t.kind == touchObject {
		p.first[made] = t
		return false, false
	}
	name := entryName(t.obj, ks.span(t.name))
	if first := p.first[name]; first != nil {
		return !bytes.Equal(ks.span(first.name), ks.span(t.name)), false
	}
	p.first[name] = t
	return true, p.first[made] == nil
}

// touchesEntries reports whether a list has a touch that firstEntryTouch notes.
func (ks *Keyspace) touchesEntries(ts *chunked.List[touch]) bool {
	for i := range ts.Len() {
		if t := ts.At(i); (t.kind == touchElement || t.kind == touchObject) && isModule(ks.objects.at(t.obj).v) {
			return true
		}
	}
	return false
}

// maxLeftBases is the size of the bases up to which Prepare leaves further entries to EncodeTurn, which blocks every client.
const maxLeftBases = 4 << 20

// leavesEntry reports whether Prepare, which writes rows whole, leaves the touch of an element to EncodeTurn. It decides once for each
// entry, so that EncodeTurn sees the entry's first touch if it sees any.
func (ks *Keyspace) leavesEntry(p *prepared, t *touch) bool {
	if !ks.patches.entries && !ks.UnitWasSuspended() || !isModule(ks.objects.at(t.obj).v) {
		return false
	}
	name := entryName(t.obj, ks.span(t.name))
	left, decided := p.left[name]
	if !decided {
		if left = t.based && p.leftBytes < maxLeftBases; left {
			p.leftBytes += len(ks.base(t))
		}
		p.left[name] = left
	}
	return left
}

// Patch implements PatchWriter.
func (a *Applier) Patch(key, patch []byte) {
	a.ks.YieldPoint(len(patch))
	a.settle()
	r := rowpatch.Read(key, patch)
	switch {
	case r.Err != nil:
		a.fail(key, r.Err)
	case r.Shift > 0:
		a.fail(key, a.patchPages(key, &r))
	default:
		_, edit, _ := r.NextEdit(nil)
		value, err := rowpatch.Apply(a.currentRow(key), edit)
		if a.fail(key, err); err == nil {
			a.Set(key, value)
		}
		if cap(value) <= maxScratch {
			a.patched = value
		}
	}
}

// currentRow returns a copy of a header or an element, or nothing if there is none.
func (a *Applier) currentRow(key []byte) []byte {
	value := a.patched[:0]
	switch {
	case len(key) >= 4 && key[0] == rowHeader && a.ks.byID[key[1]] != nil:
		if e := a.ks.byID[key[1]].dict.Find(key[4:]); e != nil {
			value = a.ks.headerValue(value, e)
		}
	case len(key) >= elementPrefix && key[0] == rowElement:
		if o := a.openFor(key); o != nil && isModule(o.v) && isEntrySub(key[elementPrefix:]) {
			value, _ = o.v.element(value, key[elementPrefix:])
		}
	}
	return value
}
