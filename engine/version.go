package engine

// Earlier values of a key, read from the present value and the running unit's undo records.

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"unsafe"

	"github.com/evald/evald/engine/double"
	"github.com/evald/evald/engine/stream"
	"github.com/evald/evald/engine/table"
)

// A Version is the value of a key at a position of a History. Later changes do not affect it, but it must be set again
// after History.RollbackTo. Slices that it returns are valid until its next call or the next change of the keyspace.
type Version struct {
	h      *History
	key    *WatchedKey
	at     int
	typ    Type
	kind   Kind
	e      entry // in block; nil until the value is read
	block  []byte
	undone map[string]int // position of the first later change of each element
	read   int            // position up to which undone is complete
	row    []byte
	number [40]byte
}

// Set makes v the value of k at a position. It decodes nothing.
func (v *Version) Set(h *History, k *WatchedKey, at int) {
	v.h, v.key, v.at, v.read, v.e, v.typ = h, k, at, at, nil, TypeNone
	if len(v.undone) > fewKeys || cap(v.block)+cap(v.row) > maxScratch {
		v.undone, v.block, v.row = nil, nil, nil
	} else if len(v.undone) > 0 {
		clear(v.undone)
	}
	block, _ := v.find()
	if block == nil {
		return
	}
	v.kind = Kind(block[0] & 15)
	v.typ = v.kind.Type()
	if len(block) <= eagerBlock && v.kind != KindRaw {
		v.keep(block)
	}
}

// eagerBlock is the size up to which copying a block costs less than finding it again.
const eagerBlock = 512

func (v *Version) keep(block []byte) {
	v.block = append(v.block[:0], block...)
	v.e = entry(unsafe.SliceData(v.block))
}

// find returns the entry's block, nil if the key was absent, and the changePart records to undo in it.
func (v *Version) find() (block []byte, parts []*touch) {
	ks, k := v.h.ks, v.key
	keys := k.db.dict
	settles := func(t *touch) bool {
		switch {
		case t.kind != touchEntry:
			return false
		case t.part:
			parts = append(parts, t)
			return false
		case t.old != nil:
			block = entryBlock(t.old)
		case !t.made:
			block = ks.undo[t.prev.from:t.prev.to]
		}
		return true
	}
	_, later := split(k.touches, v.at)
	for _, at := range later {
		if settles(ks.turn.touches.At(at)) {
			return block, parts
		}
	}
	for at := max(v.at, v.h.read); at < v.h.Now(); at++ {
		t := ks.turn.touches.At(at)
		if int(t.db) != k.db.id {
			continue
		}
		if t.kind == touchFlush {
			keys = t.undo.(*flushed).dict
			break
		}
		if t.kind == touchEntry && bytes.Equal(ks.span(t.name), k.Name) && settles(t) {
			return block, parts
		}
	}
	if e := keys.Find(k.Name); e != nil {
		block = entryBlock(e)
	}
	return block, parts
}

// open returns the value as typed readers take it. Of a big kind, that is the present object.
func (v *Version) open() value {
	if v.e == nil {
		block, parts := v.find()
		v.keep(block)
		for _, t := range slices.Backward(parts) {
			saved := v.h.ks.undo[t.prev.from:t.prev.to]
			*word(v.e, 8) = binary.LittleEndian.Uint32(saved[4:]) // such a change never shortens the string
			copy(entryValue(v.e)[binary.LittleEndian.Uint32(saved[8:]):], saved[partHeader:])
		}
	}
	return value{db: v.key.db, key: v.key.Name, e: v.e}
}

func (v *Version) slot() *objectSlot { return v.h.ks.objects.at(entryObject(v.open().e)) }

// later returns the changes within the object since the version, newest first.
func (v *Version) later() (list []*touch) {
	v.h.ofObject(v.slot().id, v.at, func(_ int, t *touch) {
		if t.kind != touchShape {
			list = append(list, t)
		}
	})
	slices.Reverse(list)
	return list
}

// Type returns the type, TypeNone if the key was absent.
func (v *Version) Type() Type { return v.typ }

// TypeName returns what TYPE would have replied.
func (v *Version) TypeName() string {
	if v.typ != TypeModule {
		return v.typ.String()
	}
	m := v.key.db.moduleAt(v.key.Name, v.open().e)
	return string(m.header().name())
}

