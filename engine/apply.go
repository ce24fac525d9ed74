package engine

// This file puts rows into a live keyspace that another node has encoded and a majority has committed.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/evald/evald/engine/stream"
)

// An Applier takes the rows of committed entries. It is a PatchWriter between Begin and End:
//
//	a.Begin()
//	...       // Set, Patch, Delete and DeleteRange, in the order in which EncodeTurn made the rows
//	err := a.End()
//
// An entry has the rows of one or more whole turns. It is one unit: its rows become visible together, and leave touches
// for WATCH, blocked clients and client tracking. They leave nothing for EncodeTurn. Each entry must be applied once.
//
// The unit has a yield point before each row. It can be suspended there, once its owner has called TrackReads: readers then see the state
// before the entry, or wait if they need a key that it has changed.
//
// Only the Applier may change the keyspace as long as it is in use. Whoever changes the keyspace otherwise makes a new
// Applier afterwards.
type Applier struct {
	// EndUnit, if set, ends the unit in place of Keyspace.End. The server tells its clients there what has changed.
	EndUnit func()

	ks      *Keyspace
	objects map[uint64]uint32 // id to index
	open    openObject
	changed []uint32 // objects that this entry has changed
	loose   []uint32 // objects whose key has gone; they may get another one before the entry ends
	// waiting holds element rows that cannot be applied yet: their object or, in a stream, their consumer comes later.
	waiting map[string][]byte
	patched []byte // scratch
	time    int64  // see Time
	err     error  // the first of this entry
}

// openObject is the object to which the latest element row belongs. Many rows in a row belong to one object.
type openObject struct {
	id     uint64 // 0: none
	index  uint32
	before int64 // its size when it was opened
	aside  bool  // a change of only its consumer groups is recorded
	told   bool  // the change of its key is recorded
}

// NewApplier returns an applier for ks, which may hold data.
func (ks *Keyspace) NewApplier() *Applier {
	a := &Applier{ks: ks, objects: map[uint64]uint32{}, waiting: map[string][]byte{}}
	for i := range ks.objects.slots.Len() {
		if o := ks.objects.slots.At(i); o.v != nil {
			a.objects[o.id] = uint32(i)
		}
	}
	return a
}

// Time returns the time of the newest turn since Begin, in unix us, 0 if there was none.
func (a *Applier) Time() int64 { return a.time }

// YieldPoint is Keyspace.YieldPoint, for long work between two rows.
func (a *Applier) YieldPoint(bytes int) { a.ks.YieldPoint(bytes) }

// Begin starts an entry.
func (a *Applier) Begin() {
	a.time = 0
	if a.ks.turn.seq == 0 {
		a.ks.turn.seq = 1
	}
	a.ks.Begin(false)
	a.ks.unit.applied, a.ks.unit.follows = true, true
}

// End completes the entry. An error says that the rows do not fit the keyspace, which is then of no use any more.
func (a *Applier) End() error {
	a.settle()
	a.close()
	a.finish()
	err := a.err
	a.err = nil
	if err == nil && a.EndUnit != nil {
		a.EndUnit()
	} else {
		a.ks.End()
	}
	a.ks.sweep()
	return err
}

// finish verifies the objects that the entry has changed, and frees those that have no key any more.
func (a *Applier) finish() {
	for row := range a.waiting {
		a.fail([]byte(row), errors.New("element of an object or consumer that does not exist"))
	}
	clear(a.waiting)
	t := &a.ks.objects
	for _, i := range a.loose {
		o := t.at(i)
		if a.ks.retime(i); o.gone {
			delete(a.objects, o.id)
			t.remove(i)
		}
	}
	slices.Sort(a.changed)
	for _, i := range slices.Compact(a.changed) {
		o := t.at(i)
		if o.v == nil {
			continue
		}
		if o.v.length() == 0 && o.v.mustNotBeEmpty() {
			a.fail(o.name, fmt.Errorf("object %d has no elements", o.id))
		}
		a.ks.addsTerms(o.v)
		if h, ok := o.v.(*bigHash); ok {
			h.packed = h.timer > 0 && h.fits(&a.ks.Limits)
		}
	}
	a.loose, a.changed = a.loose[:0], a.changed[:0]
}

func (a *Applier) fail(row []byte, err error) {
	if a.err == nil && err != nil {
		a.err = rowError(row, err)
	}
}

// Set implements RowWriter.
func (a *Applier) Set(key, value []byte) {
	a.ks.YieldPoint(len(value))
	if len(key) == 0 {
		a.fail(key, errShortRow)
		return
	}
	switch c := key[0]; {
	case c == rowElement, c == rowChunk:
		a.setElement(key, value)
	case c == rowHeader:
		a.fail(key, a.setHeader(key, value))
	case c == rowState:
		a.fail(key, a.state(key, value))
	default:
		a.named(key, value, true)
	}
}

