package engine

// A large module value. Each buffer is contiguous in memory. The element rows, by sub-key:
//
//	(empty)           the typeHeader; since store format 12 it may be followed by the log2 of the page size, u8, which overrides its own
//	id u32            length u32 of a buffer that is not empty
//	id u32, page u32  a page, perhaps without trailing zeros; a page of zeros needs no row
//	id u32, "entry", key  an entry of a map, or with "table" of a table: see module_map.go
//
// A load meets the rows in this order. putElement refuses a page that comes early, so an Applier retries it.

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/evald/evald/engine/table"
	"github.com/evald/evald/internal/bigcopy"
	"github.com/evald/evald/internal/siphash"
)

const (
	lengthSub = 4 // bytes of the sub-keys
	pageSub   = 8

	// patchedShift is the log2 of the page size where changes are patches. Large rows make writing, loading and compacting cheap.
	patchedShift = 12

	moduleObjectBytes = 320 // the struct, the header and an empty Go map
	bufferSlotBytes   = 48  // a buffer's share of the Go map
	minBufferSlots    = 6   // the smallest Go map takes as much as these
	mapTableBytes     = 192 // the Go map of the ordered maps
	maxClassedBytes   = 32 << 10
)

type moduleObject struct {
	header  typeHeader // nil until its row is applied
	shift   int        // log2 of the size of its pages
	buffers map[uint32][]byte
	low     [4][]byte // the first buffers again, to spare most accesses the map
	bytes   int       // sum of the lengths of buffers and entries
	used    int       // memory of the buffers and maps
	scope   uint64    // the undo scope in which a touchWhole covers every change

	revision uint64 // see ModuleValue.Revision; every change sets it to 0

	maps    map[MapID]*table.Table
	entries int          // of all maps
	table   *objectTable // that indexes its terms and its deadline, or nil
	slot    uint32       // its name there

	hashKey  *siphash.Key // for new tables, which then scan in the same order on all nodes; nil: a random one
	longKeys bool         // a map has had a key above MaxShortMapKey

	// Derived from reserved entries.
	converting bool   // see Conversion
	queued     uint32 // its index in the queue of deadlines
	deadline   int64  // Unix ms, or 0
	due        int64  // its time in the queue of deadlines; 0: not queued
	vectors    []vectorSet

	revertMaps func() map[MapID]*table.Table // only in a Version: makes its maps, at their first use
	reverted   map[uint32][]byte             // only in a Version: the buffers that differ from the present ones, which it shares
}

func newModuleObject(h typeHeader) *moduleObject {
	o := &moduleObject{header: h, buffers: map[uint32][]byte{}}
	if h != nil {
		o.shift = h.shift()
	}
	return o
}

// resize sets a buffer's length. Only a buffer that changes its size gets spare capacity: most large ones never do.
func (o *moduleObject) resize(id uint32, n int) []byte {
	old := o.buffers[id]
	o.revision = 0
	o.bytes += n - len(old)
	var b []byte
	switch size := sizeClass(n); {
	case n == 0:
	case old == nil && n > maxClassedBytes:
		b = bigcopy.Block(n)[:n]
	case n > cap(old) || cap(old) > size+size/4:
		b = bigcopy.Uncleared(size)[:n]
		bigcopy.Copy(b, old)
	default:
		b = old[:n]
	}
	bigcopy.Clear(b[min(n, len(old)):])
	o.used += cap(b) - cap(old)
	o.buffers[id] = b
	if n == 0 {
		delete(o.buffers, id)
	}
	if int(id) < len(o.low) {
		o.low[id] = b
	}
	return b
}

func (o *moduleObject) buffer(id uint32) []byte {
	if o.reverted != nil {
		if b, ok := o.reverted[id]; ok {
			return b
		}
	}
	return o.buffers[id]
}

func (o *moduleObject) fill(id uint32, b []byte) { bigcopy.Copy(o.resize(id, len(b)), b) }

func (o *moduleObject) each(f func(uint32, []byte) bool) {
	ids := make([]uint32, 0, 8)
	for id := range o.buffers {
		ids = append(ids, id)
	}
	for id := range o.reverted {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if b := o.buffer(id); len(b) > 0 && !f(id, b) {
			return
		}
	}
}

