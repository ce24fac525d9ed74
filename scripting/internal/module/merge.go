package module

// Set operations on sorted arrays.

import (
	"math/bits"

	"github.com/evald/evald/scripting/internal/array"
	"github.com/evald/evald/scripting/lua"
)

// keeps says which elements of two sets a merge keeps: those only in the first, only in the second, and in both. Each is 0 or 1.
type keeps struct{ first, second, both int }

func checkMerge(c *lua.Call, i int) keeps {
	switch string(c.CheckBytes(i)) {
	case "band":
		return keeps{0, 0, 1}
	case "bor":
		return keeps{1, 1, 1}
	case "bxor":
		return keeps{1, 1, 0}
	case "bandnot":
		return keeps{1, 0, 0}
	}
	c.ArgError(i, "the operation must be band, bor, bxor or bandnot")
	return keeps{}
}

// mergeWindow is how many elements of each set are merged without a break.
const mergeWindow = chunkWords / 2

// arrayMerge is array:merge(other, operation).
func (hs *API) arrayMerge(c *lua.Call) int {
	a, b, k := hs.checkArray(c, 1), hs.checkArray(c, 2), checkMerge(c, 3)
	if a.Type.Float() || b.Type != a.Type {
		c.ArgError(2, "the arrays must have the same integer type")
	}
	result, out := hs.scratchArray(c, a.Type, a.Len+k.second*b.Len)
	c.Push(result) // it counts as live memory
	for out.Len = 0; a.Len+b.Len > 0; {
		x, y := hs.elements(c, a.part(0, min(a.Len, mergeWindow))), hs.elements(c, b.part(0, min(b.Len, mergeWindow)))
		i, j, n := hs.mergeWindows(c, k, out.buffer.bytes[out.Len*out.Stride:], &x, &y)
		a, b, out.Len = a.part(i, a.Len-i), b.part(j, b.Len-j), out.Len+n
	}
	c.Pop(1)
	return c.Return1(result)
}

// mergeStrings is module.merge(type, a, b, operation).
func (hs *API) mergeStrings(c *lua.Call) int {
	t := checkType(c, 1)
	a, b, k, size := checkElements(c, 2, t), checkElements(c, 3, t), checkMerge(c, 4), t.Size()
	if t.Float() {
		c.ArgError(1, "it must be an integer type")
	}
	result, out := c.AllocString(len(a) + k.second*len(b))
	c.Push(result) // it counts as live memory
	x, y, used := array.View{Layout: array.Layout{Type: t, Stride: size}}, array.View{Layout: array.Layout{Type: t, Stride: size}}, 0
	for shift := bits.TrailingZeros(uint(size)); len(a)+len(b) > 0; {
		x.Bytes, x.Len, y.Bytes, y.Len = a, min(len(a)>>shift, mergeWindow), b, min(len(b)>>shift, mergeWindow)
		i, j, n := hs.mergeWindows(c, k, out[used:], &x, &y)
		a, b, used = a[i*size:], b[j*size:], used+n*size
	}
	if used < len(out) {
		result = c.NewString(out[:used])
	}
	c.Pop(1)
	return c.Return1(result)
}

// mergeWindows writes n elements to out, for the first i of x and the first j of y. Then it draws steps.
func (hs *API) mergeWindows(c *lua.Call, k keeps, out []byte, x, y *array.View) (i, j, n int) {
	work := hs.work.words[:]
	i, j, merged := k.merge(work[2*mergeWindow:], x.Load(work), y.Load(work[mergeWindow:]))
	to := array.View{Layout: array.Layout{Type: x.Type, Len: len(merged), Stride: x.Type.Size()}, Bytes: out}
	to.Store(merged)
	c.Steps((i + j) / 8)
	return i, j, len(merged)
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
