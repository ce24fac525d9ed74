package engine

// Views are state outside the engine that derives from the keys of database 0, such as search indexes. A unit that reads
// a view conflicts with one that changes any key of it, but two writers of different keys do not conflict. A unit that reads only
// a snapshot of a view is ordered before the units that run while it is preempted, and lets them change its keys.

import (
	"unsafe"

	"github.com/evald/evald/engine/compact"
)

// ViewSet is a set of views. Views that share a bit only cause needless waits.
type ViewSet uint64

// AllViews contains every view.
const AllViews = ^ViewSet(0)

// An Observer maintains views. It is told of every change, including undo and an Applier's rows. Except for Flushing, its
// methods run in the middle of a mutation and must not use the keyspace.
type Observer interface {
	// Views returns the views that may contain key.
	Views(key []byte) ViewSet
	// Invalidate announces that the running command changes or removes key.
	Invalidate(key []byte, removed bool)
	// InvalidateAll announces that all keys are replaced.
	InvalidateAll()
	// Flushing precedes Flush and FlushAll, even of an empty database.
	Flushing()
	// Contended announces that a writer must wait for a preempted reader of the views.
	Contended(ViewSet)
	// Memory returns the bytes to add to UsedMemory.
	Memory() int64
}

// A SnapshotObserver is an Observer whose views can be read with ReadSnapshot.
type SnapshotObserver interface {
	// Preserve precedes a change of key while a preempted unit reads a snapshot. It may call PeekCopy. If it returns false,
	// the change must wait for that unit.
	Preserve(key []byte) bool
}

// A SlotObserver is an Observer that is not told InvalidateAll when a shard gains or loses slots.
type SlotObserver interface {
	// InvalidateSlots announces that the keys of some slots have become visible or hidden. changed reports whether a slot is one of them.
	InvalidateSlots(changed func(slot int) bool)
}

// Observe sets the observer, or removes it if o is nil.
func (ks *Keyspace) Observe(o Observer) { ks.observer = o }

// PreemptedViews returns the views that preempted units have read and changed.
func (ks *Keyspace) PreemptedViews() (read, changed ViewSet) {
	for _, a := range ks.suspended {
		read, changed = read|a.unit.viewsRead, changed|a.unit.viewsChanged
	}
	return read, changed
}

// ReadViews keeps other units from changing the keys of the views until the running one ends, and holds its reply until
// earlier writes are durable. It can raise Conflict.
func (ks *Keyspace) ReadViews(views ViewSet) {
	if _, changed := ks.PreemptedViews(); changed&views != 0 {
		panic(Conflict{})
	}
	ks.unit.viewsRead |= views
	ks.awaitAll()
}

// ReadSnapshot is ReadViews for a unit that reads nothing else and changes nothing. It releases an earlier ReadViews.
func (ks *Keyspace) ReadSnapshot(views ViewSet) {
	ks.ReadViews(views)
	ks.unit.viewsRead &^= views
	ks.unit.viewsKept |= views
}

// ReadsSnapshot reports whether the running unit has called ReadSnapshot.
func (ks *Keyspace) ReadsSnapshot() bool { return ks.unit.viewsKept != 0 }

// keptViews returns the views of which preempted units read snapshots.
func (ks *Keyspace) keptViews() (views ViewSet) {
	for _, a := range ks.suspended {
		views |= a.unit.viewsKept
	}
	return views
}

// unpreserved returns the views whose snapshots prevent a change of key.
func (ks *Keyspace) unpreserved(key []byte, views ViewSet) ViewSet {
	if views &= ks.keptViews(); views == 0 || ks.observer.(SnapshotObserver).Preserve(key) {
		return 0
	}
	return views
}

// RunAlone raises Conflict while a unit is preempted. Otherwise it keeps the running unit from being preempted, so the
// named rows that it changes commit or roll back with its keys.
func (ks *Keyspace) RunAlone() {
	ks.changeViews(AllViews, ks.keptViews())
	if ks.HasSuspended() {
		panic(Conflict{})
	}
	ks.unit.alone = true
}

// RunOnce notes that the running unit cannot be rolled back just to run it later, for example because it has outside effects.
func (ks *Keyspace) RunOnce() { ks.unit.once = true }

// RunsOnce reports whether the running unit has called RunOnce.
func (ks *Keyspace) RunsOnce() bool { return ks.unit.once }

// ReplacedViews reports whether the running unit may have defined a view or replaced all its keys.
func (ks *Keyspace) ReplacedViews() bool { return ks.unit.viewsChanged == AllViews }

