package lua

// Memory for the first tables that a script's constructors create, under the rules of reuse.go. Tables that the host creates
// are never in it, so the host may keep those.

import "unsafe"

type arena struct {
	tables     [16]Table
	values     [256]Value
	nodes      [32]node
	nt, nv, nn int // how many the run has taken
}

// scriptTable is newTable for a table constructor.
func (s *State) scriptTable(narr, nhash int) *Table {
	r := &s.reuse
	if !r.on || r.arena != nil && r.arena.nt == len(r.arena.tables) {
		return newTable(s, narr, nhash)
	}
	s.charge(tableSize)
	if r.arena == nil {
		r.arena = new(arena)
	}
	t := &r.arena.tables[r.arena.nt]
	r.arena.nt++
	s.ids++
	t.kind, t.id, t.node = tagTable, s.ids, unsafe.Pointer(&noNode)
	if narr > 0 || nhash > 0 {
		t.resize(s, narr, nhash)
	}
	return t
}

func (a *arena) holds(t *Table) bool {
	return a != nil && uintptr(unsafe.Pointer(t))-uintptr(unsafe.Pointer(&a.tables)) < unsafe.Sizeof(a.tables)
}

// arrayFor returns a new array part of n elements for t.
func (s *State) arrayFor(t *Table, n int) []Value {
	if a := s.reuse.arena; a.holds(t) && n < len(a.values)-a.nv {
		a.nv += n + 1 // resize tells arrays apart by their address, also empty ones
		return a.values[a.nv-n-1 : a.nv-1]
	}
	return allot[Value](s, n)
}

// nodesFor returns a new hash part of n nodes for t.
func (s *State) nodesFor(t *Table, n int) []node {
	if a := s.reuse.arena; a.holds(t) && n <= len(a.nodes)-a.nn {
		a.nn += n
		return a.nodes[a.nn-n : a.nn]
	}
	return allot[node](s, n)
}

func (a *arena) reset() {
	if a != nil && a.nt > 0 {
		clear(a.tables[:a.nt])
		clear(a.values[:a.nv])
		clear(a.nodes[:a.nn])
		a.nt, a.nv, a.nn = 0, 0, 0
	}
}
