package engine

import (
	"hash/maphash"
	"math"
	"slices"

	"github.com/evald/evald/engine/chunked"
)

// A long unit can be set aside, so that other units run beside it.
//
// Why is that correct? The long unit has read and written some keys so far. Another unit may run meanwhile if it writes
// none of them, and reads none that the long unit has written. Then the two commute: the result is the same as if the
// other unit had run as a whole before the long one began. A unit that does not keep to this panics with Conflict, before
// it changes the key. Its caller undoes it, and runs it again when the long unit has ended.
//
// Units are set aside and taken up again like the plates of a stack.

// Conflict is the panic of a unit that needs a key of a unit that is set aside.
type Conflict struct {
	Slow bool // it is not about a key: both are slow, and would not end earlier side by side
}

// Error tells what has happened to whoever does not catch the panic.
func (Conflict) Error() string { return "engine: a unit needs a key of another that is set aside" }

// Aside is a unit that is set aside, with everything of the keyspace that belongs to a running unit.
type Aside struct {
	footprint footprint
	unit      unit
	changes   changes
	undo      []byte
	owned     []entry
	events    []Event
	reads     []uint64
	now       int64
	nowUs     int64
	noTouch   bool
	dirty     uint64 // Stats.Dirty as the unit knows it
	others    uint64 // changes by units that ran beside it
	objects   int64  // bytes of all objects when it was set aside
	walks     walks
	apart     bool // the unit's touches are separated from those of the turn
}

// changes are the touches of a turn, or those of a unit that was set aside.
type changes struct {
	touches chunked.List[touch]
	arena   []byte
}

// footprint is what a unit has looked at and changed so far.
type footprint struct {
	keys     map[uint64]bool // hashes of keys; true: the unit has changed the key
	all      bool            // it has read something that depends on all keys, or more keys than are counted
	wrote    bool            // it has changed a key
	wroteAll bool            // it has changed a whole database
	noted    int             // so many of the unit's touches are in keys
}

// maxFootprint is how many keys are told apart. A unit with more counts as if it had used all.
const maxFootprint = 1 << 21

// footprintBytes is about what a key takes in the footprint.
const footprintBytes = 40

// NoteReads makes the running unit remember the keys that it reads. Only such a unit can be set aside. If the unit has
// read keys before, the caller must name them by NoteRead.
func (ks *Keyspace) NoteReads() {
	if ks.unit.notes {
		return
	}
	ks.unit.notes, ks.attentive = true, true
	ks.reads = ks.reads[:0]
	if ks.unit.readAll {
		ks.unit.footprint().all = true
	}
}

// UnitApart reports whether the running unit has been set aside in between.
func (ks *Keyspace) UnitApart() bool { return ks.unit.aside != nil && ks.unit.aside.apart }

// Apart reports whether a unit is set aside.
func (ks *Keyspace) Apart() bool { return len(ks.asides) > 0 }

// maxReads is how many reads are noted before they are put into the footprint.
const maxReads = 1 << 14

func (ks *Keyspace) keyHash(db uint8, key []byte) uint64 {
	if ks.hashSeed == (maphash.Seed{}) {
		ks.hashSeed = maphash.MakeSeed()
	}
	return maphash.Bytes(ks.hashSeed, key) + uint64(db)*0x9e3779b97f4a7c15
}

// heed notes that the running unit reads key. It panics with Conflict if a unit that is set aside has changed the key.
func (ks *Keyspace) heed(db uint8, key []byte) {
	h := ks.keyHash(db, key)
	if ks.unit.notes {
		ks.reads = append(ks.reads, h)
		if len(ks.reads) >= maxReads {
			ks.unit.footprint().add(ks.reads)
			ks.reads = ks.reads[:0]
		}
	}
	for _, a := range ks.asides {
		if f := &a.footprint; f.wroteAll || f.keys[h] {
			panic(Conflict{})
		}
	}
}

// heedAll notes that the running unit reads something that depends on all keys.
func (ks *Keyspace) heedAll() {
	if ks.unit.notes {
		ks.unit.footprint().all = true
	}
	for _, a := range ks.asides {
		if a.footprint.wrote || a.footprint.wroteAll {
			panic(Conflict{})
		}
	}
}

