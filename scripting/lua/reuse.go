package lua

// Reuse of a run's memory. Almost nothing outlives a run, so the next one takes over its tables, closures, handles and strings. That saves
// allocating and collecting them, and they are still in the CPU's cache.
//
// # Invariants
//
//  1. When a run ends, nothing refers to the objects that it has taken. A script cannot break this: a write to an older object calls
//     KeepAlive (barrier.go), and the taken objects then become ordinary ones. The host calls it before it keeps a value itself.
//  2. A Go string never changes. Str therefore copies a string that lies in reused memory. Bytes does not.
//  3. Reuse changes no charge and no size of a table, so limits and the order of pairs do not depend on it.
//  4. The pools keep a run's garbage alive, which the memory limit does not count. So reuse ends with the run's first lap. Each
//     object that has pointers is an allocation of its own, so that the collector can then free it by itself.

import (
	"math/bits"
	"unsafe"
)

// What a run takes beyond these bounds is allocated. Together they keep about 600 KB.
const (
	maxPooled    = 512       // objects of one type, and elements in the slices of one class
	sliceClasses = 8         // of 1 to 128 elements
	reusedText   = 256 << 10 // bytes
)

// ReuseMode says what happens to a run's memory after ReuseMemory. No script can tell the modes apart, which tests check.
type ReuseMode uint8

// The modes.
const (
	ReuseOn       ReuseMode = iota
	ReuseOff                // it is left to the garbage collector
	ReusePoisoned           // it is overwritten and dropped, so that any later use of it fails
)

// SetReuse sets the mode for later runs.
func (s *State) SetReuse(mode ReuseMode) { s.reuseMode = mode }

type reuse struct {
	on       bool
	tables   pool[Table]
	closures pool[closure4]
	upvalues pool[upvalue]
	handles  pool[reusedHandle]
	arrays   slicePool[Value]
	nodes    slicePool[node]
	captures slicePool[*upvalue]
	text     []byte // strings and int64 values are cut from it; its length is what the run has taken
}

// ReuseMemory lets later runs reuse the memory of all values that are created from now until the next run ends. Unless that run
// fails or KeepAlive is called, the host must not use these values or their Bytes afterwards, and must remove them from the globals.
func (s *State) ReuseMemory() {
	r := s.reuse
	r.on = s.reuseMode != ReuseOff
	s.nextStamp()
	if cap(r.text) < reusedText/2 {
		r.renewText(s.reuseMode)
	}
}

func (r *reuse) renewText(mode ReuseMode) {
	r.text = make([]byte, 0, reusedText)
	if mode == ReusePoisoned {
		poison(r.text[:reusedText])
	}
}

// KeepAlive tells the state that objects of the present run may outlive it. The host calls it before it keeps one.
func (s *State) KeepAlive() {
	if s.reuse.on {
		s.reuse.end(true, s.reuseMode)
	}
}

// end takes back and clears what the run has taken, or leaves it to the collector if it is kept.
func (r *reuse) end(kept bool, mode ReuseMode) {
	r.on = false
	if r.tables.taken|r.closures.taken|r.upvalues.taken|r.handles.taken != 0 || r.arrays.used|r.nodes.used != 0 {
		r.endPools(kept)
	}
	switch {
	case kept:
		r.text = r.text[len(r.text):]
	case mode == ReusePoisoned:
		poison(r.text)
		*r = reuse{text: r.text[len(r.text):]}
	default:
		r.text = r.text[:0]
	}
}

func (r *reuse) endPools(kept bool) {
	r.tables.end(kept)
	// The shortest scripts take nothing from the other pools (make bench-instructions).
	if r.arrays.used != 0 {
		r.arrays.end(kept)
	}
	if r.nodes.used != 0 {
		r.nodes.end(kept)
	}
	if r.closures.taken|r.upvalues.taken != 0 { // captures are taken only with a closure
		r.closures.end(kept)
		r.upvalues.end(kept)
		r.captures.end(kept)
	}
	if r.handles.taken != 0 {
		r.endHandles(kept)
	}
}

func poison(b []byte) {
	for i := range b {
		b[i] = 0xDB
	}
}

// A pool hands out zeroed objects.
type pool[T any] struct {
	objects []*T // nil: not allocated
	taken   int
}

// take returns the first of n zeroed elements. n must be the same in every call.
func (p *pool[T]) take(n int) *T {
	if i := p.taken; i < len(p.objects) && p.objects[i] != nil {
		p.taken++
		return p.objects[i]
	}
	return p.allocate(n)
}

func (p *pool[T]) allocate(n int) *T {
	o := &make([]T, n)[0]
	if p.taken*n < maxPooled {
		if p.taken == len(p.objects) {
			p.objects = append(p.objects, nil)
		}
		p.objects[p.taken] = o
		p.taken++
	}
	return o
}

func (p *pool[T]) end(kept bool) {
	if !kept {
		var zero T
		for _, o := range p.objects[:p.taken] {
			*o = zero
		}
	}
	p.rewind(kept)
}

