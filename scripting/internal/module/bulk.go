package module

// The bulk operations on arrays and buffers. array.go has the rule that they follow.

import (
	"fmt"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/kernel"
	"github.com/evald/evald/scripting/internal/array"
	"github.com/evald/evald/scripting/lua"
)

const textOverlap = "the arrays overlap"

func (hs *API) arrayMethods() []lua.Function {
	return []lua.Function{
		{Name: "slice", Fn: func(c *lua.Call) int { return c.Return1(hs.newArray(hs.checkRange(c, 2))) }},
		{Name: "list", Fn: hs.arrayList}, {Name: "bytes", Fn: hs.arrayBytes}, {Name: "pack", Fn: hs.arrayPack},
		{Name: "fill", Fn: hs.arrayFill}, {Name: "copy", Fn: hs.arrayCopy}, {Name: "sort", Fn: hs.arraySort},
		{Name: "add", Fn: hs.arrayAdd}, {Name: "merge", Fn: hs.arrayMerge},
		{Name: "accumulate", Fn: hs.arrayAccumulate},
		{Name: "search", Fn: hs.arraySearch}, {Name: "sum", Fn: hs.arraySum},
		{Name: "min", Fn: func(c *lua.Call) int { return hs.arrayExtreme(c, false) }},
		{Name: "max", Fn: func(c *lua.Call) int { return hs.arrayExtreme(c, true) }},
		{Name: "dot", Fn: func(c *lua.Call) int { return hs.arrayDot(c, false) }},
		{Name: "squared_distance", Fn: func(c *lua.Call) int { return hs.arrayDot(c, true) }},
		{Name: "band", Fn: hs.bitwise(kernel.And)}, {Name: "bor", Fn: hs.bitwise(kernel.Or)},
		{Name: "bxor", Fn: hs.bitwise(kernel.Xor)}, {Name: "bandnot", Fn: hs.bitwise(kernel.AndNot)},
	}
}

// checkOperand returns argument 2, an array of a's length.
func (hs *API) checkOperand(c *lua.Call, a arrayHandle) arrayHandle {
	b := hs.checkArray(c, 2)
	checkLength(c, b.Len, a.Len)
	return b
}

func checkLength(c *lua.Call, n, want int) {
	if n != want {
		c.ArgError(2, fmt.Sprintf("it has %d elements instead of %d", n, want))
	}
}

// checkApart refuses operands that share bytes, unless they are the same elements.
func checkApart(c *lua.Call, a, b arrayHandle) {
	if a.overlaps(b) && (a.offset != b.offset || a.Layout != b.Layout) {
		c.ArgError(2, textOverlap)
	}
}

// load reads a chunk of a, which is argument i, into work as words of type t.
func (hs *API) load(c *lua.Call, i int, a arrayHandle, from, n int, t array.Type, work []array.Word) []array.Word {
	w := hs.words(c, a.part(from, n), work)
	if bad := array.Convert(w, a.Type, t); bad >= 0 {
		c.ArgError(i, misfit(from+bad, t))
	}
	return w
}

// assign sets a to the words that compute returns for each chunk. If compute may raise an error, all chunks are computed once
// before the first is stored.
func (hs *API) assign(c *lua.Call, a arrayHandle, size int, mayFail bool, compute func(from, n int) []array.Word) {
	if mayFail && a.Len > size {
		chunks(c, a.Len, size, func(from, n int) { compute(from, n) })
	}
	chunks(c, a.Len, size, func(from, n int) {
		w := compute(from, n)
		hs.rewrite(c, a.part(from, n), func(v array.View) { v.Store(w) })
	})
}

func repeated(work []array.Word, w array.Word) []array.Word {
	for i := range work {
		work[i] = w
	}
	return work
}

func (hs *API) arrayFill(c *lua.Call) int {
	a := hs.checkTarget(c, 1)
	w := checkWord(c, 2, a.Type)
	chunks(c, a.Len, a.chunk(), func(from, n int) { hs.rewrite(c, a.part(from, n), func(v array.View) { v.Fill(w) }) })
	return c.Return1(c.Arg(1))
}

