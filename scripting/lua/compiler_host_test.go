// A host for generated programs, with handles and leaves like those of modules.
package lua

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"unsafe"

	"github.com/evald/evald/internal/journal"
	"github.com/evald/evald/internal/murmur"
	"github.com/evald/evald/scripting/internal/jit"
)

const unrecorded = "a write was not recorded"

// storedBytes imitates a module's value. Its bytes move whenever the host may move them.
type storedBytes struct {
	host            *loopHost
	element         jit.Element
	n, stride       int
	access, allowed jit.Access
	bytes, known    []byte // known is what the records say
}

func (b *storedBytes) Element() jit.Element { return b.element }

func (b *storedBytes) View(v *jit.View) {
	base := unsafe.Pointer(&b.bytes[0])
	v.Base, v.Buffer, v.Len, v.Stride, v.Access = base, uintptr(base), b.n, b.stride, b.access
}

func (b *storedBytes) AllowWrites() bool {
	if b.allowed != jit.ReadOnly {
		b.host.relocate()
		b.access = b.allowed
	}
	return b.allowed != jit.ReadOnly
}

func (b *storedBytes) Record(writes []journal.Word) {
	before := slices.Clone(b.bytes)
	for _, w := range slices.Backward(writes) {
		at, size, ok := w.In(b.bytes)
		for i := 0; ok && i < size; i++ {
			before[at+i] = byte(w.Old >> (8 * i))
		}
	}
	if !bytes.Equal(before, b.known) {
		fmt.Fprintln(&b.host.log, unrecorded)
	}
	copy(b.known, b.bytes)
}

func (b *storedBytes) CheckLimits() {
	fmt.Fprintln(&b.host.log, "limits at line", b.host.CurrentLine(), "depth", b.host.cur.depth)
	b.host.relocate()
}

// A loopHost runs generated programs, and records everything that they can observe or change.
type loopHost struct {
	*State
	log     strings.Builder
	objects []*storedBytes
}

func exactText(v Value) string {
	switch {
	case v.IsString():
		return v.Str()
	case v.IsInt64():
		return fmt.Sprint(v.Int64(), "L")
	}
	return fmt.Sprintf("%x", v.n)
}

// hasByte is a leaf with the other kinds of parameters. It leaves the byte 3 to its native.
//
//go:nosplit
func hasByte(b []byte, n, wanted uint64) uint64 {
	if wanted == 3 {
		return 2
	}
	for i, c := range b {
		if uint64(i) < n && uint64(c) == wanted {
			return 1
		}
	}
	return 0
}

func between(c *Call, i, least, most int) uint64 {
	n, ok := c.WholeNumber(i)
	if !ok || n < least || n > most {
		c.ArgError(i, "out of range")
	}
	return uint64(n)
}

func (h *loopHost) bufferMethods() *Table {
	methods := h.NewTable(0, 0)
	buffer := func(c *Call) *storedBytes {
		b, ok := c.Arg(1).Host().(*storedBytes)
		if !ok || b.element != jit.Bytes {
			c.TypeError(1, "buffer")
		}
		return b
	}
	for i, name := range []string{"u8", "u16", "u32", "i32", "f32", "f64"} {
		access := func(c *Call) int {
			buffer(c)
			u, at := c.Arg(1).userdata(), c.CheckInt32(2)
			if c.N() == 3 && h.store(u, jit.Element(i), at, Number(c.CheckNumber(3))) {
				return 0
			}
			x, ok := h.load(u, jit.Element(i), at)
			if !ok || c.N() != 2 {
				c.Errorf("out of range")
			}
			return c.Return1(x)
		}
		h.SetField(methods, name, h.NewNative(name, access))
		h.SetField(methods, "set_"+name, h.NewNative(name, access))
	}
	h.SetField(methods, "size", h.NewNative("size", func(c *Call) int { return c.Return1(Int(buffer(c).n)) }))
	h.SetField(methods, "has", h.NewNative("has", func(c *Call) int {
		b, n, wanted := buffer(c), between(c, 2, 0, jit.MaxCount), between(c, 3, 1, 1<<53)
		c.Steps(int(n))
		return c.Return1(Bool(c.Arg(4).Truthy() != (hasByte(b.bytes[:b.n], n, wanted) != 0)))
	}))
	MarkAccessors(methods)
	methods.GetStr("has").SetLeaf(jit.NewLeaf(hasByte, jit.Truth, jit.Contents, jit.Count, jit.Positive))
	KeepsViews(methods)
	h.Protect(methods)
	return methods
}

// handle returns new stored bytes. Most are journaled, and a few never become writable.
func (h *loopHost) handle(e jit.Element, n, stride int, meta, methods *Table) Value {
	allowed := [...]jit.Access{jit.Journaled, jit.Writable, jit.Journaled}[(len(h.objects)+n+int(e))%3]
	if n == 23 {
		allowed = jit.ReadOnly
	}
	b := &storedBytes{host: h, element: e, n: n, stride: stride, allowed: allowed, bytes: make([]byte, 260*stride+8)}
	b.known, h.objects = slices.Clone(b.bytes), append(h.objects, b)
	return h.NewHandle(b, meta, methods)
}

