package engine

// The pages of long strings and of modules' buffers. A pass over the touches collects the changed ranges of each, and then writes one
// patch with their present bytes. A page that has mostly changed is written whole. Both hold absolute values, so their order is free.

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/evald/evald/engine/rowpatch"
)

// A byteRange is the bytes from <= i < to.
type byteRange struct{ from, to uint32 }

// changedPages are the changes of one buffer or string.
type changedPages struct {
	name   objectRow // without a row
	ranges []byteRange
}

// pageEdits are those of one pass, in the order of their first touch.
type pageEdits struct {
	list  []changedPages
	index map[objectRow]int
}

const (
	// writeBytes is about what a write takes besides its bytes. Ranges with a shorter gap are joined.
	writeBytes = 4
	// A buffer with a range for every denseBytes is likely to repeat some, so they are sorted and joined.
	denseBytes = 16
	// maxKeptEdits bounds the lists and the maps that a pass keeps for the next.
	maxKeptEdits = 1 << 14
)

// of returns the changes of a buffer of an object. They are valid until the next call.
func (e *pageEdits) of(obj, buffer uint32) *changedPages {
	name := objectRow{obj: obj, buffer: buffer}
	for i := len(e.list) - 1; i >= max(len(e.list)-2, 0); i-- { // most commands change their fields and one buffer
		if e.list[i].name == name {
			return &e.list[i]
		}
	}
	i, ok := e.index[name]
	if !ok {
		if e.index == nil {
			e.index = map[objectRow]int{}
		}
		i = len(e.list)
		e.list, e.index[name] = slices.Grow(e.list, 1)[:i+1], i
		e.list[i] = changedPages{name, e.list[i].ranges[:0]}
	}
	return &e.list[i]
}

func (c *changedPages) add(from, to int) {
	r := byteRange{uint32(from), uint32(to)}
	if n := len(c.ranges); n > 0 && from < to && r.from <= c.ranges[n-1].to+writeBytes && c.ranges[n-1].from <= r.to+writeBytes {
		last := &c.ranges[n-1]
		last.from, last.to = min(last.from, r.from), max(last.to, r.to)
	} else if from < to {
		c.ranges = append(c.ranges, r)
	}
}

// join sorts the ranges, and joins those that meet.
func (c *changedPages) join() {
	all := c.ranges
	slices.SortFunc(all, func(a, b byteRange) int { return int(a.from) - int(b.from) })
	c.ranges = all[:0]
	for _, r := range all {
		c.add(int(r.from), int(r.to))
	}
}

// A pagedObject stores its bytes in rows of one size.
type pagedObject interface {
	object
	// pagedBytes returns a buffer, and the log2 of the size of its rows.
	pagedBytes(buffer uint32) (b []byte, shift int)
	// appendPagesSub appends the sub-key of a buffer's pages, without their number.
	appendPagesSub(dst []byte, buffer uint32) []byte
}

// encodePages writes the ranges that the pass has collected.
func (ks *Keyspace) encodePages(w RowWriter) {
	e := &ks.rowBuf.edits
	kept := len(e.list)
	for i := range e.list {
		ks.encodeChangedPages(w, &e.list[i])
		kept += cap(e.list[i].ranges) / 16
	}
	if kept > maxKeptEdits {
		*e = pageEdits{}
	} else if kept > 0 {
		e.list = e.list[:0]
		clear(e.index)
	}
}

