package module

// Set operations on sorted arrays.

import (
	"encoding/binary"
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
		i, j, n := hs.mergeWindows(k, out.buffer.bytes[out.Len*out.Stride:], &x, &y)
		a, b, out.Len = a.part(i, a.Len-i), b.part(j, b.Len-j), out.Len+n
		c.Steps((i + j) / 8)
	}
	c.Pop(1)
	return c.Return1(result)
}

// mergeStrings is module.merge(type, a, b, operation).
func (hs *API) mergeStrings(c *lua.Call) int {
	t := checkType(c, 1)
	a, b, k := checkElements(c, 2, t), checkElements(c, 3, t), checkMerge(c, 4)
	if t.Float() {
		c.ArgError(1, "it must be an integer type")
	}
	size := len(a) + len(b)
	if size > chunkBytes {
		room, out := c.AllocString(len(a) + k.second*len(b))
		c.Push(room) // it counts as live memory
		n := hs.mergeBytes(k, t, out, a, b, c.Steps)
		return c.Return1(c.NewString(out[:n]))
	}
	c.Steps(size / 16)
	var n int
	if t == array.U16 && k.second == 0 && size > filterFrom {
		n = hs.work.filterShorts(a, b, k.first)
	} else {
		n = hs.mergeBytes(k, t, hs.work.bytes[:], a, b, func(int) {})
	}
	hs.state.Hold() // a preemption would overwrite the workspace
	result := hs.heldString(c, hs.work.bytes[:n])
	hs.state.Release()
	return c.Return1(result)
}

// mergeBytes merges two sets into out, and returns the bytes of the result. It reports its steps after each window.
func (hs *API) mergeBytes(k keeps, t array.Type, out, a, b []byte, steps func(int)) (used int) {
	size := t.Size()
	x, y := array.View{Layout: array.Layout{Type: t, Stride: size}}, array.View{Layout: array.Layout{Type: t, Stride: size}}
	for shift := bits.TrailingZeros(uint(size)); len(a)+len(b) > 0; {
		x.Bytes, x.Len, y.Bytes, y.Len = a, min(len(a)>>shift, mergeWindow), b, min(len(b)>>shift, mergeWindow)
		i, j, n := hs.mergeWindows(k, out[used:], &x, &y)
		a, b, used = a[i*size:], b[j*size:], used+n*size
		steps((i + j) / 8)
	}
	return used
}

// mergeWindows writes n elements to out, for the first i of x and the first j of y.
func (hs *API) mergeWindows(k keeps, out []byte, x, y *array.View) (i, j, n int) {
	work := hs.work.words[:]
	i, j, merged := k.merge(work[2*mergeWindow:], x.Load(work), y.Load(work[mergeWindow:]))
	to := array.View{Layout: array.Layout{Type: x.Type, Len: len(merged), Stride: x.Type.Size()}, Bytes: out}
	to.Store(merged)
	return i, j, len(merged)
}

// filterFrom is the bytes of two sets from which it pays to clear the bitset of filterShorts.
const filterFrom = 128

// filterShorts writes the u16 of a that b has, or with invert 1 lacks, to w.bytes, and returns their size. Unlike in a merge, no step
// waits for the one before, which makes it more than twice as fast.
func (w *workspace) filterShorts(a, b []byte, invert int) (n int) {
	const words = 1 << 16 / 64
	set := (*[words]array.Word)(w.words[:])
	clear(set[:])
	for i := 1; i < len(b); i += 2 {
		x := uint(b[i-1]) | uint(b[i])<<8
		set[x%words] |= 1 << (x / words & 63) // neighbours lie in different words
	}
	for i := 1; i < len(a); i += 2 {
		x := uint(a[i-1]) | uint(a[i])<<8
		binary.LittleEndian.PutUint16(w.bytes[n&(chunkBytes-2):], uint16(x))
		n += 2 * (int(set[x%words]>>(x/words&63))&1 ^ invert)
	}
	return n
}

// merge runs until x or y is exhausted, and returns how many elements it has consumed of each. If one is empty, it consumes the other.
func (k keeps) merge(out, x, y []array.Word) (i, j int, merged []array.Word) {
	if len(x) == 0 || len(y) == 0 {
		return len(x), len(y), append(append(out[:0], x[:k.first*len(x)]...), y[:k.second*len(y)]...)
	}
	n, kept := 0, uint(k.both|k.first<<1|k.second<<2)
	for i < len(x) && j < len(y) { // without branches, which would be mispredicted
		p, q := int64(x[i]), int64(y[j])
		out[n] = array.Word(min(p, q))
		n += int(kept >> (oneIf(p < q) + 2*oneIf(p > q)) & 1)
		i, j = i+oneIf(p <= q), j+oneIf(p >= q)
	}
	return i, j, out[:n]
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}
