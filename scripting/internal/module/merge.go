package module

// Set operations on sorted arrays.

import (
	"github.com/evald/evald/scripting/internal/array"
	"github.com/evald/evald/scripting/lua"
)

// keeps says which elements of two sets a merge keeps: those only in the first, only in the second, and in both. Each is 0 or 1.
type keeps struct{ first, second, both int }

var merges = map[string]keeps{"band": {0, 0, 1}, "bor": {1, 1, 1}, "bxor": {1, 1, 0}, "bandnot": {1, 0, 0}}

// arrayMerge is array:merge(other, operation).
func (hs *API) arrayMerge(c *lua.Call) int {
	a, b := hs.checkArray(c, 1), hs.checkArray(c, 2)
	k, ok := merges[c.CheckString(3)]
	if !ok {
		c.ArgError(3, "the operation must be band, bor, bxor or bandnot")
	}
	if a.Type.Float() || b.Type != a.Type {
		c.ArgError(2, "the arrays must have the same integer type")
	}
	most := a.Len + k.second*b.Len
	result := hs.newArray(denseArray(hs.newScratch(c, most*a.Type.Size()), a.Type, 0, most))
	c.Push(result) // it counts as live memory
	out, size := result.Host().(*arrayHandle), 0
	const window = chunkWords / 2
	for a.Len+b.Len > 0 {
		work := hs.work.words[:]
		x := hs.words(c, a.part(0, min(a.Len, window)), work[:min(a.Len, window)])
		y := hs.words(c, b.part(0, min(b.Len, window)), work[window:][:min(b.Len, window)])
		i, j, merged := k.merge(work[2*window:], x, y)
		to := hs.elements(c, out.part(size, len(merged)))
		to.Store(merged)
		a, b, size = a.part(i, a.Len-i), b.part(j, b.Len-j), size+len(merged)
		c.Steps((i + j) / 8)
	}
	c.Pop(1)
	out.Len = size
	return c.Return1(result)
}

// merge runs until x or y is exhausted, and returns how many elements it has consumed of each. If one is empty, it consumes the other.
func (k keeps) merge(out, x, y []array.Word) (i, j int, merged []array.Word) {
	if len(x) == 0 || len(y) == 0 {
		return len(x), len(y), append(append(out[:0], x[:k.first*len(x)]...), y[:k.second*len(y)]...)
	}
	n := 0
	for i < len(x) && j < len(y) { // without branches, which would be mispredicted
		p, q := int64(x[i]), int64(y[j])
		less, greater := oneIf(p < q), oneIf(p > q)
		out[n] = array.Word(min(p, q))
		n += less*k.first + greater*k.second + (1-less-greater)*k.both
		i, j = i+1-greater, j+1-less
	}
	return i, j, out[:n]
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}
