package engine

import (
	"bytes"
	"math"

	"github.com/evald/evald/engine/chunked"
	"github.com/evald/evald/internal/bigcopy"
)

// touchKind is the kind of change that a touch records.
type touchKind uint8

const (
	touchEntry    touchKind = iota // a key's entry was made, changed or removed: its header row
	touchModified                  // a key's object changed: no row, but WATCH, blocked clients and tracking see it
	touchAside                     // as touchModified, but they do not see it: a stream's groups
	touchElement                   // one element of an object: its element row
	touchObject                    // an object was made (undo drops it) or removed (its element rows go)
	touchRows                      // all rows with a prefix are deleted: elements of a removed object
	touchChunks                    // the chunks of a removed object are deleted
	touchFlush                     // a whole database was emptied
	touchSwap                      // two databases changed places
	touchShape                     // something beside the value changed, such as an encoding's name: only undo needs it
	touchNamed                     // a named row that is not a key: function library, script, ACL user ...
	touchPin                       // a key was pinned, or unpinned (had): its pin row
	touchMark                      // a key was marked, or unmarked (had): its header row
	touchRange                     // a range of elements of a list or stream was removed: see ranges.go
	touchWhole                     // an object was made with its elements: all their rows
	touchBase                      // a long string was written as a whole: its base row
	touchPatch                     // a part of a long string changed: its pages and length
	touchBuffer                    // the same for a buffer of a module value
)

// A touch records one change. name points into the turn's arena and prev into the unit's, so that recording
// allocates nothing.
type touch struct {
	kind    touchKind
	db      uint8  // id of the database
	had     bool   // element: it existed before; object, entry: it was removed (not made or changed); patch: prev is set
	made    bool   // entry: the key was absent; mark: the entry was not dirty
	mute    bool   // entry: its value stays, so WATCH, blocked clients and tracking do not see it
	part    bool   // entry: prev holds the part of a large string that changes, see changePart
	single  bool   // removed object, rows: only the row that is the prefix itself goes, which needs no range delete
	cause   Cause  // see blame
	obj     uint32 // object index
	expiry  bool   // entry of a big module value: only its expiry changes
	encoded bool   // Prepare has dealt with its row
	relaid  bool   // entry: only its layout changes, see repack.go
	based   bool   // entry, element: the previous value of its row follows its name, see patch.go
	id      uint64 // object id; swap: id of the other database
	name    span   // key, element or row name
	prev    span   // element: its previous row value; entry: its previous block, or empty, see old; only under undo
	old     entry  // entry: the previous one, unless prev has its block, or nil; only under undo
	undo    any    // flush: the database's previous content; named, shape, range: func() that restores
}

type span struct{ from, to uint32 }

// turn holds the changes since the last EncodeTurn.
type turn struct {
	seq      uint64 // number of the turn, by which the committer acknowledges it
	touches  chunked.List[touch]
	arena    []byte
	bytes    int       // estimated size of its units' rows
	prepared *prepared // rows of its last unit
	timed    bool      // it must store its timestamp: see ShowTime
}

// unit is the running unit: one command, one MULTI or one script.
type unit struct {
	active      bool
	undo        bool
	opened      bool       // see History.Open
	undone      bool       // undo was on at some time: blocks carry flagOwned
	applied     bool       // its changes have no rows to store: an Applier makes them, or another node leads
	first       int        // index of its first touch
	arena       int        // length of the arena when it began
	events      int        // length of the event list when it began
	dirty       uint64     // stats.Dirty when it began
	saw         uint64     // newest turn, not yet durable, whose writes it read
	bytes       int        // estimated size of its rows: see UnitExceeds
	held        int        // bytes of new values, and those given to Hold: see Held
	objects     int64      // bytes of all objects when it began
	scope       uint64     // see undoScope; 0: not drawn yet
	tracksReads bool       // it has a read set, and can be suspended
	readAll     bool       // it has read something that depends on all keys
	alone       bool       // see RunAlone
	once        bool       // see RunOnce
	outside     bool       // see UseOutsideState
	suspension  *Suspended // its read and write sets and saved state, or nil
	follows     bool       // an Applier runs it
	prepared    *prepared  // see Prepare
	reads       *Reads     // see RecordReads

	viewsRead, viewsKept, viewsChanged ViewSet // kept: see ReadSnapshot
}

