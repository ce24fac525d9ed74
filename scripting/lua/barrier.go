package lua

// The write barrier. A value can outlive its run only if the run stores it in an older object, or the host keeps it. The barrier notices
// the former when it happens, whatever the host has predicted about the code.
//
// Every object that can change has a stamp: tables, upvalues, coroutines, natives and handles. It names the run that has created the
// object. A write compares it with the running code's stamp, in the interpreter, in the library and in compiled loops. If they differ,
// beforeWrite ends the reuse of the run's memory and tells the host. The barrier is then open for the rest of the run: it compares only
// the flags, so a loop over a library's tables runs at full speed.
//
// setfenv needs no barrier, because the end of the run undoes it. Neither do the bytes behind a handle, which hold no Lua values.

import "github.com/evald/evald/scripting/internal/jit"

// A stamp is a run's number above two flags, which only tables have. No run's stamp has a flag, so one comparison covers both.
// Stamps have 64 bits so that they never repeat.
type stamp uint64

const (
	frozen     stamp = jit.Frozen // a write fails
	guarded    stamp = 2          // a Guard watches for the first write
	stampFlags       = frozen | guarded
	stampStep        = stampFlags + 1
)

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

// beforeWrite precedes every write to the object that has this stamp. It raises an error if that is a read-only table.
func (s *State) beforeWrite(object *stamp) {
	if *object&s.stampMask != s.stamp {
		s.beforeSharedWrite(object)
	}
}

//go:noinline
func (s *State) beforeSharedWrite(object *stamp) {
	if *object&frozen != 0 {
		s.throwReadonly()
	}
	s.KeepAlive()
	if s.barrier.onWrite != nil {
		s.barrier.onWrite()
	}
	if *object&guarded != 0 {
		*object &^= guarded
		s.guards.written()
	}
	if s.running {
		s.stamp, s.stampMask = 0, stampFlags // no run begins with stamp 0, so its new objects are old for all others
	}
}

// SetMetatable is Table.SetMetatable for a table that a script has passed. It raises an error if t is read-only.
func (s *State) SetMetatable(t, meta *Table) {
	s.beforeWrite(&t.stamp)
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
	u := t.ci[t.depth].cl.upvalue(int(operandB(i) / 8))
	t.s.beforeWrite(&u.stamp)
	*u.v = t.stack[t.registerIndex(operandA(i))].clean()
}
