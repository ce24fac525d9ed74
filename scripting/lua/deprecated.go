package lua

// Names of earlier releases.

// OptNumber is CheckNumber, or d if the argument is absent or nil.
//
// Deprecated: use Has and CheckNumber.
func (c *Call) OptNumber(i int, d float64) float64 {
	if !c.Has(i) {
		return d
	}
	return c.CheckNumber(i)
}

// Exhausted reports, inside Hold, that the budget is overdrawn: Release will stop the run.
//
// Deprecated: evald no longer uses it.
func (s *State) Exhausted() bool {
	held := int64(s.held) * hold
	s.bytes -= held
	over := s.bytes < 0 && !s.fits(0)
	s.bytes += held
	return over
}

// StringMeta returns the metatable of all strings, nil before SetStringMeta.
//
// Deprecated: evald no longer uses it.
func (s *State) StringMeta() *Table { return s.stringMeta }

// Aside is a suspended run.
//
// Deprecated: use Suspended.
type Aside = Suspended

// CanSetAside reports whether the running script may be suspended.
//
// Deprecated: use CanSuspend.
func (s *State) CanSetAside(held bool) bool { return s.CanSuspend(held) }

// SetAside suspends the running script.
//
// Deprecated: use Suspend.
func (s *State) SetAside(a *Aside) { s.Suspend(a) }

// TakeUp continues a suspended script.
//
// Deprecated: use Resume.
func (s *State) TakeUp(a *Aside) { s.Resume(a) }

// ArgTable returns an empty table of the size that n elements give it. It ignores old.
//
// Deprecated: use NewArgs.
func (s *State) ArgTable(old *Table, n int) *Table { return newTable(s, listSize(n), 0) }

// ForgetStrings does nothing.
//
// Deprecated: use ReuseMemory.
func (s *State) ForgetStrings() {}
