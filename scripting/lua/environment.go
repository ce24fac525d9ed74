package lua

// Environments: the globals that a function sees. The code of a function library has an environment of its
// own while it is loaded, and setfenv changes environments until the end of the run.

import "unsafe"

// RunIn is Run with env as the globals of p, and of every function that p creates.
func (s *State) RunIn(env *Table, p *Proto, results func(c *Call)) *Error {
	s.Hold()
	f := newClosure(s, p, env)
	s.Lift()
	s.loading = env
	defer func() { s.loading = nil }()
	return s.enter(f.value(), results, nil)
}

// RunIn is State.RunIn inside a run: for code of the host that the run is the first to need. Its memory does not count
// for the run.
func (c *Call) RunIn(env *Table, p *Proto) {
	s := c.s
	outer, held, bytes := s.loading, s.held, s.bytes
	defer func() { s.loading, s.held, s.bytes = outer, held, bytes }()
	s.Hold()
	s.loading = env
	c.Pop(c.CallMulti(newClosure(s, p, env).value()))
}

// Adopt gives functions the state's globals instead of env: all that have the environment env and can be
// reached from the roots. It is called at the end of RunIn, whose budget bounds it.
//
// keeps reports whether a call of the roots can now keep a value for a later call. That is so if the roots reach
// anything changeable, such as a table, a coroutine, or a variable that a function assigns to. Changes by
// setfenv do not count, see keepEnvironment. Other functions may change what the roots reach: see AdoptVariables.
func (s *State) Adopt(env *Table, roots ...Value) (keeps bool) {
	s.reachable(roots, func(p unsafe.Pointer) {
		if (*header)(p).kind == tagFunction {
			if f := (*closure)(p); f.env == env {
				f.env = s.globals
			}
		}
		keeps = keeps || changeable(p)
	})
	return keeps
}

// changeable reports whether a call can change an object, or a variable by means of it.
func changeable(p unsafe.Pointer) bool {
	switch (*header)(p).kind {
	case tagFunction:
		return (*closure)(p).p.assigns != 0
	case tagTable:
		return !(*Table)(p).Readonly()
	case tagNative:
		return len((*native)(p).up) > 0
	}
	return true
}

// Freeze makes every table read-only that can be reached from the roots, also through upvalues. It is called like Adopt.
func (s *State) Freeze(roots ...Value) { s.FreezeExcept(nil, roots...) }

// reachable visits each object, and then what it refers to. It leaves out strings, the globals and the iterators of
// Lua's library, whose upvalues are constants.
func (s *State) reachable(roots []Value, visit func(p unsafe.Pointer)) {
	s.newWalk().visit(roots, visit)
}

func (s *State) newWalk() *counter { return &counter{s: s, seen: map[unsafe.Pointer]bool{}} }

// newLoadWalk is newWalk for the end of a library's top level. If that has written to no older object, nothing of the library can be in
// the variables and changed tables of others. The walk then does not enter these, so a load takes no longer for their size.
func (s *State) newLoadWalk() *counter {
	c := s.newWalk()
	c.skipsOldState = s.loading != nil && !s.barrierOpen()
	return c
}

// isConstantRoot reports whether walks leave an object out.
func (s *State) isConstantRoot(p unsafe.Pointer) bool {
	return p == unsafe.Pointer(s.globals) || (*header)(p).kind == tagNative && (p == s.Global("pairs").p || p == s.Global("ipairs").p)
}

// visit is reachable without the objects that c has seen before.
func (c *counter) visit(roots []Value, visit func(p unsafe.Pointer)) {
	for _, v := range roots {
		c.object(v.p)
	}
	for len(c.todo) > 0 {
		p := c.todo[len(c.todo)-1]
		c.todo = c.todo[:len(c.todo)-1]
		if visit(p); c.done {
			return
		}
		c.walk(p)
		c.turn()
	}
}

// reach handles a reference that Adopt has found.
func (c *counter) reach(p unsafe.Pointer) {
	switch kind := (*header)(p).kind; {
	case kind == 0 || kind == tagString || kind == tagInt64 || kind == kindCode:
	case c.reached != nil:
		c.reached(p)
	default:
		c.enqueue(p)
	}
}

// enqueue puts the object at p on the list if Adopt has not seen it.
func (c *counter) enqueue(p unsafe.Pointer) {
	if !c.seen[p] && !c.s.isConstantRoot(p) {
		c.seen[p] = true
		c.todo = append(c.todo, p)
	}
}

// environment remembers the environment of a function from before the run.
type environment struct {
	f    *closure
	env  *Table
	next *environment
}

const environmentSize = int64(unsafe.Sizeof(environment{}))

// keepEnvironment saves the environment of f before setfenv changes it. The end of the run restores it,
// because the functions of a library serve other callers later. Only changes that a library makes to its own
// functions while it is loaded are permanent.
func (s *State) keepEnvironment(f *closure) {
	if f.env != s.loading && !f.envKept {
		s.charge(environmentSize)
		f.envKept = true
		s.envs = &environment{f, f.env, s.envs}
	}
}

// restoreEnvironments undoes every setfenv of the run.
func (s *State) restoreEnvironments() {
	for e := s.envs; e != nil; e = e.next {
		e.f.env, e.f.envKept = e.env, false
	}
	s.envs = nil
}

// SupplyMissing makes a table of NewProtected ask supply for the fields that it lacks. If that returns nil, reading is still an error.
func (s *State) SupplyMissing(t *Table, supply func(name string) Value) {
	m := newTable(s, 0, 1)
	s.SetField(m, "__index", s.NewNative("__index", func(c *Call) int {
		if name := c.Arg(2); name.IsString() {
			if v := supply(name.Str()); !v.IsNil() {
				return c.Return1(v)
			}
		}
		return missingGlobal(c)
	}))
	m.stamp |= frozen
	t.meta = m
}

// RunAs runs another native in place of the running one, with its arguments. That native must have no upvalues.
func (c *Call) RunAs(native Value) int { return native.native().fn(c) }

// NewProtected returns a read-only table with the fields that fill sets. Reading an absent field is an error.
func (s *State) NewProtected(fill func(t *Table)) *Table {
	t := newTable(s, 0, 8)
	fill(t)
	s.ErrorOnMissing(t)
	s.Protect(t)
	return t
}
