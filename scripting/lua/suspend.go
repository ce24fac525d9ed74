package lua

// A long run can be suspended, so that other runs use the same State. Suspended runs resume in reverse order.

// Suspended is a suspended run. The host reuses it, because it also holds the stack for the runs during the suspension.
type Suspended struct {
	run   runState
	spare struct { // for the runs during the suspension
		main  *Thread
		reuse *reuse
	}
	library struct {
		settings Settings
		numbers  []float64
		values   []Value
		deepest  int
	}
}

// CanSuspend reports whether the running script may be suspended. It may be wherever OnSlice is called, also inside library
// calls, unless the run has changed something that other runs would see. With a line hook, it may be only between two
// instructions and in EndSlice. held says that the host has called Hold, and is at a yield point.
func (s *State) CanSuspend(held bool) bool {
	return (s.between || s.hook == nil) && s.running && s.envs == nil && s.loading == nil && (held || s.held == 0)
}

// Between calls f while the run may be suspended, as at the end of a slice. Only the hook of HookLines may call it.
func (s *State) Between(f func()) {
	s.between = true
	f()
	s.between = false
}

// Suspend suspends the running script. Until Resume, the State behaves as if no script were running. Only OnSlice may call
// it, or the host inside Hold, and only if CanSuspend allows it.
func (s *State) Suspend(a *Suspended) {
	s.closeViews()
	a.run = s.runState
	s.suspended++
	s.usesKept, s.keptBefore, s.tracedAt = false, -1, 0
	if s.hook != nil {
		s.hook.lift()
		s.hook = nil
	}
	if a.spare.main == nil {
		s.bytes = noMemoryLimit // the stack does not count for the run
		a.spare.main, a.spare.reuse = newThread(s), new(reuse)
		a.spare.main.reset()
	}
	s.main, s.cur, s.reuse = a.spare.main, a.spare.main, a.spare.reuse
	if s.keys != nil {
		s.storeArgGlobals(nil, nil)
	}
	s.transient, s.short, s.buffer = transient{}, nil, nil
	s.nextStamp()

	l, kept := s.library, &a.library
	kept.settings = s.TakeSettings()
	kept.numbers, kept.values, kept.deepest = l.numbers, l.values, l.deepest
	l.numbers, l.values, l.deepest = nil, nil, 0
	l.forgetShapes()
}

// Resume continues a suspended script. No other script may be running.
func (s *State) Resume(a *Suspended) {
	if s.running {
		panic("lua: Resume inside a run")
	}
	a.spare.main, a.spare.reuse = s.main, s.reuse
	s.runState = a.run
	if s.keys != nil {
		s.storeArgGlobals(s.keys, s.argv)
	}
	s.suspended--
	a.run = runState{} // it must not keep the run's values alive
	if s.hook != nil {
		s.hook.add(s.hook.p)
	}

	l, kept := s.library, &a.library
	s.RestoreSettings(kept.settings)
	l.numbers, l.values, l.deepest = kept.numbers, kept.values, kept.deepest
	kept.numbers, kept.values = nil, nil
}
