package jit

// Where the values of Lua's registers are, and how they move between the Lua stack and machine registers.
//
// A machine register is never changed while a slot refers to it: each result gets a new one. So slots can share a register, and a guard
// that fails after the result was computed still finds the operands.

import (
	"iter"
	"math"
	"math/bits"
)

// A kind is what the code has established about a value's type: a tag plus one, or a representation of numbers.
type kind uint8

const (
	unknown                      kind = 0
	isNil, isFalse, isTrue       kind = TagNil + 1, TagFalse + 1, TagTrue + 1
	isString, isTable, isClosure kind = TagString + 1, TagTable + 1, TagFunction + 1
	isNative, isHandle, isInt64  kind = TagNative + 1, TagUserdata + 1, TagInt64 + 1
	isInt, isFloat               kind = MaxTag + 2, MaxTag + 3
)

func (k kind) number() bool  { return k >= isInt }
func (k kind) payload() bool { return k > isTrue } // it needs a place
func (k kind) truthy() bool  { return k > isFalse }

func (k kind) registers() uint32 {
	if k == isFloat {
		return floatRegs
	}
	return intRegs
}

func kindOf(v Value) kind {
	switch {
	case v.N <= MaxTag:
		return kind(v.N + 1)
	case v.integer():
		return isInt
	}
	return isFloat
}

// A slot is the state of one Lua register. If its kind is unknown, the value is only on the Lua stack.
type slot struct {
	kind  kind
	dirty bool  // the Lua stack does not have the value yet
	bits  uint8 // of an integer: -2^bits <= n < 2^bits
	at    place // a machine register, the slot's own home, a constant, or stacked
}

// stacked is the place of a value whose kind is known, but which is only on the Lua stack.
const stacked = ax

func (s slot) constant() bool   { return s.at >= firstConstant }
func (s slot) stacked() bool    { return s.kind.payload() && s.at == stacked }
func (s slot) inRegister() bool { return s.at != stacked && s.at.register() }

// registersIn iterates over a set of registers.
func registersIn(set uint32) iter.Seq[place] {
	return func(yield func(place) bool) {
		for ; set != 0 && yield(place(bits.TrailingZeros32(set))); set &= set - 1 {
		}
	}
}

// A value is an operand or a result.
type value struct {
	slot
	sample Value
	source *slot // that it was read from, if any
}

func home(n int) place      { return firstHome + place(n) }
func onStack(n int) address { return field(stackReg, int32(n)*valueSize) }

// free returns those of the registers that hold nothing.
func (t *trace) free(registers uint32) uint32 {
	for _, s := range t.slots[:t.extent()] {
		if s.at.register() {
			registers &^= 1 << s.at
		}
	}
	return registers &^ t.pinned
}

// allocate returns a register for a kind of value, and pins it. It may emit stores, so it cannot be used in conditional code.
func (t *trace) allocate(k kind) place {
	if free := t.free(k.registers()); free != 0 {
		return t.pin(place(bits.TrailingZeros32(free)))
	}
	oldest := ax
	for r := range firstHome {
		if (k.registers()&^t.pinned)>>r&1 != 0 && (oldest == ax || t.lastUse[r] < t.lastUse[oldest]) {
			oldest = r
		}
	}
	if oldest == ax {
		panic("jit: all registers are pinned")
	}
	for n := range t.extent() {
		if t.slots[n].at == oldest {
			t.relocate(n, home(n))
		}
	}
	return t.pin(oldest)
}

// pin keeps a register's contents until the end of the instruction.
func (t *trace) pin(r place) place {
	t.pinned |= 1 << r
	t.lastUse[r] = t.work
	return r
}

func (t *trace) relocate(n int, to place) {
	t.move(to, t.slots[n].at)
	t.slots[n].at = to
}

// result returns a value in a new register.
func (t *trace) result(k kind, sample Value) value {
	return value{slot: slot{kind: k, bits: intBits, at: t.allocate(k)}, sample: sample}
}

func (t *trace) literal(v Value) value {
	s := slot{kind: kindOf(v)}
	switch n := int64(v.float()); {
	case s.kind == isInt:
		s.at, s.bits = t.constant(uint64(n)), uint8(bits.Len64(uint64(max(n, -n-1))))
	case s.kind == isFloat:
		s.at = t.constant(^v.N)
	case s.kind.payload():
		s.at = t.pointer(v.P)
	}
	return value{slot: s, sample: v}
}

func (t *trace) float(f float64) place { return t.constant(math.Float64bits(f)) }

// peek returns the value of a slot with a known kind, wherever it is.
func (t *trace) peek(n int) value {
	s := &t.slots[n]
	if s.kind == unknown {
		*s = t.narrowIfLikely(t.load(onStack(n), t.samples[n])).slot
	} else if s.stacked() {
		t.fetch(n)
	}
	if s.at.register() {
		t.pin(s.at)
	}
	return value{*s, t.samples[n], s}
}

// fetch loads a stacked slot into a register. It preserves AX and DX.
func (t *trace) fetch(n int) {
	s := &t.slots[n]
	r := t.allocate(s.kind)
	if s.at = r; !s.kind.number() {
		t.op(load, r, onStack(n))
		return
	}
	t.op(load, cx, onStack(n).tag())
	t.unary(not, cx, 0)
	if s.kind == isFloat {
		t.op(toXMM, r, cx)
	} else {
		t.op(toXMM, x0, cx)
		t.op(cvttsd2si, r, x0)
	}
}

