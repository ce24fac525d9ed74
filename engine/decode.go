package engine

// This file decodes the rows of keys and elements while a keyspace is loaded. Several goroutines may do so
// side by side.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// A Section is a range of a store's rows; a nil bound is open. A load finishes one section before it begins
// the next.
type Section struct {
	From, To []byte // From <= row < To
	Parallel bool   // Decoders take its rows; the rows of other sections go to Load
}

// Sections returns the sections of a store. Headers come before elements: a Decoder must find the objects
// of its elements.
func Sections() []Section {
	return []Section{
		{To: []byte{rowHeader}},
		{From: []byte{rowHeader}, To: []byte{rowHeader + 1}, Parallel: true},
		{From: []byte{rowHeader + 1}, To: []byte{rowChunk}},
		{From: []byte{rowChunk}, To: []byte{rowChunk + 1}, Parallel: true},
		{From: []byte{rowElement}, To: []byte{rowElement + 1}, Parallel: true},
		{From: []byte{rowElement + 1}},
	}
}

// elementPrefix is the length of the prefix that all element rows of one object share.
const elementPrefix = 12

// ofObject reports whether a row holds elements.
func ofObject(key []byte) bool { return len(key) > 0 && (key[0] == rowElement || key[0] == rowChunk) }

// Cut returns the place at or before the row key where a parallel section may be split between two
// Decoders. It never splits an object.
func Cut(key []byte) []byte {
	if len(key) > elementPrefix && ofObject(key) {
		return key[:elementPrefix]
	}
	return key
}

// A Decoder decodes a range of rows of one parallel section, in order. Decoders of one Loader may run side
// by side, each on a goroutine of its own. The owner of the keyspace gives each one's Batch to Attach, and
// calls nothing else meanwhile.
type Decoder struct {
	Batch
	l      *Loader
	memory []blocks // of the keys, by number of the database
	slabs  stringSlabs

	id     uint64 // of the object whose elements are being read
	place  home
	prefix byte       // rowChunk or rowElement
	obj    object     // nil: none
	bulk   bulkObject // obj, if it takes all its elements at once

	// A collection can outgrow the chunks that it was made with. Once its element rows are twice as many, it is emptied to take them in
	// bulk, and gets the elements of its chunks back afterwards.
	weighing bool      // it is not known yet whether they are
	held     rowCopies // until then
	older    rowCopies // the elements of the chunks
}

// rowCopies are copies of sub-keys and values.
type rowCopies [][2][]byte

func (r *rowCopies) add(sub, value []byte) bool {
	both := slices.Concat(sub, value)
	*r = append(*r, [2][]byte{both[:len(sub)], both[len(sub):]})
	return true
}

// bulkObject is an object that can take all its elements at once. This is faster, because its tables are
// made in their final size.
type bulkObject interface {
	validRow(val []byte) error
	// stage gives an empty object one of its elements. It cannot be read before Index.
	stage(sub, val []byte)
	Index()
}

// NewDecoder returns a decoder for ranges of rows.
func (l *Loader) NewDecoder() *Decoder {
	return &Decoder{l: l, memory: make([]blocks, len(l.ks.stored))}
}

// Decode takes the next row of the range. An error names the row.
func (d *Decoder) Decode(key, value []byte) error {
	if err := d.decode(key, value); err != nil {
		return rowError(key, err)
	}
	return nil
}

func (d *Decoder) decode(key, value []byte) error {
	d.Rows++
	if ofObject(key) {
		return d.element(key, value)
	}
	return d.header(key, value)
}

// Close ends the range and gives the last object its elements.
func (d *Decoder) Close() { d.endObject() }

func (d *Decoder) header(key, value []byte) error {
	r, err := d.l.ks.parseHeader(key, value)
	if err != nil {
		return err
	}
	b := &d.memory[min(r.db.index, len(d.memory)-1)] // the last is for the hidden database
	b.lent = true
	d.headers = append(d.headers, header{e: r.entry(b, d.l.access), db: r.db, home: r.home, id: r.id})
	return nil
}

// headerRow is a header row taken apart. Its slices are views into the row.
type headerRow struct {
	db     *DB
	key    []byte
	kind   Kind
	flags  uint32 // flagTTL and flagGrown
	marked bool
	expire int64  // unix ms, 0: never
	value  []byte // of a small kind; for a big one room for the object's index
	home   home   // of the object
	id     uint64 // of the object, 0 for a small kind
}

// noObject is the value of a big kind before its object is known.
var noObject [4]byte

