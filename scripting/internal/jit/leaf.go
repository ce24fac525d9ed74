package jit

// Leaves: pure functions in Go that machine code calls directly, by Go's register ABI.
//
// Go can neither grow nor scan a stack that has generated code on it. So a leaf must have the directive go:nosplit, which also keeps
// Go from preempting it, and must call nothing: not even for a panic, an allocation or a write barrier.

import (
	"encoding/binary"
	"reflect"
	"runtime"
	"slices"
	"unsafe"
)

// A Leaf describes such a function. It must do what its native does for the same arguments, and those after them must be nil or false.
type Leaf struct {
	Params []Param
	Result Param // Word32, Word64, Positive, or Truth
	code   unsafe.Pointer
}

// A Param says how a parameter or result of a leaf relates to Lua's values.
type Param uint8

// The kinds of parameters and results.
const (
	Text     Param = iota // []byte: a string, which costs a step for TextPerStep bytes
	Contents              // []byte: a buffer that is not empty
	Word32                // uint32: a number
	Word64                // uint64: two numbers, its high and its low half
	Positive              // uint64: a number from 1 on. As a result it is less than the last such argument, and may be 0
	Count                 // uint64: a number from 0 to MaxCount, which costs so many steps
	Truth                 // uint64, only as a result: 0 is false, 1 is true, and anything else leaves the call to the native
)

// The costs and limits of parameters.
const (
	TextPerStep = 1 << textShift
	MaxCount    = 4096

	textShift = 4
)

// argumentRegisters are those of Go's ABI: AX, BX, CX, DI, SI and R8 to R11.
var argumentRegisters = []place{ax, stackReg, cx, 7, 6, 8, 9, 10, 11}

// NewLeaf describes a top-level function. It returns nil if this build has put calls into it, as the race detector does.
func NewLeaf(function any, result Param, params ...Param) *Leaf {
	f := reflect.ValueOf(function)
	if !slices.EqualFunc(append(params, result), slices.AppendSeq(slices.Collect(f.Type().Ins()), f.Type().Outs()), Param.fits) {
		panic("jit: a leaf has other parameters than it declares")
	}
	if runtime.GOARCH != "amd64" || hasCalls(f.UnsafePointer()) {
		return nil
	}
	return &Leaf{params, result, f.UnsafePointer()}
}

func (p Param) fits(t reflect.Type) bool {
	switch p {
	case Text, Contents:
		return t == reflect.TypeFor[[]byte]()
	case Word32:
		return t.Kind() == reflect.Uint32
	}
	return t.Kind() == reflect.Uint64
}

// hasCalls reports whether any bytes of a function could be a call of another, or a jump there. An indirect call never comes without a
// direct one, which checks the stack.
func hasCalls(function unsafe.Pointer) bool {
	const callOp, jumpOp, size = 0xe8, 0xe9, 5
	entryOf := func(pc uintptr) uintptr {
		if f := runtime.FuncForPC(pc); f != nil {
			return f.Entry()
		}
		return 0
	}
	entry := uintptr(function)
	for at := uintptr(0); entryOf(entry+at+size-1) == entry; at++ {
		if b := unsafe.Slice((*byte)(unsafe.Add(function, at)), size); b[0] == callOp || b[0] == jumpOp {
			if other := entryOf(entry + at + size + uintptr(int32(binary.LittleEndian.Uint32(b[1:])))); other != 0 && other != entry {
				return true
			}
		}
	}
	return false
}

// callLeaf is callNative for a leaf.
func (t *trace) callLeaf(leaf *Leaf, a, n, c int) {
	t.guardRoom(room{a + 1 + n + NativeSlots, t.Frame.Depth + 1})
	words := t.passArguments(leaf, a+1, n)
	t.op(cmp, stepsReg, word(costWord))
	t.delegate(lessEqual, "")
	if leaf.Result != Truth {
		clear(t.slots[a:])
	}
	for n := range t.extent() {
		if t.slots[n].inRegister() {
			t.relocate(n, home(n))
		}
	}
	t.callGo(leaf.code, words)
	t.pinned = 0
	if leaf.Result == Truth {
		t.unary(cmpImm, ax, 1)
		t.delegate(above, string(inGo))
	}
	t.op(sub, stepsReg, word(costWord))
	t.setResults(a, c, t.leafResults(leaf.Result, a)...)
}

