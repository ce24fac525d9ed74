package engine

import (
	"hash/maphash"
	"math"
	"slices"

	"github.com/evald/evald/engine/chunked"
	"github.com/evald/evald/engine/rdb"
)

// Suspending and resuming execution units, and detecting conflicts with them. It runs on the goroutine that owns the keyspace.
//
// A long unit can be suspended so that other units run. These invariants keep execution serializable:
//
//   - A suspended unit has a read set and a write set. Another unit may not write a key of either set, nor read a key of the
//     write set. The two units then commute, and the other one is ordered before the suspended one.
//   - A unit that would break this rule panics with Conflict before it reads or changes the key. Its caller rolls it back
//     and retries it after the suspended unit has ended.
//   - The sets may overestimate, because they hold hashes and have a size limit. They never miss a key.
//   - A commit never includes a write of a suspended unit: its touches are detached from the turn until the unit ends.
//   - Suspended units form a stack: the one that was suspended last resumes first.

// Conflict is the panic of a unit that needs a key of a suspended unit.
type Conflict struct {
	Slow bool // no key is involved: both units are slow, and interleaving them would not end either sooner

	// Await, unless it is zero, says that no other unit is involved: the unit needs a value on which the server must work first.
	Await Await
}

// Error describes the conflict if no caller recovers the panic.
func (Conflict) Error() string { return "engine: a unit needs a key of a suspended unit" }

// Suspended is a suspended unit, with all keyspace state that belongs to a running unit.
type Suspended struct {
	sets     accessSets
	unit     unit
	changes  changes
	undo     []byte
	owned    []entry
	events   []Event
	reads    []uint64
	now      int64
	nowUs    int64
	noTouch  bool
	dirty    uint64 // Stats.Dirty as the unit knows it
	others   uint64 // changes by units that ran while it was suspended
	objects  int64  // bytes of all objects when it was suspended
	walks    walks
	rowBuf   rowBuffers
	dumper   rdb.Writer
	detached bool // the unit's touches are separated from those of the turn
}

// changes are the touches of a turn, or those of a unit that was detached from it.
type changes struct {
	touches chunked.List[touch]
	arena   []byte
}

// accessSets are the read set and the write set of a unit.
type accessSets struct {
	keys     map[uint64]bool // hashes of keys; true: in the write set, false: only in the read set
	all      bool            // it has read something that depends on all keys, or more than maxSetKeys keys
	wrote    bool            // it has changed a key
	wroteAll bool            // it has changed a whole database
	noted    int             // how many of the unit's touches are in keys
}

// maxSetKeys limits the sets. A unit with more keys counts as having used every key.
const maxSetKeys = 1 << 21

// setKeyBytes is the approximate memory of one key in the sets.
const setKeyBytes = 40

// TrackReads starts the read set of the running unit. Only a unit with a read set can be suspended. The caller must add
// the keys that the unit has already read with TrackRead.
func (ks *Keyspace) TrackReads() {
	if ks.unit.tracksReads {
		return
	}
	ks.unit.tracksReads, ks.checksReads = true, true
	ks.reads = ks.reads[:0]
	if ks.unit.readAll {
		ks.unit.sets().all = true
	}
}

// UnitWasSuspended reports whether the running unit has been suspended at least once.
func (ks *Keyspace) UnitWasSuspended() bool {
	return ks.unit.suspension != nil && ks.unit.suspension.detached
}

// HasSuspended reports whether any unit is suspended.
func (ks *Keyspace) HasSuspended() bool { return len(ks.suspended) > 0 }

// maxReads is how many reads are buffered before they are added to the read set.
const maxReads = 1 << 14

func (ks *Keyspace) keyHash(db uint8, key []byte) uint64 { return inDB(db, ks.nameHash(key)) }

// nameHash is the part of keyHash that is the same in all databases.
func (ks *Keyspace) nameHash(key []byte) uint64 { return maphash.Bytes(ks.hashSeed, key) }

func inDB(db uint8, nameHash uint64) uint64 { return nameHash + uint64(db)*0x9e3779b97f4a7c15 }

