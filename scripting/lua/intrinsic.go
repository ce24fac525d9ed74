package lua

// Intrinsics: the common cases of small library functions, computed without a call frame, which would cost more than
// they do. An intrinsic never raises an error or draws memory. It declines anything unusual, and the function itself runs.

import (
	"math"
	"unsafe"

	"github.com/evald/evald/internal/libm"
	"github.com/evald/evald/scripting/internal/jit"
)

// MarkAccessors declares what the natives u8, u16, u32, i32, f32 and f64 in methods do for a Memory: m:u8(offset) reads a
// little-endian number, and m:set_u8(offset, n) writes one that fits.
func MarkAccessors(methods *Table) {
	for i, name := range []string{"u8", "u16", "u32", "i32", "f32", "f64"} {
		methods.GetStr(name).native().intrinsic = jit.Get + jit.Intrinsic(i)
		methods.GetStr("set_" + name).native().intrinsic = jit.Set + jit.Intrinsic(i)
	}
}

// Shortcut is an intrinsic of the host. It gets the first two of n arguments, of which those beyond n have any value, and returns
// the only result. Like every intrinsic, it may decline but must not raise an error or draw on the budget.
type Shortcut func(n int, a, b Value) (result Value, ok bool)

// SetShortcut gives the native v a shortcut.
func (v Value) SetShortcut(f Shortcut) {
	v.native().intrinsic, v.native().shortcut = jit.Shortcut, f
}

// markIntrinsics marks the function values, so that aliases are as fast as the original names.
func (s *State) markIntrinsics() {
	for library, functions := range map[string]map[string]jit.Intrinsic{
		"bit": {"band": jit.And, "bor": jit.Or, "bxor": jit.Xor, "lshift": jit.Lshift, "rshift": jit.Rshift, "arshift": jit.Arshift,
			"rol": jit.Rol, "ror": jit.Ror, "tobit": jit.ToBit, "bnot": jit.Bnot},
		"math":   {"min": jit.Min, "max": jit.Max, "floor": jit.Floor, "ceil": jit.Ceil, "abs": jit.Abs, "sqrt": jit.Sqrt},
		"string": {"byte": jit.Byte},
		"_G":     {"tonumber": jit.ToNumber, "type": jit.Type},
	} {
		for name, op := range functions {
			s.Global(library).table().GetStr(name).native().intrinsic = op
		}
	}
	s.Global("ipairs").native().up[0].native().intrinsic = jit.Ipairs
	for name, f := range map[string]func(float64) float64{"sin": libm.Sin, "cos": libm.Cos, "tan": libm.Tan, "asin": libm.Asin,
		"acos": libm.Acos, "atan": libm.Atan, "exp": libm.Exp, "log": libm.Log} {
		s.Global("math").table().GetStr(name).SetShortcut(func(n int, x, _ Value) (Value, bool) {
			y := f(x.Number()) // other types read as NaN
			return Number(y), n == 1 && y == y
		})
	}
	for _, v := range []Value{Nil, {n: tagTrue}, Int(0), emptyString.value(), s.globals.value()} {
		s.typeNames[v.Kind()] = s.Intern(v.TypeName())
	}
}

// hasIntrinsic reports whether the call i of f, whose step has been counted, can go to opIntrinsic.
func (t *Thread) hasIntrinsic(f *Value, i uint64) bool {
	return f.n == tagNative && f.native().intrinsic != jit.NoIntrinsic && operandC(i) <= 2 && t.s.steps > 0 && t.depth < maxCallDepth-1
}

// opIntrinsic is opCall for the function in register f, which has an intrinsic. The result replaces the function.
//
//go:noinline
func (t *Thread) opIntrinsic(f *Value, i uint64) {
	n := int(operandB(i)) - 1
	if n < 0 {
		_, n = t.arguments(i)
	}
	// The registers above the arguments exist (stackSlack), and n says whether they count.
	args := (*[3]Value)(unsafe.Add(unsafe.Pointer(f), valueSize))
	a, b := &args[0], &args[1]
	r, ok := Nil, false
	switch op := f.native().intrinsic; {
	case op == jit.Shortcut:
		r, ok = f.native().shortcut(n, *a, *b)
	case op >= jit.Get:
		offset := int(uint32(int64(b.Number()))) // other types read as NaN
		if n < 2 || a.n != tagUserdata || a.userdata().memory == nil || float64(offset) != b.Number() {
			break
		}
		if op < jit.Set {
			r, ok = t.s.peek(a.userdata(), jit.Element(op-jit.Get), offset)
		} else if n == 3 && operandC(i) == 1 && args[2].n > maxTag { // a statement
			ok = t.s.poke(a.userdata(), jit.Element(op-jit.Set), offset, args[2].Number())
		}
	case op <= jit.Ror && n == 2 && a.n > maxTag && b.n > maxTag:
		r.n, ok = ^math.Float64bits(op.Apply(a.Number(), b.Number())), true
	case op == jit.ToNumber && a.n == tagString:
		if n == 1 && a.string().size <= longNumber {
			var x float64
			x, ok = parseNumber(a.Bytes())
			r = Number(x)
		}
	case op <= jit.ToNumber:
		x := a.Number()
		ok = op.Takes(n) && a.n > maxTag && (n == 1 || b.n > maxTag) && (op != jit.Sqrt || x >= 0)
		x = op.Apply(x, b.Number())
		for more := 3; more <= n && ok; more++ {
			next := register(unsafe.Pointer(f), more)
			x, ok = op.Apply(x, next.Number()), next.IsNumber()
		}
		r = Number(x)
	case op == jit.Byte:
		if y := b.Number(); n == 2 && a.n == tagString && y >= 1 && y <= float64(a.string().size) { // y is NaN unless b is a number
			r, ok = Int(int(a.Bytes()[int(y)-1])), true
		}
	case op == jit.Type:
		r = t.s.typeNames[a.Kind()]
		ok = n == 1 && !r.IsNil()
	}
	if !ok {
		t.callFromLua(f, i)
		return
	}
	*f = r
	if operandC(i) == 0 {
		t.top = t.registerIndex(operandA(i)) + 1
	}
}