// yield panics with Conflict if a unit that is set aside has read or changed what t is about to change.
func (ks *Keyspace) yield(t *touch) {
	for _, a := range ks.asides {
		switch f := &a.footprint; t.kind {
		case touchEntry, touchModified, touchAside:
			if f.all || f.wroteAll {
				panic(Conflict{})
			}
			if _, ok := f.keys[ks.keyHash(t.db, ks.span(t.name))]; ok {
				panic(Conflict{})
			}
		case touchRows, touchFlush, touchSwap:
			if f.all || f.wroteAll || len(f.keys) > 0 {
				panic(Conflict{})
			}
		}
	}
}

// avoids reports whether a unit that is set aside has read or changed the key of e. The key must not be evicted then, and cannot expire.
func (db *DB) avoids(e entry) bool {
	for _, a := range db.ks.asides {
		f := &a.footprint
		if _, ok := f.keys[db.ks.keyHash(uint8(db.id), entryKey(e))]; ok || f.all || f.wroteAll {
			return true
		}
		if db.observed() && a.unit.viewsRead&db.ks.observer.Views(entryKey(e)) != 0 {
			return true
		}
	}
	return false
}

func (u *unit) footprint() *footprint {
	if u.aside == nil {
		u.aside = &Aside{footprint: footprint{keys: map[uint64]bool{}}}
	}
	return &u.aside.footprint
}

// add notes keys that were read.
func (f *footprint) add(reads []uint64) {
	if f.all {
		return
	}
	for _, h := range reads {
		if !f.keys[h] {
			f.keys[h] = false
		}
	}
	f.bound()
}

// bound gives up telling keys apart when there are too many.
func (f *footprint) bound() {
	if len(f.keys) > maxFootprint {
		f.all, f.wroteAll = true, f.wrote
		f.keys = map[uint64]bool{}
	}
}

// survey brings the footprint of the running unit up to date.
func (ks *Keyspace) survey() *footprint {
	u := &ks.unit
	f := u.footprint()
	f.add(ks.reads)
	ks.reads = ks.reads[:0]
	ts, last := &ks.turn.touches, uint32(math.MaxUint32)
	for i := u.first + f.noted; i < ts.Len(); i++ {
		t := ts.At(i)
		if t.old != nil {
			*entryBlockWord(t.old) |= blockAside
		}
		switch t.kind {
		case touchEntry, touchModified, touchAside:
			f.keys[ks.keyHash(t.db, ks.span(t.name))] = true
			f.wrote = true
		case touchElement: // a command that is not over may not have touched the key itself yet
			if o := ks.objects.at(t.obj); t.obj != last && o.id == t.id && len(o.name) > 0 {
				last = t.obj
				f.keys[ks.keyHash(o.owner, o.name)] = true
				f.wrote = true
			}
		case touchFlush, touchSwap:
			f.wroteAll = true
		}
	}
	f.noted = ts.Len() - u.first
	f.bound()
	return f
}

// SetAside sets the running unit aside, so that others can begin. TakeUp goes on with it. SetAside returns nil if the unit
// cannot be set aside: it has not noted its reads.
//
// The turn may be committed meanwhile. So a unit cannot be set aside either if it has changed a key that an earlier unit
// of the turn has changed too: the row of that key would have the value of the unfinished unit. Then early is false, and
// the caller may undo the unit, commit the turn, and run it again.
//
// inside says that a command is not over: it may still use values that are not in the table any more.
func (ks *Keyspace) SetAside(inside bool) (a *Aside, early bool) {
	u := &ks.unit
	if !u.active || !u.notes || u.applied || u.alone {
		return nil, true
	}
	f := ks.survey()
	a = u.aside
	if !a.apart && !ks.partTurn(f) {
		return nil, false
	}
	if inside {
		for _, db := range ks.stored {
			db.blocks.keepRetired()
		}
	}
	a.unit, a.noTouch = *u, ks.NoTouch
	a.now, ks.now = ks.now, max(ks.now, a.now)
	a.nowUs, ks.nowUs = ks.nowUs, max(ks.nowUs, a.nowUs)
	a.objects = ks.objects.used
	a.swap(ks)
	a.dirty = ks.stats.Dirty
	ks.stats.Dirty += a.others
	ks.unit, ks.NoTouch = unit{}, false
	ks.asides, ks.attentive = append(ks.asides, a), true
	return a, true
}

