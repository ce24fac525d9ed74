package module

// Direct access to fields, buffers and arrays, for the interpreter and for machine code. These methods implement lua.Storage.
//
// The natives of the classes that are marked with lua.KeepsViews must close the views before they change a value or move any bytes.
// API.mutable does that.

import (
	"unsafe"

	"github.com/evald/evald/internal/journal"
	"github.com/evald/evald/scripting/internal/array"
	"github.com/evald/evald/scripting/internal/jit"
)

// current reports whether live would return the value as it is.
func (h *valueHandle) current() bool {
	return h.frame == h.vm.run.Frames.Top && h.frame != nil && h.stamp == h.vm.stamp() && h.m.Exists()
}

func describe(v *jit.View, b []byte, access jit.Access) {
	if len(b) == 0 {
		return
	}
	v.Base, v.Len, v.Stride, v.Access = unsafe.Pointer(unsafe.SliceData(b)), len(b), 1, access
	v.Buffer = uintptr(v.Base)
}

func (h *valueHandle) viewBuffer(v *jit.View, id uint32) {
	if !h.current() {
		return
	}
	switch allowed, journaled := h.m.Writes(); {
	case !allowed || !h.writable:
		describe(v, h.m.Buffer(id), jit.ReadOnly)
	case journaled:
		describe(v, h.m.Buffer(id), jit.Journaled)
		v.ID = id
	default:
		describe(v, h.m.Buffer(id), jit.Writable)
	}
}

func (h *valueHandle) record(id uint32, writes []journal.Word) {
	h.frame.unsettled += h.m.Record(id, writes) * modulePage
}

// Element implements lua.Storage. A value's own view is buffer 0.
func (*valueHandle) Element() jit.Element { return jit.Fields }

// View implements lua.Storage.
func (h *valueHandle) View(v *jit.View) { h.viewBuffer(v, 0) }

// AllowWrites implements lua.Storage.
func (h *valueHandle) AllowWrites() bool {
	if h.writable {
		h.wroteQuickly()
		h.m.BeginWrites()
	}
	return h.writable
}

// Record implements lua.Storage.
func (h *valueHandle) Record(writes []journal.Word) { h.record(0, writes) }

// CheckLimits implements lua.Storage.
func (h *valueHandle) CheckLimits() {
	h.frame.unsettled++
	h.vm.settle(h.frame)
}

// Element implements lua.Storage.
func (*bufferHandle) Element() jit.Element { return jit.Bytes }

// View implements lua.Storage.
func (b *bufferHandle) View(v *jit.View) {
	switch {
	case b.value != nil:
		b.value.viewBuffer(v, b.id)
	case b.constant:
		describe(v, b.bytes, jit.ReadOnly)
	default:
		describe(v, b.bytes, jit.Writable)
	}
}

// AllowWrites implements lua.Storage.
func (b *bufferHandle) AllowWrites() bool { return b.value != nil && b.value.AllowWrites() }

// Record implements lua.Storage.
func (b *bufferHandle) Record(writes []journal.Word) { b.value.record(b.id, writes) }

// CheckLimits implements lua.Storage.
func (b *bufferHandle) CheckLimits() { b.value.CheckLimits() }

// Element implements lua.Storage. An array of i64 has no view.
func (a *arrayHandle) Element() jit.Element {
	return [...]jit.Element{array.U8: jit.U8, array.U16: jit.U16, array.U32: jit.U32, array.I32: jit.I32, array.F32: jit.F32,
		array.F64: jit.F64, array.I64: jit.U8}[a.Type]
}

// View implements lua.Storage. All elements must still exist.
func (a *arrayHandle) View(v *jit.View) {
	if a.buffer.View(v); a.Type == array.I64 || a.Len == 0 || a.offset+a.Span() > v.Len {
		v.Base, v.Len, v.Access = nil, 0, jit.ReadOnly
		return
	}
	v.Base, v.Len, v.Stride = unsafe.Add(v.Base, a.offset), a.Len, a.Stride
}

// AllowWrites implements lua.Storage.
func (a *arrayHandle) AllowWrites() bool { return a.buffer.AllowWrites() }

// Record implements lua.Storage.
func (a *arrayHandle) Record(writes []journal.Word) { a.buffer.Record(writes) }

// CheckLimits implements lua.Storage.
func (a *arrayHandle) CheckLimits() { a.buffer.CheckLimits() }
