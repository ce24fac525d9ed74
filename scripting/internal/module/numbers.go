package module

// Numbers that are stored as text, read and added as Redis does it.

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// integer is module.integer(s).
func (hs *API) integer(c *lua.Call) int {
	if n, ok := command.ParseInt(c.CheckBytes(1)); ok {
		return c.Return1(hs.state.NewInt64(n))
	}
	return c.Return1(lua.Nil)
}

// floatSteps is the cost of a digit in arbitrary precision.
const floatSteps = 4

// addFloats is module.add_floats(a, b [, min, max]).
func addFloats(c *lua.Call) int {
	var texts [4][]byte
	for i := range texts {
		if i < 2 || c.Has(i+1) {
			if texts[i] = c.CheckBytes(i + 1); len(texts[i]) == 0 {
				return c.Return1(lua.Nil)
			}
		}
	}
	var scratch [64]byte
	sum, ok := command.AddFloats(scratch[:0], texts[0], texts[1], texts[2], texts[3])
	c.Steps(floatSteps * (len(texts[0]) + len(texts[1]) + len(texts[2]) + len(texts[3]) + len(sum)))
	if !ok {
		return c.Return1(lua.Nil)
	}
	return c.Return1(c.NewString(sum))
}
