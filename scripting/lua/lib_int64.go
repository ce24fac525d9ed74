package lua

// The functions of the type int64. They are also its methods.

import (
	"math"
	"strconv"
)

// OpenInt64 returns the table of the functions for int64 values, for the host to extend, protect and publish. No global has it.
func (s *State) OpenInt64() *Table {
	t := newTable(s, 0, 32)
	defer KeepsViews(t)
	for _, f := range []Function{
		{"new", func(c *Call) int { return returnInt64(c, c.CheckInt64(1)) }},
		{"parse", func(c *Call) int {
			if n, ok := c.CheckAny(1).ToInt64(); ok {
				return returnInt64(c, n)
			}
			return c.Return1(Nil)
		}},
		{"decode_json", func(c *Call) int { return (&jsonModule{l: s.library, cfg: &s.library.json}).decodeWith(c, true) }},
		{"unpack_msgpack", func(c *Call) int { return s.library.unpackFrom(c, 0, 0, true) }},
		{"band", binary64(func(x, y int64) int64 { return x & y })},
		{"bor", binary64(func(x, y int64) int64 { return x | y })},
		{"bxor", binary64(func(x, y int64) int64 { return x ^ y })},
		{"bnot", func(c *Call) int { return returnInt64(c, ^c.CheckInt64(1)) }},
		{"lshift", shift64(func(x, n int64) int64 { return x << n })},
		{"rshift", shift64(func(x, n int64) int64 { return int64(uint64(x) >> n) })},
		{"arshift", shift64(func(x, n int64) int64 { return x >> n })},
		{"wrapping_add", binary64(func(x, y int64) int64 { return x + y })},
		{"wrapping_sub", binary64(func(x, y int64) int64 { return x - y })},
		{"wrapping_mul", binary64(func(x, y int64) int64 { return x * y })},
		{"ult", func(c *Call) int { return c.Return1(Bool(uint64(c.CheckInt64(1)) < uint64(c.CheckInt64(2)))) }},
		{"unsigned", func(c *Call) int { return c.Return1(c.NewText(strconv.FormatUint(uint64(c.CheckInt64(1)), 10))) }},
		{"halves", func(c *Call) int {
			n := uint64(c.CheckInt64(1))
			return c.Return2(Number(float64(n>>32)), Number(float64(uint32(n))))
		}},
		{"from_halves", func(c *Call) int {
			return returnInt64(c, checkUpTo(c, 1, math.MaxUint32)<<32|checkUpTo(c, 2, math.MaxUint32))
		}},
	} {
		s.SetField(t, f.Name, s.NewNative(f.Name, f.Fn))
	}
	s.SetField(t, "min", s.NewInt64(math.MinInt64))
	s.SetField(t, "max", s.NewInt64(math.MaxInt64))
	s.int64Methods, s.int64Meta = t, newTable(s, 0, 2)
	s.SetField(s.int64Meta, "__index", t.value())
	s.SetField(s.int64Meta, "__metatable", Bool(false))
	s.int64Meta.stamp |= frozen
	return t
}

func returnInt64(c *Call, n int64) int { return c.Return1(c.s.NewInt64(n)) }

// firstLongInteger is the smallest integer that the exact decoders return as an int64. A number holds integers up to 2^53, but
// cjson.encode, tostring and the operator .. round it to 14 digits.
const firstLongInteger = 1e14

func checkUpTo(c *Call, i int, most int64) int64 {
	n := c.CheckInt64(i)
	if n < 0 || n > most {
		c.ArgError(i, "not an integer from 0 to "+strconv.FormatInt(most, 10))
	}
	return n
}

func binary64(op func(x, y int64) int64) Native {
	return func(c *Call) int {
		if c.N() > 2 { // the functions of bit take any number
			c.ArgError(3, "only two operands are allowed")
		}
		return returnInt64(c, op(c.CheckInt64(1), c.CheckInt64(2)))
	}
}

func shift64(op func(x, n int64) int64) Native {
	return func(c *Call) int { return returnInt64(c, op(c.CheckInt64(1), checkUpTo(c, 2, 64))) }
}