func (hs *API) arrayCopy(c *lua.Call) int {
	a := hs.checkTarget(c, 1)
	if b := hs.checkOperand(c, a); a.Layout == b.Layout {
		hs.move(c, a, b)
	} else {
		checkApart(c, a, b)
		hs.assign(c, a, a.chunk(), a.Type != b.Type, func(from, n int) []array.Word {
			return hs.load(c, 2, b, from, n, a.Type, hs.work.words[:])
		})
	}
	return c.Return1(c.Arg(1))
}

// move copies between arrays of the same layout, which may overlap.
func (hs *API) move(c *lua.Call, a, b arrayHandle) {
	size := a.chunk()
	if a.Dense() {
		size = chunkBytes / a.Stride
	}
	chunks(c, a.Len, size, func(from, n int) {
		if a.offset > b.offset {
			from = a.Len - from - n
		}
		source := hs.elements(c, b.part(from, n))
		hs.rewrite(c, a.part(from, n), func(v array.View) {
			if v.Dense() {
				copy(v.Bytes, source.Bytes)
			} else {
				v.Store(source.Load(hs.work.words[:]))
			}
		})
	})
}

// bufferMove is buffer:move(to, from, length).
func (hs *API) bufferMove(c *lua.Call) int {
	b, to, from, n := checkBuffer(c), checkOffset(c, 2), checkOffset(c, 3), checkOffset(c, 4)
	hs.view(c, b, max(to, from), n)
	hs.checkWritable(c, b)
	hs.move(c, denseArray(b, array.U8, to, n), denseArray(b, array.U8, from, n))
	return 0
}

// arrayAdd is a:add(b, [weight, overflow]), where b is an array or a number.
func (hs *API) arrayAdd(c *lua.Call) int {
	a := hs.checkTarget(c, 1)
	wide, overflow := a.Type.Wide(), c.OptString(4, "error")
	var b arrayHandle
	var term array.Word
	if c.Arg(2).Host() == nil {
		term = checkWord(c, 2, wide)
	} else {
		b = hs.checkOperand(c, a)
		checkApart(c, a, b)
	}
	weight, _ := wide.FromNumber(1)
	if c.Has(3) {
		weight = checkWord(c, 3, wide)
	}
	if overflow != "error" && overflow != "saturate" {
		c.ArgError(4, "overflow must be 'error' or 'saturate'")
	}
	if a.Type == array.U32 && a.Dense() && a.Layout == b.Layout && weight < 1<<32 && hs.addCounters(c, a, b, uint32(weight)) {
		return c.Return1(c.Arg(1))
	}
	mayFail := !a.Type.Float() && (overflow == "error" || b.Type.Float()) || a.Type.Float() && b.Type == array.I64
	hs.assign(c, a, a.chunk(), mayFail, func(from, n int) []array.Word {
		sums, terms := hs.words(c, a.part(from, n), hs.work.words[:]), hs.work.words[n:2*n]
		if b.buffer == nil {
			repeated(terms, term)
		} else {
			hs.load(c, 2, b, from, n, wide, terms)
		}
		checkOverflow(c, from, array.Add(a.Type, sums, terms, weight, overflow == "saturate"), a.Type)
		return sums
	})
	return c.Return1(c.Arg(1))
}

// addCounters is arrayAdd for dense arrays of u32. If a sum might overflow, it changes nothing and returns false.
func (hs *API) addCounters(c *lua.Call, a, b arrayHandle, weight uint32) bool {
	size, fit := chunkBytes/a.Stride, true
	chunks(c, a.Len, size, func(from, n int) {
		fit = fit && array.CountersFit(hs.elements(c, a.part(from, n)).Bytes, hs.elements(c, b.part(from, n)).Bytes, weight)
	})
	if !fit {
		return false
	}
	chunks(c, a.Len, size, func(from, n int) {
		terms := hs.elements(c, b.part(from, n))
		hs.rewrite(c, a.part(from, n), func(v array.View) { array.AddCounters(v.Bytes, terms.Bytes, weight) })
	})
	return true
}