// passArguments checks n arguments from a slot on. It puts their words and their cost into the data block, and returns how many there are.
func (t *trace) passArguments(leaf *Leaf, first, n int) (words int) {
	next := first
	argument := func() value {
		t.require(next < first+n, inGo)
		t.pinned, next = 0, next+1
		return t.get(next - 1)
	}
	pass := func(r place) {
		t.op(store, r, word(argumentWords+words))
		words++
	}
	t.unary(movImm, word(costWord), 1)
	for _, p := range leaf.Params {
		switch v := argument(); p {
		case Text:
			t.require(v.kind == isString, inGo)
			text := t.inRegister(v)
			t.op(lea, ax, field(text, stringBytes))
			pass(ax)
			t.op(load, ax, field(text, stringSize))
			pass(ax)
			pass(ax)
			t.unary(wide|shiftImm|shr, ax, textShift)
			t.op(addTo, ax, word(costWord))
		case Contents:
			size := t.viewLength(v, Bytes).at
			t.op(load, ax, field(t.inRegister(v), viewBase))
			pass(ax)
			pass(size)
			pass(size)
		case Word32:
			pass(t.between(v, 0, 1<<32-1))
		case Word64:
			t.move(dx, t.between(v, 0, 1<<32-1))
			t.unary(wide|shiftImm|shl, dx, 32)
			t.op(or, dx, t.between(argument(), 0, 1<<32-1))
			pass(dx)
		case Positive:
			pass(t.between(v, 1, 1<<intBits))
		case Count:
			count := t.between(v, 0, MaxCount)
			pass(count)
			t.op(addTo, count, word(costWord))
		}
	}
	for next < first+n {
		t.require(!argument().kind.truthy(), inGo)
	}
	return words
}

// between returns a register with an integer, and leaves the call to Go unless that is in the range. It preserves DX.
func (t *trace) between(v value, least, most int64) place {
	v = t.narrow(v)
	r := t.inRegister(v)
	if k := t.known(v); !(k >= float64(least) && k <= float64(most)) {
		t.op(lea, cx, field(r, -int32(least)))
		t.op(cmp, cx, t.constant(uint64(most-least)))
		t.delegate(above, string(inGo))
	}
	return r
}

// callGo calls a function with so many words of the data block. No slot may be in a register. The result is in AX.
func (t *trace) callGo(function unsafe.Pointer, words int) {
	const sp, zero = 4, 31 // Go expects X15 to be zero
	spill := int32(8 * len(argumentRegisters))
	t.op(store, stackReg, word(stackWord))
	t.op(store, stepsReg, word(stepsWord))
	for i, r := range argumentRegisters[:words] {
		t.op(load, r, word(argumentWords+i))
	}
	t.op(xorps, zero, place(zero))
	t.unary(subImm, place(sp), spill)
	t.unary(callAt, t.constant(uint64(uintptr(function))), 0)
	t.unary(addImm, place(sp), spill)
	t.op(load, stackReg, word(stackWord))
	t.op(load, stepsReg, word(stepsWord))
}

// leafResults converts the result in AX for the call of slot a. Its samples are guesses.
func (t *trace) leafResults(p Param, a int) []value {
	if p == Truth { // on the stack, because a guard of its kind would repeat the call
		t.unary(addImm, ax, TagFalse)
		t.op(store, ax, onStack(a).tag())
		return []value{{sample: Value{N: TagTrue}}}
	}
	r := t.result(isInt, number(1))
	if p == Positive {
		t.move(r.at, ax)
		return []value{r}
	}
	r.bits = 32
	t.op(load32, r.at, ax)
	if p == Word32 {
		return []value{r}
	}
	high := t.result(isInt, number(1))
	high.bits = 32
	t.move(high.at, ax)
	t.unary(wide|shiftImm|shr, high.at, 32)
	return []value{high, r}
}
