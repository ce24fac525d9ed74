package engine

// Big collections that fit one block: those that a command has built at once, and those of a store from before format 10.

import (
	"bytes"
	"slices"

	"github.com/evald/evald/engine/compact"
	"github.com/evald/evald/engine/decimal"
	"github.com/evald/evald/engine/intset"
	"github.com/evald/evald/engine/rdb"
)

// mediumForm is a collection as one block's value.
type mediumForm struct {
	kind  Kind
	flags uint32
	value []byte // in Keyspace.scratch
}

// mediumFormOf returns false if o must stay big. It sorts the elements, so the result does not depend on the hash key.
func (ks *Keyspace) mediumFormOf(o object) (m mediumForm, ok bool) {
	m = mediumForm{flags: flagOutgrown, value: ks.scratch[:0]}
	l, n, limit := &ks.Limits, o.length(), 0
	switch o := o.(type) {
	case *bigHash:
		limit = l.HashMaxListpackEntries
		ok = n-limit <= limit && m.fromHash(o)
	case *bigZSet:
		limit = l.ZSetMaxListpackEntries
		ok = n-limit <= limit && m.fromZSet(o)
	case *bigSet:
		limit = l.SetMaxIntsetEntries
		if ok = n-limit <= limit && m.fromInts(o); !ok {
			limit = l.SetMaxListpackEntries
			ok = n-limit <= limit && m.fromSet(o)
		}
	}
	ks.scratch = m.value[:0]
	return m, ok && ks.fitsMedium(n, limit, len(m.value))
}

func (m *mediumForm) fromHash(h *bigHash) bool {
	if m.kind = KindHashCompact; h.packed || h.Expiring() > 0 {
		if m.kind = kindHashTimed; h.Len() > maxTimedFields {
			return false
		}
	}
	fields, size := make([]rdb.Field, 0, 16), 0
	h.All(func(field, val []byte, at int64) bool {
		size += compact.SizeOf(field) + compact.SizeOf(val)
		fields = append(fields, rdb.Field{Name: field, Value: val, ExpireAt: at})
		return size <= maxMedium
	})
	if size > maxMedium {
		return false
	}
	slices.SortFunc(fields, func(a, b rdb.Field) int { return bytes.Compare(a.Name, b.Name) })
	if h.packed {
		m.flags = 0
	}
	for _, f := range fields {
		if m.value = compact.Append(compact.Append(m.value, f.Name), f.Value); m.kind == kindHashTimed {
			m.value = compact.AppendInt(m.value, f.ExpireAt)
		}
	}
	return true
}

func (m *mediumForm) fromZSet(z *bigZSet) (ok bool) {
	m.kind = KindZSetCompact
	z.z.All(func(member []byte, score float64) bool {
		if ok = len(m.value)+compact.SizeOf(member) <= maxMedium; ok {
			m.value = compact.AppendFloat(compact.Append(m.value, member), score)
		}
		return ok
	})
	return ok
}

func (m *mediumForm) fromInts(s *bigSet) bool {
	var ints []int64
	s.All(func(member []byte) bool {
		n, ok := decimal.ParseInt(member)
		if ok {
			ints = append(ints, n)
		}
		return ok && len(ints) < maxMedium
	})
	if len(ints) < s.length() {
		return false
	}
	slices.Sort(ints)
	m.kind, m.value = KindSetInts, intset.Make(m.value, ints)
	return true
}

func (m *mediumForm) fromSet(s *bigSet) bool {
	members, size := make([][]byte, 0, 256), 0
	s.All(func(member []byte) bool {
		members, size = append(members, member), size+compact.SizeOf(member)
		return size <= maxMedium
	})
	if size > maxMedium {
		return false
	}
	slices.SortFunc(members, bytes.Compare)
	m.kind = KindSetCompact
	for _, member := range members {
		m.value = compact.Append(m.value, member)
	}
	return true
}

// insertMedium makes m the value of key, which must be absent.
func (db *DB) insertMedium(key []byte, m mediumForm, expire int64) entry {
	e := db.create(key, m.kind, len(m.value), expire)
	copy(entryValue(e), m.value)
	*entryMeta(e) |= m.flags
	db.timedHashes.update(e)
	return e
}

// repackPass is the progress of the one pass over the objects of a keyspace.
type repackPass struct {
	next int // index of an object
	done bool
}

// repackWork bounds a step of the pass to some 100 us. Each object counts 1, and more if its elements are read.
const repackWork = 1024

// Repacking reports whether Repack has work.
func (ks *Keyspace) Repacking() bool {
	return !ks.repack.done && !ks.Following && len(ks.suspended) == 0
}

// Repack stores some more big collections as one block if they fit, and returns how many. The caller surrounds it with a unit of its own.
// Their values stay, so WATCH, triggers, views and the change feed see nothing.
func (ks *Keyspace) Repack() (n int) {
	p, changed := &ks.repack, map[uint32]bool{}
	for i := range ks.turn.touches.Len() {
		if t := ks.turn.touches.At(i); t.kind == touchElement {
			changed[t.obj] = true
		}
	}
	for work := 0; work < repackWork && p.next < ks.objects.slots.Len(); work++ {
		i := uint32(p.next)
		p.next++
		o := ks.objects.at(i)
		if !independentElements(o.v) {
			continue
		}
		work += 32 + min(o.v.length(), repackWork)
		if m, ok := ks.mediumFormOf(o.v); ok {
			ks.byID[o.owner].repack(i, m)
			if o.rows == elementRows && !changed[i] { // else it may have rows of removed elements
				ks.deleteRowsSingly(o)
			}
			n++
		}
	}
	p.done = p.next >= ks.objects.slots.Len()
	return n
}

// deleteRowsSingly replaces the range deletion of o, which must be the last touch. Many of those would slow down the store: Pebble reads a
// table's index for each, and all of them for each object of a snapshot.
func (ks *Keyspace) deleteRowsSingly(o *objectSlot) {
	ks.turn.touches.At(ks.turn.touches.Len() - 1).single = true
	b := &ks.rowBuf
	o.v.elements(func(sub, _ []byte) bool {
		b.key = append(o.home.rowPrefix(b.key[:0], o.id), sub...)
		ks.record(touch{kind: touchRows, single: true, name: ks.save(b.key)})
		return true
	})
}

// repack replaces object i by m.
func (db *DB) repack(i uint32, m mediumForm) {
	ks := db.ks
	e := db.dict.Find(ks.objects.at(i).name)
	t := touch{kind: touchEntry, db: uint8(db.id), mute: true, relaid: true, name: ks.save(entryKey(e))}
	if ks.unit.undo {
		t.old = e
		keepForUndo(e)
	}
	ks.record(t)
	ks.dropObject(i)
	flags := *entryMeta(e)&flagTTL | m.flags | flagDirty
	row := headerRow{key: entryKey(e), kind: m.kind, flags: flags, expire: entryExpire(e), value: m.value}
	c := row.entry(db.blocks, entryAccess(e))
	db.swapBlock(e, c)
	db.timedHashes.update(c)
	ks.unit.bytes += headerBytes + len(row.key) + len(m.value)
}