func checkOverflow(c *lua.Call, from, bad int, t array.Type) {
	if bad >= 0 {
		c.Errorf("overflow: %s", misfit(from+bad, t))
	}
}

func (hs *API) arrayAccumulate(c *lua.Call) int {
	a := hs.checkTarget(c, 1)
	var total array.Word
	hs.assign(c, a, a.chunk(), !a.Type.Float(), func(from, n int) []array.Word {
		if from == 0 {
			total = 0
		}
		w, bad := hs.words(c, a.part(from, n), hs.work.words[:]), 0
		total, bad = array.Accumulate(a.Type, w, total)
		checkOverflow(c, from, bad, a.Type)
		return w
	})
	return c.Return1(c.Arg(1))
}

func (hs *API) bitwise(op func(dst, a, b []byte)) lua.Native {
	return func(c *lua.Call) int {
		a := hs.checkTarget(c, 1)
		b := hs.checkOperand(c, a)
		if a.Layout != b.Layout || a.Type.Float() || !a.Dense() {
			c.ArgError(2, "both arrays must have the same integer type, and no gaps")
		}
		checkApart(c, a, b)
		chunks(c, a.Len, chunkBytes/a.Stride, func(from, n int) {
			operand := hs.elements(c, b.part(from, n))
			hs.rewrite(c, a.part(from, n), func(v array.View) { op(v.Bytes, v.Bytes, operand.Bytes) })
		})
		return c.Return1(c.Arg(1))
	}
}

// arraySort is a:sort([b]). It sorts a copy, and then stores that.
func (hs *API) arraySort(c *lua.Call) int {
	const bytesPerPair = 16
	a := hs.checkTarget(c, 1)
	var b arrayHandle
	if c.Has(2) {
		b = hs.checkOperand(c, a)
		if hs.checkWritable(c, b.buffer); a.overlaps(b) {
			c.ArgError(2, textOverlap)
		}
	}
	c.Charge(2 * bytesPerPair * a.Len)
	room := hs.takePairs(c, 2*a.Len)
	pairs := room[:2*a.Len]
	chunks(c, a.Len, chunkWords, func(from, n int) {
		for i, w := range hs.words(c, a.part(from, n), hs.work.words[:]) {
			pairs[from+i] = array.Pair{Key: a.Type.SortKey(w)}
		}
	})
	chunks(c, b.Len, chunkWords, func(from, n int) {
		for i, w := range hs.words(c, b.part(from, n), hs.work.words[:]) {
			pairs[from+i].Value = w
		}
	})
	pairs = array.Sort(pairs[:a.Len], pairs[a.Len:], func(moves int) { c.Steps(moves / 2) })
	hs.assign(c, a, a.chunk(), false, func(from, n int) []array.Word {
		for i, p := range pairs[from : from+n] {
			hs.work.words[i] = a.Type.FromSortKey(p.Key)
		}
		return hs.work.words[:n]
	})
	hs.assign(c, b, b.chunk(), false, func(from, n int) []array.Word {
		for i, p := range pairs[from : from+n] {
			hs.work.words[i] = p.Value
		}
		return hs.work.words[:n]
	})
	if len(room) == keptPairs {
		hs.work.pairs = room
	}
	c.Charge(-2 * bytesPerPair * a.Len)
	return c.Return1(c.Arg(1))
}

const keptPairs = 2 * chunkWords

// takePairs returns room for at least n pairs. It is the caller's own, also across a preemption.
func (hs *API) takePairs(c *lua.Call, n int) []array.Pair {
	room := hs.work.pairs
	if n > len(room) {
		return lua.Allocate[array.Pair](c, max(n, keptPairs))
	}
	hs.work.pairs = nil
	return room
}