// Text returns a string.
func (v *Version) Text() []byte {
	ks := v.h.ks
	text, _ := ks.stringValue(v.open().e, v.number[:])
	if v.kind != kindLongString {
		return text
	}
	shared := true
	for _, t := range v.later() {
		if old, ok := t.undo.(*longString); ok {
			text, shared = old.b, true
		} else if t.had {
			if shared {
				text, shared = bytes.Clone(text), false
			}
			r := ks.patchRange(t)
			text = text[:r.length]
			copy(text[min(r.from, r.length):], ks.undo[t.prev.from:t.prev.to])
		}
	}
	return text
}

// Module returns a module value, for reading. It copies only the buffers and maps that have changed since.
func (v *Version) Module() *ModuleValue {
	ks, m := v.h.ks, v.key.db.moduleAt(v.key.Name, v.open().e)
	if m.o == nil {
		return &m
	}
	later := v.later()
	if len(later) == 0 {
		return &m
	}
	o, copied := newModuleObject(m.o.header), map[uint32]bool{}
	var entries []*touch
	for _, t := range later {
		if t.kind == touchElement && t.name.to > t.name.from {
			entries = append(entries, t)
			continue
		}
		if t.kind != touchBuffer {
			o.header = ks.undo[t.prev.from:t.prev.to]
			continue
		}
		if id := ks.touchedBuffer(t); !copied[id] {
			o.buffers[id], copied[id] = bytes.Clone(m.o.buffers[id]), true
		}
		ks.revertBuffer(o, t)
	}
	earlier := *m.o
	earlier.table = nil // the indexes describe the present
	if len(entries) > 0 {
		earlier.revertMaps = func() map[MapID]*table.Table { return ks.revertedMaps(m.o, entries) }
	}
	earlier.header, earlier.reverted = o.header, make(map[uint32][]byte, len(copied))
	for id := range copied {
		earlier.reverted[id] = o.buffers[id]
		if int(id) < len(earlier.low) {
			earlier.low[id] = o.buffers[id]
		}
	}
	return &ModuleValue{o: &earlier}
}

// Note describes the changes that the running command has just made to a large value, for Version.Notes.
func (m *ModuleValue) Note(note any) {
	if m.o != nil && m.v.db != nil {
		ks := m.v.db.ks
		ks.record(touch{kind: touchShape, id: ks.objects.at(entryObject(m.v.e)).id, undo: note})
	}
}

// Notes returns the notes between v and a later version of the same module value. ok is false if the value is not one
// large object, or if its last change has no note.
func (v *Version) Notes(later *Version) (notes []any, ok bool) {
	if v.typ != TypeModule || !v.SameObject(later) {
		return nil, false
	}
	ok = true
	v.h.ofObject(v.slot().id, v.at, func(at int, t *touch) {
		if at >= later.at {
			return
		}
		if ok = t.kind == touchShape; ok {
			notes = append(notes, t.undo)
		}
	})
	return notes, ok
}

// collection returns the present object, and brings undone up to date.
func (v *Version) collection() object {
	o := v.slot()
	v.h.ofObject(o.id, v.read, func(at int, t *touch) {
		name := view(v.h.ks.span(t.name))
		if _, ok := v.undone[name]; !ok {
			if v.undone == nil {
				v.undone = map[string]int{}
			}
			v.undone[name] = at
		}
	})
	v.read = v.h.Now()
	return o.v
}

// element returns the row value of an element of a big collection.
func (v *Version) element(sub []byte) (row []byte, ok bool) {
	o := v.collection()
	if at, ok := v.undone[string(sub)]; ok {
		t := v.h.ks.turn.touches.At(at)
		return v.h.ks.undo[t.prev.from:t.prev.to], t.had
	}
	v.row, ok = o.element(v.row[:0], sub)
	return v.row, ok
}

func (v *Version) score(f float64) []byte { return double.Append(v.number[:0], f) }

// decode turns a row value into what Get and Each return.
func (v *Version) decode(row []byte) []byte {
	switch v.typ {
	case TypeHash:
		_, row, _ = splitHashRow(row)
	case TypeZSet:
		f, _ := rowScore(row)
		return v.score(f)
	}
	return row
}

