package module

// Hashes, numbers and 64-bit arithmetic for modules. A 64-bit integer is two Lua numbers: its high and its low 32 bits.

import (
	"bytes"
	"math"

	"github.com/zeebo/xxh3"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/murmur"
	"github.com/evald/evald/scripting/internal/jit"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

func arithmetic() []lua.Function {
	return []lua.Function{
		{Name: "murmur2", Fn: func(c *lua.Call) int {
			return c.Return1(lua.Int(int(murmur.Sum32(checkHashed(c), uint32(checkInteger(c, 2, 0, math.MaxUint32))))))
		}},
		{Name: "murmur64a", Fn: func(c *lua.Call) int { return return64(c, murmur.Sum64A(checkHashed(c), check64(c, 2))) }},
		{Name: "xxh3", Fn: func(c *lua.Call) int { return return64(c, xxh3.HashSeed(checkHashed(c), check64(c, 2))) }},
		{Name: "number", Fn: number},
		{Name: "numbers", Fn: numbers},
		{Name: "add64", Fn: binary64(add64)}, {Name: "mul64", Fn: binary64(mul64)}, {Name: "xor64", Fn: binary64(xor64)},
		{Name: "mod64", Fn: func(c *lua.Call) int {
			return c.Return1(lua.Int(int(mod64(check64(c, 1), uint64(checkInteger(c, 3, 1, signature.MaxInteger))))))
		}},
	}
}

func binary64(op func(a, b uint64) uint64) lua.Native {
	return func(c *lua.Call) int { return return64(c, op(check64(c, 1), check64(c, 3))) }
}

//go:nosplit
func add64(a, b uint64) uint64 { return a + b }

//go:nosplit
func mul64(a, b uint64) uint64 { return a * b }

//go:nosplit
func xor64(a, b uint64) uint64 { return a ^ b }

//go:nosplit
func mod64(a, b uint64) uint64 {
	if b == 0 { // never, but Go would add a panic
		return 0
	}
	return a % b
}

// number is module.number(s).
func number(c *lua.Call) int {
	b := checkHashed(c)
	x, ok := c.ToNumber(c.Arg(1))
	return c.Return1(strictNumber(b, x, ok))
}

// numbers is module.numbers(s, separator). It reads each part as an argument of the type number.
func numbers(c *lua.Call) int {
	text, separator := checkHashed(c), c.CheckBytes(2)
	if len(separator) != 1 {
		c.ArgError(2, "the separator must be one byte")
	}
	list := c.NewTable(min(bytes.Count(text, separator)+1, listRoom), 0)
	c.Push(lua.TableValue(list)) // it counts as live memory
	for i, more := 1, true; more; i++ {
		var part []byte
		part, text, more = bytes.Cut(text, separator)
		x, ok := command.ParseFloat(part)
		if !ok {
			return c.Return1(lua.Nil)
		}
		list.SetInt(c.State(), i, lua.Number(x))
		c.Steps(1)
	}
	return 1
}

// strictNumber returns x, which tonumber has made of b, unless it is NaN or tonumber has skipped a part of b.
func strictNumber(b []byte, x float64, ok bool) lua.Value {
	if !ok || math.IsNaN(x) || b[0] <= ' ' || b[len(b)-1] <= ' ' || bytes.IndexByte(b, 0) >= 0 {
		return lua.Nil
	}
	return lua.Number(x)
}

func checkHashed(c *lua.Call) []byte {
	b := c.CheckBytes(1)
	c.Steps(len(b) / jit.TextPerStep)
	return b
}

// check64 joins the arguments i and i+1.
func check64(c *lua.Call, i int) uint64 {
	high, whole := c.WholeNumber(i)
	if low, ok := c.WholeNumber(i + 1); ok && whole && uint64(high|low) <= math.MaxUint32 {
		return uint64(high)<<32 | uint64(low)
	}
	return uint64(checkInteger(c, i, 0, math.MaxUint32))<<32 | uint64(checkInteger(c, i+1, 0, math.MaxUint32))
}

func return64(c *lua.Call, n uint64) int {
	return c.Return2(lua.Int(int(n>>32)), lua.Int(int(uint32(n))))
}
