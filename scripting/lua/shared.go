package lua

// State that one library shares with others through its exports: who can see it change, and what they may have stored in it.

import (
	"slices"
	"unsafe"
)

// AdoptVariables is Adopt with another result. It finds the upvalues within reach of the roots that can change, and reports whether there
// are any. The function that assigns to one may be within reach of an earlier call's roots instead.
func (s *State) AdoptVariables(env *Table, roots ...Value) bool {
	var closures []*closure
	variables := map[*upvalue]bool{}
	s.reachable(roots, func(p unsafe.Pointer) {
		if (*header)(p).kind != tagFunction {
			return
		}
		f := (*closure)(p)
		if f.env == env {
			f.env = s.globals
		}
		closures = append(closures, f)
		for i := range int(f.nup) {
			// An open upvalue is a register of a suspended coroutine, which assigns to it directly.
			if u := f.upvalue(i); (f.p.assigns|f.p.variables)>>i&1 != 0 || u.v != &u.closed {
				variables[u] = true
			}
		}
	})
	for n, f := range closures {
		for i := range int(f.nup) {
			if variables[f.upvalue(i)] {
				f.p.variables |= 1 << i
			}
		}
		s.every(n)
	}
	return len(variables) > 0
}

// Changeable is the result of Adopt without the present values of the upvalues that AdoptVariables has found.
func (s *State) Changeable(roots ...Value) (found bool) {
	c := s.newWalk()
	c.skipsVariables = true
	c.visit(roots, func(p unsafe.Pointer) {
		found = changeable(p)
		c.done = found
	})
	return found
}

// FreezeExcept is Freeze without the tables that others reach.
func (s *State) FreezeExcept(others []Value, roots ...Value) {
	c := s.newWalk()
	c.visit(others, func(unsafe.Pointer) {})
	c.visit(roots, func(p unsafe.Pointer) {
		if (*header)(p).kind == tagTable {
			(*Table)(p).stamp |= frozen
		}
	})
}

// A CodeWatch finds out whether a caller of a library's exports may have stored code where these reach it. Code is a function,
// coroutine or userdata. That includes the exported functions and those that they create, which a caller could make run with values of
// its choice.
type CodeWatch struct {
	state   *State
	source  *Proto
	exports Value
	trusted []*CodeWatch // this one, and those of the libraries that it requires
	clean   uint64       // barrier.writes when no code was found

	// The code of the library as it was loaded, and the references to it.
	objects map[unsafe.Pointer]bool
	edges   map[edge]bool
	public  map[*Proto]bool // of the functions that the exports reached
}

type edge struct{ from, to unsafe.Pointer }

// WatchCode begins to watch the exports of the library whose main function is source. roots are all its entry points.
// It is called like Adopt.
func (s *State) WatchCode(source *Proto, exports Value, required []*CodeWatch, roots ...Value) *CodeWatch {
	w := &CodeWatch{state: s, source: source, exports: exports, clean: s.barrier.writes,
		objects: map[unsafe.Pointer]bool{}, edges: map[edge]bool{}, public: map[*Proto]bool{}}
	w.trusted = append([]*CodeWatch{w}, required...)
	c := counter{s: s, seen: w.objects}
	record := func(p unsafe.Pointer) {
		c.references(p, func(to unsafe.Pointer) {
			if (*header)(to).kind != tagTable || to == unsafe.Pointer(s.globals) {
				w.objects[to], w.edges[edge{p, to}] = true, true
			}
		})
	}
	walk := s.newWalk()
	walk.visit([]Value{exports}, func(p unsafe.Pointer) {
		if (*header)(p).kind == tagFunction {
			w.public[(*closure)(p).p] = true
		}
		record(p)
	})
	walk.visit(roots, record)
	return w
}

// Found reports whether there is such code now. After any shared write it visits all that the exports reach, so it can suspend or stop
// the run. A nil CodeWatch finds nothing.
func (w *CodeWatch) Found() (found bool) {
	if w == nil || w.clean == w.state.barrier.writes && !w.state.barrierOpen() {
		return false
	}
	c := counter{s: w.state, seen: w.objects}
	w.state.reachable([]Value{w.exports}, func(p unsafe.Pointer) {
		c.references(p, func(to unsafe.Pointer) {
			found = found || !slices.ContainsFunc(w.trusted, func(lib *CodeWatch) bool { return lib.accepts(edge{p, to}) })
		})
	})
	if !found {
		w.clean = w.state.barrier.writes
	}
	return found
}

// accepts reports whether a reference leads to data, or to code that the library itself has put there.
func (w *CodeWatch) accepts(e edge) bool {
	kind, captured := (*header)(e.to).kind, (*header)(e.from).kind == tagFunction
	if kind == tagTable { // the walk continues in it, unless it is the table of globals, which every function has
		return e.to != unsafe.Pointer(w.state.globals) || captured || w.edges[e]
	}
	return w.edges[e] || captured && w.objects[e.to] || kind == tagFunction && w.private((*closure)(e.to).p)
}

// private reports whether p is part of the library's source, and outside of all functions that the exports reached.
func (w *CodeWatch) private(p *Proto) bool {
	for p != nil && p != w.source && !w.public[p] {
		p = p.parent
	}
	return p == w.source
}

// references calls f for each object that p refers to directly, except strings and integers. c.seen must not be nil.
func (c *counter) references(p unsafe.Pointer, f func(to unsafe.Pointer)) {
	c.reached = f
	c.walk(p)
	c.reached = nil
}
