package lua

// Errors: their texts and positions, and how they are raised.

import (
	"fmt"
	"strings"
)

// thrown is the panic value of every Lua error. The error itself is in State.errValue. Panics of any other
// type are bugs and pass through.
type thrown struct{}

// throw raises v. If there is an xpcall, its handler runs now, while the failing functions are still on the
// call stack.
func (t *Thread) throw(v Value) { t.throwAs(v, false) }

// throwAs is throw with the value of Error.Deliberate.
func (t *Thread) throwAs(v Value, deliberate bool) {
	t.showCalls()
	s := t.s
	v = v.clean()
	if s.onThrow != nil {
		s.onThrow(v, deliberate)
	}
	if h := t.handler; h >= 0 && s.stopErr == nil {
		t.reserve(2)
		top := t.top
		if ci := &t.ci[t.depth]; ci.cl != nil {
			top = ci.base + int(ci.cl.p.maxStack)
			t.reserve(int(ci.cl.p.maxStack) + 2)
		}
		t.stack[top], t.stack[top+1] = t.stack[h], v
		if !t.stack[top].IsFunction() {
			t.raise(s.errorInHandler(), false)
		}
		t.top = top + 2
		t.callValue(top, 1)
		v = t.stack[top].clean()
	}
	if s.hook != nil && s.hook.onError != nil && t.uncaught() {
		t.callErrorHook(v)
	}
	t.raise(v, deliberate)
}

// OnThrow sets a function that sees every error before a handler or pcall does. Its second argument is Error.Deliberate.
func (s *State) OnThrow(f func(v Value, deliberate bool)) { s.onThrow = f }

// raise raises v without calling a handler.
func (t *Thread) raise(v Value, deliberate bool) {
	t.s.errValue, t.s.errDeliberate = v, deliberate
	t.s.errTrace = t.trace()
	t.s.throwing = 1
	panic(thrown{})
}

func (s *State) errorInHandler() Value { return newString("error in error handling").value() }

// stop ends the run with err; nothing in Lua can catch it.
func (s *State) stop(err error) {
	s.stopErr = err
	s.cur.raise(Nil, false)
}

// CallOrUndo is Call1 for a function that must be all or nothing. If fn raises an error, undo runs before anything sees that error,
// even the handler of an xpcall. The error keeps its place, and is not Deliberate. undo does not run if the run is stopped.
func (c *Call) CallOrUndo(undo func(), fn Value, args ...Value) Value {
	s, t := c.s, c.t
	handler, returned := t.handler, false
	t.handler = -1
	defer func() {
		t.handler = handler
		if returned || s.throwing == 0 || s.stopErr != nil {
			return
		}
		s.closeViews()
		undo()
		s.errDeliberate = false
		if handler >= 0 {
			if _, ok := recover().(thrown); !ok {
				panic("lua: a panic that is not an error went through CallOrUndo")
			}
			s.throwing = 0
			t.throw(s.errValue)
		}
	}()
	v := c.Call1(fn, args...)
	returned = true
	return v
}

// runtimeError raises a text that begins with the position of the running Lua function (luaG_runerror).
func (t *Thread) runtimeError(format string, args ...any) {
	t.showCalls()
	text := formatC(format, args)
	if t.ci[t.depth].cl != nil {
		text = t.where(0) + text
	}
	t.throw(t.s.NewText(text))
}

// formatC is Sprintf, but strings end at their first NUL byte. sic: they do in Redis's messages.
func formatC(format string, args []any) string {
	for i, a := range args {
		if s, ok := a.(string); ok {
			if n := strings.IndexByte(s, 0); n >= 0 {
				args[i] = s[:n]
			}
		}
	}
	return fmt.Sprintf(format, args...)
}

func (s *State) throwRuntime(text string) { s.cur.runtimeError("%s", text) }

func (s *State) throwReadonly() { s.cur.runtimeError("Attempt to modify a readonly table") }

// typeError raises "attempt to op a type value". If v is in a register of the running function, slot is the
// stack index of that register, and the text names the variable. Otherwise slot is -1.
func (t *Thread) typeError(v Value, slot int, op string) {
	if kind, name := t.variableName(slot); kind != "" {
		t.runtimeError("attempt to %s %s '%s' (a %s value)", op, kind, name, v.TypeName())
	}
	t.runtimeError("attempt to %s a %s value", op, v.TypeName())
}

// compareError raises the error of an order comparison. Like PUC, it compares only the third letter of the
// type names to find out whether they are equal.
func (t *Thread) compareError(a, b Value) {
	x, y := a.TypeName(), b.TypeName()
	if x[2] == y[2] {
		t.runtimeError("attempt to compare two %s values", x)
	}
	t.runtimeError("attempt to compare %s with %s", x, y)
}

// where returns "chunk:line: " of the function at level (0 is the running one), "" if that is not Lua code.
func (t *Thread) where(level int) string {
	ci := t.frame(level)
	if ci < 0 || t.ci[ci].cl == nil {
		return ""
	}
	return fmt.Sprintf("%s:%d: ", t.ci[ci].cl.p.shortSource(), t.currentLine(ci))
}

// lineAt returns the current line of the function at level, -1 if that is not Lua code.
func (t *Thread) lineAt(level int) int {
	ci := t.frame(level)
	if ci < 0 || t.ci[ci].cl == nil {
		return -1
	}
	return t.currentLine(ci)
}

// frame returns the index in t.ci of the function at level. It is -1 if there is none, or if a tail call has
// replaced it. Replaced functions count as levels, as in PUC.
func (t *Thread) frame(level int) int {
	t.showCalls()
	i := t.depth
	for ; level > 0 && i > 0; i-- {
		level--
		if ci := &t.ci[i]; ci.cl != nil {
			level -= int(ci.tailCalls)
		}
	}
	if level != 0 || i <= 0 {
		return -1
	}
	return i
}

// hasLevel reports whether there is a function at level, even one that a tail call has replaced.
func (t *Thread) hasLevel(level int) bool {
	t.showCalls()
	i := t.depth
	for ; level > 0 && i > 0; i-- {
		level--
		if ci := &t.ci[i]; ci.cl != nil {
			level -= int(ci.tailCalls)
		}
	}
	return level < 0 || level == 0 && i > 0
}

// trace returns the place of the innermost Lua code.
func (t *Thread) trace() Trace {
	t.showCalls()
	for i := t.depth; i > 0; i-- {
		if f := t.ci[i].cl; f != nil {
			return Trace{Source: f.p.source, Line: t.currentLine(i)}
		}
	}
	return Trace{}
}

func (t *Thread) currentLine(ci int) int {
	p := t.ci[ci].cl.p
	return p.line(t.currentPC(ci))
}

// currentPC returns the index of the instruction that the frame is carrying out.
func (t *Thread) currentPC(ci int) int {
	c := &t.ci[ci]
	// A slice can end after a jump to the start of the code, where nothing stands before pc.
	return max(0, int(uintptr(c.pc)-uintptr(c.cl.p.codeStart()))/instructionSize-1)
}

// inNative reports whether a native is running.
func (t *Thread) inNative() bool {
	t.showCalls()
	return t.depth > 0 && t.ci[t.depth].cl == nil
}

// callerName finds the name by which Lua code has called the running function, with its kind; see
// variableName.
func (t *Thread) callerName() (kind, name string) {
	t.showCalls()
	ci := &t.ci[t.depth]
	if ci.cl != nil && ci.tailCalls > 0 || t.depth < 1 || t.ci[t.depth-1].cl == nil {
		return "", ""
	}
	return t.calledName(t.depth - 1)
}
