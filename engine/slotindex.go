package engine

// A shard may hold keys of slots that it does not own: it is importing them, or has not purged them yet. Such foreign keys
// are left out of iteration, counts, events, triggers, views and the change feed. Routing keeps commands from naming them.
//
// Keys of foreign and of frozen slots are idle: they are not evicted, and when their time comes they are parked at the end
// of their heap. Counts are kept by slot, so a change of ownership visits no other key.

import (
	"bytes"
	"math"

	"github.com/evald/evald/engine/slots"
)

// Never is the time at which a parked record is due.
const Never = math.MaxInt64

// noSlot is the slot of a hidden record that stays with its shard.
const noSlot = -1

// keyOverhead is about what a key takes in the table and the heap.
const keyOverhead = 32

// slotIndex is the state that only a shard has.
type slotIndex struct {
	owned, frozen slots.Set
	changes       uint64 // of these two

	objects        [Slots]int64 // bytes, as of the end of the last unit
	foreignObjects int64
	parked         []parkedKey
	exporter       *Exporter
	flushes        uint64 // and swaps
}

type parkedKey struct {
	db  int // id
	key []byte
}

type slotTally struct {
	keys, volatile               int32
	evictable, evictableVolatile int32
	bytes                        int64
}

func (t *slotTally) add(d slotTally) {
	t.keys += d.keys
	t.volatile += d.volatile
	t.evictable += d.evictable
	t.evictableVolatile += d.evictableVolatile
	t.bytes += d.bytes
}

// slotCounts counts the entries of one database.
type slotCounts struct {
	bySlot        *[Slots]slotTally // nil while there are none
	foreign, idle slotTally
}

func (c *slotCounts) classify(ix *slotIndex, slot int, d slotTally) {
	if !ix.owned.Has(slot) {
		c.foreign.add(d)
	}
	if ix.idle(slot) {
		c.idle.add(d)
	}
}

func (c *slotCounts) keysIn(set *slots.Set) (n int) {
	if c.bySlot != nil {
		for slot := range set.Each {
			n += int(c.bySlot[slot].keys)
		}
	}
	return n
}

func (ix *slotIndex) idle(slot int) bool {
	return slot != noSlot && (!ix.owned.Has(slot) || ix.frozen.Has(slot))
}

// slotOf returns the slot with which e moves, or noSlot.
func (db *DB) slotOf(e entry) int {
	if db.id != hiddenID {
		return int(Slot(entryKey(e)))
	}
	return recordSlot(entryKey(e), entryValue(e), entryHas(e, flagPlaced))
}

func (db *DB) within(e entry, set *slots.Set) bool {
	slot := db.slotOf(e)
	return slot != noSlot && set.Has(slot)
}

func (db *DB) foreign(e entry) bool { return db.slots.foreign.keys > 0 && !db.owns(e) }

func (db *DB) owns(e entry) bool {
	slot := db.slotOf(e)
	return slot == noSlot || db.ks.shard.owned.Has(slot)
}

func (db *DB) idle(e entry) bool { return db.slots.idle.keys > 0 && db.ks.shard.idle(db.slotOf(e)) }

func (ks *Keyspace) foreignKey(key []byte) bool { return ks.shard != nil && !ks.shard.ownsKey(key) }

func (ix *slotIndex) ownsKey(key []byte) bool { return ix.owned.Has(int(Slot(key))) }

// Serves reports whether the slot of key is owned and not frozen.
func (ks *Keyspace) Serves(key []byte) bool { return ks.shard == nil || !ks.shard.idle(int(Slot(key))) }

// SlotChanges rises whenever Serves may give other answers.
func (ks *Keyspace) SlotChanges() uint64 {
	if ks.shard == nil {
		return 0
	}
	return ks.shard.changes
}

// countSlot is the part of account for a shard.
func (db *DB) countSlot(e entry, sign int) {
	ix, slot := db.ks.shard, db.slotOf(e)
	if slot == noSlot {
		return
	}
	d := slotTally{keys: int32(sign), bytes: int64(sign * (entrySize(e) + keyOverhead))}
	if entryHas(e, flagTTL) {
		d.volatile = d.keys
	}
	if !db.protects(e) {
		d.evictable, d.evictableVolatile = d.keys, d.volatile
	}
	if db.slots.bySlot == nil {
		db.slots.bySlot = new([Slots]slotTally)
	}
	db.slots.bySlot[slot].add(d)
	db.slots.classify(ix, slot, d)
	if x := ix.exporter; x != nil && db.id == hiddenID && x.slots.Has(slot) {
		x.mark(db, entryKey(e)) // the touch of a removed record does not tell its slot
	}
}

