package engine

import (
	"encoding/binary"
	"unsafe"

	"github.com/evald/evald/engine/compact"
	"github.com/evald/evald/engine/intset"
)

// value is the common part of every opened collection: its place and its entry. Mutators keep the entry up
// to date.
type value struct {
	db      *DB
	key     []byte
	e       entry // nil: no such key
	touched bool  // modified was recorded
}

// Exists reports whether the key is there.
func (v *value) Exists() bool { return v.e != nil }

// open finds key for reading or, without counting a hit, for changing, and checks its type.
func (db *DB) open(key []byte, t Type, write bool) (value, error) {
	var e entry
	if write {
		e = db.findWrite(key)
	} else {
		e = db.findRead(key)
	}
	if e != nil && entryKind(e).Type() != t {
		return value{}, ErrWrongType
	}
	return value{db: db, key: key, e: e}, nil
}

// inline returns the bytes of a small collection.
func (v *value) inline() []byte { return entryValue(v.e) }

// edit returns a copy of the inline bytes with room to grow. The caller changes the copy and stores it with
// setInline. The keyspace has one buffer for such copies, so there can be only one edit at a time.
func (v *value) edit() []byte {
	ks := v.db.ks
	if v.e == nil {
		return ks.scratch[:0]
	}
	ks.scratch = append(ks.scratch[:0], entryValue(v.e)...)
	return ks.scratch
}

// editInPlace is edit for a compact sequence that will certainly change, and gains at most the given elements and one number. If the
// key's block has room for those, it records the change and returns the value itself instead of a copy. setInline must follow.
func (v *value) editInPlace(added ...[]byte) []byte {
	growth := min(len(added), 1) * compact.MaxOverhead
	for _, a := range added {
		growth += len(a) + compact.MaxOverhead
	}
	return v.editWithin(growth, added...)
}

// editWithin is editInPlace for a caller that knows by how many bytes the sequence grows at most.
func (v *value) editWithin(growth int, added ...[]byte) []byte {
	if v.e == nil || len(v.inline()) == 0 {
		return v.edit()
	}
	size := entryCapacity(v.e)
	if len(entryBlock(v.e))+growth > size {
		return v.edit()
	}
	for _, a := range added {
		if uintptr(unsafe.Pointer(unsafe.SliceData(a)))-uintptr(v.e) < uintptr(size) { // the edit would move it
			return v.edit()
		}
	}
	v.e = v.db.change(v.e)
	from := entryValueOffset(v.e)
	return blockBytes(v.e, from, size-from)[:len(entryValue(v.e))]
}

// setInline stores b, which may be an edit's buffer, as a small value of kind k. It makes the key if it is absent.
func (v *value) setInline(k Kind, b []byte) {
	ks := v.db.ks
	if v.e != nil && unsafe.SliceData(b) == unsafe.SliceData(entryValue(v.e)) { // edited in place
		v.e, v.touched = v.db.resize(v.e, k, len(b), len(b)), true
		v.db.timedHashes.update(v.e)
		return
	}
	if cap(b) > cap(ks.scratch) && cap(b) <= maxScratch {
		ks.scratch = b[:0]
	}
	if v.e == nil {
		v.e = v.db.create(v.key, k, len(b), NoTTL)
	} else {
		v.e = v.db.resize(v.db.change(v.e), k, len(b), 0)
	}
	v.touched = true
	copy(entryValue(v.e), b)
	v.db.timedHashes.update(v.e)
}

const maxScratch = 1 << 20

// object returns the object of a big value.
func (v *value) object() (uint32, object) {
	i := entryObject(v.e)
	return i, v.db.ks.objects.at(i).v
}

// touch records that element sub of the big value is about to change. Its first call records the change of
// the key, too.
func (v *value) touch(sub []byte) {
	v.touchKey()
	v.db.ks.touchElement(entryObject(v.e), sub)
}

// touchKey records the change of a big value's key, unless that has been done.
func (v *value) touchKey() {
	if !v.touched {
		v.touched = true
		v.db.modified(v.key)
	}
}

// grew ends a change of o, whose size was before.
func (v *value) grew(o object, before int64) {
	v.db.ks.objects.used += o.memory() - before
	v.db.ks.YieldPoint(0)
}

// promote makes the key refer to the new object o of kind k, and touches every element of o. The key may be
// absent.
func (v *value) promote(k Kind, o object) {
	db := v.db
	i := db.newObject(v.key, o)
	db.ks.objects.at(i).minChunked = uint32(2 * o.length())
	if v.e == nil {
		v.e = db.blocks.bigEntry(k, 0, v.key, i)
		db.insert(v.e)
		db.Notify(EventNew, "new", v.key)
	} else {
		v.e = db.resize(db.change(v.e), k, 4, 0)
		*entryMeta(v.e) &^= flagOutgrown
		binary.LittleEndian.PutUint32(entryValue(v.e), i)
		db.named(v.e)
	}
	v.touched = true
	o.elements(func(sub, val []byte) bool {
		db.ks.unit.bytes += elementPrefix + len(sub) + len(val)
		db.ks.record(touch{kind: touchElement, obj: i, id: db.ks.objects.at(i).id, name: db.ks.save(sub)})
		return true
	})
}

// Finish ends a change of the collection. It counts the changes as Redis does, mostly by elements, and
// sends the event. If no element is left, it removes the key with its "del" event. Every handler that
// changed a collection calls it once.
func (v *value) Finish(class EventClass, event string, changes int) {
	v.db.ks.stats.Dirty += uint64(changes)
	v.db.Notify(class, event, v.key)
	v.RemoveIfEmpty()
}

// RemoveIfEmpty removes the key, with its "del" event, if the collection has no element.
func (v *value) RemoveIfEmpty() {
	if v.e == nil || entryKind(v.e) == KindStream || v.Len() > 0 {
		return
	}
	v.db.remove(v.key, v.e)
	v.e = nil
	v.db.Notify(EventGeneric, "del", v.key)
}

// Len is the number of elements.
func (v *value) Len() int {
	if v.e == nil {
		return 0
	}
	switch k := entryKind(v.e); k {
	case KindHashCompact, KindZSetCompact:
		return compact.Len(v.inline()) / 2
	case kindHashTimed:
		return compact.Len(v.inline()) / 3
	case KindSetCompact, KindListCompact:
		return compact.Len(v.inline())
	case KindSetInts:
		return intset.Len(v.inline())
	default:
		_, o := v.object()
		return o.length()
	}
}