// An Outcome tells the loop for which commits a unit's reply must wait.
type Outcome struct {
	Touched bool   // it changed something: its reply waits for this turn's commit
	Saw     uint64 // newest uncommitted turn that it read from, 0 for none: its reply waits for that commit
	Apart   bool   // it was suspended at least once: other units may be waiting for its keys
}

// BeginTurn sets the time, in unix us, for the units that follow. The time never runs back: an earlier
// instant leaves it as it is.
func (ks *Keyspace) BeginTurn(nowMicros int64) {
	if nowMicros > ks.nowUs {
		ks.nowUs = nowMicros
		ks.now = nowMicros / 1000
	}
	if ks.turn.seq == 0 {
		ks.turn.seq = 1
	}
}

// SetClock sets the time, even back: a follower may have begun with a wrong clock.
func (ks *Keyspace) SetClock(nowMicros int64) { ks.nowUs, ks.now = nowMicros, nowMicros/1000 }

// Turn returns the current turn's number, counted from 1.
func (ks *Keyspace) Turn() uint64 { return ks.turn.seq }

// Begin starts a unit. With undo every touch also records the previous value, so that Rollback can restore it.
func (ks *Keyspace) Begin(undo bool) {
	if ks.unit.active || ks.turn.prepared != nil {
		panic("engine: Begin inside a unit, or before its prepared rows are encoded")
	}
	if ks.takenUs != 0 {
		ks.leaveTakenInstant()
	}
	u := &ks.unit
	*u = unit{} // a literal with the fields would be built on the stack and then copied
	u.active, u.applied, u.undo, u.undone = true, ks.Following, undo, undo
	u.first, u.arena, u.events = ks.turn.touches.Len(), len(ks.turn.arena), len(ks.events.list)
	u.dirty, u.objects, u.saw = ks.stats.Dirty, ks.objects.used, ks.SettingsTurn()
}

// InUnit reports whether a unit is running.
func (ks *Keyspace) InUnit() bool { return ks.unit.active }

// UnitTouched reports whether the running unit has changed anything so far.
func (ks *Keyspace) UnitTouched() bool { return ks.turn.touches.Len() > ks.unit.first }

// UnitTouches returns how many touches the running unit has left so far.
func (ks *Keyspace) UnitTouches() int { return ks.turn.touches.Len() - ks.unit.first }

// End finishes the unit and keeps its effects.
func (ks *Keyspace) End() Outcome {
	u := &ks.unit
	if !u.active {
		panic("engine: End outside a unit")
	}
	touched := ks.UnitTouched()
	if u.prepared != nil {
		ks.adoptPrepared(u.prepared)
	}
	if u.reads != nil {
		ks.completeReads(u)
	}
	if ks.OnChange != nil {
		ks.announceUnit(u)
	}
	if u.applied {
		ks.turn.touches.Truncate(u.first)
		ks.turn.arena = ks.turn.arena[:u.arena]
	}
	o := Outcome{Touched: touched && !u.applied, Saw: u.saw}
	if u.outside {
		ks.changedOutsideState(o)
	}
	if o.Touched {
		ks.turn.bytes += u.bytes
		if ks.shard != nil && !(ks.TurnPrepared() && ks.exporting()) { // adoptPrepared has done it
			ks.endShardUnit()
		}
		ks.finishTouches(u)
	}
	o.Apart = ks.UnitWasSuspended()
	ks.endUndo()
	ks.endTracking()
	u.active = false
	return o
}

// endUndo drops the data that only the running unit's undo needed.
func (ks *Keyspace) endUndo() {
	ks.disown()
	if ks.undo = ks.undo[:0]; cap(ks.undo) > maxKeptArena {
		ks.undo = nil
	}
}