// checkRead adds key, whose keyHash is h, to the running unit's read set. It panics with Conflict if the key is in a suspended unit's
// write set.
func (ks *Keyspace) checkRead(db uint8, key []byte, h uint64) {
	if r := ks.unit.reads; r != nil {
		r.addKey(ks.byID[db], key, h)
	}
	if ks.unit.tracksReads {
		ks.reads = append(ks.reads, h)
		if len(ks.reads) >= maxReads {
			ks.unit.sets().add(ks.reads)
			ks.reads = ks.reads[:0]
		}
	}
	for _, a := range ks.suspended {
		if f := &a.sets; f.wroteAll || f.keys[h] {
			panic(Conflict{})
		}
	}
}

// checkReadAll is checkRead for a read that depends on all keys, such as DBSIZE.
func (ks *Keyspace) checkReadAll() {
	if ks.unit.tracksReads {
		ks.unit.sets().all = true
	}
	for _, a := range ks.suspended {
		if a.sets.wrote || a.sets.wroteAll {
			panic(Conflict{})
		}
	}
}

// checkWrite panics with Conflict if t is about to change a key in a suspended unit's read or write set.
func (ks *Keyspace) checkWrite(t *touch) {
	for _, a := range ks.suspended {
		switch f := &a.sets; t.kind {
		case touchEntry, touchModified, touchAside, touchMark:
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

// usedBySuspended reports whether a suspended unit has read or written the key of e. Such a key is neither evicted nor expired.
func (db *DB) usedBySuspended(e entry) bool {
	for _, a := range db.ks.suspended {
		f := &a.sets
		if _, ok := f.keys[db.ks.keyHash(uint8(db.id), entryKey(e))]; ok || f.all || f.wroteAll {
			return true
		}
		if db.observed() && a.unit.viewsRead&db.ks.observer.Views(entryKey(e)) != 0 {
			return true
		}
	}
	return db.observed() && db.ks.unpreserved(entryKey(e), db.ks.observer.Views(entryKey(e))) != 0
}

func (u *unit) sets() *accessSets {
	if u.suspension == nil {
		u.suspension = &Suspended{sets: accessSets{keys: map[uint64]bool{}}}
	}
	return &u.suspension.sets
}

// add adds key hashes to the read set.
func (f *accessSets) add(reads []uint64) {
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

// bound replaces sets that exceed maxSetKeys by "all keys".
func (f *accessSets) bound() {
	if len(f.keys) > maxSetKeys {
		f.all, f.wroteAll = true, f.wrote
		f.keys = map[uint64]bool{}
	}
}

// updateSets adds the running unit's buffered reads and new touches to its sets. Deriving the write set from the touches here
// keeps that work away from units that are never suspended.
func (ks *Keyspace) updateSets() *accessSets {
	u := &ks.unit
	f := u.sets()
	f.add(ks.reads)
	ks.reads = ks.reads[:0]
	ts, last := &ks.turn.touches, uint32(math.MaxUint32)
	for i := u.first + f.noted; i < ts.Len(); i++ {
		t := ts.At(i)
		if t.old != nil {
			*entryBlockWord(t.old) |= blockSuspended
		}
		switch t.kind {
		case touchEntry, touchModified, touchAside, touchMark:
			f.keys[ks.keyHash(t.db, ks.span(t.name))] = true
			f.wrote = true
		case touchElement: // an unfinished command may not have touched the key itself yet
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

// Suspend suspends the running unit, so that others can begin. Resume continues it. inCommand says that a command is
// unfinished, and may still use values that have left the table.
//
// Suspend returns nil if the unit cannot be suspended. If final is true, the unit must run to its end, for example because it
// has no read set. Otherwise it has written a key that an earlier unit of this turn has written too, so committing the turn
// would store an unfinished value. The caller may then roll the unit back, commit the turn and retry.
func (ks *Keyspace) Suspend(inCommand bool) (a *Suspended, final bool) {
	u := &ks.unit
	if !u.active || !u.tracksReads || u.applied && !u.follows || u.alone {
		return nil, true
	}
	f := ks.updateSets()
	a = u.suspension
	if !a.detached && !ks.detach(f) {
		return nil, false
	}
	if inCommand {
		for _, db := range ks.stored {
			db.blocks.keepRetired()
		}
	}
	ks.takeInstant() // it may read TIME after it resumes
	a.unit, a.noTouch = *u, ks.NoTouch
	a.now, ks.now = ks.now, max(ks.now, a.now)
	a.nowUs, ks.nowUs = ks.nowUs, max(ks.nowUs, a.nowUs)
	a.objects = ks.objects.used
	a.swap(ks)
	a.dirty = ks.stats.Dirty
	ks.stats.Dirty += a.others
	ks.unit, ks.NoTouch = unit{}, false
	ks.suspended, ks.checksReads = append(ks.suspended, a), true
	return a, true
}

// detach separates the touches of the running unit from those of the turn. The unit keeps the buffers, because savepoints
// refer to positions in them. detach returns false if an earlier unit of the turn has written a key in the write set.
func (ks *Keyspace) detach(f *accessSets) bool {
	u := &ks.unit
	for i := range u.first {
		switch t := ks.turn.touches.At(i); t.kind {
		case touchEntry, touchModified, touchAside, touchMark:
			if f.wroteAll || f.keys[ks.keyHash(t.db, ks.span(t.name))] {
				return false
			}
		case touchFlush, touchSwap, touchRows:
			if (f.wrote || f.wroteAll) && !t.single { // a single row comes with the touch of its key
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
			ks.wroteRow(ks.span(t.name))
		}
	}
	u.suspension.changes, u.suspension.detached = turn, true
	return true
}

// swap exchanges the buffers of the unit with those that the keyspace uses while the unit is suspended.
func (a *Suspended) swap(ks *Keyspace) {
	ks.turn.touches, a.changes.touches = a.changes.touches, ks.turn.touches
	ks.turn.arena, a.changes.arena = a.changes.arena, ks.turn.arena
	ks.undo, a.undo = a.undo, ks.undo
	ks.owned, a.owned = a.owned, ks.owned
	ks.events.list, a.events = a.events, ks.events.list
	ks.reads, a.reads = a.reads, ks.reads
	ks.walks, a.walks = a.walks, ks.walks
	ks.rowBuf, a.rowBuf = a.rowBuf, ks.rowBuf
	ks.dumper, a.dumper = a.dumper, ks.dumper
}

// Resume continues the unit that was suspended last. No other unit may be running.
func (ks *Keyspace) Resume(a *Suspended) {
	last := len(ks.suspended) - 1
	if ks.unit.active || last < 0 || ks.suspended[last] != a {
		panic("engine: Resume out of order")
	}
	ks.suspended[last] = nil
	ks.suspended = ks.suspended[:last]
	a.swap(ks)
	a.others = ks.stats.Dirty - a.dirty
	ks.stats.Dirty = a.dirty
	ks.unit = a.unit
	ks.unit.objects += ks.objects.used - a.objects
	ks.now, a.now = a.now, ks.now
	ks.nowUs, a.nowUs = a.nowUs, ks.nowUs
	ks.NoTouch = a.noTouch
}

// reattach returns the touches of a detached unit to the turn, when the unit ends.
func (ks *Keyspace) reattach(u *unit) {
	a := u.suspension
	u.suspension = nil
	if a == nil || !a.detached {
		return
	}
	// The larger list stays where it is. Rows hold the present values, so the order matters only to the bases of modules' entries.
	ks.patches.entries = ks.patches.wanted
	own, turn := changes{ks.turn.touches, ks.turn.arena}, a.changes
	for i := range u.first {
		*own.touches.At(i) = touch{kind: touchShape} // the turn has these itself
	}
	if own.touches.Len() < turn.touches.Len() || ks.touchesEntries(&turn.touches) {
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

// endTracking drops the read and write sets of the unit that is ending.
func (ks *Keyspace) endTracking() {
	if ks.unit.suspension != nil {
		ks.reattach(&ks.unit)
	}
	ks.unit.tracksReads, ks.unit.reads, ks.checksReads = false, nil, len(ks.suspended) > 0
	if cap(ks.reads) > maxKeptOwned {
		ks.reads = nil
	}
}
