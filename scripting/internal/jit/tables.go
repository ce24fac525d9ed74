package jit

// Tables, globals and upvalues. A lookup leaves the address of the value in AX. Adding a key is left to Go.

import "unsafe"

const (
	hasMetatable refusal = "it may call a metamethod"
	notTable     refusal = "it indexes something other than a table or a module array"

	maxInheritance = 3 // tables along __index
)

func tableValue(t *Table) Value { return Value{unsafe.Pointer(t), TagTable} }

// sampleAt returns what a slot of a table or an upvalue will probably hold when the trace gets here.
func (t *trace) sampleAt(p *Value) Value {
	if v, ok := t.stored[p]; ok || p == nil {
		return v
	}
	return *p
}

func (t *trace) guardNoMetatable(table place) {
	t.unary(cmpImm, field(table, tableMeta), 0)
	t.guard(notEqual)
}

// lookup finds a key. A missing one gives the address of nilWord. It returns the sample's slot, or nil.
func (t *trace) lookup(table place, sample *Table, key value) (found *Value, inArray bool) {
	if key.kind == isString {
		t.require((*String)(key.sample.P).Size <= shortString, "a key is a long string")
		found = t.vm.Find(sample, key.sample)
		t.lookupString(table, sample, key, (*Node)(unsafe.Pointer(found)))
		return found, false
	}
	t.require(key.sample.integer(), "a key is neither an integer nor a string")
	n, f := t.inRegister(t.narrow(key)), key.sample.float()
	inArray = f >= 1 && f <= float64(sample.Asize)
	t.op(lea, ax, field(n, -1))
	t.op(load32, cx, field(table, tableAsize))
	t.op(cmp, ax, cx)
	if inArray {
		t.guard(aboveEqual)
		t.arraySlot(table)
	} else { // the array part of a growing table soon has such keys, so it stays the first choice
		outside := t.jump(aboveEqual)
		t.arraySlot(table)
		done := t.jump(always)
		t.land(outside)
		t.lookupNumber(table, n)
		t.land(done)
	}
	return t.vm.Find(sample, key.sample), inArray
}

// arraySlot turns the checked index in AX, counted from 0, into an address.
func (t *trace) arraySlot(table place) {
	t.unary(wide|shiftImm|shl, ax, 4)
	t.op(add, ax, field(table, tableArr))
}

// nodeMask sets AX to the number of nodes less one.
func (t *trace) nodeMask(table place) {
	t.op(load8, cx, field(table, tableLsize))
	t.unary(movImm, ax, 1)
	t.unary(wide|shiftCL|shl, ax, 0)
	t.unary(subImm, ax, 1)
}

// walk follows a collision chain from the node with that index. match emits a jump that is taken if the node in AX has the key.
func (t *trace) walk(table, index place, match func() int) {
	t.encode(imulImm, ax, index, nodeSize)
	t.op(add, ax, field(table, tableNode))
	next := t.here()
	found := match()
	t.op(extend32, cx, field(ax, nodeNext))
	t.encode(imulImm, cx, cx, nodeSize)
	t.op(add, ax, cx)
	t.op(test, cx, cx)
	t.jumpTo(notEqual, next)
	t.op(lea, ax, word(nilWord))
	t.land(found)
}

func (t *trace) lookupNumber(table, n place) {
	t.nodeMask(table)
	t.op(or, ax, t.constant(1))
	t.move(cx, ax)
	t.convert(cvtsi2sd, x0, n)
	t.op(fromXMM, x0, ax)
	t.move(dx, ax)
	t.unary(wide|shiftImm|shr, dx, 32)
	t.op(add, ax, dx)
	t.op(xor, dx, dx)
	t.unary(div32, cx, 0)
	t.walk(table, dx, func() int { // tags read as NaN
		t.op(load, cx, field(ax, nodeKey).tag())
		t.unary(cmpImm, cx, TagInt64)
		t.delegate(equal, "a table has int64 keys")
		t.unary(not, cx, 0)
		t.op(toXMM, x1, cx)
		t.op(ucomisd, x0, x1)
		other, found := t.jump(unordered), t.jump(equal)
		t.land(other)
		return found
	})
}