// Delete implements RowWriter.
func (a *Applier) Delete(key []byte) {
	a.ks.YieldPoint(0)
	if len(key) == 0 {
		a.fail(key, errShortRow)
		return
	}
	switch key[0] {
	case rowElement:
		a.dropElement(key)
	case rowHeader:
		a.fail(key, a.dropHeader(key))
	case rowState:
		if string(key) == originRow { // Repair: its first commit has failed
			a.ks.applyOrigin(nil)
		} else if string(key) == recognizedRow {
			a.ks.applyRecognized(false)
		}
		a.fail(key, a.ks.applyPin(key, false))
	default:
		a.named(key, nil, false)
	}
}

// DeleteRange implements RowWriter. The range of all rows of an object needs no work, because an object is removed with its key.
func (a *Applier) DeleteRange(from, to []byte) {
	maps.DeleteFunc(a.waiting, func(row string, _ []byte) bool { return row >= string(from) && row < string(to) })
	switch {
	case len(from) == 2 && from[0] == rowHeader && int(from[1]) < len(a.ks.dbs):
		a.flush(a.ks.byID[from[1]])
	case isElementRange(from):
		a.dropElements(from, to)
	case len(from) == elementPrefix && from[0] == rowChunk:
		if o := a.openFor(from); o != nil {
			o.rows, o.unchunked, o.tombstones = elementRows, nil, 0
		}
	case len(from) < 2 || !ofObject(from):
		a.fail(from, errors.New("unknown range of rows"))
	}
}

// flush removes every key of db.
func (a *Applier) flush(db *DB) {
	ks := a.ks
	ks.record(touch{kind: touchFlush, db: uint8(db.id)})
	for i := range ks.objects.slots.Len() {
		if o := ks.objects.slots.At(i); o.v != nil && o.owner == uint8(db.id) {
			a.loosen(uint32(i))
		}
	}
	db.empty()
}

func (a *Applier) state(key, value []byte) error {
	switch string(key) {
	case string(stateRow): // the last row of every turn
		a.settle()
		if err := a.ks.applyState(value); err != nil {
			return err
		}
		a.time = int64(binary.BigEndian.Uint64(value))
		return nil
	case ownershipRow:
		a.ks.unit.alone = true // no write set covers the slots
		return a.ks.applyOwnership(value)
	case linkRow:
		return a.ks.applyLink(value)
	case originRow:
		a.ks.applyOrigin(value)
	case recognizedRow:
		a.ks.applyRecognized(true)
	case formatRow:
		a.ks.applyFormat(value)
	case string(swapRow):
		return a.ks.applySwap(value)
	}
	return a.ks.applyPin(key, true)
}

func (a *Applier) named(key, value []byte, set bool) {
	src := a.ks.named[key[0]]
	if p, ok := src.(RowPreparer); ok && set {
		p.PrepareRow(key, value)
	}
	a.ks.unit.alone = true // no write set covers named rows
	a.ks.announceRow(key)
	switch {
	case src == nil:
		a.fail(key, errors.New("no reader for rows with this prefix"))
	case set:
		src.SetRow(key, value)
	default:
		src.DropRow(key)
	}
}

// setHeader makes or changes a key.
func (a *Applier) setHeader(key, value []byte) error {
	ks := a.ks
	r, err := ks.parseHeader(key, value)
	if err != nil {
		return err
	}
	db := r.db
	db.modified(r.key)
	e := db.dict.Find(r.key)
	if e != nil {
		a.release(db, e)
	}
	if e != nil && db.id == hiddenID && (r.flags|*entryMeta(e))&flagPlaced != 0 { // its slot may change
		db.detach(e)
		e = nil
	}
	var index [4]byte
	if r.id != 0 {
		binary.LittleEndian.PutUint32(index[:], a.object(&r))
		r.value = index[:]
	}
	if e == nil {
		db.attach(r.entry(db.blocks, ks.access.initial(ks)))
		db.Notify(EventNew, "new", r.key)
		return nil
	}
	ks.access.touch(ks, e)
	if entryExpire(e) != r.expire {
		e = db.setExpire(e, r.expire)
	}
	e = db.resize(e, r.kind, len(r.value), 0)
	copy(entryValue(e), r.value)
	*entryMeta(e) = *entryMeta(e)&^flagGrown | r.flags&flagGrown
	db.setMark(e, r.marked)
	db.timedHashes.update(e)
	db.named(e)
	return nil
}

