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
	fn, n := t.arguments(i)
	// The registers above the arguments exist (stackSlack), and n says whether they count.
	a, b := at(unsafe.Pointer(f), uint64(valueSize)), at(unsafe.Pointer(f), 2*uint64(valueSize))
	x, y := a.Number(), b.Number()
	op, ok := f.native().intrinsic, false
	switch {
	case op <= jit.Ror && n == 2 && a.n > maxTag && b.n > maxTag:
		t.top = fn + 1
		f.n = ^math.Float64bits(op.Apply(x, y))
		return
	case op == jit.ToNumber && a.n == tagString:
		if n == 1 && a.string().size <= longNumber {
			x, ok = parseNumber(a.Bytes())
		}
	case op <= jit.ToNumber:
		ok = op.Takes(n) && a.n > maxTag && (n == 1 || b.n > maxTag) && (op != jit.Sqrt || x >= 0)
		x = op.Apply(x, y)
		for more := 3; more <= n && ok; more++ {
			x, ok = op.Apply(x, t.stack[fn+more].Number()), t.stack[fn+more].IsNumber()
		}
	case op == jit.Byte: // y is NaN unless b is a number
		ok = n == 2 && a.n == tagString && y >= 1 && y <= float64(a.string().size)
		if ok {
			x = float64(a.Bytes()[int(y)-1])
		}
	case op == jit.Type:
		if name := t.s.typeNames[a.Kind()]; n == 1 && !name.IsNil() {
			*f, t.top = name, fn+1
			return
		}
	case op == jit.Shortcut:
		if r, ok := f.native().shortcut(n, *a, *b); ok {
			*f, t.top = r, fn+1
			return
		}
	case op < jit.Get || n < 2 || a.n != tagUserdata || a.userdata().memory == nil || float64(uint32(int64(y))) != y:
	case op < jit.Set:
		x, ok = t.s.peek(a.userdata(), jit.Element(op-jit.Get), int(y))
	case n == 3 && operandC(i) == 1: // a statement
		if v := t.stack[fn+3]; v.n > maxTag && t.s.poke(a.userdata(), jit.Element(op-jit.Set), int(y), v.Number()) {
			t.top = fn
			return
		}
	}
	if !ok {
		t.opCall(i)
		return
	}
	f.n, t.top = Number(x).n, fn+1
}
