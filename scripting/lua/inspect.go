package lua

// For a debugger, from inside a line hook: the call stack, local variables, and running code.

import (
	"fmt"
	"slices"
)

// Frame is a Lua function on the call stack.
type Frame struct {
	// Hooked reports whether HookLines has hooked the function.
	Hooked bool
	// Source is the name of the function's chunk, such as "@user_function".
	Source string
	// Line is the current line of the function.
	Line int
	// Name is the name that its caller uses for it. It is "" if the caller is not Lua code, or if the
	// function was called by a tail call.
	Name string

	t  *Thread
	ci int
}

// Frames returns the Lua functions on the call stack of the running thread, innermost first.
func (c *Call) Frames() []Frame {
	t := c.t
	t.showCalls()
	var frames []Frame
	for i := t.depth; i > 0; i-- {
		cl := t.ci[i].cl
		if cl == nil {
			continue
		}
		f := Frame{Source: cl.p.source, Line: t.currentLine(i), t: t, ci: i}
		if t.s.hook != nil {
			f.Hooked = t.s.hook.code[cl.p] != nil
		}
		if t.ci[i].tailCalls == 0 && t.ci[i-1].cl != nil {
			_, f.Name = t.calledName(i - 1)
		}
		frames = append(frames, f)
	}
	return frames
}

// Locals iterates over the names and values of the local variables in scope, in the order of their
// declaration.
func (f Frame) Locals(yield func(name string, v Value) bool) {
	ci := &f.t.ci[f.ci]
	pc := f.t.currentPC(f.ci)
	for n := 1; ; n++ {
		name := ci.cl.p.localName(n, pc)
		if name == "" || !yield(name, f.t.stack[ci.base+n-1].clean()) {
			return
		}
	}
}

// Function returns the function that is running in the frame.
func (f Frame) Function() Value { return f.t.ci[f.ci].cl.value() }

// Upvalues iterates over the variables of enclosing functions that a Lua function uses. Any other value has none.
func (v Value) Upvalues(yield func(name string, v Value) bool) {
	if v.n != tagFunction {
		return
	}
	f := (*closure)(v.p)
	for i, name := range f.p.upvals {
		if !yield(name, f.upvalue(i).v.clean()) {
			return
		}
	}
}

// Proto returns the code of the Lua function v.
func (v Value) Proto() *Proto { return (*closure)(v.p).p }

// LineIn returns the line on which v is defined, or 0 unless it is a Lua function of the chunk.
func (v Value) LineIn(chunk *Proto) int {
	if v.n != tagFunction || v.Proto().chunk() != chunk {
		return 0
	}
	return v.Proto().lineDefined
}

// LinesIn returns the current lines of the chunk's functions on the call stack, outermost first.
func (c *Call) LinesIn(chunk *Proto) (lines []int) {
	t := c.t
	t.showCalls()
	for i := 1; i <= t.depth; i++ {
		if cl := t.ci[i].cl; cl != nil && cl.p.chunk() == chunk {
			lines = append(lines, t.currentLine(i))
		}
	}
	return lines
}

// DefinedIn reports whether v is a Lua function that stands directly in the code of p.
func (v Value) DefinedIn(p *Proto) bool {
	return v.n == tagFunction && slices.Contains(p.protos, (*closure)(v.p).p)
}

// FinalLocals gives the outermost local variables of a chunk to the results callback of the RunIn that has run it. It gives none
// if the chunk has a return statement, which overwrites them.
func (c *Call) FinalLocals(p *Proto, yield func(name string, v Value)) {
	last := len(p.code) - 1
	if slices.ContainsFunc(p.code[:last], func(i instruction) bool { return i.op() == opReturn }) {
		return
	}
	register := c.base + 1
	for _, v := range p.locals {
		if int(v.endPC) == last {
			yield(v.name, c.t.stack[register].clean())
			register++
		}
	}
}

// Load compiles text to a function, as loadstring does.
func (c *Call) Load(text, chunk string) (f Value, err error) {
	p, err := c.s.compile(text, chunk, c.s.nC)
	if err != nil {
		return Nil, err
	}
	return newClosure(c.s, p, c.t.env).value(), nil
}

// PCall calls f and returns its first result. If f raises an error, ok is false and v is the error as pcall
// gives it.
func (c *Call) PCall(f Value, args ...Value) (v Value, ok bool) {
	n := c.CallMulti(c.s.globals.GetStr("pcall"), append([]Value{f}, args...)...)
	ok = c.Pushed(-n).Truthy()
	switch {
	case n > 1:
		v = c.Pushed(1 - n)
		if !ok && v.IsNil() && n > 2 {
			v = c.Pushed(2 - n) // a table without an err field
		}
	}
	c.Pop(n)
	return v, ok
}

// Address returns the made-up address that tostring shows for a function, table, userdata or thread.
func (v Value) Address() string {
	switch {
	case v.n == tagLight && v.p == LightUserdata(0).p:
		return "(nil)"
	case v.n == tagLight:
		return fmt.Sprintf("0x%014x", objectID(v))
	}
	return fmt.Sprintf("0x%012x", 0x7f0000000000+uint64(objectID(v))*16)
}
