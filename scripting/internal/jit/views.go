package jit

// The arrays and buffers of modules.

import "unsafe"

const (
	closedView = "an array or buffer is looked up again after a call"
	newPage    = "a write to a stored value is recorded for undo and the WAL"
)

// An access is an element whose checked address is in AX.
type access struct {
	element Element
	sample  float64
}

// view returns the open view of a handle's sample.
func (t *trace) view(handle value) *View {
	t.require(handle.kind == isHandle, notTable)
	u := (*Userdata)(handle.sample.P)
	t.vm.Open(u)
	t.require(u.View.Len > 0, "it uses a value's field, an i64 array or other userdata")
	return &u.View
}

// guardView guards that a handle is a buffer, or an array of its sample's type.
func (t *trace) guardView(handle value, buffer bool) *View {
	v := t.view(handle)
	t.require(buffer == (v.Element == Bytes), notTable)
	t.unary(cmpImm8, field(handle.at, viewElement), int32(v.Element))
	t.guard(notEqual)
	return v
}

// checkBounds checks that count elements exist from the index in AX on, or may be written.
func (t *trace) checkBounds(handle place, count int, write bool) {
	limit, reason := viewLen, closedView
	t.move(cx, ax)
	if write {
		limit, reason = viewWritable, newPage
		t.op(sub, cx, field(handle, viewFirst))
	}
	t.op(cmp, cx, field(handle, limit))
	e := t.delegate(aboveEqual, reason)
	if count > 1 {
		t.unary(addImm, cx, int32(count))
		t.op(cmp, cx, field(handle, limit))
		e.jumps = append(e.jumps, t.jump(above))
	}
}

// element locates array[key].
func (t *trace) element(array, key value, write bool) access {
	v := t.guardView(array, false)
	t.op(lea, ax, field(t.inRegister(t.narrow(key)), -1))
	t.checkBounds(array.at, 1, write)
	t.op(imul, ax, field(array.at, viewStride))
	t.op(add, ax, field(array.at, viewBase))
	nearest := min(max(int(key.sample.float()), 1), v.Len)
	return access{v.Element, v.Element.Load(unsafe.Add(v.Base, (nearest-1)*v.Stride))}
}

// scalar locates a number at an offset of a buffer.
func (t *trace) scalar(e Element, buffer, offset value, write bool) access {
	v, a := t.guardView(buffer, true), access{element: e}
	t.move(ax, t.narrow(offset).at)
	t.checkBounds(buffer.at, e.Size(), write)
	t.op(add, ax, field(buffer.at, viewBase))
	if at := int(offset.sample.float()); at >= 0 && at+e.Size() <= v.Len {
		a.sample = e.Load(unsafe.Add(v.Base, at))
	}
	return a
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
	t.require(v.kind.number() && e.Holds(v.sample.float()), "a value does not fit its element")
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
