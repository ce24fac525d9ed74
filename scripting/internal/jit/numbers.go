package jit

// Arithmetic and comparisons. Integers are an optimization: a guard fails wherever doubles would give another result.

import "math"

const notNumber refusal = "an operand is not a number"

// integers reports whether to treat two numbers as integers. A double follows an integer variable, but not a mere constant.
func (t *trace) integers(a, b value) bool {
	leads := func(v value) bool { return v.kind == isInt && !v.constant() }
	return a.kind == isInt && b.kind == isInt || t.chain == 0 && a.sample.integer() && b.sample.integer() && (leads(a) || leads(b))
}

func powerOfTwo(f float64) bool {
	fraction, exponent := math.Frexp(f)
	return fraction == 0.5 && exponent > 0 && exponent <= 64
}

func (t *trace) arithmetic(op Op, a, b value) value {
	t.require(a.kind.number() && b.kind.number(), notNumber)
	if op == Pow {
		return t.power(a, b)
	}
	x, y := a.sample.float(), b.sample.float()
	f := [...]float64{Add: x + y, Sub: x - y, Mul: x * y, Div: x / y, Mod: x - float64(math.Floor(x/y)*y)}[op]
	t.require(f == f, "a result is NaN")
	sample := number(f)
	switch {
	case op == Div || !sample.integer() || !t.integers(a, b):
	case op != Mod:
		return t.integerArithmetic(op, t.narrow(a), t.narrow(b), sample)
	case powerOfTwo(t.known(b)) || x >= 0 && y > 0:
		return t.remainder(t.narrow(a), t.narrow(b), sample)
	}
	// Which of two NaNs an operation returns depends on how Go has compiled the interpreter, so that decides.
	twoNaNs := op == Mod || (op == Add || op == Mul) && a.kind == isFloat && b.kind == isFloat && a.at != b.at &&
		math.IsNaN(t.known(a)) && math.IsNaN(t.known(b))
	a, b = t.widen(a), t.widen(b)
	r := t.result(isFloat, sample)
	t.move(r.at, a.at)
	switch op {
	case Div:
		t.divide(r.at, b)
	case Mod:
		t.move(x0, a.at)
		t.divide(x0, b)
		t.encode(roundsd, x0, x0, roundDown)
		t.op(mulsd, x0, b.at)
		t.op(subsd, r.at, x0)
	default:
		t.op([...]opcode{Add: addsd, Sub: subsd, Mul: mulsd}[op], r.at, b.at)
	}
	if twoNaNs {
		t.guardNotNaN(r.at)
	}
	return r
}

func (t *trace) guardNotNaN(r place) {
	t.op(ucomisd, r, r)
	t.guard(unordered)
}

func (t *trace) divide(r place, by value) {
	if k := t.known(by); powerOfTwo(k) {
		t.op(mulsd, r, t.float(1/k))
	} else {
		t.op(divsd, r, by.at)
	}
}

func (t *trace) integerArithmetic(op Op, a, b value, sample Value) value {
	r := t.result(isInt, sample)
	t.move(r.at, a.at)
	t.op([...]opcode{Add: add, Sub: sub, Mul: imul}[op], r.at, b.at)
	r.bits = max(a.bits, b.bits) + 1
	if op == Mul {
		r.bits = a.bits + b.bits + 1
		if r.bits > 63 {
			t.guard(overflow)
		}
		if !(t.known(a) > 0 || t.known(b) > 0) { // zero times a negative number is -0
			t.op(test, r.at, r.at)
			nonzero := t.jump(notEqual)
			t.move(cx, a.at)
			t.op(or, cx, b.at)
			t.guard(negative)
			t.land(nonzero)
		}
	}
	if r.bits > intBits {
		r.bits = intBits
		t.guardRange(r.at)
	}
	return r
}

// remainder is % for integers. Their quotient as doubles never rounds up to an integer, and is faster than a 64-bit division.
func (t *trace) remainder(a, b value, sample Value) value {
	r := t.result(isInt, sample)
	r.bits = b.bits
	t.move(r.at, a.at)
	if k := t.known(b); powerOfTwo(k) {
		t.op(and, r.at, t.constant(uint64(k)-1))
		return r
	}
	divisor := t.widen(b)
	t.unary(cmpImm, r.at, 0)
	t.guard(less)
	t.unary(cmpImm, b.at, 0)
	t.guard(lessEqual)
	t.convert(cvtsi2sd, x0, r.at)
	t.op(divsd, x0, divisor.at)
	t.op(cvttsd2si, cx, x0)
	t.op(imul, cx, b.at)
	t.op(sub, r.at, cx)
	return r
}