// page returns the part of a buffer that a page's sub-key names.
func (o *moduleObject) page(sub []byte) []byte {
	if o.header == nil {
		return nil
	}
	b, size := o.buffers[binary.BigEndian.Uint32(sub)], 1<<o.shift
	from := int(binary.BigEndian.Uint32(sub[lengthSub:])) * size
	return b[min(from, len(b)):min(from+size, len(b))]
}

func (o *moduleObject) pagedBytes(id uint32) ([]byte, int) {
	if int(id) < len(o.low) {
		return o.low[id], o.shift
	}
	return o.buffers[id], o.shift
}

func (o *moduleObject) appendPagesSub(dst []byte, id uint32) []byte {
	return binary.BigEndian.AppendUint32(dst, id)
}

func trimZeros(b []byte) []byte {
	for len(b) >= 8 && binary.LittleEndian.Uint64(b[len(b)-8:]) == 0 {
		b = b[:len(b)-8]
	}
	return bytes.TrimRight(b, "\x00")
}

func (o *moduleObject) element(dst, sub []byte) ([]byte, bool) {
	switch len(sub) {
	case 0:
		if dst = append(dst, o.header...); o.header != nil && o.shift != o.header.shift() {
			dst = append(dst, byte(o.shift))
		}
		return dst, true
	case lengthSub:
		n := len(o.buffers[binary.BigEndian.Uint32(sub)])
		return binary.BigEndian.AppendUint32(dst, uint32(n)), n > 0
	}
	if len(sub) >= entrySub {
		id, key := splitEntrySub(sub)
		value, found := o.maps[id].Get(key)
		return bigcopy.Append(dst, value), found
	}
	page := trimZeros(o.page(sub))
	return append(dst, page...), len(page) > 0
}

func (o *moduleObject) putElement(sub, val []byte) error {
	o.revision = 0
	switch h := typeHeader(val); {
	case len(sub) == 0 && h.valid() && h.size() == len(h):
		o.header, o.shift = bytes.Clone(val), h.shift()
	case len(sub) == 0 && h.valid() && h.size() == len(h)-1 && val[h.size()] == patchedShift:
		o.header, o.shift = bytes.Clone(val[:h.size()]), patchedShift
	case len(sub) == lengthSub && len(val) == 4 && binary.BigEndian.Uint32(val) <= MaxModuleBuffer:
		o.resize(binary.BigEndian.Uint32(sub), int(binary.BigEndian.Uint32(val)))
	case len(sub) == pageSub:
		page := o.page(sub)
		if len(val) > len(page) {
			return errModuleRow
		}
		clear(page[copy(page, val):])
	case isEntrySub(sub):
		id, key := splitEntrySub(sub)
		if !id.Accepts(key, val) {
			return errModuleRow
		}
		o.changeEntry(id, key, val, true)
	default:
		return errModuleRow
	}
	return nil
}

func (o *moduleObject) dropElement(sub []byte) {
	o.revision = 0
	switch len(sub) {
	case lengthSub:
		o.resize(binary.BigEndian.Uint32(sub), 0)
	case pageSub:
		clear(o.page(sub))
	default:
		if isEntrySub(sub) {
			id, key := splitEntrySub(sub)
			o.changeEntry(id, key, nil, false)
		}
	}
}

func (o *moduleObject) elements(f func(sub, val []byte) bool) {
	if header, _ := o.element(nil, nil); !f(nil, header) {
		return
	}
	var sub [pageSub]byte
	var length [4]byte
	size := 1 << o.shift
	for id, b := range o.each {
		binary.BigEndian.PutUint32(sub[:], id)
		binary.BigEndian.PutUint32(length[:], uint32(len(b)))
		if !f(sub[:lengthSub], length[:]) {
			return
		}
		for p := 0; p*size < len(b); p++ {
			binary.BigEndian.PutUint32(sub[lengthSub:], uint32(p))
			if page := trimZeros(b[p*size : min((p+1)*size, len(b))]); len(page) > 0 && !f(sub[:], page) {
				return
			}
		}
	}
	o.entriesFrom(&entryCursor{}, f)
}

// length is an upper bound for the number of rows.
func (o *moduleObject) length() int {
	if o.header == nil {
		return 0
	}
	return 1 + 2*len(o.buffers) + o.entries + o.bytes>>o.shift
}

func (o *moduleObject) memory() int64 {
	n := moduleObjectBytes + o.used
	if len(o.buffers) > 0 {
		n += max(len(o.buffers), minBufferSlots) * bufferSlotBytes
	}
	if o.entries > 0 {
		n += mapTableBytes
	}
	return int64(n)
}

