package jit

// Inlined calls. The callee's registers are where the interpreter would put them, but its entry on the call stack is made only at an exit.

const maxTailCalls = 4

// NativeSlots is the room above its arguments that the VM makes for a native.
const NativeSlots = 20

// chargeCall counts the step of a call, after its last guard. If that would end the slice, Go makes the call.
func (t *trace) chargeCall() {
	t.unary(subImm, stepsReg, 1)
	t.delegate(lessEqual, "").refund = 1
}

// listLength returns the length of a list that starts at a slot. The operand b is the length plus one, or 0 for an open list.
func (t *trace) listLength(first, b int) (n int, known bool) {
	if b > 0 {
		return b - 1, true
	}
	return t.Top - first, t.Top > 0 && t.Top >= first
}

// count is listLength for a length that must be known.
func (t *trace) count(first, b int) int {
	n, known := t.listLength(first, b)
	t.require(known, "the number of values varies")
	return n
}

func (t *trace) call(i Instruction) int {
	a := t.Frame.Base + i.A
	f, n := t.get(a), t.count(a+1, i.B)
	if f.kind == isNative {
		t.callNative(f, a, n, i.C)
		return t.PC + 1
	}
	t.require(f.kind == isClosure, hasMetatable)
	proto := (*Closure)(f.sample.P).P
	callee := Frame{Caller: t.Frame, Depth: t.Frame.Depth + 1, Base: a + 1, CallPC: t.PC, Results: i.C - 1}
	if i.Op == TailCall {
		t.require(t.Frame.Depth > 0 || t.whole(), returns)
		t.require(t.Frame.Depth > 0 || t.Frame.function.Inlinable && f.constant(),
			"it has ... or creates closures, or the function of its tail call is a variable")
		callee = *t.Frame
		callee.TailCalls++
		t.know(a, n+1)
		f = t.get(a)
	}
	callee.function, callee.closure = t.vm.Function(proto), nil
	t.guardCallee(&callee)
	if f.constant() {
		callee.closure = (*Closure)(f.sample.P)
	} else {
		t.guardSame(field(f.at, closureProto), t.pointer(proto))
	}
	t.chargeCall()
	switch {
	case i.Op == TailCall && callee.Depth == 0:
		t.store(onStack(-1), f.slot, false)
		t.copySlots(0, a+1, n)
	case i.Op == TailCall:
		t.copySlots(callee.Base-1, a, n+1)
	}
	if t.frames[callee] == nil {
		t.frames[callee] = &callee
		t.analyze(callee.function)
	}
	t.Frame, t.Top = t.frames[callee], 0
	for ; n < callee.function.Params; n++ {
		t.set(callee.Base+n, t.literal(Value{}))
	}
	return 0
}

// guardCallee checks that a call can be inlined, and guards that both stacks have room for it.
func (t *trace) guardCallee(callee *Frame) {
	f := callee.function
	t.require(f != nil && f.Inlinable, "it calls a function that has ..., creates closures or may not be compiled")
	for outer := t.Frame; outer != nil; outer = outer.Caller {
		t.require(outer.function != f, "it calls a function recursively")
	}
	end := callee.Base + f.MaxStack
	t.require(callee.Depth <= MaxDepth && callee.TailCalls <= maxTailCalls && end < maxSlots, "its calls are nested too deeply")
	t.guardRoom(room{end, callee.Depth})
}

// room is what a call needs of the two stacks, counted from the entered function.
type room struct{ slots, calls int }

// guardRoom leaves a call to Go if a stack would have to grow for it.
func (t *trace) guardRoom(need room) {
	if need.slots > t.room.slots {
		t.move(cx, t.constant(uint64(need.slots)))
		t.op(cmp, cx, word(stackRoomWord))
		t.delegate(greater, "")
	}
	if need.calls > t.room.calls {
		t.unary(cmpImm, word(callRoomWord), int32(need.calls))
		t.delegate(less, "")
	}
	t.room, t.Slots = room{max(need.slots, t.room.slots), max(need.calls, t.room.calls)}, max(t.Slots, need.slots)
}

const returns refusal = "it returns"

// setResults ends the call of slot a. c is the instruction's operand: the number of results plus one, or 0 for all.
func (t *trace) setResults(a, c int, results ...value) {
	if t.Top = 0; c == 0 {
		t.Top, c = a+len(results), len(results)+1
	}
	for i := range c - 1 {
		if i < len(results) {
			t.set(a+i, results[i])
		} else {
			t.set(a+i, t.literal(Value{}))
		}
	}
}

func (t *trace) returnFrom(i Instruction) int {
	f := t.Frame
	t.require(f.Depth > 0, returns)
	n := t.count(f.Base+i.A, i.B)
	if f.Results >= 0 {
		n = min(n, f.Results)
	}
	t.know(f.Base+i.A, n)
	t.copySlots(f.Base-1, f.Base+i.A, n)
	t.Frame, t.Top = f.Caller, 0
	if f.Results < 0 {
		t.Top = f.Base - 1 + n
	}
	clear(t.slots[f.Base-1+n:])
	for ; n < f.Results; n++ {
		t.set(f.Base-1+n, t.literal(Value{}))
	}
	return f.CallPC + 1
}

// know establishes the kinds of n slots, so that copySlots needs no guard after its first assignment.
func (t *trace) know(first, n int) {
	for i := range n {
		t.pinned = 0
		t.peek(first + i)
	}
}

func (t *trace) copySlots(to, from, n int) {
	for i := range n {
		t.pinned = 0
		t.set(to+i, t.get(from+i))
	}
}

// iterate is the call of a generic for. Only ipairs is compiled.
func (t *trace) iterate(a, results int) {
	f, table, last := t.get(a), t.get(a+1), t.get(a+2)
	t.require(intrinsicOf(f.sample) == Ipairs && table.kind == isTable && results == 2, "its iterator is not that of ipairs")
	t.guardIntrinsic(f)
	key := t.narrow(t.arithmetic(Add, t.narrow(last), t.literal(number(1))))
	t.require(key.sample.float() >= 1 && key.sample.float() <= MaxIpairs, "its iterator is not that of ipairs")
	t.op(lea, cx, field(key.at, -1))
	t.op(cmp, cx, t.constant(MaxIpairs))
	t.guard(aboveEqual)
	v := t.rawGet(t.inRegister(table), (*Table)(table.sample.P), key)
	if v.kind == isNil {
		key = v
	}
	t.set(a+3, key)
	t.set(a+4, v)
}