// lookupString compares addresses. Strings are not interned, so Go has to decide about another string with the same hash.
func (t *trace) lookupString(table place, sample *Table, key value, node *Node) {
	const copied = "a string key has to be hashed or compared"
	if key.constant() && node != nil && node.Key.P == key.sample.P && t.chain == 0 { // tables that are built alike have it in the same node
		t.unary(cmpImm8, field(table, tableLsize), int32(sample.Lsize))
		t.guard(below)
		t.op(load, ax, field(table, tableNode))
		t.op(add, ax, t.constant(uint64(uintptr(unsafe.Pointer(node))-uintptr(sample.Node))))
		t.guardSame(field(ax, nodeKey), key.at)
		return
	}
	t.move(dx, key.at)
	if !key.constant() {
		t.unary(cmpImm8, field(dx, stringHashed), 0)
		t.delegate(equal, copied)
		t.unary(cmpImm, field(dx, stringSize), shortString)
		t.guard(above)
	}
	t.nodeMask(table)
	t.op(and&^wide, ax, field(dx, stringHash))
	t.walk(table, ax, func() int {
		t.op(load, cx, field(ax, nodeKey))
		t.op(cmp, cx, dx)
		found := t.jump(equal)
		t.unary(cmpImm, field(ax, nodeKey).tag(), TagString)
		other := t.jump(notEqual)
		t.op(load32, cx, field(cx, stringHash))
		t.op(cmp&^wide, cx, field(dx, stringHash))
		t.delegate(equal, copied)
		t.land(other)
		return found
	})
}

// constantField returns a field that never changes.
func (t *trace) constantField(table *Table, key value) (value, bool) {
	if key.constant() {
		if v, ok := t.vm.Constant(table, key.sample); ok {
			return t.literal(v), true
		}
	}
	return value{}, false
}

func (t *trace) index(object, key value) value {
	switch {
	case object.kind == isHandle && key.kind == isString:
		return t.narrowIfLikely(t.loadElement(t.numberField(object, key)))
	case object.kind == isHandle:
		return t.loadElement(t.element(object, key))
	}
	t.require(object.kind == isTable, notTable)
	if object.constant() {
		if v, ok := t.constantField((*Table)(object.sample.P), key); ok {
			return v
		}
	}
	pinned := t.pinned
	for range maxInheritance {
		table, sample := t.inRegister(object), (*Table)(object.sample.P)
		v := t.rawGet(table, sample, key)
		if v.kind != isNil {
			return v
		}
		if sample.Meta == nil {
			t.guardNoMetatable(table)
			return v
		}
		t.require(key.constant() && key.kind == isString, hasMetatable)
		meta := t.allocate(isTable)
		t.op(load, meta, field(table, tableMeta))
		t.op(test, meta, meta)
		t.guard(equal)
		if object = t.rawGet(meta, sample.Meta, t.literal(t.vm.Index)); object.kind == isNil {
			return object
		}
		t.require(object.kind == isTable, hasMetatable)
		t.pinned = pinned | 1<<object.at
	}
	panic(hasMetatable)
}

func (t *trace) rawGet(table place, sample *Table, key value) value {
	found, _ := t.lookup(table, sample, key)
	return t.load(field(ax, 0), t.sampleAt(found))
}

func (t *trace) setIndex(object, key, v value) {
	switch {
	case object.kind == isHandle && key.kind == isString:
		v = t.storable(F64, v)
		t.storeElement(t.numberField(object, key), v)
		return
	case object.kind == isHandle:
		v = t.storable(t.view(object).Element, v)
		t.storeElement(t.element(object, key), v)
		return
	}
	t.require(object.kind == isTable, notTable)
	table, sample := t.inRegister(object), (*Table)(object.sample.P)
	found, inArray := t.lookup(table, sample, key)
	if !inArray {
		t.op(lea, cx, word(nilWord))
		t.op(cmp, ax, cx)
		t.delegate(equal, "it adds a key to a table")
	}
	t.require(sample.Stamp&Frozen == 0, "a table is read-only")
	t.writeBarrier(table, tableStamp)
	if sample.Meta == nil {
		t.guardNoMetatable(table)
	} else {
		t.require(t.sampleAt(found).N != TagNil, hasMetatable)
		t.unary(cmpImm, field(ax, valueTag), TagNil)
		t.guard(equal)
	}
	if key.kind == isString { // it may be a metamethod
		t.unary(movImm8, field(table, tableAbsent), 0)
	}
	t.store(field(ax, 0), v.slot, true)
	if found != nil {
		t.stored[found] = v.sample
	}
}

// writeBarrier leaves a run's first write to an older object to Go. It overwrites CX and DX.
func (t *trace) writeBarrier(object place, stampOffset int32) {
	t.op(load, cx, field(object, stampOffset))
	t.move(dx, t.pointer(unsafe.Pointer(t.vm.Stamps)))
	t.op(and, cx, field(dx, 8))
	t.op(cmp, cx, field(dx, 0))
	t.delegate(notEqual, "it changes a table or variable of an earlier call")
}