func (ks *Keyspace) encodeChangedPages(w RowWriter, c *changedPages) {
	b, slot := &ks.rowBuf, ks.objects.at(c.name.obj)
	o := slot.v.(pagedObject)
	text, _ := o.(*longString)
	bytes, shift := o.pagedBytes(c.name.buffer)
	if len(c.ranges) > 1 && len(bytes) <= denseBytes*len(c.ranges) {
		c.join()
	}
	b.key = o.appendPagesSub(slot.home.rowPrefix(b.key[:0], slot.id), c.name.buffer)
	b.patch = append(b.patch[:0], byte(shift))
	for _, r := range c.ranges {
		for from, end := int(r.from), 0; from < int(r.to); from = end {
			page := from >> shift
			end = min((page+1)<<shift, int(r.to))
			size, changed := min(1<<shift, len(bytes)-page<<shift), bytes[min(from, len(bytes)):min(end, len(bytes))]
			if b.writer == nil || 4*len(changed) >= 3*size || text != nil && !text.takesPatches(page) ||
				!b.dry && ks.patches.due(len(changed)+writeBytes, size) {
				ks.encodePage(w, o, c.name, page)
				continue
			}
			if len(changed) > 0 {
				b.patch = rowpatch.AppendWrite(b.patch, from, changed)
			}
			if end > len(bytes) && len(bytes) < (page+1)<<shift { // the buffer has shrunk into this page
				b.patch = rowpatch.AppendWrite(b.patch, len(bytes), nil)
			}
		}
	}
	if len(b.patch) > 1 {
		ks.writePatch(b.key)
	}
}

// encodePage writes a page whole, unless the pass has. rowBuf.key has the key of its pages.
func (ks *Keyspace) encodePage(w RowWriter, o pagedObject, name objectRow, page int) {
	b := &ks.rowBuf
	if name.row = uint32(page); !b.written.insert(name) {
		return
	}
	b.key = binary.BigEndian.AppendUint32(b.key, name.row)
	bytes, shift := o.pagedBytes(name.buffer)
	value := bytes[min(page<<shift, len(bytes)):min((page+1)<<shift, len(bytes))]
	if s, ok := o.(*longString); !ok {
		value = trimZeros(value)
	} else if !b.dry {
		s.storedPage(page, len(value))
	}
	if len(value) > 0 {
		w.Set(b.key, value)
	} else {
		w.Delete(b.key)
	}
	b.key = b.key[:len(b.key)-4]
}

// narrowRange limits a touchPatch or a touchBuffer to the bytes that its unit has changed. It runs at the unit's end, while undo has the
// previous ones. No change is lost: the unit's first touch of a byte has its value from before the unit.
func (ks *Keyspace) narrowRange(t *touch) {
	r, slot, buffer := ks.patchRange(t), ks.objects.at(t.obj), uint32(0)
	if r.from >= r.to || int(t.prev.to-t.prev.from) != r.to-r.from || slot.v == nil || slot.id != t.id {
		return
	}
	if t.kind == touchBuffer {
		buffer = ks.touchedBuffer(t)
	}
	if b, _ := slot.v.(pagedObject).pagedBytes(buffer); r.to <= len(b) {
		from, to := rowpatch.Changed(ks.undo[t.prev.from:t.prev.to], b[r.from:r.to])
		binary.LittleEndian.PutUint64(ks.span(t.name), uint64(r.from+from)|uint64(r.from+to)<<32)
	}
}

// patchPages applies the writes of a patch. The row of the length has come before it.
func (a *Applier) patchPages(key []byte, r *rowpatch.Reader) error {
	slot := a.openFor(key)
	if slot == nil || key[0] != rowElement {
		return errors.New("patch of an object that does not exist")
	}
	o, ok := slot.v.(pagedObject)
	sub, buffer := key[elementPrefix:], uint32(0)
	if len(sub) == lengthSub {
		buffer = binary.BigEndian.Uint32(sub)
	}
	if !ok || string(o.appendPagesSub(a.patched[:0], buffer)) != string(sub) {
		return rowpatch.ErrMismatch
	}
	if m, ok := o.(*moduleObject); ok {
		m.revision = 0
	}
	bytes, shift := o.pagedBytes(buffer)
	for at, b, ok := r.NextWrite(); ok; at, b, ok = r.NextWrite() {
		if shift != r.Shift || at+len(b) > len(bytes) {
			return rowpatch.ErrMismatch
		}
		copy(bytes[at:], b)
	}
	a.tell(slot, sub, true)
	return r.Err
}
