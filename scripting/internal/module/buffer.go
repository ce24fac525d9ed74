package module

// The methods of a module's buffers. value.go has the rule that they follow.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/internal/jit"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// bufferHandle is a buffer of a value, or one outside of any: a scratch buffer or the bytes of a string.
type bufferHandle struct {
	value *valueHandle // nil: see bytes
	id    uint32

	self     lua.Value
	bytes    []byte
	constant bool // it is a string
}

// scalar is a type of number in a buffer.
type scalar struct {
	name        string
	size        int
	float       bool
	least, most int
}

const bufferOverhead = 48 // bytes of a buffer that is not empty, besides its content

func (hs *API) bufferMethods() []lua.Function {
	list := []lua.Function{
		{Name: "size", Fn: func(c *lua.Call) int { return c.Return1(lua.Int(len(hs.view(c, checkBuffer(c), 0, 0)))) }},
		{Name: "resize", Fn: hs.bufferResize}, {Name: "read", Fn: hs.bufferRead}, {Name: "write", Fn: hs.bufferWrite},
		{Name: "set", Fn: hs.bufferSet}, {Name: "find", Fn: hs.bufferFind},
		{Name: "bit", Fn: hs.bufferBit}, {Name: "set_bit", Fn: hs.bufferSetBit}, {Name: "probe", Fn: hs.bufferProbe},
		{Name: "array", Fn: hs.bufferArray}, {Name: "move", Fn: hs.bufferMove},
		{Name: "bits", Fn: hs.bufferBits}, {Name: "set_bits", Fn: hs.bufferSetBits},
		{Name: "count_bits", Fn: hs.bufferCountBits}, {Name: "next_bit", Fn: hs.bufferNextBit},
		{Name: "set_bits_at", Fn: hs.bufferSetBitsAt}, {Name: "bit_positions", Fn: hs.bufferBitPositions},
		{Name: "i64", Fn: hs.bufferInt64}, {Name: "set_i64", Fn: hs.bufferSetInt64},
	}
	for _, s := range []scalar{
		{name: "u8", size: 1, most: math.MaxUint8}, {name: "u16", size: 2, most: math.MaxUint16},
		{name: "u32", size: 4, most: math.MaxUint32}, {name: "i32", size: 4, least: math.MinInt32, most: math.MaxInt32},
		{name: "u64", size: 8}, {name: "f32", size: 4, float: true}, {name: "f64", size: 8, float: true},
	} {
		list = append(list, lua.Function{Name: s.name, Fn: func(c *lua.Call) int { return hs.getScalar(c, &s) }},
			lua.Function{Name: "set_" + s.name, Fn: func(c *lua.Call) int { return hs.setScalar(c, &s) }})
	}
	return list
}

func checkBuffer(c *lua.Call) *bufferHandle {
	b, ok := c.Arg(1).Host().(*bufferHandle)
	if !ok {
		c.TypeError(1, "buffer")
	}
	return b
}

// checkInteger returns argument i, which must be a whole number in the range.
func checkInteger(c *lua.Call, i, least, most int) int {
	if n, ok := c.WholeNumber(i); ok && n >= least && n <= most {
		return n
	}
	return convertInteger(c, i, least, most)
}

func convertInteger(c *lua.Call, i, least, most int) int {
	f := c.CheckNumber(i)
	n := int(f)
	if float64(n) != f || n < least || n > most {
		c.ArgError(i, fmt.Sprintf("%s is not an integer from %d to %d", lua.FormatNumber(f), least, most))
	}
	return n
}

func checkOffset(c *lua.Call, i int) int { return checkInteger(c, i, 0, signature.MaxInteger) }

// view returns a buffer from offset at on, where it must have n bytes.
func (hs *API) view(c *lua.Call, b *bufferHandle, at, n int) []byte {
	buf := b.bytes
	if b.value != nil {
		buf = hs.live(c, b.value).Buffer(b.id)
	}
	if at+n > len(buf) {
		name := "the buffer"
		if b.value != nil {
			name = fmt.Sprint("buffer ", b.id)
		}
		c.Errorf("%s", fmt.Sprintf("%d bytes at offset %d are out of range: %s has %d", n, at, name, len(buf)))
	}
	return buf[at:]
}

