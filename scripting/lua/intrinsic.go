package lua

// Intrinsics: the common cases of small library functions, computed without a call frame, which would cost more than
// they do. An intrinsic never raises an error or allocates. It declines anything unusual, and the function itself runs.

import (
	"math"
	"unsafe"
)

type intrinsic uint8

const (
	noIntrinsic intrinsic = iota
	// Of two numbers.
	intrinsicAnd
	intrinsicOr
	intrinsicXor
	intrinsicLshift
	intrinsicRshift
	intrinsicMin
	intrinsicMax
	// Of one number.
	intrinsicFloor
	intrinsicCeil
	intrinsicAbs
	intrinsicToBit
	intrinsicToNumber
	// Others.
	intrinsicByte
	intrinsicType
	intrinsicIpairs
)

// markIntrinsics marks the function values, so that aliases are as fast as the original names.
func (s *State) markIntrinsics() {
	for library, functions := range map[string]map[string]intrinsic{
		"bit": {"band": intrinsicAnd, "bor": intrinsicOr, "bxor": intrinsicXor, "lshift": intrinsicLshift,
			"rshift": intrinsicRshift, "tobit": intrinsicToBit},
		"math":   {"min": intrinsicMin, "max": intrinsicMax, "floor": intrinsicFloor, "ceil": intrinsicCeil, "abs": intrinsicAbs},
		"string": {"byte": intrinsicByte},
		"_G":     {"tonumber": intrinsicToNumber, "type": intrinsicType},
	} {
		for name, op := range functions {
			s.Global(library).table().GetStr(name).native().intrinsic = op
		}
	}
	s.Global("ipairs").native().up[0].native().intrinsic = intrinsicIpairs
	for _, v := range []Value{Nil, {n: tagTrue}, Int(0), emptyString.value(), s.globals.value()} {
		s.typeNames[v.Kind()] = s.Intern(v.TypeName())
	}
}

// opIntrinsic is opCall for the function in register f, which has an intrinsic. The result replaces the function.
//
//go:noinline
func (t *Thread) opIntrinsic(f *Value, i uint64) {
	fn, n := t.arguments(i)
	// The registers above the arguments exist (stackSlack), and n says whether they count.
	a, b := at(unsafe.Pointer(f), uint64(valueSize)), at(unsafe.Pointer(f), 2*uint64(valueSize))
	x, y := a.Number(), b.Number()
	one, two := n == 1 && a.n > maxTag, n == 2 && a.n > maxTag && b.n > maxTag
	ok := two
	switch f.native().intrinsic {
	case intrinsicAnd:
		x = float64(int32(toBits(x) & toBits(y)))
	case intrinsicOr:
		x = float64(int32(toBits(x) | toBits(y)))
	case intrinsicXor:
		x = float64(int32(toBits(x) ^ toBits(y)))
	case intrinsicLshift:
		x = float64(int32(toBits(x) << (toBits(y) & 31)))
	case intrinsicRshift:
		x = float64(int32(toBits(x) >> (toBits(y) & 31)))
	case intrinsicMin: // not Go's min, which treats NaN and -0 differently
		if y < x {
			x = y
		}
	case intrinsicMax:
		if y > x {
			x = y
		}
	case intrinsicFloor:
		x, ok = math.Floor(x), one
	case intrinsicCeil:
		x, ok = math.Ceil(x), one
	case intrinsicAbs:
		x, ok = math.Abs(x), one
	case intrinsicToBit:
		x, ok = float64(int32(toBits(x))), one
	case intrinsicToNumber:
		ok = one
		if n == 1 && a.n == tagString && a.string().size <= longNumber {
			x, ok = parseNumber(a.Bytes())
		}
	case intrinsicByte: // y is NaN unless b is a number
		ok = n == 2 && a.n == tagString && y >= 1 && y <= float64(a.string().size)
		if ok {
			x = float64(a.Bytes()[int(y)-1])
		}
	case intrinsicType:
		if name := t.s.typeNames[a.Kind()]; n == 1 && !name.IsNil() {
			*f, t.top = name, fn+1
			return
		}
		ok = false
	default:
		ok = false
	}
	if !ok {
		t.opCall(i)
		return
	}
	f.n, t.top = Number(x).n, fn+1
}
