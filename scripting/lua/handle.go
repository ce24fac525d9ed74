package lua

// Handles: userdata that stand for objects of the host.

import (
	"unsafe"

	"github.com/evald/evald/scripting/internal/jit"
)

// Record is a host object whose fields are accessed without a call frame, which would cost more than the access.
type Record interface {
	// Field returns what __index would for a string. It must not raise an error: if it declines, __index runs.
	Field(name Value) (Value, bool)
}

// MutableRecord is Record for __newindex too. SetField may move the bytes of any handle.
type MutableRecord interface {
	SetField(name, v Value) bool
}

// Affords reports whether a Record can create an int64, or a string of n bytes, without an error or a yield.
func (s *State) Affords(n int) bool { return n <= pieceSize && stringSize(n) <= s.bytes }

// Sequence is Record for whole numbers as keys, and for __newindex too.
type Sequence interface {
	Element(i int) (Value, bool)
	SetElement(i int, v Value) bool
}

// Memory is a host object with bytes, which the functions of MarkAccessor reach without a call frame. Its methods must not raise
// an error: if they return nil, the function itself runs.
type Memory interface {
	// Peek returns all bytes for reading.
	Peek() []byte
	// Poke returns n bytes for the caller to change at once.
	Poke(at, n int) []byte
}

// handleSize is about what a handle takes, with its host.
const handleSize = int64(unsafe.Sizeof(userdata{})) + 64

// Keep makes the handle v hold another value, which then counts for the byte budget as long as v can be reached.
// It has no write barrier: the caller must have just created v. Otherwise use State.Keep.
func (v Value) Keep(other Value) { v.userdata().kept = other.clean().p }

// Allocate returns n zero values, and lets the host run meanwhile if they are many. The caller charges for them.
func Allocate[T any](c *Call, n int) []T { return allot[T](c.s, n) }

// NewHandle returns a userdata for host, charged to the byte budget. v:name() finds a function in methods without
// asking meta, whose __index should give the same. Both tables must be protected.
func (s *State) NewHandle(host any, meta, methods *Table) Value {
	s.charge(handleSize)
	s.ids++
	u := &userdata{header: header{kind: tagUserdata}, id: s.ids, stamp: s.stamp, meta: meta, env: s.globals, methods: methods, host: host}
	u.record, _ = host.(Record)
	u.mutable, _ = host.(MutableRecord)
	if structure, ok := host.(Structure); ok {
		u.fields = structure.Fields()
		u.fields.host = structure
	}
	u.memory, _ = host.(Memory)
	u.sequence, _ = host.(Sequence)
	if u.viewer, _ = host.(viewer); u.viewer != nil {
		u.viewer.View(&u.view, -1)
		u.view = jit.View{Element: u.view.Element}
	}
	return Value{unsafe.Pointer(u), tagUserdata}
}

// Host returns the object that was given to NewHandle, or nil if v is no handle.
func (v Value) Host() any {
	if v.n != tagUserdata {
		return nil
	}
	return v.userdata().host
}

// getHandle is getSlow for a userdata. base and k are the registers and constants of the running function.
//
//go:noinline
func (t *Thread) getHandle(i uint64, base, k unsafe.Pointer) {
	u, r, ok := at(base, operandB(i)).userdata(), Nil, false
	if uint8(i) == fastGetField {
		if u.fields != nil {
			r, ok = t.s.getField(u.fields, at(k, operandC(i)).string())
		}
		if !ok && u.record != nil {
			r, ok = u.record.Field(*at(k, operandC(i)))
		}
	} else if f := at(base, operandC(i)).Number(); u.sequence != nil && float64(int(f)) == f { // other types read as NaN
		r, ok = t.s.element(u, int(f))
	}
	if !ok {
		t.slow()
		return
	}
	*at(base, operandA(i)) = r
}

// setHandle is setSlow for a userdata.
//
//go:noinline
func (t *Thread) setHandle(i uint64, base, k unsafe.Pointer) {
	u, from, ok := at(base, operandA(i)).userdata(), base, false
	if uint8(i) == fastSetFieldK || uint8(i) == fastSetIndexK {
		from = k
	}
	if x := at(from, operandC(i)).clean(); uint8(i) == fastSetField || uint8(i) == fastSetFieldK {
		ok = u.fields != nil && t.s.setField(u.fields, at(k, operandB(i)).string(), x)
		if !ok && u.mutable != nil && u.mutable.SetField(*at(k, operandB(i)), x) {
			t.s.closeViews()
			return
		}
	} else if f := at(base, operandB(i)).Number(); u.sequence != nil && float64(int(f)) == f {
		ok = t.s.setElement(u, int(f), x)
	}
	if !ok {
		t.slow()
	}
}