// dropHeader removes a key if it is there.
func (a *Applier) dropHeader(key []byte) error {
	if len(key) < 4 || a.ks.byID[key[1]] == nil {
		return errShortRow
	}
	db, name := a.ks.byID[key[1]], key[4:]
	e := db.dict.Find(name)
	if e == nil {
		return nil
	}
	db.modified(name)
	a.release(db, e)
	db.detach(e)
	db.Notify(EventGeneric, "del", name)
	return nil
}

// object returns the index of the object that r names, which belongs to the key of r from now on. A new object is empty.
func (a *Applier) object(r *headerRow) uint32 {
	t := &a.ks.objects
	i, ok := a.objects[r.id]
	if !ok {
		i = t.add(r.id, r.home, uint8(r.db.id), a.ks.newBig(r.kind))
		a.objects[r.id] = i
		a.changed = append(a.changed, i)
		t.next = max(t.next, r.id+1)
	}
	o := t.at(i)
	o.gone, o.owner = false, uint8(r.db.id)
	return i
}

// release takes the object away from e, whose row changes or goes. An object that already belongs to another key, whose
// row came first, stays there.
func (a *Applier) release(db *DB, e entry) {
	if entryKind(e).big() && db.hasObject(e) {
		a.loosen(entryObject(e))
	}
}

// hasObject reports whether the object of e belongs to its key. Within an entry of the log, another key may have taken it already.
func (db *DB) hasObject(e entry) bool {
	o := db.ks.objects.at(entryObject(e))
	return o.owner == uint8(db.id) && bytes.Equal(o.name, entryKey(e))
}

func (a *Applier) loosen(i uint32) {
	a.ks.objects.at(i).gone = true
	a.loose = append(a.loose, i)
}

// setElement gives an element its value, now or later.
func (a *Applier) setElement(key, value []byte) {
	if len(a.waiting) > 0 {
		delete(a.waiting, string(key))
	}
	if !a.putElement(key, value) {
		a.waiting[string(key)] = bytes.Clone(value)
	}
}

// putElement returns false if the element cannot have its value yet.
func (a *Applier) putElement(key, value []byte) bool {
	o := a.openFor(key)
	if o == nil {
		return false
	}
	sub := key[elementPrefix:]
	if key[0] == rowChunk { // a tombstone comes with the removal of the element's row
		o.rows = chunkRows
		a.fail(key, readChunkRow(o.v, sub, value, o.v.putElement, func([]byte) {}))
		return true
	}
	if err := o.v.putElement(sub, value); err != nil {
		return false
	}
	a.tell(o, sub, true)
	return true
}

func (a *Applier) dropElement(key []byte) {
	if len(a.waiting) > 0 {
		delete(a.waiting, string(key))
	}
	if o := a.openFor(key); o != nil {
		o.v.dropElement(key[elementPrefix:])
		a.tell(o, key[elementPrefix:], false)
	}
}

// openFor opens the object of an element row, or returns nil if there is none.
func (a *Applier) openFor(key []byte) *objectSlot {
	if len(key) < elementPrefix {
		a.fail(key, errShortRow)
		return nil
	}
	id := binary.BigEndian.Uint64(key[4:])
	if id == a.open.id && id != 0 {
		return a.ks.objects.at(a.open.index)
	}
	a.close()
	i, ok := a.objects[id]
	if !ok {
		return nil
	}
	o := a.ks.objects.at(i)
	a.open = openObject{id: id, index: i, before: o.v.memory()}
	a.changed = append(a.changed, i)
	return o
}

// close updates the sizes and the expiry of the object that is open.
func (a *Applier) close() {
	if a.open.id == 0 {
		return
	}
	a.ks.objects.used += a.ks.objects.at(a.open.index).v.memory() - a.open.before
	a.ks.objects.measure(a.open.index)
	a.ks.retime(a.open.index)
	a.open = openObject{}
}

// tell records the change of the object's key, unless only consumer groups of a stream have changed: clients do not hear
// of these, except that a group has gone.
func (a *Applier) tell(o *objectSlot, sub []byte, set bool) {
	if a.open.told {
		return
	}
	if _, ok := o.v.(*bigStream); ok && sub[0] >= stream.RowGroup && (set || sub[0] != stream.RowGroup) {
		if !a.open.aside {
			a.open.aside = true
			a.ks.byID[o.owner].aside(o.name)
		}
		return
	}
	a.open.told = true
	a.ks.byID[o.owner].modified(o.name)
}

// settle applies the rows that had to wait, in the order of their keys.
func (a *Applier) settle() {
	if len(a.waiting) == 0 {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(a.waiting)) {
		if a.putElement([]byte(key), a.waiting[key]) {
			delete(a.waiting, key)
		}
	}
}
