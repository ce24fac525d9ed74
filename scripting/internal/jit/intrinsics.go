package jit

// Library functions that need no call. The compiler accepts no case that the interpreter's opIntrinsic declines, so both charge one step.

import (
	"math"
	"math/bits"
)

// An Intrinsic identifies such a function.
type Intrinsic uint8

// The intrinsics.
const (
	NoIntrinsic Intrinsic = iota

	And // of 2 to MaxFolded numbers
	Or
	Xor
	Min
	Max

	Lshift // of two numbers
	Rshift
	Arshift
	Rol
	Ror

	Floor // of one number
	Ceil
	Abs
	Sqrt
	ToBit
	Bnot
	ToNumber

	Byte
	Type
	Ipairs // the iterator

	Check  // module.check
	Size   // buffer:size()
	Buffer // value:buffer(n)
	Map    // value:map(n)

	Get                          // plus an Element: buffer:u8(offset)
	Set = Get + Intrinsic(Bytes) // buffer:set_u8(offset, n)
)

// The limits of intrinsics: arguments, and indexes of ipairs.
const (
	MaxFolded = 6
	MaxIpairs = 1 << 30
)

func intrinsicOf(v Value) Intrinsic {
	if v.N != TagNative {
		return NoIntrinsic
	}
	return (*Native)(v.P).Intrinsic
}

// compiles reports whether v is a native that machine code can do without Go.
func compiles(v Value) bool {
	return intrinsicOf(v) != NoIntrinsic || v.N == TagNative && (*Native)(v.P).Leaf != nil
}

// Takes reports whether op is a function of n numbers.
func (op Intrinsic) Takes(n int) bool {
	if op >= Floor {
		return n == 1 && op <= ToNumber
	}
	return n == 2 || op <= Max && n > 2 && n <= MaxFolded
}

// bitsBias moves a number's integer part into the low bits of its mantissa.
const bitsBias = 0x1.8p52

// Apply computes a function of numbers. One of a single number ignores y.
func (op Intrinsic) Apply(x, y float64) float64 {
	a, b := uint32(math.Float64bits(x+bitsBias)), uint32(math.Float64bits(y+bitsBias))
	switch op {
	case And:
		a &= b
	case Or:
		a |= b
	case Xor:
		a ^= b
	case Lshift:
		a <<= b & 31
	case Rshift:
		a >>= b & 31
	case Arshift:
		a = uint32(int32(a) >> (b & 31))
	case Rol:
		a = bits.RotateLeft32(a, int(b&31))
	case Ror:
		a = bits.RotateLeft32(a, -int(b&31))
	case Bnot:
		a = ^a
	case Min, Max: // not Go's, which treat NaN and -0 differently
		if op == Min && y < x || op == Max && y > x {
			return y
		}
		return x
	case Floor:
		return math.Floor(x)
	case Ceil:
		return math.Ceil(x)
	case Abs:
		return math.Abs(x)
	case Sqrt:
		return math.Sqrt(x)
	case ToNumber:
		return x
	}
	return float64(int32(a))
}

func (t *trace) guardIntrinsic(f value) {
	if !f.constant() {
		t.guardSame(f.at, t.pointer(f.sample.P))
	}
}

const inGo refusal = "it calls a function in Go"

// callNative compiles the call of slot a with n arguments. c is the instruction's operand: the number of results plus one, or 0.
func (t *trace) callNative(f value, a, n, c int) {
	t.require(compiles(f.sample), inGo)
	t.guardIntrinsic(f)
	native := (*Native)(f.sample.P)
	if native.Leaf != nil {
		t.callLeaf(native.Leaf, a, n, c)
		return
	}
	t.require(c <= 2, inGo)
	op := native.Intrinsic
	var r value
	switch {
	case op.Takes(n) && n == 1:
		r = t.ofOne(op, t.get(a+1))
	case op.Takes(n):
		r = t.get(a + 1)
		for i := 2; i <= n; i++ {
			r = t.ofTwo(op, r, t.get(a+i))
			t.pinned = 1 << r.at
		}
	case op == Byte && n == 2:
		r = t.stringByte(t.get(a+1), t.get(a+2))
	case op == Type && n == 1:
		r = t.literal(t.vm.TypeName(t.peek(a + 1).sample))
		t.require(r.kind == isString, inGo)
	case op == Check && n > 0 && t.peek(a+1).kind.truthy():
		r = t.get(a + 1)
	case op == Size && n == 1:
		r = t.viewLength(t.get(a+1), Bytes)
	case (op == Buffer || op == Map) && n == 2:
		r = t.part(t.get(a+1), int(op-Buffer), t.get(a+2))
	case op >= Get && op < Set && n == 2:
		r = t.loadElement(t.scalar(Element(op-Get), t.get(a+1), t.get(a+2)))
	case op >= Set && n == 3 && c == 1:
		v := t.storable(Element(op-Set), t.get(a+3))
		t.unary(cmpImm, stepsReg, 1) // the slice ends before the write is prepared
		t.delegate(lessEqual, "")
		t.storeElement(t.scalar(Element(op-Set), t.get(a+1), t.get(a+2)), v)
		t.unary(subImm, stepsReg, 1)
		t.setResults(a, c)
		return
	default:
		panic(inGo)
	}
	t.chargeCall()
	t.setResults(a, c, r)
}

