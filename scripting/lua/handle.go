package lua

// Handles: userdata that stand for objects of the host.

import "unsafe"

// Record is a host object whose fields are accessed without a call frame, which would cost more than the access.
type Record interface {
	// Field returns what __index would for a string. It must not raise an error: if it declines, __index runs.
	Field(name Value) (Value, bool)
	// SetField is the same for __newindex.
	SetField(name, v Value) bool
}

// NewHandle returns a userdata for host, charged to the byte budget. v:name() finds a function in methods without
// asking meta, whose __index should give the same. Both tables must be protected.
func (s *State) NewHandle(host any, meta, methods *Table) Value {
	s.charge(int64(unsafe.Sizeof(userdata{})))
	s.ids++
	u := &userdata{header: header{kind: tagUserdata}, id: s.ids, meta: meta, env: s.globals, methods: methods, host: host}
	u.record, _ = host.(Record)
	return Value{unsafe.Pointer(u), tagUserdata}
}

// Host returns the object that was given to NewHandle, or nil if v is no handle.
func (v Value) Host() any {
	if v.n != tagUserdata {
		return nil
	}
	return v.userdata().host
}
