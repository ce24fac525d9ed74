package module

// Arrays: typed views of a buffer, and how operations walk them. bulk.go has the operations.
//
// An operation takes one chunk at a time and then draws steps, so that it can be preempted or stopped. It keeps neither a
// value's bytes nor the contents of the workspace from one chunk to the next: see value.go.

import (
	"bytes"
	"fmt"
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/internal/array"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

const (
	chunkBytes   = 16 << 10
	chunkWords   = 1024
	wordsPerStep = 4
)

// arrayHandle is an array. It does not follow a buffer that grows, and is checked against the buffer at every use.
type arrayHandle struct {
	array.Layout
	buffer *bufferHandle
	offset int
}

// workspace holds the chunks of the running operation.
type workspace struct {
	words [2 * chunkWords]array.Word
	bytes [chunkBytes]byte
	pairs []array.Pair // for short sorts; nil while one has taken it
}

func (hs *API) openArrays() {
	hs.work = new(workspace)
	hs.array = class{
		meta: luaarg.Natives(hs.state, []lua.Function{{Name: "__index", Fn: hs.getElement}, {Name: "__newindex", Fn: hs.setElement},
			{Name: "__len", Fn: func(c *lua.Call) int { return c.Return1(lua.Int(hs.checkArray(c, 1).Len)) }}}),
		methods: luaarg.Natives(hs.state, hs.arrayMethods()),
	}
}

// arrayFunctions returns the functions of the module API that make buffers and arrays.
func (hs *API) arrayFunctions() []lua.Function {
	return []lua.Function{
		{Name: "buffer", Fn: hs.looseBuffer}, {Name: "array", Fn: hs.looseArray}, {Name: "unpack", Fn: hs.unpack},
		{Name: "merge", Fn: hs.mergeStrings}, {Name: "rows", Fn: hs.newRows},
	}
}

// looseBuffer is module.buffer(size | string).
func (hs *API) looseBuffer(c *lua.Call) int {
	v := c.Arg(1)
	if !v.IsString() {
		return c.Return1(hs.newScratch(c, checkInteger(c, 1, 0, engine.MaxModuleBuffer)).self)
	}
	b := hs.newScratch(c, 0)
	b.bytes, b.constant = v.Bytes(), true
	b.self.Keep(v)
	return c.Return1(b.self)
}

// arrayIn returns an array of all bytes of a string. Lua never sees its buffer, so that needs no handle, and the string takes its place.
func (hs *API) arrayIn(t array.Type, text lua.Value, constant bool) (lua.Value, *arrayHandle) {
	v, h := hs.takeHandle()
	h.buffer = bufferHandle{self: text, bytes: text.Bytes(), constant: constant}
	h.array = denseArray(&h.buffer, t, 0, len(h.buffer.bytes)/t.Size())
	v.Bind(&h.array, hs.array.meta, hs.array.methods)
	v.Keep(text)
	return v, &h.array
}

// runHandle is the memory of an array or buffer that no frame keeps. Later runs reuse it, as they do tables.
type runHandle struct {
	array  arrayHandle
	buffer bufferHandle
}

// Clear implements lua.Reusable.
func (h *runHandle) Clear() { *h = runHandle{} }

func (hs *API) takeHandle() (lua.Value, *runHandle) {
	v, memory := hs.state.TakeHandle(func() lua.Reusable { return new(runHandle) })
	return v, memory.(*runHandle)
}

// takeBuffer returns an empty buffer that no frame keeps.
func (hs *API) takeBuffer() *bufferHandle {
	v, h := hs.takeHandle()
	v.Bind(&h.buffer, hs.buffer.meta, hs.buffer.methods)
	h.buffer.self = v
	return &h.buffer
}

// scratchArray returns an array of n zeros.
func (hs *API) scratchArray(c *lua.Call, t array.Type, n int) (lua.Value, *arrayHandle) {
	text, b := c.AllocString(n * t.Size())
	zero(c, b)
	return hs.arrayIn(t, text, false)
}

func zero(c *lua.Call, b []byte) {
	for at := 0; at < len(b); at += chunkBytes {
		clear(b[at:min(at+chunkBytes, len(b))])
		c.Steps(min(chunkBytes, len(b)-at) / bytesPerStep)
	}
}

func (hs *API) newScratch(c *lua.Call, n int) *bufferHandle {
	b := hs.takeBuffer()
	b.resizeScratch(c, n)
	return b
}

// resizeScratch keeps the bytes in a string that Lua never sees, so that they count for the memory limit while they are reachable.
func (b *bufferHandle) resizeScratch(c *lua.Call, n int) {
	old, grown, v := len(b.bytes), b.bytes, lua.Nil
	if old > 0 { // an empty buffer has no view
		c.State().CloseViews()
	}
	if n > cap(grown) {
		v, grown = c.AllocString(max(n, min(old+old/2, engine.MaxModuleBuffer)))
		c.State().AppendBytes(grown[:0], b.bytes)
	}
	zero(c, grown[min(old, n):n])
	if !v.IsNil() {
		c.State().Keep(b.self, v)
	}
	b.bytes = grown[:n]
}

func (hs *API) newArray(a arrayHandle) lua.Value {
	v, h := hs.takeHandle()
	h.array = a
	v.Bind(&h.array, hs.array.meta, hs.array.methods)
	v.Keep(a.buffer.self)
	return v
}

func denseArray(b *bufferHandle, t array.Type, offset, n int) arrayHandle {
	return arrayHandle{array.Layout{Type: t, Len: n, Stride: t.Size()}, b, offset}
}

func checkType(c *lua.Call, i int) array.Type {
	t, ok := array.ParseType(c.CheckString(i))
	if !ok {
		c.ArgError(i, "the type must be u8, u16, u32, i32, i64, f32 or f64")
	}
	return t
}

// looseArray is module.array(type, count | list | string).
func (hs *API) looseArray(c *lua.Call) int {
	t, list := checkType(c, 1), c.Arg(2).Table()
	if c.Arg(2).IsString() {
		checkElements(c, 2, t)
		v, _ := hs.arrayIn(t, c.Arg(2), true)
		return c.Return1(v)
	}
	if list == nil {
		v, _ := hs.scratchArray(c, t, checkInteger(c, 2, 0, engine.MaxModuleBuffer/t.Size()))
		return c.Return1(v)
	}
	v, a := hs.scratchArray(c, t, list.Len())
	for i := range a.Len {
		w, ok := toWord(list.GetInt(i+1), t)
		if !ok {
			c.ArgError(2, misfit(i, t))
		}
		t.Put(a.buffer.bytes[i*t.Size():], w)
		c.Steps(1)
	}
	return c.Return1(v)
}

// checkElements returns argument i, a string of elements.
func checkElements(c *lua.Call, i int, t array.Type) []byte {
	b := c.CheckKind(i, lua.KindString).Bytes()
	if len(b)&(t.Size()-1) != 0 {
		c.ArgError(i, fmt.Sprintf("%d bytes are not a whole number of %s", len(b), t))
	}
	return b
}

func misfit(i int, t array.Type) string {
	return fmt.Sprintf("element %d does not fit the type %s", i+1, t)
}

// bufferArray is buffer:array(type, [offset, count, stride]).
func (hs *API) bufferArray(c *lua.Call) int {
	a := denseArray(checkBuffer(c), checkType(c, 2), optInteger(c, 3, 0, 0, engine.MaxModuleBuffer), 0)
	a.Stride = optInteger(c, 5, a.Stride, a.Stride, engine.MaxModuleBuffer)
	if c.Has(4) {
		a.Len = checkInteger(c, 4, 0, engine.MaxModuleBuffer)
	} else if left := len(hs.view(c, a.buffer, 0, 0)) - a.offset; left >= a.Type.Size() {
		a.Len = (left-a.Type.Size())/a.Stride + 1
	} else if left <= -a.Stride { // else it is a column of no records
		hs.view(c, a.buffer, a.offset, 0)
	}
	hs.elements(c, a)
	return c.Return1(hs.newArray(a))
}

func optInteger(c *lua.Call, i, absent, least, most int) int {
	if !c.Has(i) {
		return absent
	}
	return checkInteger(c, i, least, most)
}

// checkView returns argument i, and sets v to all its elements.
func (hs *API) checkView(c *lua.Call, i int, v *array.View) *arrayHandle {
	a, ok := c.Arg(i).Host().(*arrayHandle)
	if !ok {
		c.TypeError(i, "array")
	}
	v.Layout = a.Layout
	if n := a.Span(); n == 0 {
		v.Bytes = hs.view(c, a.buffer, 0, 0)[:0]
	} else {
		v.Bytes = hs.view(c, a.buffer, a.offset, n)[:n]
	}
	return a
}

// checkArray returns argument i, after checking that all of it still exists.
func (hs *API) checkArray(c *lua.Call, i int) arrayHandle {
	return *hs.checkView(c, i, &array.View{})
}

// checkTarget is checkArray for an array that is to be changed.
func (hs *API) checkTarget(c *lua.Call, i int) arrayHandle {
	a := hs.checkArray(c, i)
	hs.checkWritable(c, a.buffer)
	return a
}

// selection is a range of an array that an operation reads. A short one is looked up only once.
type selection struct {
	array.View // the current chunk; at first, everything
	a          *arrayHandle
	first, end int // elements of a, from 0
	at         int // where the next chunk begins
}

// selectRange sets s to the part of argument 1 that the optional arguments i and i+1 name.
func (hs *API) selectRange(c *lua.Call, i int, s *selection) {
	if a, ok := c.Arg(1).Host().(*arrayHandle); ok {
		s.first = optInteger(c, i, 1, 1, a.Len+1) - 1 // before the bytes are looked up: converting a string may draw steps
		s.end = optInteger(c, i+1, a.Len, s.first, a.Len)
	}
	s.a, s.at = hs.checkView(c, 1, &s.View), s.first
	s.Len = s.end - s.first
	s.Bytes = s.Bytes[min(s.first*s.Stride, len(s.Bytes)):][:s.Span()]
}

// next draws steps for the last chunk of s, and moves on to the next. It returns false at the end.
func (hs *API) next(c *lua.Call, s *selection) bool {
	if s.at > s.first {
		c.Steps(s.Len/wordsPerStep + 1)
	}
	if s.at == s.end {
		return false
	}
	if s.end-s.first > chunkWords {
		s.View = hs.elements(c, s.a.part(s.at, min(chunkWords, s.end-s.at)))
	}
	s.at += s.Len
	return true
}

// checkRange is selectRange for operations that walk the range themselves.
func (hs *API) checkRange(c *lua.Call, i int) arrayHandle {
	var s selection
	hs.selectRange(c, i, &s)
	return s.a.part(s.first, s.Len)
}

func (a arrayHandle) part(from, n int) arrayHandle {
	a.offset, a.Len = a.offset+from*a.Stride, n
	return a
}

// chunk returns how many elements an operation takes at a time.
func (a arrayHandle) chunk() int {
	if a.Stride <= chunkBytes/chunkWords {
		return chunkWords
	}
	return max(1, chunkBytes/a.Stride)
}

// chunks calls f for consecutive parts of n elements, and draws steps after each.
func chunks(c *lua.Call, n, size int, f func(from, n int)) {
	for from := 0; from < n; from += size {
		f(from, min(size, n-from))
		c.Steps(min(size, n-from, chunkWords)/wordsPerStep + 1)
	}
}

// elements returns the elements of a where they lie now.
func (hs *API) elements(c *lua.Call, a arrayHandle) array.View {
	if a.Len == 0 {
		a.offset = 0
	}
	n := a.Span()
	return array.View{Layout: a.Layout, Bytes: hs.view(c, a.buffer, a.offset, n)[:n]}
}

// words reads a chunk into the start of work.
func (hs *API) words(c *lua.Call, a arrayHandle, work []array.Word) []array.Word {
	v := hs.elements(c, a)
	return v.Load(work)
}

// rewrite lets f change a chunk. A value gets and logs only the pages that differ afterwards. f must not draw steps or memory.
func (hs *API) rewrite(c *lua.Call, a arrayHandle, f func(array.View)) {
	v := hs.elements(c, a)
	if a.buffer.value == nil {
		f(v)
		return
	}
	old := v.Bytes
	v.Bytes = append(hs.work.bytes[:0], old...)
	f(v)
	if !bytes.Equal(old, v.Bytes) {
		hs.mutable(c, a.buffer.value).Write(a.buffer.id, a.offset, v.Bytes)
		hs.wrote(c, len(v.Bytes))
	}
}

// overlaps reports whether two arrays share a byte. Two columns of the same records do not.
func (a arrayHandle) overlaps(b arrayHandle) bool {
	same := a.buffer == b.buffer || a.buffer.value != nil && a.buffer.value == b.buffer.value && a.buffer.id == b.buffer.id
	if !same || a.Len == 0 || b.Len == 0 || a.offset+a.Span() <= b.offset || b.offset+b.Span() <= a.offset {
		return false
	}
	gap := ((b.offset-a.offset)%a.Stride + a.Stride) % a.Stride
	return a.Stride != b.Stride || gap < a.Type.Size() || gap+b.Type.Size() > a.Stride
}

// toWord converts a number or an int64 to an element.
func toWord(v lua.Value, t array.Type) (array.Word, bool) {
	if v.IsNumber() {
		return t.FromNumber(v.Number())
	}
	if !v.IsInt64() {
		return 0, false
	}
	w := [1]array.Word{array.Word(v.Int64())}
	ok := array.Convert(w[:], array.I64, t) < 0
	return w[0], ok
}

func checkWord(c *lua.Call, i int, t array.Type) array.Word {
	w, ok := toWord(c.Arg(i), t)
	if v := c.Arg(i); !ok && (v.IsNumber() || v.IsInt64()) {
		c.ArgError(i, luaarg.PlainText(v)+" does not fit the type "+t.String())
	} else if !ok {
		c.TypeError(i, "number")
	}
	return w
}

// fromWord returns an element for Lua. It allocates for I64.
func (hs *API) fromWord(w array.Word, t array.Type) lua.Value {
	if t == array.I64 {
		return hs.state.NewInt64(int64(w))
	}
	return lua.Number(t.Number(w))
}

// checkElement returns the element of argument 1 that argument 2 names.
func (hs *API) checkElement(c *lua.Call) arrayHandle {
	a := hs.checkArray(c, 1)
	i, ok := c.Arg(2).ToInt64()
	if c.Arg(2).IsString() {
		c.Errorf("an array has no '%s'", c.Arg(2).Str())
	} else if !ok || i < 1 || i > int64(a.Len) {
		c.Errorf("index %s is out of range: the array has %d elements", luaarg.PlainText(c.Arg(2)), a.Len)
	}
	return a.part(int(i)-1, 1)
}

func (hs *API) getElement(c *lua.Call) int {
	if method := hs.array.methods.Get(c.Arg(2)); !method.IsNil() {
		return c.Return1(method)
	}
	a := hs.checkElement(c)
	return c.Return1(hs.fromWord(a.Type.Get(hs.elements(c, a).Bytes), a.Type))
}

func (hs *API) setElement(c *lua.Call) int {
	a := hs.checkElement(c)
	w, ok := toWord(c.Arg(3), a.Type)
	if !ok {
		c.Errorf("an element of the type %s cannot hold the %s %s", a.Type.String(), c.Arg(3).TypeName(), luaarg.Cut(luaarg.PlainText(c.Arg(3))))
	}
	a.Type.Put(hs.patch(c, a.buffer, a.offset, a.Type.Size()), w)
	hs.changed(c, a.buffer, a.Type.Size())
	return 0
}

// exactInteger returns n as a number if that is exact, else as an int64.
func (hs *API) exactInteger(n int64) lua.Value {
	if n < -signature.MaxInteger || n > signature.MaxInteger {
		return hs.state.NewInt64(n)
	}
	return lua.Int(int(n))
}

// searchWord returns the least word that is not less than argument i. ok is false if there is none.
func searchWord(c *lua.Call, i int, t array.Type) (w array.Word, ok bool) {
	v := c.Arg(i)
	if !v.IsNumber() {
		return checkWord(c, i, t.Wide()), true
	}
	switch f := v.Number(); {
	case f != f:
		c.ArgError(i, "cannot search for NaN")
	case t.Float():
		return array.FloatWord(f), true
	case f < 0x1p63:
		return array.Word(int64(math.Ceil(max(f, -0x1p63)))), true
	}
	return 0, false
}
