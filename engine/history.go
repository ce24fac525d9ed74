package engine

// The history of the running unit: which watched keys changed, in which order and why. A position is an index into the
// turn's touches. Undo records give a key's value at a position (version.go), provided that a unit or a savepoint
// began there, or an expiry began or ended.

import (
	"bytes"
	"slices"
	"unsafe"
)

// Cause says why a key changed.
type Cause uint8

// The causes.
const (
	ByCommand Cause = iota
	ByExpiry        // of the key, or of hash fields
	ByEviction

	lastOfCause Cause = 0x80 // flags the last touch of one expiry or eviction
)

// blame gives the touches from position first on their cause.
func (ks *Keyspace) blame(first int, c Cause) {
	for i, last := first, ks.turn.touches.Len()-1; i <= last; i++ {
		if i == last {
			c |= lastOfCause
		}
		ks.turn.touches.At(i).cause = c
	}
}

// A History indexes the changes of one unit with undo at a time.
type History struct {
	// Watch returns a number other than 0 for a key whose changes are wanted.
	Watch func(db int, key []byte) int
	Edits []Edit // oldest first

	ks      *Keyspace
	first   int
	read    int           // position up to which touches are indexed
	keys    []*WatchedKey // those beyond the length are reused
	byName  map[watchedName]*WatchedKey
	flushes []int
	objects map[uint64][]int // positions by object id, up to listed; only for large units
	listed  int
}

// An Edit is a change that WATCH would see.
type Edit struct {
	Key *WatchedKey
	At  int
}

// A WatchedKey is a key in a History.
type WatchedKey struct {
	Name  []byte
	Group int   // what Watch returned
	Seen  []int // for the caller; empty at first

	db      *DB
	touches []int // positions of its touchEntry and touchModified
}

type watchedName struct {
	db   *DB
	name string
}

// view returns b as a map key without copying it.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// NewHistory returns a reader of the units of ks.
func (ks *Keyspace) NewHistory() *History { return &History{ks: ks} }

// UnitStart returns a savepoint at the beginning of the running unit, which must have begun with undo.
func (ks *Keyspace) UnitStart() Savepoint {
	u := &ks.unit
	return Savepoint{touches: u.first, arena: u.arena, events: u.events, dirty: u.dirty, undo: true}
}

// Pending reports whether the running unit is not open, and has changed a watched key after its first touches.
func (h *History) Pending(first int) bool {
	ks := h.ks
	for at := ks.unit.first + first; at < h.Now() && !ks.unit.opened; at++ {
		t := ks.turn.touches.At(at)
		if t.kind <= touchModified && t.db != hiddenID && h.Watch(ks.byID[t.db].index, ks.span(t.name)) != 0 &&
			!ks.foreignKey(ks.span(t.name)) {
			return true
		}
	}
	return false
}

// Open begins to read the running unit after its first touches. Until the unit ends or Close is called, commands are
// not preempted.
func (h *History) Open(first int) {
	u := &h.ks.unit
	u.opened = true
	if len(h.keys)+len(h.flushes) > 0 {
		if cap(h.Edits)+cap(h.keys) > maxKeptFeed {
			h.Edits, h.keys = nil, nil
		}
		h.Edits, h.keys, h.flushes, h.byName, h.objects = h.Edits[:0], h.keys[:0], h.flushes[:0], nil, nil
	}
	h.first, h.read = u.first+first, u.first+first
}

// Close ends Open within a unit.
func (h *History) Close() { h.ks.unit.opened = false }

// Now returns the position after the newest change.
func (h *History) Now() int { return h.ks.turn.touches.Len() }

// Read adds the changes since its last call to Edits.
func (h *History) Read() {
	ks := h.ks
	for ; h.read < h.Now(); h.read++ {
		switch t := ks.turn.touches.At(h.read); {
		case t.kind == touchFlush:
			h.flushes = append(h.flushes, h.read)
		case t.kind > touchModified || t.db == hiddenID:
		default:
			if k := h.Key(ks.byID[t.db], ks.span(t.name)); k != nil {
				k.touches = append(k.touches, h.read)
				if !t.mute {
					h.Edits = append(h.Edits, Edit{k, h.read})
				}
			}
		}
	}
}

