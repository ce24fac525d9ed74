package lua

// State that one library shares with others through its exports: who can see it change.

import "unsafe"

// AdoptVariables is Adopt with another result. It finds the upvalues within reach of the roots that can change, and reports whether there
// are any. The function that assigns to one may be within reach of an earlier call's roots instead.
func (s *State) AdoptVariables(env *Table, roots ...Value) bool {
	var closures []*closure
	variables := map[*upvalue]bool{}
	s.newLoadWalk().visit(roots, func(p unsafe.Pointer) {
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
	c := s.newLoadWalk()
	c.skipsOldState = c.skipsOldState && len(others) > 0
	c.visit(others, func(unsafe.Pointer) {})
	c.visit(roots, func(p unsafe.Pointer) {
		if (*header)(p).kind == tagTable && !(c.skipsOldState && (*Table)(p).stamp != s.stamp) {
			(*Table)(p).stamp |= frozen
		}
	})
}
