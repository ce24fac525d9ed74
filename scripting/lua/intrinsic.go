package lua

// Intrinsics: the common cases of small library functions, computed without a call frame, which would cost more than
// they do. An intrinsic never raises an error or draws memory. It declines anything unusual, and the function itself runs.

import (
	"encoding/binary"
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
	intrinsicShortcut
	// Of a Memory and an offset, in the order of accessorNames. The same order follows for setting.
	intrinsicU8
	intrinsicU16
	intrinsicU32
	intrinsicI32
	intrinsicF32
	intrinsicF64
	intrinsicSet
)

var (
	accessorNames = [...]string{"u8", "u16", "u32", "i32", "f32", "f64"}
	accessorSizes = [...]int{1, 2, 4, 4, 4, 8}
)

// MarkAccessors declares what the natives u8, u16, u32, i32, f32 and f64 in methods do for a Memory: m:u8(offset) reads a
// little-endian number, and m:set_u8(offset, n) writes one that fits.
func MarkAccessors(methods *Table) {
	for i, name := range accessorNames {
		methods.GetStr(name).native().intrinsic = intrinsicU8 + intrinsic(i)
		methods.GetStr("set_" + name).native().intrinsic = intrinsicSet + intrinsic(i)
	}
}

// Shortcut is an intrinsic of the host. It gets the first two of n arguments, of which those beyond n have any value, and returns
// the only result. Like every intrinsic, it may decline but must not raise an error or draw on the budget.
type Shortcut func(n int, a, b Value) (result Value, ok bool)

// SetShortcut gives the native v a shortcut.
func (v Value) SetShortcut(f Shortcut) {
	v.native().intrinsic, v.native().shortcut = intrinsicShortcut, f
}

// peek is an accessor that reads.
func peek(op intrinsic, b []byte, at int) (float64, bool) {
	if at > len(b)-accessorSizes[op-intrinsicU8] {
		return 0, false
	}
	switch b = b[at:]; op {
	case intrinsicU8:
		return float64(b[0]), true
	case intrinsicU16:
		return float64(binary.LittleEndian.Uint16(b)), true
	case intrinsicU32:
		return float64(binary.LittleEndian.Uint32(b)), true
	case intrinsicI32:
		return float64(int32(binary.LittleEndian.Uint32(b))), true
	case intrinsicF32:
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(b))), true
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(b)), true
}

// poke is an accessor that writes. op is the one that reads the same type.
func poke(op intrinsic, m Memory, at int, x float64) bool {
	size, bits := accessorSizes[op-intrinsicU8], uint64(int64(x))
	switch {
	case op == intrinsicF64:
		bits = math.Float64bits(x)
	case op == intrinsicF32:
		bits = uint64(math.Float32bits(float32(x)))
	case op == intrinsicI32 && float64(int32(bits)) != x, op != intrinsicI32 && float64(bits&(1<<(8*size)-1)) != x:
		return false
	}
	switch b := m.Poke(at, size); len(b) {
	case 0:
		return false
	case 1:
		b[0] = byte(bits)
	case 2:
		binary.LittleEndian.PutUint16(b, uint16(bits))
	case 4:
		binary.LittleEndian.PutUint32(b, uint32(bits))
	default:
		binary.LittleEndian.PutUint64(b, bits)
	}
	return true
}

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
	case intrinsicShortcut:
		if r, ok := f.native().shortcut(n, *a, *b); ok {
			*f, t.top = r, fn+1
			return
		}
		ok = false
	case intrinsicIpairs:
		ok = false
	default:
		op, offset := f.native().intrinsic, int(uint32(int64(y)))
		if ok = n >= 2 && a.n == tagUserdata && a.userdata().memory != nil && float64(offset) == y; !ok {
			break
		}
		if op < intrinsicSet {
			x, ok = peek(op, a.userdata().memory.Peek(), offset)
			break
		}
		if n == 3 && operandC(i) == 1 { // a statement
			if v := t.stack[fn+3]; v.n > maxTag && poke(op-intrinsicSet+intrinsicU8, a.userdata().memory, offset, v.Number()) {
				t.top = fn
				return
			}
		}
		ok = false
	}
	if !ok {
		t.opCall(i)
		return
	}
	f.n, t.top = Number(x).n, fn+1
}
