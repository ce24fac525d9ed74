package lua

// Exact 64-bit integers. They are a type of their own, which only the host and the functions of lib_int64.go can make. They
// compare with numbers by value, also as table keys, and their operators raise an error instead of overflowing.

import (
	"cmp"
	"math"
	"math/bits"
	"strconv"
	"strings"
	"unsafe"
)

// boxed is the object behind an int64. It has no pointers and never changes, like a String.
type boxed struct {
	header
	n int64
}

const (
	boxedSize = int(unsafe.Sizeof(boxed{}))

	// maxExact is the largest magnitude up to which every integer is a number.
	maxExact = 1 << 53
	// An int64 that is smaller than plainKeys becomes a number when it is used as a table key. It prints the same.
	plainKeys = 1e14
)

// NewInt64 returns n as a value of the type int64, charged to the byte budget.
func (s *State) NewInt64(n int64) Value {
	s.charge(int64(boxedSize))
	b := s.reuse.int64()
	if b == nil {
		b = (*boxed)(unsafe.Pointer(unsafe.SliceData(s.shortRoom(boxedSize))))
	}
	*b = boxed{header{kind: tagInt64}, n}
	return Value{unsafe.Pointer(b), tagInt64}
}

// IsInt64 reports whether v has the type int64. A number does not.
func (v Value) IsInt64() bool { return v.n == tagInt64 }

// Int64 returns the integer that v is; v.IsInt64 must hold.
func (v Value) Int64() int64 { return (*boxed)(v.p).n }

// ToInt64 converts an int64, a whole number of up to 2^53, or a string of decimal digits or of 0x and up to 16 hexadecimal ones.
// A larger number is refused, because it may have been rounded.
func (v Value) ToInt64() (n int64, ok bool) {
	switch {
	case v.n == tagInt64:
		return v.Int64(), true
	case v.n > maxTag:
		f := v.Number()
		return int64(f), math.Abs(f) <= maxExact && float64(int64(f)) == f
	case v.n != tagString || v.string().size > len("-9223372036854775808"):
		return 0, false
	}
	if digits, hex := strings.CutPrefix(v.string().str(), "0x"); hex {
		u, err := strconv.ParseUint(digits, 16, 64)
		return int64(u), err == nil
	}
	n, err := strconv.ParseInt(v.string().str(), 10, 64)
	return n, err == nil
}

// CheckInt64 returns argument i, which ToInt64 must accept.
func (c *Call) CheckInt64(i int) int64 {
	n, ok := c.Arg(i).ToInt64()
	if !ok {
		c.ArgError(i, notInt64(c.Arg(i)))
	}
	return n
}

func notInt64(v Value) string {
	switch {
	case v.n > maxTag:
		return "the number " + FormatNumber(v.Number()) + " is not an exact integer"
	case v.n == tagString:
		return "the string is not a 64-bit integer"
	}
	return "int64 expected, got " + v.TypeName()
}

func (s *State) int64Text(v Value) Value {
	var text [20]byte
	return s.NewString(strconv.AppendInt(text[:0], v.Int64(), 10))
}

// compareExact orders two values without rounding. ok is false unless one is an int64 and the other an int64 or a number. NaN
// gives unordered.
func compareExact(a, b Value) (order int, ok bool) {
	switch {
	case a.n == tagInt64 && b.n == tagInt64:
		return cmp.Compare(a.Int64(), b.Int64()), true
	case a.n == tagInt64 && b.n > maxTag:
		return compareToNumber(a.Int64(), b.Number()), true
	case a.n > maxTag && b.n == tagInt64:
		if order = compareToNumber(b.Int64(), a.Number()); order != unordered {
			order = -order
		}
		return order, true
	}
	return unordered, false
}

const unordered = 2

func compareToNumber(n int64, f float64) int {
	switch {
	case f != f:
		return unordered
	case f >= 0x1p63:
		return -1
	case float64(n) != f: // rounding keeps the order
		return cmp.Compare(float64(n), f)
	}
	return cmp.Compare(n, int64(f))
}

func equalExact(a, b Value) bool {
	order, _ := compareExact(a, b)
	return order == 0
}

// plainKey returns the key under which a table stores key.
func plainKey(key Value) Value {
	if key.n == tagInt64 && -plainKeys < key.Int64() && key.Int64() < plainKeys {
		return Int(int(key.Int64()))
	}
	return key
}

// findInt64 is Table.find for an int64. It has the main position of the nearest number.
func (t *Table) findInt64(key Value) *Value {
	if plainKey(key).n != tagInt64 {
		return t.findInt(key.Int64())
	}
	for n := t.mainPosition(key); ; n = n.nextNode() {
		if equalExact(n.key, key) {
			return &n.val
		}
		if n.next == 0 {
			return &noValue
		}
	}
}

// arithInt64 is arith if an operand is an int64.
func (t *Thread) arithInt64(e int, a, b Value) Value {
	x, okA := a.ToInt64()
	y, okB := b.ToInt64()
	if !okA || !okB {
		if okA {
			a = b
		}
		t.runtimeError("arithmetic on an int64: %s", notInt64(a))
	}
	if y == 0 && (e == eventDiv || e == eventMod) {
		t.runtimeError("int64 division by zero")
	}
	if y < 0 && e == eventPow {
		t.runtimeError("int64 power with a negative exponent")
	}
	n, ok := checkedArithmetic(e, x, y)
	if !ok {
		t.runtimeError("int64 overflow")
	}
	return t.s.NewInt64(n)
}

// checkedArithmetic reports whether the result fits. Division rounds down, so that x == x / y * y + x % y with Lua's %.
func checkedArithmetic(e int, x, y int64) (n int64, ok bool) {
	switch e {
	case eventAdd:
		return x + y, (x+y > x) == (y > 0)
	case eventSub:
		return x - y, (x-y < x) == (y > 0)
	case eventMul:
		high, low := bits.Mul64(uint64(x), uint64(y))
		return int64(low), int64(high)-x>>63&y-y>>63&x == int64(low)>>63
	case eventDiv:
		if n = x / y; x%y != 0 && x^y < 0 {
			n--
		}
		return n, x != math.MinInt64 || y != -1
	case eventMod:
		if n = x % y; n != 0 && x^y < 0 {
			n += y
		}
		return n, true
	case eventPow:
		for n, ok = 1, true; y > 0 && ok; y >>= 1 {
			if y&1 != 0 {
				n, ok = checkedArithmetic(eventMul, n, x)
			}
			if ok && y > 1 {
				x, ok = checkedArithmetic(eventMul, x, x)
			}
		}
		return n, ok
	}
	return -x, x != math.MinInt64
}
