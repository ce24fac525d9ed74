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

	host   Structure
	base   unsafe.Pointer
	size   int
	openAt uint64 // base and size are valid while State.closings has this value, which is never 0 in a run
}

// Close makes all names unknown, and lets go of the bytes.
func (f *Fields) Close() { f.Offsets, f.base, f.openAt = nil, nil, 0 }

func (s *State) openFields(f *Fields, bytes []byte) {
	f.base, f.size, f.openAt = unsafe.Pointer(unsafe.SliceData(bytes)), len(bytes), s.closings
}

// fieldOffset returns the offset of the field that a constant names, and opens the fields.
func (s *State) fieldOffset(f *Fields, name *String) (offset int, ok bool) {
	if f.Offsets == nil {
		return 0, false
	}
	v := f.Offsets.findConstant(name)
	if v.n == tagNil {
		return 0, false
	}
	if f.openAt != s.closings {
		bytes, ok := f.host.PeekFields()
		if !ok {
			return 0, false
		}
		s.openFields(f, bytes)
	}
	return int(v.Number()), true
}

// getField is structure.name.
func (s *State) getField(f *Fields, name *String) (Value, bool) {
	offset, ok := s.fieldOffset(f, name)
	if !ok || offset+fieldSize > f.size {
		return Int(0), ok
	}
	return Number(*(*float64)(unsafe.Add(f.base, offset))), true
}

// setField is structure.name = x.
func (s *State) setField(f *Fields, name *String, x Value) bool {
	offset, ok := s.fieldOffset(f, name)
	if !ok || !x.IsNumber() || offset+fieldSize > f.size {
		return false
	}
	bytes := f.host.PokeField(offset)
	if bytes == nil {
		return false
	}
	binary.LittleEndian.PutUint64(bytes[offset:], math.Float64bits(x.Number()))
	if unsafe.Pointer(&bytes[0]) != f.base { // the buffers may have moved with the fields
		s.closeViews()
		s.openFields(f, bytes)
	}
	return true
}
