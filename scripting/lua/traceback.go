package lua

// For diagnosing a failed run: its call stack, a hook at the error, and the inputs that differ between runs.

import "slices"

// StackEntry is a Lua function that was running when an error ended the run.
type StackEntry struct {
	Trace
	Proto *Proto
	Name  string // as Frame.Name
}

const maxStackEntries = 16

// Stack returns the innermost functions at the error, innermost first.
func (e *Error) Stack() []StackEntry {
	if e.stack == nil {
		return nil
	}
	return *e.stack
}

func (t *Thread) traceback() *[]StackEntry {
	var stack []StackEntry
	steps := t.s.steps
	for i := t.depth; i > 0 && len(stack) < maxStackEntries; i-- {
		if cl := t.ci[i].cl; cl != nil {
			e := StackEntry{Trace: Trace{cl.p.source, t.currentLine(i)}, Proto: cl.p}
			if t.ci[i].tailCalls == 0 && t.ci[i-1].cl != nil {
				_, e.Name = t.calledName(i - 1)
			}
			stack = append(stack, e)
		}
	}
	t.s.steps = steps // the script does not pay for the names
	return &stack
}

// Contains reports whether q is p or is defined in it. p may be nil.
func (p *Proto) Contains(q *Proto) bool {
	return p != nil && (p == q || slices.ContainsFunc(p.protos, func(inner *Proto) bool { return inner.Contains(q) }))
}

// HookErrors calls hook with each error that no pcall will catch, before the stack unwinds. It needs HookLines, and ends
// with it.
func (s *State) HookErrors(hook func(c *Call, err Value)) {
	if s.hook != nil {
		s.hook.onError = hook
	}
}

// CallErrorHook calls the hook of HookErrors, if there is one. It is for a native that is about to stop the run.
func (c *Call) CallErrorHook(err Value) { c.t.callErrorHook(err) }

// Near a stack overflow the hook has no room to run, and would replace the error.
const maxHookedDepth, maxHookedCLevels = 10_000, maxCLevels - 20

func (t *Thread) callErrorHook(err Value) {
	t.showCalls()
	s, h := t.s, t.s.hook
	if h == nil || h.onError == nil || h.inside || s.held > 0 || s.stopErr != nil ||
		t.depth > maxHookedDepth || s.nC > maxHookedCLevels {
		return
	}
	t.callHook(h, s.NewNative("hook", func(c *Call) int {
		h.onError(c, err)
		return 0
	}))
}

// uncaught reports whether an error that is raised now ends the run.
func (t *Thread) uncaught() bool {
	for i := t.depth; i > 0; i-- {
		if t.ci[i].flags&callProtected != 0 {
			return false
		}
	}
	return t == t.s.main
}

// Throwing returns the error that is unwinding the stack, for a function that a native has deferred.
func (s *State) Throwing() (err Value, ok bool) {
	return s.errValue, s.throwing != 0 && s.stopErr == nil
}

// FilterInputs passes every random number and clock reading through filter, with the name of the Lua function.
func (s *State) FilterInputs(filter func(c *Call, name string, n float64) float64) { s.filter = filter }

func (c *Call) input(name string, n float64) float64 {
	if c.s.filter == nil {
		return n
	}
	return c.s.filter(c, name, n)
}