func (t *trace) stringByte(s, index value) value {
	t.require(s.kind == isString, "an operand is not a string")
	text, i := (*String)(s.sample.P).text(), index.sample.float()
	t.require(i >= 1 && i <= float64(len(text)), "string.byte has a negative position, or one beyond the end")
	from, n, r := t.inRegister(s), t.inRegister(t.narrow(index)), t.result(isInt, number(float64(text[int(i)-1])))
	t.op(lea, cx, field(n, -1))
	t.op(cmp, cx, field(from, stringSize))
	t.guard(aboveEqual)
	t.op(load8, r.at, address{from, cx, stringBytes})
	r.bits = 8
	return r
}

// lowBits returns a place whose low 32 bits are those that the bit library takes from a number.
func (t *trace) lowBits(v value) place {
	const exactBits = 51 // beyond that, adding bitsBias changes the exponent
	if v.kind == isInt && v.bits <= exactBits {
		return v.at
	}
	if v.kind == isInt && math.Abs(v.sample.float()) < 1<<exactBits {
		t.encode(imulImm, cx, v.at, 1<<(63-exactBits))
		t.guard(overflow)
		return v.at
	}
	from, r := t.widen(v), t.allocate(isInt)
	t.move(x0, from.at)
	t.op(addsd, x0, t.float(bitsBias))
	t.op(fromXMM, x0, r)
	return r
}

func (t *trace) ofOne(op Intrinsic, v value) value {
	t.require(v.kind.number(), notNumber)
	f := op.Apply(v.sample.float(), 0)
	switch {
	case op == ToBit:
		return t.ofTwo(Xor, v, t.literal(number(0)))
	case op == Bnot:
		return t.ofTwo(Xor, v, t.literal(number(-1)))
	case op == ToNumber, v.kind == isInt && (op == Floor || op == Ceil):
		return v
	case op == Abs:
		return t.maskBits(andps, t.widen(v), 1<<63-1, f)
	}
	from, r := t.widen(v), t.result(isFloat, number(f))
	t.move(r.at, from.at)
	if op == Sqrt {
		t.require(f == f, "a result is NaN")
		t.op(sqrtsd, r.at, r.at)
		t.guardNotNaN(r.at)
		return r
	}
	t.encode(roundsd, r.at, r.at, [...]int32{Floor: roundDown, Ceil: roundUp}[op])
	return t.narrowIfLikely(r)
}

func (t *trace) ofTwo(op Intrinsic, a, b value) value {
	t.require(a.kind.number() && b.kind.number(), notNumber)
	sample := number(op.Apply(a.sample.float(), b.sample.float()))
	if op == Min || op == Max {
		return t.extreme(op, a, b, sample)
	}
	x, y, r := t.lowBits(a), t.lowBits(b), t.result(isInt, sample)
	t.move(r.at, x)
	switch o := [...]opcode{And: and, Or: or, Xor: xor, Lshift: shl, Rshift: shr, Arshift: sar, Rol: rol, Ror: ror}[op]; {
	case op <= Xor:
		t.op(o, r.at, y)
	case y >= firstConstant:
		t.unary(shiftImm|o, r.at, int32(t.data[y]&31))
	default:
		t.move(cx, y)
		t.unary(shiftCL|o, r.at, 0)
	}
	r.bits = 31
	if op > Xor || a.kind != isInt || b.kind != isInt || max(a.bits, b.bits) > r.bits {
		t.op(extend32, r.at, r.at)
	}
	return r
}

func (t *trace) extreme(op Intrinsic, a, b value, sample Value) value {
	if a.kind == isInt && b.kind == isInt {
		r := t.result(isInt, sample)
		t.move(r.at, a.at)
		t.op(cmp, r.at, b.at)
		t.op(cmov|opcode([...]condition{Min: greater, Max: less}[op]), r.at, b.at)
		return r
	}
	a, b = t.widen(a), t.widen(b)
	r := t.result(isFloat, sample)
	t.move(r.at, b.at) // for NaN and for equal numbers, the instructions give their second operand
	t.op([...]opcode{Min: minsd, Max: maxsd}[op], r.at, a.at)
	return r
}
