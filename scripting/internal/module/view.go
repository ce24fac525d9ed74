package module

// Direct access to buffers and arrays, for the interpreter and for compiled loops: see scripting/lua/view.go.

import (
	"unsafe"

	"github.com/evald/evald/scripting/internal/array"
	"github.com/evald/evald/scripting/internal/jit"
)

// writable returns the bytes that need no Poke, in a buffer of that size. For a stored value they are the page in which Poke has just
// changed the byte at offset written, because the engine has recorded all of that page for undo and the WAL.
func (b *bufferHandle) writable(written, size int) (from, to int) {
	switch {
	case b.value == nil && !b.constant:
		return 0, size
	case written < 0 || written >= size:
		return 0, 0
	}
	from = written &^ (modulePage - 1)
	return from, min(from+modulePage, size)
}

// View describes the buffer's bytes. written is the offset of the last Poke, or -1.
func (b *bufferHandle) View(v *jit.View, written int) {
	bytes := b.Peek()
	from, to := b.writable(written, len(bytes))
	v.Element, v.Base, v.Len, v.Stride, v.First, v.Writable = jit.Bytes, nil, len(bytes), 1, from, to-from
	if len(bytes) > 0 {
		v.Base = unsafe.Pointer(&bytes[0])
	}
}

// View describes the array's elements, if all of them still exist. written is the index from 0 of the last SetElement, or -1.
func (a *arrayHandle) View(v *jit.View, written int) {
	*v = jit.View{}
	v.Element = [...]jit.Element{array.U8: jit.U8, array.U16: jit.U16, array.U32: jit.U32, array.I32: jit.I32,
		array.F32: jit.F32, array.F64: jit.F64}[a.Type]
	bytes := a.buffer.Peek()
	if a.Type == array.I64 || a.Len == 0 || a.offset+a.Span() > len(bytes) {
		return
	}
	v.Base, v.Len, v.Stride = unsafe.Pointer(&bytes[a.offset]), a.Len, a.Stride
	if written >= 0 {
		written = a.offset + written*a.Stride
	}
	switch from, to := a.buffer.writable(written, len(bytes)); {
	case to-from == len(bytes):
		v.Writable = a.Len
	case to >= a.offset+a.Type.Size(): // the elements that lie wholly inside; sizes fit 32 bits, whose division is faster
		v.First = int(uint32(max(from-a.offset, 0)+a.Stride-1) / uint32(a.Stride))
		v.Writable = max(min(int(uint32(to-a.offset-a.Type.Size())/uint32(a.Stride))+1, a.Len)-v.First, 0)
	}
}