// Key finds or adds a key. It returns nil if the key is not watched.
func (h *History) Key(db *DB, name []byte) *WatchedKey {
	group := h.Watch(db.index, name)
	if group == 0 {
		return nil
	}
	if k := h.lookup(db, name); k != nil {
		return k
	}
	n := len(h.keys)
	h.keys = slices.Grow(h.keys, 1)[:n+1]
	if h.keys[n] == nil || cap(h.keys[n].Name) > maxSpareKey {
		h.keys[n] = new(WatchedKey)
	}
	k := h.keys[n]
	k.Name, k.Group, k.Seen, k.db, k.touches = append(k.Name[:0], name...), group, k.Seen[:0], db, k.touches[:0]
	return k
}

func (h *History) lookup(db *DB, name []byte) *WatchedKey {
	if len(h.keys) <= fewKeys {
		for _, k := range h.keys {
			if k.db == db && bytes.Equal(k.Name, name) {
				return k
			}
		}
		return nil
	}
	if h.byName == nil {
		h.byName = map[watchedName]*WatchedKey{}
	}
	for _, k := range h.keys[len(h.byName):] {
		h.byName[watchedName{k.db, view(k.Name)}] = k
	}
	return h.byName[watchedName{db, view(name)}]
}

// split divides sorted positions into those before at and the others.
func split(positions []int, at int) (before, from []int) {
	if len(positions) == 0 || positions[0] >= at {
		return positions[:0], positions
	}
	i, _ := slices.BinarySearch(positions, at)
	return positions[:i], positions[i:]
}

// RollbackTo is Keyspace.RollbackTo that also forgets the undone changes.
func (h *History) RollbackTo(sp Savepoint) {
	ks := h.ks
	for ; h.read > sp.touches; h.read-- {
		if t := ks.turn.touches.At(h.read - 1); t.kind <= touchModified {
			if k := h.lookup(ks.byID[t.db], ks.span(t.name)); k != nil {
				k.touches, _ = split(k.touches, sp.touches)
			}
		}
	}
	for n := len(h.Edits); n > 0 && h.Edits[n-1].At >= h.read; n-- {
		h.Edits = h.Edits[:n-1]
	}
	h.flushes, _ = split(h.flushes, h.read)
	if h.listed > h.read {
		h.objects = nil
	}
	ks.RollbackTo(sp)
}

// A Step is one expiry or eviction of a key, or all that commands did to it between two of these.
type Step struct {
	From, To int // positions; To is Now if the key has not changed since
	Cause    Cause
}

// Next returns the first step of k from a position on. Changes before a flush are left out. Read must be up to date.
func (h *History) Next(k *WatchedKey, from int) (s Step, ok bool) {
	ts := &h.ks.turn.touches
	s.From, s.To = max(from, h.first), h.Now()
	for _, at := range h.flushes {
		if int(ts.At(at).db) == k.db.id {
			s.From = max(s.From, at+1)
		}
	}
	_, touches := split(k.touches, s.From)
	for _, at := range touches {
		switch t := ts.At(at); {
		case t.cause == ByCommand:
			ok = ok || !t.mute
		case ok:
			s.To = at
			return s, true
		default:
			s.Cause = t.cause &^ lastOfCause
			for ts.At(at).cause&lastOfCause == 0 {
				at++
			}
			if at < touches[len(touches)-1] {
				s.To = at + 1
			}
			return s, true
		}
	}
	return s, ok
}

// fewTouches is the number up to which a linear search beats the index of objects.
const fewTouches = 64

// ofObject calls f for the changes and notes within an object from a position on, oldest first.
func (h *History) ofObject(id uint64, from int, f func(at int, t *touch)) {
	ts := &h.ks.turn.touches
	within := func(t *touch) bool {
		return t.kind == touchElement || t.kind >= touchBase || t.kind == touchShape && t.id != 0
	}
	if h.read-from > fewTouches {
		if h.objects == nil {
			h.objects, h.listed = map[uint64][]int{}, h.first
		}
		for ; h.listed < h.read; h.listed++ {
			if t := ts.At(h.listed); within(t) {
				h.objects[t.id] = append(h.objects[t.id], h.listed)
			}
		}
		_, positions := split(h.objects[id], from)
		for _, at := range positions {
			f(at, ts.At(at))
		}
		from = h.read
	}
	for at := from; at < ts.Len(); at++ {
		if t := ts.At(at); t.id == id && within(t) {
			f(at, t)
		}
	}
}