// maxKeptArena is the size up to which an arena is kept for reuse. One huge script must not keep its
// buffers for good.
const maxKeptArena = 4 << 20

// finishTouches notes the unit's writes in the gate, frees removed objects and drops the data that only
// undo needed.
func (ks *Keyspace) finishTouches(u *unit) {
	for i := u.first; i < ks.turn.touches.Len(); i++ {
		t := ks.turn.touches.At(i)
		switch t.kind {
		case touchElement: // there may be a million of them, and nothing is to be done
		case touchPatch, touchBuffer:
			if ks.patches.wanted {
				ks.narrowRange(t)
			}
		case touchEntry, touchModified, touchAside:
			ks.wrote(t.db, ks.span(t.name))
			if u.undone {
				t.old = nil
			}
		case touchObject:
			if t.had {
				ks.objects.remove(t.obj)
			}
		case touchFlush, touchSwap:
			ks.gate.wroteAll(ks.turn.seq)
			if f, ok := t.undo.(*flushed); ok {
				f.freeObjects(ks)
			}
			t.undo = nil
		case touchBase:
			ks.objects.strings.put(t.undo)
			t.undo = nil
		case touchNamed:
			ks.wroteRow(ks.span(t.name))
			t.undo = nil
		default:
			t.undo = nil
		}
	}
}

// Rollback undoes everything that the unit did: data, expiries, events, dirty count, durable rows. The unit
// must have begun with undo.
func (ks *Keyspace) Rollback() {
	u := &ks.unit
	if !u.active || !u.undo {
		panic("engine: Rollback of a unit without undo")
	}
	ks.undoTo(u.first, u.arena, u.events, u.dirty)
	ks.stats.RolledBack++
	ks.endUndo()
	ks.endTracking()
	u.active = false
}

// A Savepoint is a place in a unit to which RollbackTo returns.
type Savepoint struct {
	touches, arena, events, held int
	dirty                        uint64
	undo                         bool
}

// Savepoint makes the running unit undoable from here on, even if it began without undo. RollbackTo or
// Release ends it.
func (ks *Keyspace) Savepoint() Savepoint {
	u := &ks.unit
	if !u.active {
		panic("engine: Savepoint outside a unit")
	}
	// The savepoint must be able to return to the blocks that the unit has made so far. So they must be
	// copied before they change again.
	ks.disown()
	sp := Savepoint{ks.turn.touches.Len(), len(ks.turn.arena), len(ks.events.list), u.held, ks.stats.Dirty, u.undo}
	u.undo, u.undone = true, true
	return sp
}

// RollbackTo undoes everything since the savepoint and goes on with the unit.
func (ks *Keyspace) RollbackTo(sp Savepoint) {
	ks.undoTo(sp.touches, sp.arena, sp.events, sp.dirty)
	ks.stats.RolledBack++
	ks.unit.undo, ks.unit.held = sp.undo, sp.held
}

// Release ends the savepoint and keeps everything since.
func (ks *Keyspace) Release(sp Savepoint) { ks.unit.undo = sp.undo }

// own marks a block that the running unit has made, or of which undo has the previous state. Further
// changes of it need no record.
func (ks *Keyspace) own(e entry) {
	*entryMeta(e) |= flagOwned
	ks.owned = append(ks.owned, e)
}

// recentlyOwned is the number of newest owned blocks among which replaced looks for the old block. Scripts
// change few keys over and over.
const recentlyOwned = 16

// replaced notes that block c has taken the place of e. It returns how many bytes more the unit holds. e
// itself may stay in memory, for undo or on the list of owned blocks.
func (ks *Keyspace) replaced(e, c entry) int {
	if !entryHas(c, flagOwned) {
		return entrySize(c) - entrySize(e)
	}
	for i := len(ks.owned) - 1; i >= max(0, len(ks.owned)-recentlyOwned); i-- {
		if ks.owned[i] == e {
			ks.owned[i] = c
			return entrySize(c) - entrySize(e)
		}
	}
	ks.own(c)
	return entrySize(c)
}

