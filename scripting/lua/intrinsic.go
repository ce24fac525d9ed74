package lua

// Intrinsics: the common cases of small library functions, computed without a call frame, which would cost more than
// they do. An intrinsic never raises an error or allocates. It declines anything unusual, and the function itself runs.

import "math"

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

// apply computes the function in call[0] for the arguments behind it, and replaces call[0] by the one result. It returns
// false if it declines.
func (op intrinsic) apply(s *State, call []Value) bool {
	var r float64
	switch {
	case len(call) == 3 && call[1].n > maxTag && call[2].n > maxTag:
		x, y := call[1].Number(), call[2].Number()
		r = x
		switch op {
		case intrinsicAnd:
			r = float64(int32(toBits(x) & toBits(y)))
		case intrinsicOr:
			r = float64(int32(toBits(x) | toBits(y)))
		case intrinsicXor:
			r = float64(int32(toBits(x) ^ toBits(y)))
		case intrinsicLshift:
			r = float64(int32(toBits(x) << (toBits(y) & 31)))
		case intrinsicRshift:
			r = float64(int32(toBits(x) >> (toBits(y) & 31)))
		case intrinsicMin: // not Go's min, which treats NaN and -0 differently
			if y < x {
				r = y
			}
		case intrinsicMax:
			if y > x {
				r = y
			}
		default:
			return false
		}
	case op == intrinsicByte && len(call) == 3 && call[1].n == tagString && call[2].n > maxTag:
		text, at := call[1].Bytes(), call[2].Number()
		if !(at >= 1 && at <= float64(len(text))) {
			return false
		}
		r = float64(text[int(at)-1])
	case len(call) != 2:
		return false
	case op == intrinsicType && !s.typeNames[call[1].Kind()].IsNil():
		call[0] = s.typeNames[call[1].Kind()]
		return true
	case op == intrinsicToNumber && call[1].n == tagString && call[1].string().size <= longNumber:
		var ok bool
		if r, ok = parseNumber(call[1].Bytes()); !ok {
			return false
		}
	case call[1].n <= maxTag:
		return false
	case op == intrinsicFloor:
		r = math.Floor(call[1].Number())
	case op == intrinsicCeil:
		r = math.Ceil(call[1].Number())
	case op == intrinsicAbs:
		r = math.Abs(call[1].Number())
	case op == intrinsicToBit:
		r = float64(int32(toBits(call[1].Number())))
	case op == intrinsicToNumber:
		r = call[1].Number()
	default:
		return false
	}
	call[0].n = Number(r).n
	return true
}