// arraySearch is a:search(x, [first, last]).
func (hs *API) arraySearch(c *lua.Call) int {
	var s selection
	hs.selectRange(c, 3, &s)
	i, found := s.Len, false
	if w, ok := searchWord(c, 2, s.Type); ok {
		i = s.Search(w)
		if x := c.Arg(2); i < s.Len && (x.IsInt64() || s.Type.Number(w) == x.Number()) { // else it was rounded up
			found = s.At(i) == w || s.Type.Float() && s.At(i).Float() == w.Float()
		}
	}
	c.Steps(4)
	return c.Return2(lua.Int(s.first+i+1), lua.Bool(found))
}

func (hs *API) arraySum(c *lua.Call) int {
	var s selection
	var sum array.Word
	for hs.selectRange(c, 2, &s); hs.next(c, &s); {
		var ok bool
		if sum, ok = s.Sum(sum, hs.work.words[:]); !ok {
			c.Errorf("overflow: the sum does not fit the type i64")
		}
	}
	if s.Type.Float() || s.Type == array.I64 {
		return c.Return1(hs.fromWord(sum, s.Type))
	}
	return c.Return1(hs.exactInteger(int64(sum)))
}

func (hs *API) arrayExtreme(c *lua.Call, largest bool) int {
	var s selection
	var best array.Word
	found := false
	for hs.selectRange(c, 2, &s); hs.next(c, &s); {
		switch least, most, ok := s.Extremes(hs.work.words[:]); {
		case ok && largest && (!found || s.Type.Less(best, most)):
			best, found = most, true
		case ok && !largest && (!found || s.Type.Less(least, best)):
			best, found = least, true
		}
	}
	if !found {
		return c.Return1(lua.Nil)
	}
	return c.Return1(hs.fromWord(best, s.Type))
}

// arrayDot is a:dot(b, [first, last]) or a:squared_distance(b, [first, last]). The range is that of a.
func (hs *API) arrayDot(c *lua.Call, distance bool) int {
	var s selection
	var other array.View
	hs.selectRange(c, 3, &s)
	b, sum := hs.checkView(c, 2, &other), 0.0
	for checkLength(c, b.Len, s.Len); hs.next(c, &s); {
		if s.Len < b.Len {
			other = hs.elements(c, b.part(s.at-s.first-s.Len, s.Len))
		}
		sum += array.Dot(&s.View, &other, distance, hs.work.words[:])
	}
	return c.Return1(lua.Number(sum))
}

func (hs *API) arrayList(c *lua.Call) int {
	a := hs.checkRange(c, 2)
	list := c.NewTable(a.Len, 0)
	var words [64]array.Word // not the workspace: making an int64 may preempt the run
	chunks(c, a.Len, len(words), func(from, n int) {
		for i, w := range hs.words(c, a.part(from, n), words[:]) {
			list.SetInt(hs.state, from+i+1, hs.fromWord(w, a.Type))
		}
		c.Steps(n)
	})
	return c.Return1(lua.TableValue(list))
}

func (hs *API) arrayBytes(c *lua.Call) int {
	a := hs.checkRange(c, 2)
	v, text := c.AllocString(a.Len * a.Type.Size())
	out := denseArray(&bufferHandle{bytes: text}, a.Type, 0, a.Len)
	if a.Dense() {
		hs.move(c, out, a)
	} else {
		hs.assign(c, out, chunkWords, false, func(from, n int) []array.Word { return hs.load(c, 1, a, from, n, a.Type, hs.work.words[:]) })
	}
	return c.Return1(v)
}

