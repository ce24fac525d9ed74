package lua

// What the compiler may take for a constant. Nothing here rests on what the host predicts about a library.

import "github.com/evald/evald/scripting/internal/jit"

// folded prepares a constant for machine code, which expects the hash of a string.
func folded(v Value, constant bool) (jit.Value, bool) {
	if constant && v.IsString() && v.string().size <= pieceSize {
		v.string().hashOf()
	}
	return v.clean().mirror(), constant
}

// constantField returns an entry of a read-only table. The globals that the host sets for each run are tables that can be written.
func (s *State) constantField(t *Table, key Value) (Value, bool) {
	if !t.Readonly() || key.IsString() && key.string().size > pieceSize {
		return Nil, false
	}
	v := *t.find(key)
	return v, !v.IsNil() && (t != s.globals || v.n == tagNative || v.IsTable() && v.table().Readonly())
}

// beforeOverride precedes the host's assignment to a field of any table. If that may have been a constant, all code is compiled again.
func (s *State) beforeOverride(t *Table, name string) {
	if s.compiler == nil || s.compiler.Traces == 0 {
		return
	}
	if _, constant := s.constantField(t, s.Intern(name)); constant {
		s.compiler = new(*s.compiler)
	}
}

// constantUpvalue returns an upvalue whose scope has ended, and to which no function assigns.
func (f *closure) constantUpvalue(n int) (Value, bool) {
	u := f.upvalue(n)
	return *u.v, u.v == &u.closed && f.p.unassigned()>>n&1 != 0
}

// unassigned returns a bit for each upvalue of p to whose variable no function assigns. Variables that share a register count as one.
func (p *Proto) unassigned() uint64 {
	if p.numUpvalues == 0 || p.constantsKnown {
		return p.constants
	}
	var assigned [256]bool
	for inner, captures := range p.parent.closures {
		for i, c := range captures {
			assigned[c.b()] = assigned[c.b()] || c.op() == opMove && inner.assigns>>i&1 != 0
		}
	}
	outer := p.parent.unassigned()
	for inner, captures := range p.parent.closures {
		inner.constantsKnown = true
		for i, c := range captures {
			if c.op() == opMove && !assigned[c.b()] || c.op() == opGetUpval && outer>>c.b()&1 != 0 {
				inner.constants |= 1 << i
			}
		}
	}
	return p.constants
}

// closures iterates over the functions in p, with the pseudo-instructions that name their upvalues.
func (p *Proto) closures(yield func(inner *Proto, captures []instruction) bool) {
	for pc := range p.starts {
		if i := p.code[pc]; i.op() == opClosure {
			if inner := p.protos[i.bx()]; !yield(inner, p.code[pc+1:][:inner.numUpvalues]) {
				return
			}
		}
	}
}