// observe reports a touch that is about to be recorded or undone. Only the former can raise Conflict: what a preempted
// unit has read does not change while a later unit runs.
func (ks *Keyspace) observe(t *touch, undo bool) {
	first := uint8(ks.dbs[0].id)
	switch t.kind {
	case touchEntry, touchModified:
		if t.db != first || t.relaid {
			return
		}
		key, kept := ks.span(t.name), ViewSet(0)
		views := ks.observer.Views(key)
		if !undo {
			kept = ks.unpreserved(key, views)
		}
		if ks.changeViews(views, kept) {
			ks.observer.Invalidate(key, t.had && !undo)
		}
	case touchFlush, touchSwap:
		if t.db == first || t.kind == touchSwap && uint8(t.id) == first {
			ks.changeViews(AllViews, ks.keptViews())
			ks.observer.InvalidateAll()
		}
	}
}

// changeViews raises Conflict if a preempted unit reads one of the views, or if kept is not empty.
func (ks *Keyspace) changeViews(views, kept ViewSet) bool {
	if read, _ := ks.PreemptedViews(); read&views|kept != 0 {
		if ks.observer != nil {
			ks.observer.Contended(read&views | kept)
		}
		panic(Conflict{})
	}
	ks.unit.viewsChanged |= views
	return views != 0
}

func (db *DB) observed() bool { return db.ks.observer != nil && db.index == 0 }

// Peeked is a key as a view sees it. At most one of Hash and Module exists.
type Peeked struct {
	Hash   Hash // it may contain expired fields
	Module ModuleValue
	Until  int64 // the next expiry of the key or of a field, in unix ms; 0: none
	Lapsed bool  // the key or a field has expired, and is not removed yet
}

// Size returns about how many bytes the hash or the module value takes, in constant time.
func (p *Peeked) Size() int {
	if p.Module.Exists() {
		return p.Module.Size()
	}
	return p.Hash.size()
}

// size returns about how many bytes a hash or a module value takes. It is 0 for a missing key.
func (v *value) size() int {
	switch {
	case v.e == nil:
		return 0
	case entryKind(v.e).big():
		_, o := v.object()
		return int(o.memory())
	}
	return len(v.inline())
}

// Peek opens a live hash, or a value of the named module type. It removes nothing, and notes neither a read nor an access.
func (db *DB) Peek(key []byte, moduleType string) (p Peeked) {
	e := db.dict.Find(key)
	if e == nil || db.foreign(e) {
		return p
	}
	if db.over(e) {
		return Peeked{Lapsed: true}
	}
	expires := func(at int64) {
		if at != 0 && at < db.ks.now {
			p.Lapsed = true
		} else if at != 0 && (p.Until == 0 || at < p.Until) {
			p.Until = at
		}
	}
	expires(entryExpire(e))
	if entryKind(e).Type() == TypeHash {
		p.Hash = Hash{value{db: db, key: key, e: e}}
		p.Hash.expiries(func(at int64) bool {
			expires(at)
			return p.Lapsed // the first is the earliest
		})
	} else if m := db.moduleAt(key, e); m.checkType(moduleType) == nil {
		p.Module = m
	}
	return p
}

// PeekCopy is Peek at an earlier time, in unix ms. Its result is a copy of about size bytes without expired fields, which only
// the methods that read may be used on. It returns false if the value has more than limit bytes.
func (db *DB) PeekCopy(key []byte, moduleType string, at int64, limit int) (p Peeked, size int, ok bool) {
	ks, now := db.ks, db.ks.now
	ks.now = at
	p = db.Peek(key, moduleType)
	ks.now = now
	v := p.Hash.value
	if p.Module.Exists() {
		v = p.Module.v
	}
	if v.e == nil {
		return Peeked{}, 0, limit >= 0
	}
	if size = entrySize(v.e); entryKind(v.e).big() {
		_, o := v.object()
		size += int(o.memory())
	}
	switch {
	case size > limit:
		return Peeked{}, size, false
	case p.Module.Exists():
		return Peeked{Module: *p.Module.Clone()}, size, true
	}
	fields := v.inline()
	if entryKind(v.e) != KindHashCompact {
		fields = nil
		p.Hash.all(func(field, val []byte, expiry int64) bool {
			if expiry == 0 || expiry >= at {
				fields = compact.Append(compact.Append(fields, field), val)
			}
			return true
		})
	}
	block := make([]uint64, (keyOffset+len(fields))/8+1) // aligned as a slab's
	v = value{db: db, e: entry(unsafe.SliceData(block))}
	*entryMeta(v.e), *word(v.e, 8) = uint32(KindHashCompact), uint32(len(fields))
	copy(v.inline(), fields)
	return Peeked{Hash: Hash{v}}, size, true
}

// PeekKeys is Scan without side effects. It includes expired keys.
func (db *DB) PeekKeys(cursor uint64, f func(key []byte)) uint64 {
	return db.dict.Scan(cursor, func(e entry) { f(entryKey(e)) })
}
