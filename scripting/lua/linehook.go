package lua

// Line hooks: a debugger's function is called before each new line of the hooked functions.
//
// A hook works like a breakpoint in machine code. It replaces every instruction of the hooked functions by
// fastLine. The interpreter has no case for that, so it goes to slow, which calls the hook and puts the
// original instruction back. When the next instruction is reached, the one before is hooked again. An
// instruction that jumps to itself reaches no other one, so the end of a slice hooks it again too: runs with
// a hook need slices of one step. Code without a hook pays nothing.

import (
	"slices"
	"unsafe"
)

// lineHook is what HookLines has installed.
type lineHook struct {
	fn     Value               // the hook, a native
	step   func(Step)          // takes the place of fn; see HookSteps
	p      *Proto              // with the functions defined in it, it is hooked
	code   map[*Proto][]uint64 // the hooked functions' instructions as they were
	lifted *uint64             // the original instruction that is in place now, or nil
	last   map[*Thread][]int   // the last instruction of every call, by depth
	inside bool                // the hook is running

	onError func(c *Call, err Value) // see HookErrors
}

const hookedBits = 0xff // of an instruction: its opcode

// HookLines calls hook, without arguments, before every new line of p and of the functions defined in it. As
// in Lua, a new line begins when a function begins, when the line changes, and when a loop jumps back.
//
// HookLines is called between runs. The runs need a Budget with a Slice of 1. The functions must not have
// another hook.
func (s *State) HookLines(p *Proto, hook Native) {
	s.UnhookLines()
	s.hook = &lineHook{fn: s.NewNative("hook", hook), p: p, code: make(map[*Proto][]uint64), last: make(map[*Thread][]int)}
	s.hook.add(p)
}

// UnhookLines ends HookLines. The hook itself may call it.
func (s *State) UnhookLines() {
	if s.hook == nil {
		return
	}
	s.hook.lift()
	s.hook = nil
}

// lift puts all original instructions back. add hooks them again.
func (h *lineHook) lift() {
	for p, code := range h.code {
		copy(p.fast, code)
	}
}

// add hooks a function and the functions defined in it.
func (h *lineHook) add(p *Proto) {
	p.endCoverage() // a debugger ends the coverage of what it steps through
	h.code[p] = slices.Clone(p.fast)
	for pc := range p.starts {
		hookInstruction(&p.fast[pc])
	}
	for _, q := range p.protos {
		h.add(q)
	}
}

// starts iterates over the instructions that the interpreter comes to. The others are parts of the one before them.
func (p *Proto) starts(yield func(pc int) bool) {
	for pc := 0; pc < len(p.code); pc++ {
		if !yield(pc) {
			return
		}
		switch i := p.code[pc]; {
		case isTest(i.op()):
			pc++ // its jump is a part of it
		case i.op() == opClosure:
			pc += int(p.protos[i.bx()].numUpvalues)
		case i.op() == opSetList && i.c() == 0:
			pc++
		}
	}
}

func hookInstruction(i *uint64) { *i = *i&^hookedBits | fastLine }

// restore hooks the lifted instruction again.
func (h *lineHook) restore() {
	if h.lifted != nil {
		hookInstruction(h.lifted)
		h.lifted = nil
	}
}

// atHook reports whether the instruction before the saved pc is hooked.
func (t *Thread) atHook() bool {
	return uint8(t.ci[t.depth].cl.p.fast[t.currentPC(t.depth)]) == fastLine
}

// runHook calls the hook if a new line begins. Then it puts the original instruction back, as the next one to
// run.
func (t *Thread) runHook() {
	h, depth := t.s.hook, t.depth
	h.restore()
	pc, p := t.currentPC(depth), t.ci[depth].cl.p
	if newLine := h.newLine(t, p, pc); h.step != nil {
		h.tellStep(t.s, p, pc, newLine)
	} else if newLine && !h.inside {
		t.callHook(h, h.fn)
	}
	if t.s.hook == h { // or the hook has unhooked
		h.lifted = &p.fast[pc]
		*h.lifted = h.code[p][pc]
	}
	t.again()
}

// again makes the instruction before the saved pc the next one to run.
func (t *Thread) again() {
	ci := &t.ci[t.depth]
	ci.pc = unsafe.Add(ci.pc, -instructionSize)
}

// newLine records that the call at t.depth has reached pc. It reports whether a line begins there
// (luaG_traceexec).
func (h *lineHook) newLine(t *Thread, p *Proto, pc int) bool {
	last := h.last[t]
	for len(last) <= t.depth {
		last = append(last, 0)
	}
	old := last[t.depth]
	last[t.depth] = pc
	h.last[t] = last
	return pc == 0 || pc <= old || p.row(pc) != p.row(old)
}

// callHook calls the hook. Its registers are above those of the running Lua function.
func (t *Thread) callHook(h *lineHook, hook Value) {
	top, base, n := t.top, t.call.base, t.call.n
	h.inside = true
	defer func() { h.inside = false }() // it may end with an error
	if ci := &t.ci[t.depth]; ci.cl != nil {
		t.top = max(top, ci.base+int(ci.cl.p.maxStack))
	}
	t.reserve(1)
	fn := t.top
	t.stack[fn] = hook
	t.top++
	t.callValue(fn, 0)
	t.top, t.call.base, t.call.n = top, base, n
}
