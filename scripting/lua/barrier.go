package lua

// The write barrier. A value can outlive its run only if the run stores it in an older object, or the host keeps it. The barrier notices
// the former when it happens, whatever the host has predicted about the code.
//
// Every object that can change has a stamp: tables, upvalues, coroutines, natives and handles. It names the run that has created the
// object. A write compares it with the running code's stamp, in the interpreter, in the library and in compiled loops. If they differ,
// the barrier ends the reuse of the run's memory and tells the host. It is then open for the rest of the run: it compares only
// the flags, so a loop over a library's tables runs at full speed.
//
// setfenv needs no barrier, because the end of the run undoes it. Neither do the bytes behind a handle, which hold no Lua values.

import (
	"unsafe"

	"github.com/evald/evald/scripting/internal/jit"
)

// A stamp is a run's number above four flags. No run's stamp has a flag, so one comparison covers both. Stamps have 64 bits so that
// they never repeat. An object that has outlived its run needs no number, and may have the ids of its observers instead.
type stamp uint64

const (
	frozen     stamp = jit.Frozen // a write fails; only tables have it
	guarded    stamp = 2          // a Guard waits for the first write; only tables have it
	watched    stamp = 4          // a CodeWatch checks every write
	full       stamp = 8          // its Keeper has too much, so a write must not add anything
	stampFlags       = frozen | guarded | watched | full
	stampStep        = stampFlags + 1

	observed  stamp = 1 << 63 // the two ids replace the number
	guardIDs        = regionStep - stampStep
	regionIDs       = observed - regionStep

	regionStep stamp = 1 << 16
)

// observe sets a flag, and the id in one of the fields guardIDs and regionIDs.
func (st *stamp) observe(flag, field, id stamp) {
	if *st&observed == 0 {
		*st &= stampFlags
	}
	*st = *st&^field | id | flag | observed
}

// stampOf returns the stamp of an object, or nil if it has none.
func stampOf(p unsafe.Pointer) *stamp {
	switch (*header)(p).kind {
	case tagTable:
		return &(*Table)(p).stamp
	case tagNative:
		return &(*native)(p).stamp
	case tagUserdata:
		return &(*userdata)(p).stamp
	case tagThread:
		return &(*Thread)(p).stamp
	}
	return nil
}

// barrier is the State's part.
type barrier struct {
	newest  stamp
	writes  uint64 // counts the times that the barrier has closed after a write
	onWrite func() // may be nil
}

// OnSharedWrite sets a function that is called before a run's first write to any object that is older than the run, and before the
// first write to each table of a Guard. If f panics, the object does not change.
func (s *State) OnSharedWrite(f func()) { s.barrier.onWrite = f }

// nextStamp makes all existing objects older than the code that runs from now on, and closes the barrier.
func (s *State) nextStamp() {
	if s.barrierOpen() {
		s.barrier.writes++
	}
	s.barrier.newest += stampStep
	s.stamp, s.stampMask = s.barrier.newest, ^stamp(0)
}

func (s *State) barrierOpen() bool { return s.stampMask == stampFlags }

// intercepts reports whether a write to the object that has this stamp must pass the barrier.
func (s *State) intercepts(object stamp) bool { return object&s.stampMask != s.stamp }

// passBarrier is what all intercepted writes have in common. It raises an error for a read-only table.
func (s *State) passBarrier(object *stamp) {
	if *object&frozen != 0 {
		s.throwReadonly()
	}
	if s.barrierOpen() && *object&guarded == 0 {
		return
	}
	s.KeepAlive()
	if s.barrier.onWrite != nil {
		s.barrier.onWrite()
	}
	if *object&guarded != 0 {
		s.guards.written(object)
	}
	if s.running && !s.barrierOpen() {
		s.stamp, s.stampMask = 0, stampFlags // no run begins with stamp 0, so its new objects are old for all others
		s.traceIfDue()
	}
}

// beforeWrite precedes a write that may store any values in the object that has this stamp.
func (s *State) beforeWrite(object *stamp) {
	if s.intercepts(*object) {
		s.beforeSharedWrite(object)
	}
}

//go:noinline
func (s *State) beforeSharedWrite(object *stamp) {
	s.passBarrier(object)
	if *object&full != 0 {
		s.admitGrowth(object, func() {})
	}
	if *object&watched != 0 {
		s.regions.retire(*object)
	}
}

// beforeRearrange precedes a write that only moves the values of t.
func (t *Table) beforeRearrange(s *State) {
	if s.intercepts(t.stamp) {
		s.passBarrier(&t.stamp)
	}
}

// beforeStore precedes t[key] = v. It may move the entries of t.
func (t *Table) beforeStore(s *State, key, v Value) {
	if s.intercepts(t.stamp) {
		t.beforeSharedStore(s, key, v)
	}
}

//go:noinline
func (t *Table) beforeSharedStore(s *State, key, v Value) {
	s.passBarrier(&t.stamp)
	if t.stamp&full != 0 {
		if old := t.Get(key); !s.shrinks(old, v) {
			s.admitGrowth(&t.stamp, func() {
				if old.IsNil() { // a new key ends any traversal, so the room of removed entries can go
					t.rehash(s, key)
				}
			})
		}
	}
	if t.stamp&watched != 0 && !v.IsNil() {
		s.watchStore(&t.stamp, unsafe.Pointer(t), key, v)
	}
}

// beforeReplace precedes a write that replaces one reference of an object. from is that object, or a function that has it as an upvalue.
func (s *State) beforeReplace(object *stamp, from unsafe.Pointer, old, v Value) {
	if !s.intercepts(*object) {
		return
	}
	s.passBarrier(object)
	if *object&full != 0 && !s.shrinks(old, v) && v.clean().p != nil {
		s.admitGrowth(object, func() {})
	}
	if *object&watched != 0 {
		s.watchStore(object, from, Nil, v)
	}
}

// SetMetatable is Table.SetMetatable for a table that a script has passed. It raises an error if t is read-only.
func (s *State) SetMetatable(t, meta *Table) {
	v := Nil
	if meta != nil {
		v = meta.value()
	}
	s.beforeReplace(&t.stamp, unsafe.Pointer(t), Nil, v)
	t.meta = meta
}

// Keep is Value.Keep for a handle that may be older than the run.
func (s *State) Keep(handle, other Value) {
	s.beforeWrite(&handle.userdata().stamp)
	handle.Keep(other)
}

// opSetUpvalue assigns to an upvalue that may be older than the run.
//
//go:noinline
func (t *Thread) opSetUpvalue(i uint64) {
	f := t.ci[t.depth].cl
	u, v := f.upvalue(int(operandB(i)/8)), t.stack[t.registerIndex(operandA(i))].clean()
	t.s.beforeReplace(&u.stamp, unsafe.Pointer(f), *u.v, v)
	*u.v = v
}
