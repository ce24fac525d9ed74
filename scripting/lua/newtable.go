package lua

// Creating tables. A small table is one allocation with its elements.

import (
	"math/bits"
	"unsafe"
)

// newTable returns a table with room for narr array elements and nhash keys.
func newTable(s *State, narr, nhash int) *Table {
	s.ids++
	r := s.reuse
	if !r.hasTable(narr, nhash) {
		return allocateTable(s, narr, nhash)
	}
	t, size := r.tables.take(1), tableSize
	t.node = unsafe.Pointer(&noNode)
	if narr > 0 {
		t.arr, t.asize = unsafe.Pointer(r.arrays.take(narr)), uint32(narr)
		size += int64(narr) * int64(valueSize)
	}
	if nhash > 0 {
		t.lsize = uint8(bits.Len(uint(nhash - 1)))
		t.node, t.lastFree = unsafe.Pointer(r.nodes.take(nhash)), 1<<t.lsize
		size += int64(nodeSize) << t.lsize
	}
	s.charge(size) // last, because it may end the reuse
	t.kind, t.id, t.stamp = tagTable, s.ids, s.stamp
	return t
}

// allocateTable is newTable with memory that is not reused.
func allocateTable(s *State, narr, nhash int) *Table {
	var t *Table
	switch {
	case nhash <= 0 && 0 < narr && narr <= 8:
		s.charge(tableSize + int64(narr)*int64(valueSize))
		t = tableOfArray(narr)
	case narr <= 0 && 0 < nhash && nhash <= 4:
		s.charge(tableSize + int64(nodeSize)<<bits.Len(uint(nhash-1)))
		t = tableOfNodes(nhash)
	default:
		s.charge(tableSize)
		t = &Table{stamp: s.stamp, node: unsafe.Pointer(&noNode)}
		if narr > 0 || nhash > 0 {
			t.resize(s, narr, nhash)
		}
	}
	t.kind, t.id, t.stamp = tagTable, s.ids, s.stamp
	return t
}

// tableOfArray returns an empty table with room for n elements, 1 to 8, in one allocation. Most tables of a
// script are short and never resized, such as command replies, and one allocation takes half the time of two.
func tableOfArray(n int) *Table {
	var t *Table
	switch n {
	case 1:
		t = blockWith[[1]Value](n)
	case 2:
		t = blockWith[[2]Value](n)
	case 3:
		t = blockWith[[3]Value](n)
	case 4:
		t = blockWith[[4]Value](n)
	case 5:
		t = blockWith[[5]Value](n)
	case 6:
		t = blockWith[[6]Value](n)
	case 7:
		t = blockWith[[7]Value](n)
	default:
		t = blockWith[[8]Value](n)
	}
	t.node = unsafe.Pointer(&noNode)
	return t
}

func blockWith[A any](n int) *Table {
	b := &struct {
		t   Table
		arr A
	}{}
	b.t.arr, b.t.asize = unsafe.Pointer(&b.arr), uint32(n)
	return &b.t
}

// tableOfNodes is tableOfArray for a hash part of up to 4 nodes.
func tableOfNodes(n int) *Table {
	if n > 2 {
		b := &struct {
			t    Table
			node [4]node
		}{}
		b.t.node, b.t.lsize, b.t.lastFree = unsafe.Pointer(&b.node), 2, 4
		return &b.t
	}
	if n == 1 {
		b := &struct {
			t    Table
			node node
		}{}
		b.t.node, b.t.lastFree = unsafe.Pointer(&b.node), 1
		return &b.t
	}
	b := &struct {
		t    Table
		node [2]node
	}{}
	b.t.node, b.t.lsize, b.t.lastFree = unsafe.Pointer(&b.node), 1, 2
	return &b.t
}

// appendSmall grows a short list without holes by the key behind its end, and returns the new slot. It gives the size that
// rehash would, without counting. It returns nil in any other case.
func (t *Table) appendSmall(s *State, key Value) *Value {
	n := t.asize
	if t.node != unsafe.Pointer(&noNode) || n > 64 || key.n != Int(int(n)+1).n {
		return nil
	}
	old := t.Array()
	for i := range old {
		if old[i].n == tagNil {
			return nil
		}
	}
	size := uint32(1) << bits.Len32(n)
	s.charge(int64(size-n) * int64(valueSize))
	grown := s.arrayFor(t, int(size))
	if n > 4 {
		copy(grown, old)
	} else {
		//lint:ignore S1001 copy costs more for a few values with pointers
		for i := range old {
			grown[i] = old[i]
		}
	}
	t.arr, t.asize = unsafe.Pointer(&grown[0]), size
	return &grown[n]
}