// disown clears the marks of own. The next change of such a block records its previous state again.
func (ks *Keyspace) disown() {
	ks.unit.scope = 0
	for i, e := range ks.owned {
		*entryMeta(e) &^= flagOwned // a replaced block is not in use: changing it does no harm
		ks.owned[i] = nil
	}
	if ks.owned = ks.owned[:0]; cap(ks.owned) > maxKeptOwned {
		ks.owned = nil
	}
}

// maxKeptOwned is the length up to which a list of owned blocks is kept for reuse.
const maxKeptOwned = 1 << 16

// undoYieldTouches is the number of touches that are undone between two calls of Meanwhile: some 100 us.
const undoYieldTouches = 256

// undoTo undoes the touches from index first on, newest first.
func (ks *Keyspace) undoTo(first, arena, events int, dirty uint64) {
	if ks.unit.prepared != nil {
		ks.discardPrepared()
	}
	var stand [][]byte // named rows whose changes cannot be undone
	for i := ks.turn.touches.Len() - 1; i >= first; i-- {
		if i%undoYieldTouches == 0 && ks.Meanwhile != nil {
			ks.Meanwhile()
		}
		t := ks.turn.touches.At(i)
		if ks.observer != nil {
			ks.observe(t, true)
		}
		switch t.kind {
		case touchEntry:
			if t.part {
				ks.byID[t.db].restorePart(ks.span(t.name), ks.undo[t.prev.from:t.prev.to])
				continue
			}
			old := t.old
			if t.prev.to > t.prev.from {
				old = ks.byID[t.db].blocks.entryOf(ks.undo[t.prev.from:t.prev.to])
			}
			ks.byID[t.db].restore(ks.span(t.name), old)
		case touchElement:
			v := ks.objects.at(t.obj).v
			before := v.memory()
			if t.had {
				if err := v.putElement(ks.span(t.name), ks.undo[t.prev.from:t.prev.to]); err != nil {
					panic("engine: undo of an element: " + err.Error())
				}
			} else {
				v.dropElement(ks.span(t.name))
			}
			ks.objects.used += v.memory() - before
			ks.retime(t.obj)
		case touchObject:
			ks.objects.at(t.obj).gone = !t.had
			ks.retime(t.obj)
			if !t.had {
				ks.objects.remove(t.obj)
			}
		case touchFlush:
			ks.byID[t.db].restoreFlushed(t.undo.(*flushed))
		case touchBase, touchPatch:
			ks.undoString(t)
		case touchBuffer:
			ks.undoBuffer(t)
		case touchPin:
			ks.byID[t.db].setPin(ks.span(t.name), t.had)
		case touchMark:
			ks.byID[t.db].undoMark(t)
		case touchSwap:
			ks.swap(ks.byID[t.db], ks.byID[t.id])
		case touchShape, touchNamed, touchRange:
			if f, _ := t.undo.(func()); f != nil {
				f()
			} else if t.kind == touchNamed {
				stand = append(stand, bytes.Clone(ks.span(t.name)))
			}
		}
	}
	ks.turn.touches.Truncate(first)
	if a := ks.unit.suspension; a != nil {
		a.sets.noted = min(a.sets.noted, first-ks.unit.first)
	}
	ks.turn.arena = ks.turn.arena[:arena]
	ks.events.list = ks.events.list[:events]
	ks.stats.Dirty = dirty
	for _, name := range stand {
		ks.TouchRow(name, nil)
	}
}

// Touched calls f for every key that the running unit has changed so far. A key may come more than once. A
// flushed database gives a nil key. It leaves out the first touches, and returns how many there are now.
func (ks *Keyspace) Touched(first int, f func(db int, key []byte)) int {
	for i := ks.unit.first + first; i < ks.turn.touches.Len(); i++ {
		switch t := ks.turn.touches.At(i); t.kind {
		case touchEntry, touchModified:
			if t.mute || t.db == hiddenID || ks.foreignKey(ks.span(t.name)) {
				continue
			}
			f(ks.byID[t.db].index, ks.span(t.name))
		case touchFlush:
			f(ks.byID[t.db].index, nil)
		case touchSwap:
			f(ks.byID[t.db].index, nil)
			f(ks.byID[t.id].index, nil)
		}
	}
	return ks.turn.touches.Len() - ks.unit.first
}