// partTurn separates the touches of the running unit from those of the turn. The unit keeps the buffers, because places in
// them are known to savepoints. partTurn returns false if an earlier unit of the turn has changed a key of this one.
func (ks *Keyspace) partTurn(f *footprint) bool {
	u := &ks.unit
	for i := range u.first {
		switch t := ks.turn.touches.At(i); t.kind {
		case touchEntry, touchModified, touchAside:
			if f.wroteAll || f.keys[ks.keyHash(t.db, ks.span(t.name))] {
				return false
			}
		case touchFlush, touchSwap, touchRows:
			if f.wrote || f.wroteAll {
				return false
			}
		}
	}
	turn := changes{arena: slices.Clone(ks.turn.arena[:u.arena])}
	for i := range u.first {
		turn.touches.Append(*ks.turn.touches.At(i))
	}
	// The script itself is a row, which the unit has stored before it ran the script. That row need not wait.
	for i := u.first; i < ks.turn.touches.Len(); i++ {
		if t := ks.turn.touches.At(i); t.kind == touchNamed {
			from := uint32(len(turn.arena))
			turn.arena = append(turn.arena, ks.span(t.name)...)
			turn.touches.Append(touch{kind: touchNamed, name: span{from, uint32(len(turn.arena))}})
			*t = touch{kind: touchShape, name: t.name} // the name is for the change feed
			ks.gate.wroteNamed(ks.turn.seq)
		}
	}
	u.aside.changes, u.aside.apart = turn, true
	return true
}

// swap exchanges the buffers of the running unit and those that the keyspace uses beside it.
func (a *Aside) swap(ks *Keyspace) {
	ks.turn.touches, a.changes.touches = a.changes.touches, ks.turn.touches
	ks.turn.arena, a.changes.arena = a.changes.arena, ks.turn.arena
	ks.undo, a.undo = a.undo, ks.undo
	ks.owned, a.owned = a.owned, ks.owned
	ks.events.list, a.events = a.events, ks.events.list
	ks.reads, a.reads = a.reads, ks.reads
	ks.walks, a.walks = a.walks, ks.walks
}

// TakeUp goes on with the unit that was set aside last. No other unit may be running.
func (ks *Keyspace) TakeUp(a *Aside) {
	last := len(ks.asides) - 1
	if ks.unit.active || last < 0 || ks.asides[last] != a {
		panic("engine: TakeUp out of order")
	}
	ks.asides[last] = nil
	ks.asides = ks.asides[:last]
	a.swap(ks)
	a.others = ks.stats.Dirty - a.dirty
	ks.stats.Dirty = a.dirty
	ks.unit = a.unit
	ks.unit.objects += ks.objects.used - a.objects
	ks.now, a.now = a.now, ks.now
	ks.nowUs, a.nowUs = a.nowUs, ks.nowUs
	ks.NoTouch = a.noTouch
}

// rejoin gives the changes of the running unit, which was set aside before and ends now, back to the turn.
func (ks *Keyspace) rejoin(u *unit) {
	a := u.aside
	u.aside = nil
	if a == nil || !a.apart {
		return
	}
	// The larger list stays where it is. The order does not matter: rows hold the present values.
	own, turn := changes{ks.turn.touches, ks.turn.arena}, a.changes
	for i := range u.first {
		*own.touches.At(i) = touch{kind: touchShape} // the turn has these itself
	}
	if own.touches.Len() < turn.touches.Len() {
		own, turn = turn, own
	}
	own.join(&turn)
	ks.turn.touches, ks.turn.arena = own.touches, own.arena
	u.first = own.touches.Len()
	ks.stats.Dirty += a.others
	ks.now, ks.nowUs = max(ks.now, a.now), max(ks.nowUs, a.nowUs)
}

// join adds the touches of other, with their names.
func (c *changes) join(other *changes) {
	shift := uint32(len(c.arena))
	c.arena = append(c.arena, other.arena...)
	for i := range other.touches.Len() {
		t := *other.touches.At(i)
		t.name.from, t.name.to = t.name.from+shift, t.name.to+shift
		c.touches.Append(t)
	}
}

// endNotes ends what only the running unit needed to be set aside.
func (ks *Keyspace) endNotes() {
	if ks.unit.aside != nil {
		ks.rejoin(&ks.unit)
	}
	ks.unit.notes, ks.attentive = false, len(ks.asides) > 0
	if cap(ks.reads) > maxKeptOwned {
		ks.reads = nil
	}
}