func (p *pool[T]) rewind(kept bool) {
	if kept {
		clear(p.objects[:p.taken])
	}
	p.taken = 0
}

// A slicePool has a pool for each length that is a small power of two.
type slicePool[T any] struct {
	used    uint8 // a bit for each class
	classes [sliceClasses]pool[T]
}

// pooledLength reports whether a slicePool has slices of n elements.
func pooledLength(n int) bool { return uint(n-1) < 1<<(sliceClasses-1) }

// take returns the first of at least n zeroed elements.
func (p *slicePool[T]) take(n int) *T {
	class := uint(bits.Len(uint(n-1))) % sliceClasses
	p.used |= 1 << class
	return p.classes[class].take(1 << class)
}

func (p *slicePool[T]) end(kept bool) {
	for ; p.used != 0; p.used &= p.used - 1 {
		class := uint(bits.TrailingZeros8(p.used)) % sliceClasses
		c := &p.classes[class]
		var zero T
		for i := 0; i < c.taken && !kept; i++ {
			if s := unsafe.Slice(c.objects[i], 1<<class); class <= 1 { // clear costs three calls
				s[0], s[len(s)-1] = zero, zero
			} else {
				clear(s)
			}
		}
		c.rewind(kept)
	}
}

// hasTable reports whether the run can take another table of these sizes.
func (r *reuse) hasTable(narr, nhash int) bool {
	return r.on && r.tables.taken < maxPooled && max(uint(narr), uint(nhash)) <= 1<<(sliceClasses-1)
}

// arrayFor returns a new array part of n elements for t. An older table gets ordinary memory: the host can grow it without a barrier.
func (s *State) arrayFor(t *Table, n int) []Value {
	if r := s.reuse; r.on && t.stamp == s.stamp && pooledLength(n) {
		return unsafe.Slice(r.arrays.take(n), n)
	}
	return allot[Value](s, n)
}

// nodesFor is arrayFor for the hash part.
func (s *State) nodesFor(t *Table, n int) []node {
	if r := s.reuse; r.on && t.stamp == s.stamp && pooledLength(n) {
		return unsafe.Slice(r.nodes.take(n), n)
	}
	return allot[node](s, n)
}

// closureOf is newClosure for the closures that a script creates.
func (s *State) closureOf(p *Proto, env *Table) *closure {
	r := s.reuse
	if !r.on || r.closures.taken == maxPooled {
		return newClosure(s, p, env)
	}
	c := r.closures.take(1)
	ups := unsafe.Pointer(&c.up)
	if n := int(p.numUpvalues); n > len(c.up) { // at most 60
		ups = unsafe.Pointer(r.captures.take(n))
	}
	s.chargeClosure(p)
	c.init(s, p, env, ups)
	return &c.closure
}

// newUpvalue returns an upvalue for the caller to fill.
func (s *State) newUpvalue() *upvalue {
	s.charge(upvalueSize)
	if r := s.reuse; r.on && r.upvalues.taken < maxPooled {
		return r.upvalues.take(1)
	}
	return new(upvalue)
}

// Reusable is the host's memory for a handle of TakeHandle.
type Reusable interface{ Clear() }

type reusedHandle struct {
	userdata
	memory Reusable
}

// TakeHandle returns a handle that the host will not keep, charged to the byte budget, and cleared memory for its Storage. The host must
// then call Bind. create allocates such memory, and must be the same in every call.
func (s *State) TakeHandle(create func() Reusable) (Value, Reusable) {
	s.charge(handleSize) // this may end the reuse
	var h *reusedHandle
	if r := s.reuse; r.on && r.handles.taken < maxPooled {
		h = r.handles.take(1)
	} else {
		h = new(reusedHandle)
	}
	if h.memory == nil {
		h.memory = create()
	}
	return s.initHandle(&h.userdata), h.memory
}

func (r *reuse) endHandles(kept bool) {
	for i := 0; i < r.handles.taken && !kept; i++ {
		h := r.handles.objects[i]
		h.userdata = userdata{}
		h.memory.Clear()
	}
	r.handles.rewind(kept)
}

// string returns a string of n bytes with any contents, or nil if there is no room.
func (r *reuse) string(n int) *String {
	at := len(r.text)
	end := at + (int(stringHeader)+n+8)&^7 // aligned, and with room for at least one byte
	if !r.on || end > cap(r.text) {
		return nil
	}
	r.text = r.text[:end]
	str := (*String)(unsafe.Pointer(&r.text[at]))
	*str = String{header: header{kind: tagString}, temporary: true, size: n}
	return str
}

// int64 returns an int64 with any contents, or nil if there is no room.
func (r *reuse) int64() *boxed {
	at := len(r.text)
	if !r.on || at+boxedSize > cap(r.text) {
		return nil
	}
	r.text = r.text[:at+boxedSize]
	return (*boxed)(unsafe.Pointer(&r.text[at]))
}
