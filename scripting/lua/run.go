package lua

// Running compiled code from the host.

import "unsafe"

// Run calls the main function of p with args. If it returns, Run passes its results to the function results,
// which may be nil. The results can be read until that function returns. Run must not be called from inside a
// run.
func (s *State) Run(p *Proto, results func(c *Call), args ...Value) *Error {
	s.Hold() // an overdraft stops the run inside enter, where it can be caught
	f := s.mainClosure(p)
	s.Lift()
	return s.enter(f.value(), results, args)
}

// CallFunction is Run for a function value that a script has given to the host.
func (s *State) CallFunction(f Value, results func(c *Call), args ...Value) *Error {
	return s.enter(f, results, args)
}

// mainClosure returns the closure of a main function. The prototype keeps it, so that running it again
// allocates nothing. That works because main functions have no upvalues.
func (s *State) mainClosure(p *Proto) *closure {
	if p.main == nil {
		p.main = newClosure(s, p, s.globals)
	}
	p.main.env = s.globals // another State may have run it
	return p.main
}

// BeginRun is SetBudget, and starts a run before Run is called. So allocations from here on count for the run, such as the
// tables of its arguments. Run starts it itself if BeginRun was not called.
func (s *State) BeginRun(b *PreparedBudget) {
	s.budget = b.budget // in one assignment, both would be copied through the stack
	s.allowance = b.full
	s.begun = true
}

// Running reports whether Lua code is running.
func (s *State) Running() bool { return s.running }

// InRun calls f where it can be suspended and can stop the run: at once if Lua code is running, otherwise before that of the next run.
func (s *State) InRun(f func()) {
	if s.running {
		f()
	} else {
		s.first = f
	}
}

// enter runs f on the main thread, which is at rest: see Reset.
func (s *State) enter(f Value, results func(c *Call), args []Value) (err *Error) {
	if s.running {
		panic("lua: a run inside a run")
	}
	if !s.begun {
		s.allowance = s.budget.full()
	}
	s.running = true
	defer s.leave(&err)
	s.Settle() // the arguments may have been too large
	const fn = 1
	t, top := s.main, fn+1+len(args)
	t.reserveTo(top)
	stack := unsafe.Pointer(unsafe.SliceData(t.stack))
	*register(stack, fn) = f
	for i, v := range args { // copy costs more for a few values with pointers
		*register(stack, fn+1+i) = v
	}
	t.top = top
	if first := s.first; first != nil {
		s.first = nil
		first()
	}
	t.callValue(fn, multipleResults)
	if results != nil {
		t.call.base, t.call.n = fn, t.top-fn
		results(&t.call)
	}
	s.throwing = 0
	return nil
}

// leave ends a run. It turns a thrown value into an *Error, and clears what the run has left behind.
func (s *State) leave(err **Error) {
	if s.throwing != 0 {
		*err = s.caught(recover())
	}
	s.Reset()
}

// caught returns the error of a run that a panic has ended.
func (s *State) caught(recovered any) *Error {
	if _, ok := recovered.(thrown); !ok {
		panic("lua: a panic that is not an error went through a run")
	}
	err := &Error{Value: s.errValue, Trace: s.errTrace, Stop: s.stopErr, Deliberate: s.errDeliberate, stack: s.cur.traceback()}
	if s.stopErr != nil {
		err.Value = Nil
	}
	s.KeepAlive() // the host reads the error after the run
	return err
}

// Reset puts the state to rest, so that the next run has nothing to set up but its allowance. The host needs it only after a panic that
// was no Lua error, because such a panic passes through Run, and to give up a run after BeginRun.
func (s *State) Reset() {
	if s.usesKept || s.barrierOpen() {
		s.leaveKept()
	}
	if s.keys != nil {
		s.storeArgGlobals(nil, nil)
	}
	s.transient = transient{}
	s.cur = s.main
	s.endViews()
	s.main.reset()
	if s.envs != nil {
		s.restoreEnvironments()
	}
	if s.reuse.on {
		s.reuse.end(false, s.reuseMode)
	}
	s.nextStamp()
	s.library.forget()
}
