package lua

// Intrinsics: the common cases of small library functions, computed without a call frame, which would cost more than
// they do. An intrinsic draws no memory, and raises no error except at a limit of the run. It declines anything unusual,
// and the function itself runs.

import (
	"math"
	"unsafe"

	"github.com/evald/evald/scripting/internal/jit"
)

// MarkAccessors declares what the natives size, u8, u16, u32, i32, f32 and f64 in methods do for a Storage of bytes: m:u8(offset) reads a
// little-endian number, and m:set_u8(offset, n) writes one that fits.
func MarkAccessors(methods *Table) {
	methods.GetStr("size").SetIntrinsic(jit.Size)
	for i, name := range []string{"u8", "u16", "u32", "i32", "f32", "f64"} {
		methods.GetStr(name).SetIntrinsic(jit.Get + jit.Intrinsic(i))
		methods.GetStr("set_" + name).SetIntrinsic(jit.Set + jit.Intrinsic(i))
	}
}

// SetIntrinsic declares what the native v does in the common cases.
func (v Value) SetIntrinsic(op jit.Intrinsic) { v.native().intrinsic = op }

// SetLeaf declares the function that does the work of the native v, for machine code to call directly. leaf may be nil.
func (v Value) SetLeaf(leaf *jit.Leaf) { v.native().leaf = leaf }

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
	KeepsViews(s.globals)
	for _, n := range s.globals.nodes() {
		if n.val.IsTable() {
			KeepsViews(n.val.table())
		}
	}
	for _, v := range []Value{Nil, {n: tagTrue}, Int(0), emptyString.value(), s.globals.value()} {
		s.typeNames[v.Kind()] = s.Intern(v.TypeName())
	}
}

// hasIntrinsic reports whether the call i of f, whose step has been counted, can go to opIntrinsic.
func (t *Thread) hasIntrinsic(f *Value, i uint64) bool {
	return f.n == tagNative && f.native().intrinsic != jit.NoIntrinsic && operandC(i) <= 2 && t.s.steps > 0 && t.depth < maxCallDepth-1
}

// opIntrinsic is opCall for the function in register f, which has an intrinsic.
//
//go:noinline
func (t *Thread) opIntrinsic(f *Value, i uint64) {
	n := int(operandB(i)) - 1
	if n < 0 {
		_, n = t.arguments(i)
	}
	switch {
	case !t.s.intrinsic(f, n, int(operandC(i))-1):
		t.callFromLua(f, i)
	case operandC(i) == 0:
		t.top = t.registerIndex(operandA(i)) + 1
	}
}

// intrinsic calls the function in register f with n arguments, and replaces it by its result. It returns false if it declines.
func (s *State) intrinsic(f *Value, n, wanted int) bool {
	// The registers above the arguments exist (stackSlack), and n says whether they count.
	args := (*[3]Value)(unsafe.Add(unsafe.Pointer(f), valueSize))
	a, b := &args[0], &args[1]
	r, ok := Nil, false
	switch op := f.native().intrinsic; {
	case op == jit.Check:
		r, ok = *a, n > 0 && a.Truthy()
	case op >= jit.Size:
		if n == 0 || a.n != tagUserdata {
			break
		}
		u, index := a.userdata(), int(uint32(int64(b.Number()))) // other types read as NaN
		switch {
		case op == jit.Size:
			if n == 1 && u.view.Element == jit.Bytes {
				r = Int(s.openView(u).Len)
				ok = u.view.Len > 0
			}
		case n < 2 || float64(index) != b.Number():
		case op <= jit.Map:
			r = u.part(op, index)
			ok = !r.IsNil()
		case u.view.Element != jit.Bytes:
		case op < jit.Set:
			r, ok = s.load(u, jit.Element(op-jit.Get), index)
		default: // only as a statement
			return n == 3 && wanted == 0 && s.store(u, jit.Element(op-jit.Set), index, args[2])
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
		r = s.typeNames[a.Kind()]
		ok = n == 1 && !r.IsNil()
	}
	if ok {
		*f = r
	}
	return ok
}

// part is value:buffer(id) or value:map(id). It returns nil if the host has not kept that handle.
func (u *userdata) part(op jit.Intrinsic, id int) Value {
	if u.parts == nil {
		return Nil
	}
	list := u.parts.Buffers
	if op == jit.Map {
		list = u.parts.Maps
	}
	if id >= len(list) {
		return Nil
	}
	return list[id]
}