// countObject makes o count as size bytes of its slot.
func (ix *slotIndex) countObject(o *objectSlot, size int64) {
	ix.objects[o.slot] += size - o.counted
	if !ix.owned.Has(int(o.slot)) {
		ix.foreignObjects += size - o.counted
	}
	o.counted = size
}

// placeObject counts o in the slot of its present name.
func (ix *slotIndex) placeObject(o *objectSlot) {
	ix.countObject(o, 0)
	o.slot = Slot(o.name)
	ix.countObject(o, o.memory())
}

// measure updates the count of an object that has changed.
func (t *objectTable) measure(i uint32) {
	if t.shard != nil && t.at(i).v != nil {
		t.shard.countObject(t.at(i), t.at(i).memory())
	}
}

// endShardUnit passes the changes of a unit to the counts and to the export.
func (ks *Keyspace) endShardUnit() {
	for i := ks.unit.first; i < ks.turn.touches.Len(); i++ {
		t := ks.turn.touches.At(i)
		switch t.kind {
		case touchElement, touchRange, touchWhole, touchBase, touchPatch, touchBuffer:
			ks.objects.measure(t.obj)
		case touchFlush, touchSwap:
			ks.shard.flushes++
		}
		if x := ks.shard.exporter; x != nil {
			x.note(t)
		}
	}
}

// useOwnership puts o into effect. Becoming a shard visits every key.
func (ks *Keyspace) useOwnership(o *Ownership) {
	ks.ownership = o
	switch {
	case o == nil:
		ks.indexSlots(nil)
		return
	case ks.shard == nil:
		ks.indexSlots(&slotIndex{owned: slots.All()})
	}
	ix := ks.shard
	if ix.owned == o.Slots {
		return
	}
	changed := ix.owned.Without(o.Slots).With(o.Slots.Without(ix.owned))
	ix.owned = o.Slots
	ks.reclassify()
	if ks.observer == nil || ks.dbs[0].slots.keysIn(&changed) == 0 {
		return
	}
	if o, ok := ks.observer.(SlotObserver); ok {
		o.InvalidateSlots(func(slot int) bool { return changed.Has(slot) && ks.dbs[0].slots.bySlot[slot].keys > 0 })
	} else {
		ks.observer.InvalidateAll()
	}
}

func (ks *Keyspace) indexSlots(ix *slotIndex) {
	ks.shard, ks.objects.shard = ix, ix
	ks.objects.unparkDeadlines()
	for _, db := range ks.stored {
		db.recountProtected()
	}
	for i := range ks.objects.slots.Len() {
		if o := ks.objects.slots.At(i); o.v != nil && ix != nil {
			o.counted = 0
			ix.placeObject(o)
		}
	}
}

// Freeze stops expiry, eviction and jobs in a set of slots, and resumes them in all others. It is not durable.
func (ks *Keyspace) Freeze(set *slots.Set) {
	ks.shard.frozen = *set
	ks.reclassify()
}

// Frozen reports whether any slot is frozen.
func (ks *Keyspace) Frozen() bool { return ks.shard != nil && ks.shard.frozen != slots.Set{} }

// reclassify follows a change of the owned or the frozen slots.
func (ks *Keyspace) reclassify() {
	ix := ks.shard
	ix.changes++
	for _, db := range ks.stored {
		if c := &db.slots; c.bySlot != nil {
			c.foreign, c.idle = slotTally{}, slotTally{}
			for slot := range Slots {
				if d := &c.bySlot[slot]; d.keys != 0 {
					c.classify(ix, slot, *d)
				}
			}
		}
	}
	ix.foreignObjects = 0
	for slot, size := range &ix.objects {
		if size != 0 && !ix.owned.Has(slot) {
			ix.foreignObjects += size
		}
	}
	ks.unpark()
}

func (ks *Keyspace) unpark() {
	for _, p := range ks.shard.parked {
		db := ks.byID[p.db]
		e := db.dict.Find(p.key)
		if e != nil && entryHas(e, flagTTL) {
			db.heap(e).moved(e)
		}
		if e != nil && entryKind(e).big() {
			ks.retime(entryObject(e))
		} else if e != nil {
			db.timedHashes.update(e)
		}
	}
	ks.shard.parked = nil
	ks.objects.unparkDeadlines()
}

