package lua

// What gets compiled, and for how long: loops that run often, and the functions that the host calls often. compiled.go runs the code.

import (
	"unsafe"

	"github.com/evald/evald/scripting/internal/jit"
)

// A loop is compiled after hotLoop iterations, and a callback after hotCallback calls. It then earns credit for the instructions that run
// as machine code, and pays for each exit. Without credit it returns to the interpreter, until it has run there for long.
// BenchmarkLoopsThatExit gets worse without that.
const (
	hotLoop      = 60
	hotCallback  = 50
	coolCallback = 20_000 // calls in the interpreter
	exitCost     = 8      // in interpreted instructions
	quickCost    = 3      // of an exit that needs no call frames
	entryCost    = 6      // of a callback, besides its last exit
	stepWork     = 6      // about how many instructions there are for each step
	firstCredit  = 4000
	retryCredit  = 200
	maxCredit    = 100_000

	maxCallbacks = 256 // closures of one prototype
)

// A hotSpot is a place at which the interpreter enters machine code.
type hotSpot struct {
	entry     jit.Entry
	credit    int
	abandoned bool
}

// pays reports whether the next run may be compiled too.
func (h *hotSpot) pays(c *compiler) bool {
	if c.eager {
		h.credit = maxCredit
	}
	if h.entry.Valid() && h.credit >= 0 {
		h.credit, h.abandoned = min(h.credit, maxCredit), h.abandoned && h.credit <= firstCredit
		return true
	}
	if !h.abandoned {
		c.abandoned++
	}
	h.abandoned = true
	return false
}

// mayCompile reports whether machine code can run now.
func (t *Thread) mayCompile() bool {
	return t.s.hook == nil && !jit.Paused() && t.depth < maxCallDepth-2-jit.MaxDepth
}

// loops is the state of a prototype's loops in one State.
type loops struct {
	owner   *compiler
	program *jit.Program
	list    []*loop
}

type loop struct {
	hotSpot
	header     int
	iterations int
}

func (all *loops) find(header int) *loop {
	if all != nil {
		for _, l := range all.list {
			if l.header == header {
				return l
			}
		}
	}
	return nil
}

// nextPC returns the index of the instruction that runs next.
func (ci *callInfo) nextPC() int {
	return int(uintptr(ci.pc)-uintptr(ci.cl.p.codeStart())) / instructionSize
}

// backEdge follows the backward jump i if the slice has ended, or the jump is watched. It can raise a Lua error.
//
//go:noinline
func (t *Thread) backEdge(i uint64) {
	s := t.s
	if s.steps <= 0 {
		s.loopSliceEnds()
	}
	p, header := t.ci[t.depth].cl.p, t.ci[t.depth].nextPC()
	if p.class&s.compiles == 0 || !t.mayCompile() {
		return
	}
	pc := header - operandWide(i) - 1
	if p.loops == nil || p.loops.owner != s.compiler {
		if s.excluded(p) != "" {
			p.watch(pc, CompileNothing)
			return
		}
		p.loops = &loops{owner: s.compiler}
	}
	all := p.loops
	l := all.find(header)
	if l == nil {
		l = &loop{hotSpot: hotSpot{credit: firstCredit}, header: header}
		all.list = append(all.list, l)
	}
	if uint8(i>>8) == 0 { // a slice has ended in an abandoned loop
		l.iterations += s.budget.Slice
		if l.iterations < DefaultSlice {
			return
		}
		l.credit, l.iterations = retryCredit, hotLoop
		p.watch(pc, p.class)
	}
	if !l.entry.Valid() {
		l.iterations++
		if l.iterations < hotLoop && !s.compiler.eager {
			return
		}
		t.compile(&all.program, &l.hotSpot, header, nil)
	}
	if l.entry.Valid() && l.credit >= 0 {
		t.runCompiled(all.program, &l.hotSpot)
	}
	if !l.pays(s.compiler) {
		p.watch(pc, CompileNothing)
	}
}

// compile gives a hot spot its entry, at an instruction of the running function. whole is the closure of a program for whole calls, or nil.
func (t *Thread) compile(program **jit.Program, h *hotSpot, pc int, whole *closure) {
	s := t.s
	if *program == nil && !s.compiler.Full() {
		*program = s.compiler.NewProgram(s.describe(t.ci[t.depth].cl.p), (*jit.Closure)(unsafe.Pointer(whole)))
	}
	if *program != nil {
		h.entry = (*program).Entry(pc, t.machine(t.depth))
		s.pause() // compiling draws no steps, but the host must see its time
	}
}

// callbacks is the state of those closures of a prototype that the host of one State calls.
type callbacks struct {
	owner  *compiler
	recent *callback
	all    map[*closure]*callback
}

type callback struct {
	hotSpot
	closure *closure
	program *jit.Program
	wait    int // calls before it is tried
}

func (all *callbacks) find(owner *compiler, f *closure) *callback {
	if all == nil || all.owner != owner {
		return nil
	}
	if all.recent == nil || all.recent.closure != f {
		all.recent = all.all[f]
	}
	return all.recent
}

// addCallback begins to count the calls of f.
func (s *State) addCallback(f *closure) *callback {
	p := f.p
	if p.callbacks == nil || p.callbacks.owner != s.compiler {
		p.callbacks = &callbacks{owner: s.compiler, all: map[*closure]*callback{}}
	}
	if len(p.callbacks.all) == maxCallbacks {
		return nil
	}
	c := &callback{hotSpot: hotSpot{credit: firstCredit}, closure: f}
	if !s.compiler.eager {
		c.wait = hotCallback
	}
	p.callbacks.all[f] = c
	return c
}

// runCallback runs the function f, which the host has just entered, as machine code if it can. It reports whether f has returned.
// Otherwise the interpreter continues, perhaps inside a function that f has called. It can raise a Lua error.
func (t *Thread) runCallback(f *closure) bool {
	s := t.s
	c := f.p.callbacks.find(s.compiler, f)
	if c == nil && s.loading == nil {
		c = s.addCallback(f)
	}
	switch {
	case c == nil:
		return false
	case c.wait > 0:
		c.wait--
		return false
	case f.p.marked != nil || !t.mayCompile():
		return false
	case !c.entry.Valid() && s.excluded(f.p) == "":
		s.KeepAlive() // machine code refers to what f reaches
		t.compile(&c.program, &c.hotSpot, 0, f)
	}
	c.credit -= entryCost
	returned := c.entry.Valid() && t.runCompiled(c.program, &c.hotSpot)
	if !c.pays(s.compiler) {
		c.credit, c.wait = retryCredit, coolCallback
	}
	return returned
}
