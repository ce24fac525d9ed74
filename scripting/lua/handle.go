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

// MutableRecord is Record for __newindex too. SetField calls CloseViews before it changes anything.
type MutableRecord interface {
	SetField(name, v Value) bool
}

// Affords reports whether a Record can create an int64, or a string of n bytes, without an error or a yield.
func (s *State) Affords(n int) bool { return n <= pieceSize && stringSize(n) <= s.bytes }

// Parts are the handles that the intrinsics value:buffer(n) and value:map(n) return, by n. The others are nil.
type Parts struct{ Buffers, Maps []Value }

// SetParts gives a handle its parts.
func (v Value) SetParts(p *Parts) { v.userdata().parts = p }

// SetOffsets says where the fields that are doubles lie in the view of a handle. It maps names to offsets, and neither changes nor can
// scripts reach it. The view must be closed.
func (v Value) SetOffsets(offsets *Table) { v.userdata().offsets = offsets }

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
	v := s.initHandle(new(userdata))
	u := v.userdata()
	u.meta, u.methods, u.host = meta, methods, host
	u.record, _ = host.(Record)
	u.mutable, _ = host.(MutableRecord)
	if storage, ok := host.(Storage); ok {
		v.Bind(storage, meta, methods)
	}
	return v
}

func (s *State) initHandle(u *userdata) Value {
	s.ids++
	u.kind, u.id, u.stamp, u.env = tagUserdata, s.ids, s.stamp, s.globals
	return Value{unsafe.Pointer(u), tagUserdata}
}

// Bind completes a handle of TakeHandle, as NewHandle would for a host that is no Record.
func (v Value) Bind(host Storage, meta, methods *Table) {
	u := v.userdata()
	u.meta, u.methods, u.host, u.storage, u.view.Element = meta, methods, host, host, host.Element()
}

// Host returns the object that was given to NewHandle, or nil if v is no handle.
func (v Value) Host() any {
	if v.n != tagUserdata {
		return nil
	}
	return v.userdata().host
}

// fieldOffset returns the offset of the number field that a constant names, or -1.
func (u *userdata) fieldOffset(name Value) int {
	if u.offsets != nil {
		if v := u.offsets.findConstant(name.string()); v.n != tagNil {
			return int(v.Number())
		}
	}
	return -1
}

// getHandle is getSlow for a userdata. base and k are the registers and constants of the running function.
//
//go:noinline
func (t *Thread) getHandle(i uint64, base, k unsafe.Pointer) {
	handle, r, ok := *at(base, operandB(i)), Nil, false
	if u := handle.userdata(); uint8(i) == fastGetField {
		name := *at(k, operandC(i))
		if offset := u.fieldOffset(name); offset >= 0 {
			r, ok = t.s.load(u, jit.F64, offset)
		}
		if !ok && u.record != nil {
			r, ok = u.record.Field(name)
		}
	} else {
		r, ok = t.s.element(handle, *at(base, operandC(i)))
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
	handle, from, ok := *at(base, operandA(i)), base, false
	if uint8(i) == fastSetFieldK || uint8(i) == fastSetIndexK {
		from = k
	}
	if u, x := handle.userdata(), at(from, operandC(i)).clean(); uint8(i) == fastSetField || uint8(i) == fastSetFieldK {
		name := *at(k, operandB(i))
		offset := u.fieldOffset(name)
		ok = offset >= 0 && t.s.store(u, jit.F64, offset, x) || u.mutable != nil && u.mutable.SetField(name, x)
	} else {
		ok = t.s.setElement(handle, *at(base, operandB(i)), x)
	}
	if !ok {
		t.slow()
	}
}