// park moves an idle entry to the end of its heaps, until it or the slots change.
func (db *DB) park(e entry) {
	ks := db.ks
	ks.shard.parked = append(ks.shard.parked, parkedKey{db.id, bytes.Clone(entryKey(e))})
	if entryHas(e, flagTTL) {
		db.heap(e).change(entryHeapIndex(e), timerOf(e), Never)
	}
	if entryKind(e) == kindHashTimed && blockTimerOf(e).index() >= 0 {
		db.timedHashes.schedule(e, Never)
	}
	if entryKind(e) == KindHashBig {
		if t := (hashTimer{ks.objects.at(entryObject(e)).v.(*bigHash)}); t.h.timer > 0 {
			ks.hashes.change(t.index(), t, Never)
		}
	}
}

// randomOwned returns an entry that is not foreign. There must be one.
func (db *DB) randomOwned() (e entry) {
	for range maxDraws {
		if e = db.dict.Random(db.ks.random); !db.foreign(e) {
			return e
		}
	}
	for cursor := db.ks.random(); db.foreign(e); {
		cursor = db.dict.Scan(cursor, func(c entry) {
			if !db.foreign(c) {
				e = c
			}
		})
	}
	return e
}

// Foreign returns the number and the approximate size of the keys and records whose slots are not owned.
func (ks *Keyspace) Foreign() (keys int, size int64) {
	if ks.shard == nil {
		return 0, 0
	}
	for _, db := range ks.stored {
		keys, size = keys+int(db.slots.foreign.keys), size+db.slots.foreign.bytes
	}
	return keys, size + ks.shard.foreignObjects
}

// SlotUsage is what slots hold in all databases of a shard.
type SlotUsage struct {
	Keys, Expiring, Records int
	Bytes                   int64 // approximate
}

func (ks *Keyspace) addUsage(u *SlotUsage, slot int) {
	u.Bytes += ks.shard.objects[slot]
	for _, db := range ks.stored {
		if db.slots.bySlot == nil {
			continue
		}
		t := &db.slots.bySlot[slot]
		u.Bytes += t.bytes
		if db.id == hiddenID {
			u.Records += int(t.keys)
		} else {
			u.Keys, u.Expiring = u.Keys+int(t.keys), u.Expiring+int(t.volatile)
		}
	}
}

// SlotUsage returns what one slot of a shard holds, owned or not.
func (ks *Keyspace) SlotUsage(slot int) (u SlotUsage) {
	ks.addUsage(&u, slot)
	return u
}

// SlotLen returns how many keys of the database are in a slot, or 0 for a foreign slot. Only a shard keeps these counts.
func (db *DB) SlotLen(slot int) (n int, counted bool) {
	ix := db.ks.shard
	if ix == nil {
		return 0, false
	}
	db.ks.ReadAll()
	if db.slots.bySlot != nil && ix.owned.Has(slot) {
		n = int(db.slots.bySlot[slot].keys)
	}
	return n, true
}

// Usage is SlotUsage for a set.
func (ks *Keyspace) Usage(set *slots.Set) (u SlotUsage) {
	for slot := range set.Each {
		ks.addUsage(&u, slot)
	}
	return u
}

// A SlotScan visits the keys and records of some slots, a few at a time.
type SlotScan struct {
	db     int // index in Keyspace.stored
	cursor uint64
}

// scanBuckets bounds one step of a SlotScan to about half a millisecond.
const scanBuckets = 512

// step calls f for some entries, and stops soon after it has returned false. It reports whether the scan is complete.
func (s *SlotScan) step(ks *Keyspace, set *slots.Set, f func(*DB, entry) bool) (done bool) {
	for n, more := 0, true; n < scanBuckets && more && s.db < len(ks.stored); n++ {
		db := ks.stored[s.db]
		if s.cursor != 0 || db.slots.keysIn(set) > 0 {
			s.cursor = db.dict.Scan(s.cursor, func(e entry) {
				if db.within(e, set) {
					more = f(db, e)
				}
			})
		}
		if s.cursor == 0 {
			s.db++
		}
	}
	return s.db == len(ks.stored)
}

// Purge removes some keys and records of a set of foreign slots in the running unit. It reports whether none is left.
func (ks *Keyspace) Purge(s *SlotScan, set *slots.Set) bool {
	done := s.step(ks, set, func(db *DB, e entry) bool {
		if !db.foreign(e) {
			panic("engine: purge of an owned slot")
		}
		db.remove(ks.span(ks.save(entryKey(e))), e)
		return ks.UnitTouches() < 2*scanBuckets
	})
	if !done {
		return false
	}
	*s = SlotScan{}
	ks.unpark() // frees the names of the removed keys
	u := ks.Usage(set)
	return u.Keys+u.Records == 0
}