// arrayPack is a:pack(codec, [first, last]).
func (hs *API) arrayPack(c *lua.Call) int {
	a := hs.checkRange(c, 3)
	codec := array.Delta
	if name := c.CheckString(2); name == "xor" {
		codec = array.XOR
	} else if name != "delta" {
		c.ArgError(2, "the codec must be 'delta' or 'xor'")
	}
	p, charged := array.NewPacker(c.TakeBuffer(), codec, a.Len), 0
	chunks(c, a.Len, chunkWords, func(from, n int) {
		if need := len(p.Out) + (n+2)*array.MaxCodeBytes; need > cap(p.Out) {
			c.Charge(2*need - charged)
			p.Out, charged = hs.state.GrowBytes(p.Out, 2*need), 2*need
		}
		p.Add(hs.load(c, 1, a, from, n, codec.Type(), hs.work.words[:]))
		c.Steps(n)
	})
	v := c.NewString(p.Finish())
	c.Charge(-charged)
	c.GiveBuffer(p.Out)
	return c.Return1(v)
}

// unpack is module.unpack(type, s, [offset]).
func (hs *API) unpack(c *lua.Call) int {
	const corrupt = "not a packed column, or a corrupt one"
	t, text := checkType(c, 1), c.CheckBytes(2)
	at := optInteger(c, 3, 0, 0, len(text))
	u, ok := array.NewUnpacker(text[at:])
	if !ok || u.Len > engine.MaxModuleBuffer/t.Size() {
		c.ArgError(2, corrupt)
	}
	v, a := hs.scratchArray(c, t, u.Len)
	hs.assign(c, *a, chunkWords, false, func(from, n int) []array.Word {
		w := hs.work.words[:n]
		if !u.Next(w) {
			c.ArgError(2, corrupt)
		}
		if bad := array.Convert(w, u.Codec.Type(), t); bad >= 0 {
			c.ArgError(2, misfit(from+bad, t))
		}
		return w
	})
	return c.Return2(v, lua.Int(at+u.Size()))
}

// bufferCountBits is buffer:count_bits([from, count]).
func (hs *API) bufferCountBits(c *lua.Call) int {
	b := checkBuffer(c)
	size := 8 * len(hs.view(c, b, 0, 0))
	at, count := optInteger(c, 2, 0, 0, size), 0
	chunks(c, optInteger(c, 3, size-at, 0, size-at), 8*chunkBytes, func(from, n int) {
		count += array.CountBits(hs.view(c, b, 0, size/8), at+from, at+from+n)
	})
	return c.Return1(lua.Int(count))
}

// bufferNextBit is buffer:next_bit(from, [on]).
func (hs *API) bufferNextBit(c *lua.Call) int {
	b, on := checkBuffer(c), !c.Has(3) || c.CheckKind(3, lua.KindBoolean).Truthy()
	size := 8 * len(hs.view(c, b, 0, 0))
	for at := checkInteger(c, 2, 0, size); at < size; {
		end := min(size, at+8*chunkBytes)
		i := array.NextBit(hs.view(c, b, 0, size/8), at, end, on)
		c.Steps((i - at) / 256)
		if at = i; i < end {
			return c.Return1(lua.Int(i))
		}
	}
	return c.Return1(lua.Nil)
}

// bufferBits is buffer:bits(from, width).
func (hs *API) bufferBits(c *lua.Call) int {
	b, at, width := checkBuffer(c), checkOffset(c, 2), checkInteger(c, 3, 0, 64)
	x := array.Bits(hs.view(c, b, at/8, (at%8+width+7)/8), at%8, width)
	if width > 53 {
		return c.Return1(hs.state.NewInt64(int64(x)))
	}
	return c.Return1(lua.Int(int(x)))
}

// bufferSetBits is buffer:set_bits(from, width, x).
func (hs *API) bufferSetBits(c *lua.Call) int {
	b, at, width, x := checkBuffer(c), checkOffset(c, 2), checkInteger(c, 3, 0, 64), uint64(c.CheckInt64(4))
	if x>>width != 0 {
		c.ArgError(4, fmt.Sprintf("%d does not fit %d unsigned bits", int64(x), width))
	}
	n := (at%8 + width + 7) / 8
	array.SetBits(hs.patch(c, b, at/8, n), at%8, width, x)
	hs.changed(c, b, n)
	return 0
}