func (hs *API) checkWritable(c *lua.Call, b *bufferHandle) {
	if b.value != nil {
		hs.mutable(c, b.value)
	} else if b.constant {
		c.Errorf("the view of a string is read-only")
	}
}

// changed is wrote for any kind of buffer.
func (hs *API) changed(c *lua.Call, b *bufferHandle, n int) {
	if b.value != nil {
		hs.wrote(c, n)
	} else {
		c.Steps(n / bytesPerStep)
	}
}

// patch returns n bytes of a buffer for the caller to change.
func (hs *API) patch(c *lua.Call, b *bufferHandle, at, n int) []byte {
	if buf := hs.view(c, b, at, n); b.value == nil {
		hs.checkWritable(c, b)
		return buf[:n]
	}
	return hs.mutable(c, b.value).Edit(b.id, at, at+n)[at : at+n]
}

func (hs *API) getScalar(c *lua.Call, s *scalar) int {
	b, le := hs.view(c, checkBuffer(c), checkOffset(c, 2), s.size), binary.LittleEndian
	var n float64
	switch {
	case s.float && s.size == 8:
		n = math.Float64frombits(le.Uint64(b))
	case s.float:
		n = float64(math.Float32frombits(le.Uint32(b)))
	case s.size == 1:
		n = float64(b[0])
	case s.size == 2:
		n = float64(le.Uint16(b))
	case s.size == 8:
		return return64(c, le.Uint64(b))
	case s.least < 0:
		n = float64(int32(le.Uint32(b)))
	default:
		n = float64(le.Uint32(b))
	}
	return c.Return1(lua.Number(n))
}

func (hs *API) setScalar(c *lua.Call, s *scalar) int {
	b, at := checkBuffer(c), checkOffset(c, 2)
	var bits uint64
	switch {
	case s.float && s.size == 8:
		bits = math.Float64bits(c.CheckNumber(3))
	case s.float:
		bits = uint64(math.Float32bits(float32(c.CheckNumber(3))))
	case s.size == 8:
		bits = check64(c, 3)
	default:
		bits = uint64(checkInteger(c, 3, s.least, s.most))
	}
	var raw [8]byte
	binary.LittleEndian.PutUint64(raw[:], bits)
	copy(hs.patch(c, b, at, s.size), raw[:])
	hs.changed(c, b, s.size)
	return 0
}

func (hs *API) bufferInt64(c *lua.Call) int {
	return c.Return1(hs.state.NewInt64(int64(binary.LittleEndian.Uint64(hs.view(c, checkBuffer(c), checkOffset(c, 2), 8)))))
}

func (hs *API) bufferSetInt64(c *lua.Call) int {
	b, at, n := checkBuffer(c), checkOffset(c, 2), c.CheckInt64(3)
	binary.LittleEndian.PutUint64(hs.patch(c, b, at, 8), uint64(n))
	hs.changed(c, b, 8)
	return 0
}

func (hs *API) bufferResize(c *lua.Call) int {
	b := checkBuffer(c)
	if n := c.CheckNumber(2); n > engine.MaxModuleBuffer {
		hs.host.Throw(c, "ERR cannot allocate "+lua.FormatNumber(n)+" bytes: a buffer must be smaller than 2 GB")
	}
	hs.changed(c, b, hs.resize(c, b, checkOffset(c, 2)))
	return 0
}

// resize checks the memory limits before it allocates. It returns by how many bytes the size has changed.
func (hs *API) resize(c *lua.Call, b *bufferHandle, n int) int {
	if b.value == nil {
		hs.checkWritable(c, b)
		b.resizeScratch(c, n)
		return 0
	}
	m := hs.mutable(c, b.value)
	old := len(m.Buffer(b.id))
	if n > engine.MaxModuleBuffer {
		hs.host.Throw(c, fmt.Sprintf("ERR cannot allocate %d bytes: a buffer must be smaller than 2 GB", n))
	}
	hs.grow(c, n-old+bufferOverhead*(min(n, 1)-min(old, 1)))
	m.Resize(b.id, n)
	return max(n-old, old-n)
}

func (hs *API) bufferRead(c *lua.Call) int {
	b, at := checkBuffer(c), 0
	if c.Has(2) {
		at = checkOffset(c, 2)
	}
	n := len(hs.view(c, b, at, 0))
	if c.Has(3) {
		n = checkOffset(c, 3)
		hs.view(c, b, at, n)
	}
	c.Steps(n / bytesPerStep)
	v, text := c.AllocString(n)
	copy(text, hs.view(c, b, at, n))
	return c.Return1(v)
}