// Keyed reports whether values of the type have fields or members.
func (t Type) Keyed() bool { return t == TypeHash || t == TypeSet || t == TypeZSet }

// Get returns the value of a field, the text of a score, or nothing for a member of a set.
func (v *Version) Get(name []byte) ([]byte, bool) {
	switch {
	case !v.typ.Keyed():
		return nil, false
	case v.kind.big():
		if row, ok := v.element(name); ok {
			return v.decode(row), true
		}
		return nil, false
	case v.typ == TypeHash:
		return (&Hash{v.open()}).Get(name, v.number[:])
	case v.typ == TypeSet:
		return nil, (&Set{v.open()}).Has(name)
	}
	f, ok := (&ZSet{v.open()}).Score(name)
	return v.score(f), ok
}

// Each iterates over a collection, with the values of Get. The elements of a list have no names. The entries of a stream
// are named by their IDs, and have values for stream.DecodePairs. Both come in order.
func (v *Version) Each(f func(name, val []byte) bool) {
	switch opened := v.open(); {
	case v.kind.big():
		v.rows(func(sub, row []byte) bool {
			switch v.typ {
			case TypeList:
				return f(nil, row)
			case TypeStream:
				return sub[0] != stream.RowEntry || f(stream.DecodeID(sub[1:]).AppendText(v.number[:0]), row)
			}
			return f(sub, v.decode(row))
		})
	case v.typ == TypeHash:
		(&Hash{opened}).Each(f)
	case v.typ == TypeSet:
		(&Set{opened}).Each(func(m []byte) bool { return f(m, nil) })
	case v.typ == TypeZSet:
		(&ZSet{opened}).Walk(0, opened.Len(), false, func(m []byte, s float64) bool { return f(m, v.score(s)) })
	case v.typ == TypeList:
		(&List{opened}).Walk(0, opened.Len(), false, func(elem []byte) bool { return f(nil, elem) })
	}
}

// rows merges the unchanged elements with the undone ones. It keeps the order of an object that is sorted by sub-key.
func (v *Version) rows(f func(sub, row []byte) bool) {
	o, more := v.collection(), true
	undone := slices.Sorted(maps.Keys(v.undone))
	restore := func() {
		sub := []byte(undone[0])
		undone = undone[1:]
		if row, ok := v.element(sub); ok {
			more = f(sub, row)
		}
	}
	o.elements(func(sub, row []byte) bool {
		for more && len(undone) > 0 && undone[0] < string(sub) {
			restore()
		}
		if _, changed := v.undone[string(sub)]; more && !changed {
			more = f(sub, row)
		}
		return more
	})
	for more && len(undone) > 0 {
		restore()
	}
}

// SameObject reports whether both versions belong to one big collection that was changed in place.
func (v *Version) SameObject(w *Version) bool {
	return v.typ != TypeNone && v.typ == w.typ && v.kind.big() && w.kind.big() && v.slot() == w.slot()
}

// Touched iterates over the fields or members of a big collection that were written after the version.
func (v *Version) Touched(f func(name string) bool) {
	v.collection()
	maps.Keys(v.undone)(f)
}

// StreamMeta returns the metadata of a stream.
func (v *Version) StreamMeta() stream.Meta {
	row, _ := v.element(stream.AppendMetaKey(v.number[:0]))
	return stream.DecodeMeta(row)
}

// StreamGroup returns the position of a stream's consumer group, or nil if there was no such group.
func (v *Version) StreamGroup(name string) *stream.Group {
	row, ok := v.element(stream.AppendGroupKey(v.number[:0], name))
	if !ok {
		return nil
	}
	g := &stream.Group{Name: name}
	g.DecodePosition(row)
	return g
}

// StreamNow returns a stream with its later changes, for reading, and whether the running unit has deleted it.
func (v *Version) StreamNow() (s *stream.Stream, deleted bool) {
	o := v.slot()
	return o.v.(*bigStream).s, o.gone
}

// PeekStream returns a stream, even an expired one, or nil. It notes no read, so it is only for statistics.
func (db *DB) PeekStream(key []byte) *stream.Stream {
	if e := db.dict.Find(key); e != nil && entryKind(e) == KindStream {
		return (&Stream{value: value{db: db, e: e}}).Data()
	}
	return nil
}