func (t *trace) power(a, b value) value {
	if t.known(b) == 2 {
		return t.arithmetic(Mul, a, a)
	}
	y := b.sample.float()
	t.require(t.known(a) == 2 && y >= 0 && y < intBits, "a power is neither x^2 nor 2^n")
	b = t.narrow(b)
	r := t.result(isInt, number(math.Ldexp(1, int(y))))
	t.move(cx, b.at)
	t.unary(cmpImm, cx, intBits)
	t.guard(aboveEqual)
	t.unary(movImm, r.at, 1)
	t.unary(wide|shiftCL|shl, r.at, 0)
	return r
}

func (t *trace) negate(v value) value {
	t.require(v.kind.number(), notNumber)
	if v.kind == isInt {
		return t.arithmetic(Mul, v, t.literal(number(-1)))
	}
	return t.maskBits(xorps, v, 1<<63, -v.sample.float())
}

// maskBits applies a bitwise operation to a double.
func (t *trace) maskBits(o opcode, v value, mask uint64, sample float64) value {
	from, r := t.inRegister(v), t.result(isFloat, number(sample))
	t.move(r.at, t.constant(mask))
	t.op(o, r.at, from)
	return r
}

// compare sets the flags for Eq, Lt or Le.
func (t *trace) compare(op Op, a, b value) outcome {
	if !a.kind.number() || !b.kind.number() {
		t.require(op == Eq && a.kind != isInt64 && b.kind != isInt64, notNumber)
		return t.compareObjects(a, b)
	}
	x, y := a.sample.float(), b.sample.float()
	holds := op != Eq && x < y || op != Lt && x == y
	if a.kind == isInt && b.kind == isInt {
		t.op(cmp, t.inRegister(a), b.at)
		return outcome{[...]condition{Eq: equal, Lt: less, Le: lessEqual}[op], holds}
	}
	a, b = t.widen(a), t.widen(b)
	t.op(ucomisd, t.inRegister(b), a.at) // in this order, NaN fails "above"
	if op == Eq {
		ordered := t.jump(unordered ^ 1)
		t.op(test, stackReg, stackReg) // not zero, so not equal
		t.land(ordered)
	}
	return outcome{[...]condition{Eq: equal, Lt: above, Le: aboveEqual}[op], holds}
}

func (t *trace) compareObjects(a, b value) outcome {
	if a.kind != b.kind || !a.kind.payload() {
		return outcome{always, a.kind == b.kind}
	}
	t.require(a.kind != isHandle, "it compares userdata")
	left := t.inRegister(a)
	switch a.kind {
	case isString:
		x, y := (*String)(a.sample.P), (*String)(b.sample.P)
		t.compareStrings(left, t.inRegister(b))
		return outcome{equal, x == y || x.Size <= shortString && x.text() == y.text()}
	case isTable:
		t.require((*Table)(a.sample.P).Meta == nil, hasMetatable)
		t.guardNoMetatable(left)
	}
	t.op(cmp, left, b.at)
	return outcome{equal, a.sample.P == b.sample.P}
}

// shortString is the length of the longest strings that generated code compares or looks up. Much longer ones cost steps.
const shortString = 64

// compareStrings sets the zero flag if two strings are equal.
func (t *trace) compareStrings(a, b place) {
	t.op(cmp, a, b)
	same := t.jump(equal)
	t.op(load, cx, field(a, stringSize))
	t.op(cmp, cx, field(b, stringSize))
	otherSize := t.jump(notEqual)
	t.unary(cmpImm, cx, shortString)
	t.delegate(above, "it compares long strings")
	next := t.here()
	t.op(test, cx, cx)
	done := t.jump(equal)
	t.unary(subImm, cx, 1)
	t.op(load8, ax, address{a, cx, stringBytes})
	t.op(cmp8, ax, address{b, cx, stringBytes})
	t.jumpTo(equal, next)
	t.land(same, otherSize, done)
}
