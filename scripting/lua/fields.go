package lua

// Fields of a handle that are numbers in the host's bytes. The interpreter reads them in place. Like a view (view.go), the place is looked
// up at the first use, and again after the host has run.

import (
	"encoding/binary"
	"math"
	"unsafe"
)

const fieldSize = 8

// Structure is a host object whose fields are little-endian doubles. Its methods must not raise an error: if they decline, __index or
// __newindex runs.
type Structure interface {
	// Fields returns the object's own Fields, which are always the same.
	Fields() *Fields
	// PeekFields returns the bytes for reading. A field beyond them is 0.
	PeekFields() (bytes []byte, ok bool)
	// PokeField returns all bytes, in which the caller at once changes the field at that offset; or nil.
	PokeField(offset int) []byte
}

// Fields is the VM's state of a Structure. The host sets Offsets inside a native, before Lua uses the handle.
type Fields struct {
	Offsets *Table // maps names to offsets; scripts must not reach it

	base   unsafe.Pointer
	size   int
	openAt uint64 // base and size are valid while State.closings has this value, which is never 0 in a run
}

func (s *State) openFields(f *Fields, bytes []byte) {
	f.base, f.size, f.openAt = unsafe.Pointer(unsafe.SliceData(bytes)), len(bytes), s.closings
}

// fieldOffset returns the offset of the field that a constant names, and opens the fields.
func (s *State) fieldOffset(u *userdata, name *String) (offset int, ok bool) {
	f := u.fields
	if f.Offsets == nil {
		return 0, false
	}
	v := f.Offsets.findConstant(name)
	if v.n == tagNil {
		return 0, false
	}
	if f.openAt != s.closings {
		bytes, ok := u.structure.PeekFields()
		if !ok {
			return 0, false
		}
		s.openFields(f, bytes)
	}
	return int(v.Number()), true
}

// getField is structure.name.
func (s *State) getField(u *userdata, name *String) (Value, bool) {
	offset, ok := s.fieldOffset(u, name)
	if !ok || offset+fieldSize > u.fields.size {
		return Int(0), ok
	}
	return Number(*(*float64)(unsafe.Add(u.fields.base, offset))), true
}

// setField is structure.name = x.
func (s *State) setField(u *userdata, name *String, x Value) bool {
	offset, ok := s.fieldOffset(u, name)
	if !ok || !x.IsNumber() || offset+fieldSize > u.fields.size {
		return false
	}
	bytes := u.structure.PokeField(offset)
	if bytes == nil {
		return false
	}
	binary.LittleEndian.PutUint64(bytes[offset:], math.Float64bits(x.Number()))
	if unsafe.Pointer(&bytes[0]) != u.fields.base { // the buffers may have moved with the fields
		s.closeViews()
		s.openFields(u.fields, bytes)
	}
	return true
}