func (o *moduleObject) mustNotBeEmpty() bool { return true }

// pages returns the pages first <= p < end that the bytes from <= i < to overlap.
func (o *moduleObject) pages(from, to int) (first, end int) {
	if from >= to {
		return 0, 0
	}
	return from >> o.shift, (to-1)>>o.shift + 1
}

// touchBuffer records that b[from:to] of a buffer b, and perhaps its length, are about to change. The touch's name is
// a patchRange followed by the id and the words.
func (m *ModuleValue) touchBuffer(id uint32, b []byte, from, to int, words wordList) {
	if m.v.db == nil {
		return
	}
	ks, le := m.v.db.ks, binary.LittleEndian
	first, end := m.o.pages(from, to)
	ks.unit.bytes += (end-first+1)*(elementPrefix+pageSub) + min(2*(to-from)+m.o.header.pageSize(), (end-first)<<m.o.shift)
	if m.o.scope == ks.undoScope() {
		return
	}
	var name [bufferName]byte
	le.PutUint64(name[:], uint64(from)|uint64(to)<<32)
	le.PutUint64(name[8:], uint64(len(b))|uint64(id)<<32)
	i := entryObject(m.v.e)
	t := touch{kind: touchBuffer, obj: i, id: ks.objects.at(i).id, name: ks.save(name[:])}
	if len(words) > 0 {
		t.name.to = ks.save(words).to
	} else if ks.unit.undo {
		t.prev = ks.saveUndo(b[from:to])
	}
	ks.record(t)
}

// touchPages is touchBuffer for all small pages around the range, because neighbours are often changed next.
func (m *ModuleValue) touchPages(id uint32, b []byte, from, to int) {
	if from < to {
		from, to = from&^(minModulePage-1), min((to+minModulePage-1)&^(minModulePage-1), len(b))
	}
	m.touchBuffer(id, b, from, to, nil)
	m.setEdited(id, from, to)
}

func (m *ModuleValue) setEdited(id uint32, from, to int) {
	e := &m.edited
	e.scope, e.id, e.from, e.to = m.v.db.ks.undoScope(), id, uint32(from), uint32(to)
}

// isEdited reports whether a change of the range needs no further touch.
func (m *ModuleValue) isEdited(id uint32, from, to int) bool {
	e := &m.edited
	return e.scope == m.v.db.ks.undoScope() && e.id == id && from >= int(e.from) && to <= int(e.to)
}

func (ks *Keyspace) touchedBuffer(t *touch) uint32 {
	return binary.LittleEndian.Uint32(ks.span(t.name)[12:])
}

func (ks *Keyspace) undoBuffer(t *touch) {
	o := ks.objects.at(t.obj).v.(*moduleObject)
	before := o.memory()
	ks.revertBuffer(o, t)
	ks.objects.used += o.memory() - before
}

func (ks *Keyspace) revertBuffer(o *moduleObject, t *touch) {
	r := ks.patchRange(t)
	b := o.resize(ks.touchedBuffer(t), r.length)
	copy(b[r.from:], ks.undo[t.prev.from:t.prev.to])
	ks.touchedWords(t).undo(b, 0)
}

// encodeBuffer writes the length of a touchBuffer, unless an earlier touch has, and collects the changed ranges.
func (ks *Keyspace) encodeBuffer(w RowWriter, t *touch) {
	b, slot := &ks.rowBuf, ks.objects.at(t.obj)
	if slot.v == nil || slot.id != t.id || slot.gone {
		return
	}
	o, r, id := slot.v.(*moduleObject), ks.patchRange(t), ks.touchedBuffer(t)
	buffer, _ := o.pagedBytes(id)
	if r.length != len(buffer) && b.written.insert(objectRow{t.obj, id, lengthRow}) {
		b.key = o.appendPagesSub(slot.home.rowPrefix(b.key[:0], slot.id), id)
		if b.val = binary.BigEndian.AppendUint32(b.val[:0], uint32(len(buffer))); len(buffer) > 0 {
			w.Set(b.key, b.val)
		} else {
			w.Delete(b.key)
		}
	}
	changed, words := b.edits.of(t.obj, id), ks.touchedWords(t)
	changed.add(r.from, r.to)
	for i := range words.len() { // no change is lost: the first touch of a byte since its last row has the value in that row
		changed.add(words.at(i).changed(buffer))
	}
}
