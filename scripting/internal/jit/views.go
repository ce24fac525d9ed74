package jit

// The arrays, buffers and fields of modules.

import (
	"unsafe"

	"github.com/evald/evald/internal/journal"
)

// An access is an element whose checked address is in AX.
type access struct {
	element Element
	sample  float64
	handle  value
	start   int // the position from which the address is computed
}

// view returns the open view of a handle's sample.
func (t *trace) view(handle value) *View {
	t.require(handle.kind == isHandle, notTable)
	u := (*Userdata)(handle.sample.P)
	t.vm.Open(u)
	t.require(u.View.Len > 0, "it uses an empty buffer, an i64 array or other userdata")
	return &u.View
}

// arrayElement returns the type of an array's sample.
func (t *trace) arrayElement(array value) Element {
	e := t.view(array).Element
	t.require(e < Bytes, notTable)
	return e
}

// guardView guards that a handle has such elements, and returns it in a register.
func (t *trace) guardView(handle value, e Element) value {
	t.require(t.view(handle).Element == e, notTable)
	handle.at = t.inRegister(handle)
	t.unary(cmpImm8, field(handle.at, viewElement), int32(e))
	t.guard(notEqual)
	return handle
}

// viewLength returns the number of a handle's elements. It leaves 0 to Go.
func (t *trace) viewLength(handle value, e Element) value {
	handle = t.guardView(handle, e)
	r := t.result(isInt, number(float64(t.view(handle).Len)))
	r.bits = 32
	start := t.here()
	t.op(load, r.at, field(handle.at, viewLen))
	t.op(test, r.at, r.at)
	t.retry(equal, Reads, handle, start)
	return r
}

// locate checks that count elements exist from an index on, which counts from first. It leaves the index from 0 in AX.
func (t *trace) locate(e Element, handle, index value, first int32, count int) access {
	from := t.narrow(index).at
	a := access{element: e, handle: handle, start: t.here()}
	if t.move(ax, from); first != 0 {
		t.unary(subImm, ax, first)
	}
	t.op(cmp, ax, field(handle.at, viewLen))
	exit := t.retry(aboveEqual, Reads, handle, a.start)
	if count > 1 {
		t.op(lea, cx, field(ax, int32(count)))
		t.op(cmp, cx, field(handle.at, viewLen))
		exit.jumps = append(exit.jumps, t.jump(above))
	}
	return a
}

// element locates array[key].
func (t *trace) element(array, key value) access {
	array = t.guardView(array, t.arrayElement(array))
	v := t.view(array)
	a := t.locate(v.Element, array, key, 1, 1)
	t.op(imul, ax, field(array.at, viewStride))
	t.op(add, ax, field(array.at, viewBase))
	nearest := min(max(int(key.sample.float()), 1), v.Len)
	a.sample = v.Element.Load(unsafe.Add(v.Base, (nearest-1)*v.Stride))
	return a
}

// scalar locates a number at an offset of a buffer.
func (t *trace) scalar(e Element, buffer, offset value) access {
	return t.atOffset(e, t.guardView(buffer, Bytes), offset)
}

// numberField locates value.name.
func (t *trace) numberField(handle, name value) access {
	const noNumber refusal = "it uses a field that is no number"
	offsets := (*Userdata)(handle.sample.P).Offsets
	t.require(offsets != nil && name.constant(), noNumber)
	offset := t.sampleAt(t.vm.Find(offsets, name.sample))
	t.require(offset.N != TagNil, noNumber)
	handle.at = t.inRegister(handle)
	t.guardSame(field(handle.at, handleOffsets), t.pointer(unsafe.Pointer(offsets)))
	return t.atOffset(F64, handle, t.literal(offset))
}

func (t *trace) atOffset(e Element, handle, offset value) access {
	v, a := t.view(handle), t.locate(e, handle, offset, 0, e.Size())
	t.op(add, ax, field(handle.at, viewBase))
	if at := int(offset.sample.float()); at >= 0 && at+e.Size() <= v.Len {
		a.sample = e.Load(unsafe.Add(v.Base, at))
	}
	return a
}