func (t *trace) method(object, key value) value {
	methods := t.vm.Strings
	switch object.kind {
	case isString:
	case isHandle:
		methods = (*Userdata)(object.sample.P).Methods
		t.require(methods != nil, hasMetatable)
		t.guardSame(field(t.inRegister(object), handleMethods), t.pointer(unsafe.Pointer(methods)))
	default:
		return t.index(object, key)
	}
	t.require(t.Frame.function.Code[t.PC].C&ConstantBit != 0, "the function has too many constants")
	v := t.index(t.literal(tableValue(methods)), key)
	t.require(v.kind != isNil, hasMetatable)
	return v
}

func (t *trace) length(v value) value {
	if v.kind == isHandle {
		return t.viewLength(v, t.arrayElement(v))
	}
	t.require(v.kind == isString || v.kind == isTable, hasMetatable)
	object, r := t.inRegister(v), t.result(isInt, Value{})
	r.bits = 32
	if v.kind == isString {
		r.sample = number(float64((*String)(v.sample.P).Size))
		t.op(load, r.at, field(object, stringSize))
	} else {
		r.sample = number(float64(t.vm.Length((*Table)(v.sample.P))))
		t.border(r.at, object)
	}
	return r
}

// border is the binary search of PUC Lua's #. Element low is present, or 0, and element DX is nil.
func (t *trace) border(low, table place) {
	isNil := func(n place) {
		t.op(lea, ax, field(n, -1))
		t.arraySlot(table)
		t.unary(cmpImm, field(ax, valueTag), TagNil)
	}
	t.op(load32, low, field(table, tableAsize))
	t.op(test, low, low)
	empty := t.jump(equal)
	isNil(low)
	full := t.jump(notEqual)
	t.move(dx, low)
	t.op(xor, low, low)
	next := t.here()
	t.op(lea, cx, address{base: low, index: dx})
	t.unary(wide|shiftImm|shr, cx, 1)
	t.op(cmp, cx, low)
	done := t.jump(equal)
	isNil(cx)
	absent := t.jump(equal) // branches, because consecutive searches take almost the same path
	t.move(low, cx)
	t.jumpTo(always, next)
	t.land(absent)
	t.move(dx, cx)
	t.jumpTo(always, next)
	t.land(empty, full)
	t.op(load, cx, field(table, tableNode))
	t.op(cmp, cx, t.pointer(t.vm.NoNode))
	t.delegate(notEqual, "# searches a table's hash part")
	t.land(done)
}

// closure loads the running function into AX, and returns its sample.
func (t *trace) closure() *Closure {
	if f := t.Frame.closure; f != nil {
		t.move(ax, t.pointer(unsafe.Pointer(f)))
		return f
	}
	if t.Frame == t.Root {
		t.op(load, ax, word(closureWord))
		return t.machine.Closure
	}
	f := t.peek(t.Frame.Base - 1)
	t.move(ax, f.at)
	return (*Closure)(f.sample.P)
}

func (t *trace) global(name value) value {
	sample := t.closure().Env
	if v, ok := t.constantField(sample, name); ok {
		t.guardSame(field(ax, closureEnv), t.pointer(unsafe.Pointer(sample)))
		return v
	}
	env := t.result(isTable, tableValue(sample))
	t.op(load, env.at, field(ax, closureEnv))
	return t.index(env, name)
}

// upvalue loads the address of an upvalue's variable into AX, and returns the sample's.
func (t *trace) upvalue(n int, writes bool) *Value {
	sample := t.closure()
	t.op(load, ax, field(ax, closureUps))
	t.op(load, ax, field(ax, int32(8*n)))
	if writes {
		t.writeBarrier(ax, upvalueStamp)
	}
	t.op(load, ax, field(ax, 0))
	return (*(**Upvalue)(unsafe.Add(sample.Ups, 8*n))).V
}

func (t *trace) getUpvalue(n int) value {
	if f := t.Frame.closure; f != nil {
		if v, ok := t.vm.ConstantUpvalue(f, n); ok {
			return t.literal(v)
		}
	}
	return t.narrowIfLikely(t.load(field(ax, 0), t.sampleAt(t.upvalue(n, false))))
}

func (t *trace) setUpvalue(n int, v value) {
	variable := t.upvalue(n, true)
	t.store(field(ax, 0), v.slot, true)
	t.stored[variable] = v.sample
	if t.Frame == t.Root {
		return
	}
	for n := range t.Root.function.MaxStack { // it may be a variable of the entered function
		if t.captured(n) {
			t.slots[n] = slot{}
		}
		if variable == &t.machine.Stack[n] {
			t.samples[n] = v.sample
		}
	}
}
