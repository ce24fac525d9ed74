package lua

// Reuse of closures, upvalues and long strings. A script creates its local functions and its reply anew in every run, so a run
// takes over the memory of the one before.

import "unsafe"

// reuse holds the first tables, closures, upvalues and long strings that a run of a main function creates. The next run takes them
// over, because nothing of a run outlives it. If something may, KeepAlive must be called.
type reuse struct {
	on         bool // during Run
	forgotten  bool // ForgetStrings was called
	closures   [32]*closure4
	upvalues   [48]*upvalue
	arena      *arena
	strings    [8][]byte
	nc, nu, ns int // how many the run has taken
}

const (
	leastReused = 16 << 10 // bytes of a long string, header included
	mostReused  = bigBlock
)

// KeepAlive tells the state that objects of the present run may outlive it. The host calls it when it gives a
// script something that lives on and can hold such objects.
func (s *State) KeepAlive() {
	if s.reuse.on {
		s.reuse = reuse{}
	}
}

// closureOf is newClosure for the closures that a script creates. It reuses one if it can.
func (s *State) closureOf(p *Proto, env *Table) *closure {
	r := &s.reuse
	if !r.on || r.nc == len(r.closures) || int(p.numUpvalues) > len(closure4{}.up) {
		return newClosure(s, p, env)
	}
	s.chargeClosure(p)
	c := r.closures[r.nc]
	if c == nil {
		c = new(closure4)
		r.closures[r.nc] = c
	}
	r.nc++
	c.init(s, p, env, unsafe.Pointer(&c.up))
	return &c.closure
}

// newUpvalue returns an upvalue for the caller to fill. It reuses one if it can.
func (s *State) newUpvalue() *upvalue {
	s.charge(upvalueSize)
	r := &s.reuse
	if !r.on || r.nu == len(r.upvalues) {
		return new(upvalue)
	}
	u := r.upvalues[r.nu]
	if u == nil {
		u = new(upvalue)
		r.upvalues[r.nu] = u
	}
	r.nu++
	return u
}

// longBytes returns n bytes for a string. It reuses those of one if it can.
func (s *State) longBytes(n int) []byte {
	r := &s.reuse
	if !r.on || n >= mostReused || r.ns == len(r.strings) {
		return allotBytes(s, n)
	}
	rest := r.strings[r.ns:]
	r.ns++
	for i, b := range rest {
		if len(b) >= n && len(b) < 2*n {
			rest[0], rest[i] = b, rest[0]
			return b
		}
	}
	rest[0] = uncleared(n)
	return rest[0]
}

// ForgetStrings tells the state that the host keeps no text of the present run that lies in Lua's memory, as those of Str and
// CheckString do. Otherwise the next run does not reuse the memory of long strings.
func (s *State) ForgetStrings() { s.reuse.forgotten = true }

// end clears the closures and upvalues that the run has taken, so that they hold no objects. It drops the long strings if the host
// may still have their text.
func (r *reuse) end() {
	for _, c := range r.closures[:r.nc] {
		*c = closure4{}
	}
	for _, u := range r.upvalues[:r.nu] {
		*u = upvalue{}
	}
	r.arena.reset()
	if r.ns > 0 && !r.forgotten {
		r.strings = [len(r.strings)][]byte{}
	}
	r.on, r.forgotten, r.nc, r.nu, r.ns = false, false, 0, 0, 0
}