func (ks *Keyspace) parseHeader(key, value []byte) (r headerRow, err error) {
	if len(key) < 4 || len(value) < 2 {
		return r, errShortRow
	}
	if ks.byID[key[1]] == nil {
		return r, errors.New("the store was made with more databases")
	}
	r.db, r.key, r.kind = ks.byID[key[1]], key[4:], Kind(value[0])
	flags := value[1]
	if r.kind >= kindCount || flags&^(rowTTL|rowGrown|rowMarked) != 0 {
		return r, errors.New("unknown kind of value")
	}
	value = value[2:]
	if flags&rowTTL != 0 {
		if len(value) < 8 {
			return r, errShortRow
		}
		r.expire, value, r.flags = int64(binary.BigEndian.Uint64(value)), value[8:], flagTTL
	}
	if flags&rowGrown != 0 {
		r.flags |= flagGrown
	}
	r.marked = flags&rowMarked != 0
	if r.db.id == hiddenID && !validRecord(&r) {
		return r, errors.New("bad hidden record")
	}
	if !r.kind.big() {
		r.value = value
		return r, validInline(r.kind, value)
	}
	if len(value) != 11 {
		return r, errShortRow
	}
	r.value, r.home = noObject[:], home{value[0], binary.BigEndian.Uint16(value[1:])}
	if r.id = binary.BigEndian.Uint64(value[3:]); r.id == 0 || r.id > maxObject {
		return r, errors.New("bad object id")
	}
	return r, nil
}

// entry makes the entry of the row.
func (r *headerRow) entry(b *blocks, access uint32) entry {
	e := b.newEntry(r.kind, r.flags, r.key, len(r.value))
	copy(entryValue(e), r.value)
	if r.flags&flagTTL != 0 {
		setEntryExpire(e, r.expire)
	}
	if r.marked {
		*entryBlockWord(e) |= blockMarked
	}
	setEntryAccess(e, access)
	return e
}

func (d *Decoder) element(key, value []byte) error {
	if len(key) < elementPrefix {
		return errShortRow
	}
	id, place := binary.BigEndian.Uint64(key[4:]), home{key[1], binary.BigEndian.Uint16(key[2:])}
	if id != d.id || place != d.place || key[0] != d.prefix || d.obj == nil {
		if err := d.beginObject(id, place, key[0]); err != nil {
			return err
		}
	}
	if key[0] == rowElement {
		return d.put(key[elementPrefix:], value)
	}
	if sub := key[elementPrefix:]; len(sub) > 0 && sub[0] == subRange {
		return dropRange(d.obj, sub[1:])
	}
	return readChunkRow(d.obj, key[elementPrefix:], value, d.put, func(sub []byte) {
		d.fill()
		d.obj.dropElement(sub)
	})
}

func (d *Decoder) put(sub, value []byte) error {
	if d.weighing {
		return d.weigh(sub, value)
	}
	if d.bulk == nil {
		return d.obj.putElement(sub, value)
	}
	err := d.bulk.validRow(value)
	if err == nil {
		d.bulk.stage(sub, value)
	}
	return err
}

func (d *Decoder) weigh(sub, value []byte) error {
	bulk := d.obj.(bulkObject)
	if err := bulk.validRow(value); err != nil {
		return err
	}
	if d.held.add(sub, value); len(d.held) > 2*d.obj.length() {
		d.obj.elements(d.older.add)
		for _, row := range d.older {
			d.obj.dropElement(row[0])
		}
		for _, row := range d.held {
			bulk.stage(row[0], row[1])
		}
		d.bulk, d.weighing, d.held = bulk, false, nil
	}
	return nil
}

func (d *Decoder) beginObject(id uint64, place home, prefix byte) error {
	d.endObject()
	i, ok := d.l.objects[id]
	if !ok {
		return errors.New("element of an object that no key has")
	}
	// Another place means another range of rows, perhaps with another decoder.
	o := d.l.ks.objects.at(i)
	if o.home != place {
		return fmt.Errorf("element of object %d in the place of another", id)
	}
	d.id, d.place, d.prefix, d.obj = id, place, prefix, o.v
	if prefix == rowChunk {
		o.rows = chunkRows
	}
	if s, ok := o.v.(*longString); ok {
		s.pool = &d.slabs
	}
	if o.v.length() == 0 {
		d.bulk, _ = o.v.(bulkObject)
	} else if prefix == rowElement {
		_, d.weighing = o.v.(bulkObject)
	}
	return nil
}

// fill gives the object the elements gathered for it. It takes further ones singly.
func (d *Decoder) fill() {
	if d.bulk != nil {
		d.bulk.Index()
	} else if o, ok := d.obj.(*moduleObject); ok {
		o.settle(nil)
	}
	// putElement accepts these rows: validRow has, or the object has made them.
	for _, row := range d.held {
		_ = d.obj.putElement(row[0], row[1])
	}
	for _, row := range d.older {
		if _, replaced := d.obj.element(nil, row[0]); !replaced {
			_ = d.obj.putElement(row[0], row[1])
		}
	}
	d.bulk, d.weighing, d.held, d.older = nil, false, nil, nil
}

func (d *Decoder) endObject() {
	d.fill()
	d.id, d.obj = 0, nil
}