func (hs *API) bufferWrite(c *lua.Call) int {
	b, at, text := checkBuffer(c), checkOffset(c, 2), c.CheckBytes(3)
	hs.view(c, b, at, len(text))
	hs.write(c, b, at, text)
	hs.changed(c, b, len(text))
	return 0
}

func (hs *API) write(c *lua.Call, b *bufferHandle, at int, text []byte) {
	if b.value == nil {
		copy(hs.patch(c, b, at, len(text)), text)
	} else {
		hs.mutable(c, b.value).Write(b.id, at, text)
	}
}

func (hs *API) bufferSet(c *lua.Call) int {
	b, text := checkBuffer(c), c.CheckBytes(2)
	changed := hs.resize(c, b, len(text))
	hs.write(c, b, 0, text)
	hs.changed(c, b, max(changed, len(text)))
	return 0
}

func (hs *API) bufferFind(c *lua.Call) int {
	b, text, at := checkBuffer(c), c.CheckBytes(2), checkOffset(c, 3)
	buf := hs.view(c, b, at, 0)
	i := bytes.Index(buf, text)
	if i < 0 {
		c.Steps(len(buf) / bytesPerStep)
		return c.Return1(lua.Nil)
	}
	c.Steps((i + len(text)) / bytesPerStep)
	return c.Return1(lua.Int(at + i))
}

func (hs *API) bufferBit(c *lua.Call) int {
	b, i := checkBuffer(c), checkOffset(c, 2)
	return c.Return1(lua.Bool(hs.view(c, b, i/8, 1)[0]>>(i%8)&1 != 0))
}

func (hs *API) bufferSetBit(c *lua.Call) int {
	b, i, on := checkBuffer(c), checkOffset(c, 2), c.CheckKind(3, lua.KindBoolean).Truthy()
	p := &hs.patch(c, b, i/8, 1)[0]
	*p &^= 1 << (i % 8)
	if on {
		*p |= 1 << (i % 8)
	}
	hs.changed(c, b, 1)
	return 0
}

// probeBatch is how many bits a probe reads without a branch on them, so that the cache misses overlap.
const probeBatch = 8

// allSet is the jit.Leaf of a probe that sets nothing. It returns 2 if the bitmap is too short.
//
//go:nosplit
func allSet(bitmap []byte, n, modulus, next, step uint64) uint64 {
	if modulus == 0 || (modulus+7)/8 > uint64(len(bitmap)) {
		return 2
	}
	all := byte(1)
	for probes := uint64(0); probes < n && (all != 0 || probes%probeBatch != 0); probes++ {
		if i := next % modulus; i/8 < uint64(len(bitmap)) { // always, but Go would add a panic
			all &= bitmap[i/8] >> (i % 8)
		}
		next += step
	}
	return uint64(all)
}

// bufferProbe is buffer:probe(n, modulus, a, b, [set]), where a and b are two halves each.
func (hs *API) bufferProbe(c *lua.Call) int {
	b, n, modulus := checkBuffer(c), checkInteger(c, 2, 0, jit.MaxCount), checkInteger(c, 3, 1, signature.MaxInteger)
	next, step, set := check64(c, 4), check64(c, 6), c.Arg(8).Truthy()
	c.Steps(n)
	buf, changed := hs.view(c, b, 0, (modulus+7)/8), 0
	if !set {
		return c.Return1(lua.Bool(allSet(buf, uint64(n), uint64(modulus), next, step) == 1))
	}
	hs.checkWritable(c, b)
	var zeros [probeBatch]uint64
	for ; n > 0; n -= len(zeros) {
		found := 0
		for range min(n, len(zeros)) {
			i := next % uint64(modulus)
			next += step
			zeros[found] = i
			found += int(^buf[i/8] >> (i % 8) & 1)
		}
		if changed += found; b.value == nil {
			for _, i := range zeros[:found] {
				buf[i/8] |= 1 << (i % 8)
			}
		} else if found > 0 {
			b.value.m.SetBits(b.id, zeros[:found])
			buf = b.value.m.Buffer(b.id)
		}
	}
	if changed > 0 {
		hs.changed(c, b, changed*modulePage)
	}
	return c.Return1(lua.Bool(changed == 0))
}