func (ks *Keyspace) span(s span) []byte { return ks.turn.arena[s.from:s.to] }

// save copies b into the turn's arena.
func (ks *Keyspace) save(b []byte) span {
	from := len(ks.turn.arena)
	if from+len(b) > math.MaxUint32 {
		panic("engine: one turn touched more than 4 GiB of names")
	}
	ks.turn.arena = append(bigcopy.Grow(ks.turn.arena, len(b)), b...)
	return span{uint32(from), uint32(len(ks.turn.arena))}
}

// saveUndo copies b into the unit's arena.
func (ks *Keyspace) saveUndo(b []byte) span {
	from := len(ks.undo)
	ks.undo = bigcopy.Append(ks.undo, b)
	return ks.undoFrom(from)
}

// undoFrom returns the unit's arena from that place to its end.
func (ks *Keyspace) undoFrom(from int) span {
	if len(ks.undo) > math.MaxUint32 {
		panic("engine: one unit changed more than 4 GiB of elements under undo")
	}
	return span{uint32(from), uint32(len(ks.undo))}
}

// record appends a touch. Every mutation must happen inside a unit.
func (ks *Keyspace) record(t touch) {
	if !ks.unit.active {
		panic("engine: mutation outside a unit")
	}
	if ks.unit.applied && !ks.unit.follows && t.kind <= touchModified {
		panic("engine: a follower changes a key, which the leader's patches would then not match")
	}
	if len(ks.suspended) > 0 {
		ks.checkWrite(&t)
	}
	if ks.observer != nil {
		ks.observe(&t, false)
	}
	if ks.access.LRM && !t.relaid {
		ks.access.modified(ks, &t)
	}
	if ks.Planted != nil {
		ks.Planted()
	}
	ks.turn.touches.Append(t)
}

// touchElement records that element sub of the object is about to change. It must be called BEFORE the change.
func (ks *Keyspace) touchElement(obj uint32, sub []byte) {
	o := ks.objects.at(obj)
	t := touch{kind: touchElement, obj: obj, id: o.id, name: ks.save(sub)}
	ks.unit.bytes += elementPrefix + len(sub)
	if ks.unit.undo {
		from := len(ks.undo)
		ks.undo, t.had = o.v.element(ks.undo, ks.span(t.name))
		t.prev = ks.undoFrom(from)
	}
	ks.record(t)
}

// touchWith is touchElement for a caller that knows the element's previous value.
func (ks *Keyspace) touchWith(obj uint32, sub, old []byte, had bool) {
	t := touch{kind: touchElement, obj: obj, id: ks.objects.at(obj).id, name: ks.save(sub), had: had}
	ks.unit.bytes += elementPrefix + len(sub)
	if ks.unit.undo && had {
		t.prev = ks.saveUndo(old)
	}
	ks.record(t)
}

// OnUndo registers a function that runs if the unit is undone to a point before this call. It is for state that is not stored.
func (ks *Keyspace) OnUndo(undo func()) { ks.record(touch{kind: touchShape, undo: undo}) }

// TouchRow records a change of a named row, which is not a key but a function library, a script or an ACL
// user. EncodeTurn asks the RowSource of its prefix for the value. undo restores the previous state. If
// undo is nil, the change stands when the unit is undone, and is stored all the same.
// Otherwise the unit is no longer preempted: no write set covers named rows, so other units would see and commit the change.
func (ks *Keyspace) TouchRow(name []byte, undo func()) {
	ks.unit.alone = ks.unit.alone || undo != nil
	ks.record(touch{kind: touchNamed, name: ks.save(name), undo: undo})
	ks.announceRow(name)
	if ks.OnTouchRow != nil {
		ks.OnTouchRow(name)
	}
}
