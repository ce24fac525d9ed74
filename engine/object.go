package engine

import (
	"github.com/evald/evald/engine/chunked"
	"github.com/evald/evald/engine/omap"
	"github.com/evald/evald/engine/storeformat"
)

// object is a big collection. Each element has a sub-key: the field in a hash, the member in a set or
// sorted set, the position in a list, a letter and an id in a stream. One codec serves durable rows,
// recovery, undo and COPY.
type object interface {
	// element appends the row value of element sub to dst; false if there is no such element.
	element(dst, sub []byte) ([]byte, bool)
	// putElement sets element sub to a value that element gave. It fails only for bytes that element never
	// gives.
	putElement(sub, val []byte) error
	// dropElement removes element sub if it is there.
	dropElement(sub []byte)
	// elements calls f for every element until f returns false. The bytes are valid only during the call.
	elements(f func(sub, val []byte) bool)
	// length is the number of elements as the type's length command counts them.
	length() int
	// memory is the object's size in bytes, kept in O(1).
	memory() int64
	// mustNotBeEmpty is false only for streams. An empty collection of any other type does not exist as a key.
	mustNotBeEmpty() bool
}

// home is the place of an object's element rows: the database id and the slot of the key for which the
// object was made. It stays when the key is renamed or moved, so that only the header row changes.
type home struct {
	db   uint8
	slot uint16
}

type objectSlot struct {
	id      uint64 // never used twice in a store's life
	home    home
	owner   uint8  // id of the database that its key is in
	gone    bool   // removed by the running unit; the index is freed when the unit ends
	slot    uint16 // in a shard: that of its key
	counted int64  // in a shard: its bytes in the count of that slot
	name    []byte // its key
	v       object // nil: the index is free

	rows       rowLayout
	minChunked uint32         // length from which chunks pay, for an object that will probably keep growing
	outgrown   uint32         // length from which new elements pay for copying its chunks; 0: never
	tombstones int            // that prepared rows have added to its chunks
	unchunked  *elementCursor // how far its chunks are copied to element rows, or nil
}

// rowLayout says how an object is stored: see chunks.go.
type rowLayout uint8

const (
	elementRows rowLayout = iota
	chunksDue             // only while its turn is encoded
	chunkRows
)

// objectSlotBytes is the size of an objectSlot.
const objectSlotBytes = 96

// memory is the object's size in bytes, with its slot and its name.
func (o *objectSlot) memory() int64 { return o.v.memory() + objectSlotBytes + int64(cap(o.name)) }

// objectTable holds the big collections; entries refer to them by index.
type objectTable struct {
	slots chunked.List[objectSlot]
	free  chunked.List[uint32]
	next  uint64 // next id
	used  int64  // bytes

	revisions uint64 // the last number of a Revision

	shard      *slotIndex
	strings    stringPool
	slabs      stringSlabs
	terms      termIndex
	deadlines  deadlineQueue
	converting omap.Map                   // the slots, u32, of the module values with an unfinished conversion
	unindexed  map[*moduleObject]struct{} // see askForIndexes
	protected  map[uint32]struct{}        // indexes of the objects of protected keys
}

// maxObject is the highest id of an object. The upper 16 bits of an id are the number of the group that made
// the object: keyspaces of several groups may exchange objects one day. Today there is only group 0.
const maxObject = 1<<48 - 1

// newID returns an id that no object has had.
func (t *objectTable) newID() uint64 {
	if t.next > maxObject {
		panic("engine: all ids of objects are used up")
	}
	t.next++
	return t.next - 1
}

func (t *objectTable) at(i uint32) *objectSlot { return t.slots.At(int(i)) }

// nextFree returns the index that add will use.
func (t *objectTable) nextFree() uint32 {
	if n := t.free.Len(); n > 0 {
		return *t.free.At(n - 1)
	}
	return uint32(t.slots.Len())
}

func (t *objectTable) add(id uint64, h home, owner uint8, v object) uint32 {
	i := t.nextFree()
	t.used += v.memory() + objectSlotBytes
	t.attach(v, i, true)
	if t.free.Len() > 0 {
		t.free.Pop()
	} else {
		t.slots.Append(objectSlot{})
	}
	*t.at(i) = objectSlot{id: id, home: h, owner: owner, v: v}
	return i
}

func (t *objectTable) remove(i uint32) {
	o := t.at(i)
	t.used -= o.memory()
	if t.shard != nil {
		t.shard.countObject(o, 0)
	}
	t.attach(o.v, i, false)
	t.strings.put(o.v)
	*o = objectSlot{}
	delete(t.protected, i)
	t.free.Append(i)
}

// attach indexes the terms, the deadline and the conversion of v, if it is a module's value, under a slot. Without add it drops all that is
// derived from v. Only an attached object reports its changes.
func (t *objectTable) attach(v object, slot uint32, add bool) {
	o, ok := v.(*moduleObject)
	if !ok {
		return
	}
	t.terms.changeAll(o, slot, add)
	if add {
		o.settle(nil)
		o.table, o.slot, o.due = t, slot, 0
		t.deadlines.schedule(o, o.deadline)
		t.listConverting(o, o.converting)
		o.askForIndexes()
		return
	}
	t.deadlines.schedule(o, 0)
	t.listConverting(o, false)
	o.table = nil
	delete(t.unindexed, o)
	o.closeIndexes()
}

// newObject registers v as the value of a key of db, and records it.
func (db *DB) newObject(key []byte, v object) uint32 {
	ks := db.ks
	ks.addsTerms(v)
	if o, ok := v.(*moduleObject); ok && o.header != nil && ks.RequireFormat(storeformat.V12) == nil {
		o.shift = patchedShift
	}
	id := ks.objects.newID()
	ks.record(touch{kind: touchObject, obj: ks.objects.nextFree(), id: id})
	return ks.objects.add(id, home{uint8(db.id), Slot(key)}, uint8(db.id), v)
}

// dropObject records that no key has the object any more. The object stays in its slot until the unit ends,
// for undo.
func (ks *Keyspace) dropObject(i uint32) {
	o := ks.objects.at(i)
	var prefix [elementPrefix]byte
	s, isString := o.v.(*longString)
	ks.record(touch{kind: touchObject, obj: i, id: o.id, had: true, single: isString && !s.patched,
		name: ks.save(o.home.rowPrefix(prefix[:0], o.id))})
	ks.dropChunks(o)
	o.gone = true
	ks.retime(i)
}