func (h *loopHost) registerHandles() {
	methods, valueMethods := h.bufferMethods(), h.NewTable(0, 0)
	h.SetField(valueMethods, "buffer", h.NewNative("buffer", func(c *Call) int {
		c.Errorf("no such buffer")
		return 0
	}))
	valueMethods.GetStr("buffer").SetIntrinsic(jit.Buffer)
	h.Protect(valueMethods)
	h.Register("", []Function{
		{"array", func(c *Call) int {
			e := jit.Element(c.CheckInt32(1))
			return c.Return1(h.handle(e, c.CheckInt32(2), e.Size()+len(h.objects), nil, nil))
		}},
		{"buffer", func(c *Call) int { return c.Return1(h.handle(jit.Bytes, c.CheckInt32(1), 1, nil, methods)) }},
		// value(size, offsets, buffer 1, buffer 3)
		{"value", func(c *Call) int {
			v := h.handle(jit.Fields, c.CheckInt32(1), 1, nil, valueMethods)
			v.SetOffsets(c.CheckTable(2))
			if c.Has(3) {
				v.SetParts(&Parts{Buffers: []Value{1: c.Arg(3), 3: c.Arg(4), 4: c.Arg(3)}[:4]})
			}
			return c.Return1(v)
		}},
	})
}

func newLoopHost(mode Compile, eager bool) *loopHost {
	h := &loopHost{State: compilingState(mode, eager)}
	h.SetGlobal("int64", h.OpenInt64().value())
	h.registerHandles()
	text := func(c *Call) []byte {
		c.Steps(len(c.CheckBytes(1)) / jit.TextPerStep)
		return c.CheckBytes(1)
	}
	h.Register("", []Function{
		{"relocate", func(*Call) int { h.relocate(); return 0 }},
		{"digest", func(c *Call) int {
			return c.Return1(Int(int(crc32.ChecksumIEEE([]byte(exactText(c.Arg(1)) + exactText(c.Arg(2)))))))
		}},
		{"emit", func(c *Call) int {
			for i := 1; i <= c.N(); i++ {
				h.log.WriteString(exactText(c.Arg(i)) + " ")
			}
			fmt.Fprintln(&h.log, "steps", h.Steps(), "bytes", h.Memory())
			return 0
		}},
		{"callback", func(c *Call) int { return c.CallCallback(c.Arg(1), c.Arg(2)) }},
		{"where", func(c *Call) int {
			return c.Return1(Int(int(crc32.ChecksumIEEE([]byte(c.Where(1) + c.Where(2) + c.Where(3))))))
		}},
		{"freeze", func(c *Call) int { h.Protect(c.CheckTable(1)); return c.Return1(c.Arg(1)) }},
		{"check", func(c *Call) int {
			if !c.Arg(1).Truthy() {
				c.ArgError(1, "false")
			}
			return c.Return1(c.Arg(1))
		}},
		{"hash32", func(c *Call) int {
			return c.Return1(Int(int(murmur.Sum32(text(c), uint32(between(c, 2, 0, 1<<32-1))))))
		}},
		{"hash64", func(c *Call) int {
			n := murmur.Sum64A(text(c), between(c, 2, 0, 1<<32-1)<<32|between(c, 3, 0, 1<<32-1))
			return c.Return2(Int(int(n>>32)), Int(int(uint32(n))))
		}},
	})
	h.Global("check").SetIntrinsic(jit.Check)
	h.Global("hash32").SetLeaf(jit.NewLeaf(murmur.Short32, jit.Word32, jit.Text, jit.Word32))
	h.Global("hash64").SetLeaf(jit.NewLeaf(murmur.Short64A, jit.Word64, jit.Text, jit.Word64))
	for _, name := range []string{"digest", "check", "hash32", "hash64"} {
		h.Global(name).native().keepsViews = true
	}
	return h
}

// relocate moves all bytes, and overwrites their old place.
func (h *loopHost) relocate() {
	for _, b := range h.objects {
		if b.access != jit.Writable && !bytes.Equal(b.bytes, b.known) {
			fmt.Fprintln(&h.log, unrecorded)
		}
		old := b.bytes
		b.bytes = slices.Clone(old)
		poison(old)
	}
}

// run returns the log of a program. That includes the line and the call depth at the end of each slice.
func (h *loopHost) run(source string, slice int) string {
	h.log.Reset()
	h.objects = nil
	ended := int64(0)
	h.SetBudget(Budget{Slice: slice, OnSlice: func() error {
		h.relocate()
		if h.slicesUsed == ended { // a compilation
			return nil
		}
		ended = h.slicesUsed
		fmt.Fprintln(&h.log, "slice at line", h.CurrentLine(), "depth", h.cur.depth)
		if h.Steps() > 30_000 {
			return errors.New("too long")
		}
		return nil
	}})
	h.log.WriteString(evalText(h.State, source))
	h.relocate()
	for _, b := range h.objects {
		fmt.Fprintln(&h.log, "checksum", crc32.ChecksumIEEE(b.bytes))
	}
	return h.log.String()
}