// get returns the value of a slot, in a register or as a constant.
func (t *trace) get(n int) value {
	if v := t.peek(n); v.at == home(n) {
		t.relocate(n, t.allocate(v.kind))
	}
	return t.peek(n)
}

// operand returns a register or constant of the current function.
func (t *trace) operand(rk int) value {
	if rk&ConstantBit != 0 {
		return t.literal(t.Frame.function.Constants[rk&^ConstantBit])
	}
	return t.get(t.Frame.Base + rk)
}

// inRegister returns a register that has v.
func (t *trace) inRegister(v value) place {
	if v.at.register() {
		return v.at
	}
	r := t.allocate(v.kind)
	t.move(r, v.at)
	return r
}

// set assigns to a slot. A variable that closures can see is written to the stack at once.
func (t *trace) set(n int, v value) {
	v.dirty = v.kind != unknown // else it is on the stack
	t.slots[n], t.samples[n] = v.slot, v.sample
	if t.captured(n) {
		t.flush(n)
		t.stored[&t.machine.Stack[n]] = v.sample
	}
}

// captured reports whether an upvalue may refer to a slot. Inlined functions create no closures.
func (t *trace) captured(n int) bool { return t.Root.function.Captured.has(n) }

func (t *trace) flush(n int) {
	if s := &t.slots[n]; s.dirty {
		t.store(onStack(n), *s, s.kind == isNil)
		s.dirty = false
	}
}

func (t *trace) forget(n int) {
	t.flush(n)
	t.slots[n] = slot{}
}

// load reads a Lua value, and guards that it has the type of the sample. It preserves AX and DX.
func (t *trace) load(from address, sample Value) value {
	if sample.N > MaxTag {
		v := t.result(isFloat, sample)
		t.op(load, cx, from.tag())
		t.unary(cmpImm, cx, MaxTag)
		t.guard(belowEqual)
		t.unary(not, cx, 0)
		t.op(toXMM, v.at, cx)
		return v
	}
	t.unary(cmpImm, from.tag(), int32(sample.N))
	t.guard(notEqual)
	switch {
	case !kindOf(sample).payload():
		return t.literal(sample)
	case compiles(sample):
		t.guardSame(from, t.pointer(sample.P))
		return t.literal(sample)
	}
	v := t.result(kindOf(sample), sample)
	t.op(load, v.at, from)
	return v
}

func (t *trace) guardSame(a operand, b place) {
	t.op(load, cx, a)
	t.op(cmp, cx, b)
	t.guard(notEqual)
}

// store writes a Lua value. clean clears the pointer of one that has none, as tables and upvalues require. It preserves AX and DX.
func (t *trace) store(to address, s slot, clean bool) {
	if s.kind.payload() && !s.kind.number() {
		if !s.at.register() {
			t.move(cx, s.at)
			s.at = cx
		}
		t.op(store, s.at, to)
	} else if clean {
		t.unary(movImm, to, 0)
	}
	switch {
	case !s.kind.number():
		t.unary(movImm, to.tag(), int32(s.kind-1))
		return
	case s.kind == isInt:
		t.convert(cvtsi2sd, x0, s.at)
		t.op(fromXMM, x0, cx)
	case s.at.register():
		t.op(fromXMM, s.at, cx)
	default:
		t.move(cx, s.at)
	}
	t.unary(not, cx, 0)
	t.op(store, cx, to.tag())
}

// narrow returns a number as an integer, and guards that it is one. Its slot keeps that form. It preserves AX and DX.
func (t *trace) narrow(v value) value {
	if v.kind == isInt {
		return v
	}
	t.require(v.kind == isFloat && v.sample.integer(), "a value is not an integer")
	from, r := t.inRegister(v), t.result(isInt, v.sample)
	t.op(cvttsd2si, r.at, from)
	t.convert(cvtsi2sd, x0, r.at)
	t.op(xorps, x0, from) // comparing the bits also excludes -0 and NaN
	t.op(fromXMM, x0, cx)
	t.op(test, cx, cx)
	t.guard(notEqual)
	t.guardRange(r.at)
	if v.source != nil {
		r.dirty = v.source.dirty
		*v.source = r.slot
	}
	return r
}

// narrowIfLikely speculates that a number stays an integer, unless a guard of this instruction has failed before.
func (t *trace) narrowIfLikely(v value) value {
	if t.chain == 0 && v.sample.integer() {
		return t.narrow(v)
	}
	return v
}

func (t *trace) guardRange(r place) {
	t.encode(imulImm, cx, r, 1<<(63-intBits))
	t.guard(overflow)
}

// widen returns a number as a double.
func (t *trace) widen(v value) value {
	switch {
	case v.kind == isFloat:
		return v
	case v.constant():
		return value{slot: slot{kind: isFloat, at: t.float(t.known(v))}, sample: v.sample}
	}
	r := t.result(isFloat, v.sample)
	t.convert(cvtsi2sd, r.at, v.at)
	return r
}

// known returns the value of a constant number, and NaN for anything else.
func (t *trace) known(v value) float64 {
	switch {
	case !v.constant() || !v.kind.number():
		return math.NaN()
	case v.kind == isInt:
		return float64(int64(t.data[v.at]))
	}
	return math.Float64frombits(t.data[v.at])
}
