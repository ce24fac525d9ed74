package engine

// The work that the server does on a large module value by itself, and the units that wait for it. module_deadline.go has the queue of
// deadlines. Like that queue, the list of unfinished conversions is derived from reserved entries, and names no keys.

import (
	"encoding/binary"

	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/engine/reserved"
)

// A ModuleRef names a module value that is not inline, under whichever key it has. The zero value names none.
type ModuleRef struct {
	slot uint32
	id   uint64
}

// A Need is what a value lacks.
type Need uint8

// The needs.
const (
	NeedsWake    Need = iota + 1 // its deadline has passed
	NeedsUpgrade                 // the callback upgrade has not finished
	NeedsIndexes                 // nor has the rest of its conversion
)

// An Await says what a unit waits for: see Conflict.
type Await struct {
	Value ModuleRef
	Need  Need
}

// Ref returns the zero ModuleRef for a value that is inline, or in no keyspace.
func (m *ModuleValue) Ref() ModuleRef {
	if m.o == nil || m.o.table == nil {
		return ModuleRef{}
	}
	return ModuleRef{m.o.slot, m.o.table.at(m.o.slot).id}
}

// PeekModule returns the value that ref names, for reading. It does not exist if it is gone, or if this shard does not serve its key now.
// PeekModule needs no unit, and notes no read.
func (ks *Keyspace) PeekModule(ref ModuleRef) (db *DB, m ModuleValue) {
	if int(ref.slot) >= ks.objects.slots.Len() {
		return nil, m
	}
	slot := ks.objects.at(ref.slot)
	o, ok := slot.v.(*moduleObject)
	if !ok || o.header == nil || slot.id != ref.id || slot.gone || !ks.Serves(slot.name) {
		return nil, m
	}
	m.o, m.v.key = o, slot.name
	return ks.byID[slot.owner], m
}

// AnyModule returns the value of key for reading if it is a module's, of any type. Like PeekModule it changes and notes nothing.
func (db *DB) AnyModule(key []byte) (m ModuleValue) {
	if e := db.dict.Find(key); e != nil && !db.over(e) && entryKind(e).Type() == TypeModule {
		return db.moduleAt(key, e)
	}
	return m
}

// TypeName returns Type().Name without allocating.
func (m *ModuleValue) TypeName() []byte { return m.header().name() }

// NeedsUpkeep reports whether the value has an unfinished conversion, or a deadline before now.
func (m *ModuleValue) NeedsUpkeep(now int64) bool {
	o := m.o
	return o != nil && (o.converting || o.deadline != 0 && o.deadline < now)
}

// Conversion returns the state of the value's conversion, and false if it has no unfinished one.
func (m *ModuleValue) Conversion() (reserved.Conversion, bool) {
	if m.o == nil || !m.o.converting {
		return reserved.Conversion{}, false
	}
	stored, _ := m.Map(reserved.Map).Get([]byte(reserved.ConversionKey))
	return reserved.DecodeConversion(stored), true
}

// SetConversion stores the state of an unfinished conversion, or with nil ends it. The caller has required store format 14.
func (m *ModuleValue) SetConversion(c *reserved.Conversion) {
	if x := m.Map(reserved.Map); c == nil {
		x.Delete([]byte(reserved.ConversionKey))
	} else {
		x.Set([]byte(reserved.ConversionKey), c.Encode())
	}
}

func (o *moduleObject) setConverting(on bool) {
	o.converting = on
	if o.table != nil {
		o.table.listConverting(o, on)
	}
}

func (t *objectTable) listConverting(o *moduleObject, on bool) {
	var key [4]byte
	binary.BigEndian.PutUint32(key[:], o.slot)
	if on {
		t.converting.Set(key[:], nil)
	} else if t.converting.Len() > 0 {
		t.converting.Delete(key[:])
	}
}

// HasConverting reports whether any value has an unfinished conversion.
func (ks *Keyspace) HasConverting() bool { return ks.objects.converting.Len() > 0 }

// Converting iterates over the values with an unfinished conversion, as PeekModule returns them. They must not change meanwhile.
func (ks *Keyspace) Converting(yield func(ModuleValue) bool) {
	ks.objects.converting.Walk(0, false, func(key, _ []byte) bool {
		slot := binary.BigEndian.Uint32(key)
		_, m := ks.PeekModule(ModuleRef{slot, ks.objects.at(slot).id})
		return !m.Exists() || yield(m)
	})
}

// OutlastsRollback reports whether the value would still have its need after a rollback of the running unit. It may not if the unit has
// made the value, set its deadline or changed a library, and a retry would then wait again for ever.
func (ks *Keyspace) OutlastsRollback(a Await) bool {
	for i := ks.turn.touches.Len() - 1; i >= ks.unit.first; i-- {
		switch t := ks.turn.touches.At(i); t.kind {
		case touchNamed, touchShape:
			if name := ks.span(t.name); a.Need != NeedsWake && len(name) > 0 && name[0] == namedrow.Library {
				return false
			}
		case touchObject, touchWhole:
			if t.id == a.Value.id {
				return false
			}
		case touchElement:
			if a.Need == NeedsWake && t.id == a.Value.id && string(reservedKey(ks.span(t.name))) == reserved.DeadlineKey {
				return false
			}
		}
	}
	return a.Value != ModuleRef{}
}

// reservedKey returns the key of the reserved entry that a sub-key names, or nil.
func reservedKey(sub []byte) []byte {
	if isEntrySub(sub) {
		if id, key := splitEntrySub(sub); id == reserved.Map {
			return key
		}
	}
	return nil
}

// ContentsChanged reports whether the running unit has changed more of a value than its version, deadline and conversion.
func (ks *Keyspace) ContentsChanged(ref ModuleRef) bool {
	for i := ks.unit.first; i < ks.turn.touches.Len(); i++ {
		switch t := ks.turn.touches.At(i); t.kind {
		case touchObject, touchWhole, touchBuffer:
			if t.id == ref.id {
				return true
			}
		case touchElement:
			if sub := ks.span(t.name); t.id == ref.id && len(sub) > 0 && !reserved.IsUpkeep(reservedKey(sub)) {
				return true
			}
		}
	}
	return ref == ModuleRef{}
}