// part returns the handle that a value has in one of its lists of Parts.
func (t *trace) part(handle value, list int, id value) value {
	t.require(handle.kind == isHandle && (*Userdata)(handle.sample.P).Parts != nil, inGo)
	samples, i := (*Userdata)(handle.sample.P).Parts[list], id.sample.float()
	t.require(i >= 0 && i < float64(len(samples)) && samples[int(i)].N == TagUserdata, inGo)
	from, n, r := t.inRegister(handle), t.narrow(id), t.result(isHandle, samples[int(i)])
	header := int32(list) * int32(unsafe.Sizeof(samples)) // the address and then the length
	t.op(load, dx, field(from, handleParts))
	t.op(test, dx, dx)
	e := t.delegate(equal, string(inGo))
	t.move(ax, n.at)
	t.op(cmp, ax, field(dx, header+8))
	e.jumps = append(e.jumps, t.jump(aboveEqual))
	t.unary(wide|shiftImm|shl, ax, 4)
	t.op(add, ax, field(dx, header))
	t.unary(cmpImm, field(ax, valueTag), TagUserdata)
	e.jumps = append(e.jumps, t.jump(notEqual))
	t.op(load, r.at, field(ax, 0))
	return r
}

// prepareWrite checks that an element may be changed, and adds it to the journal if its view needs that. It preserves AX.
func (t *trace) prepareWrite(a access) {
	const words = int32(unsafe.Offsetof(journal.Journal{}.Words))
	t.unary(cmpImm8, field(a.handle.at, viewAccess), int32(Writable))
	t.retry(below, Writes, a.handle, a.start)
	done := t.jump(equal)
	t.move(dx, t.pointer(unsafe.Pointer(t.vm.Journal)))
	t.op(load, cx, field(dx, 0))
	t.unary(cmpImm, cx, journal.Capacity)
	t.delegate(aboveEqual, "")
	t.unary(addImm, field(dx, 0), 1)
	t.unary(wide|shiftImm|shl, cx, 4)
	t.op(add, dx, cx)
	t.op(store, ax, field(dx, words))
	t.unary(movImm8, field(dx, words+journal.SizeShift/8), int32(a.element.Size()))
	t.op([...]opcode{1: load8, 2: load16, 4: load32, 8: load}[a.element.Size()], cx, field(ax, 0))
	t.op(store, cx, field(dx, words+int32(unsafe.Offsetof(journal.Word{}.Old))))
	t.land(done)
}

// integerLoad returns the instruction that extends an integer element to 64 bits.
func integerLoad(e Element) opcode {
	return [...]opcode{U8: load8, U16: load16, U32: load32, I32: extend32}[e]
}

func (t *trace) loadElement(a access) value {
	if a.element < F32 {
		r := t.result(isInt, number(a.sample))
		r.bits = uint8(8 * a.element.Size())
		t.op(integerLoad(a.element), r.at, field(ax, 0))
		return r
	}
	t.require(a.sample == a.sample, "an element is NaN")
	r := t.result(isFloat, number(a.sample))
	if a.element == F32 {
		t.convert(cvtss2sd, r.at, field(ax, 0))
	} else {
		t.op(loadsd, r.at, field(ax, 0))
	}
	t.guardNotNaN(r.at) // the bits of a NaN could pass for a tag
	return r
}

// storable converts a number for storeElement, and guards that it fits.
func (t *trace) storable(e Element, v value) value {
	t.require(v.kind.number() && e < Bytes && e.Holds(v.sample.float()), "a value does not fit its element")
	if e >= F32 {
		return t.widen(v)
	}
	v = t.narrow(v)
	t.move(cx, v.at)
	t.op(integerLoad(e), cx, cx)
	t.op(cmp, cx, v.at)
	t.guard(notEqual)
	return v
}

func (t *trace) storeElement(a access, v value) {
	t.prepareWrite(a)
	switch a.element {
	case F64:
		t.move(x0, v.at)
		t.op(storesd, x0, field(ax, 0))
	case F32:
		t.convert(cvtsd2ss, x0, v.at)
		t.op(storess, x0, field(ax, 0))
	default:
		t.move(cx, v.at)
		t.op([...]opcode{U8: store8, U16: store16, U32: store32, I32: store32}[a.element], cx, field(ax, 0))
	}
}
