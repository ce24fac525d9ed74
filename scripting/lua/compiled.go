package lua

// Running compiled loops. The interpreter enters machine code at a backward jump. When that exits, Go carries out the one instruction
// that it could not, and enters it again. Only if that is impossible does the interpreter continue, up to the next backward jump.

import (
	"unsafe"

	"github.com/evald/evald/scripting/internal/jit"
)

// A loop is compiled after hotLoop iterations. It then earns credit for the instructions that run as machine code, and pays for each
// exit. Without credit it returns to the interpreter, until it has run there for long. BenchmarkLoopsThatExit gets worse without that.
const (
	hotLoop     = 60
	exitCost    = 20 // in interpreted instructions
	stepWork    = 6  // about how many instructions there are for each step
	firstCredit = 4000
	retryCredit = 200
	maxCredit   = 100_000
)

// loops is the state of a prototype's loops in one State.
type loops struct {
	owner   *compiler
	program *jit.Program
	list    []*loop
}

type loop struct {
	header     int
	iterations int
	entry      jit.Entry
	credit     int
	abandoned  bool

	// The most frequent exit, by majority vote.
	blamed   *jit.Exit
	blamedIn *Proto
	votes    int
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
	if p.class&s.compiles == 0 || s.hook != nil || jit.Paused() || t.depth >= maxCallDepth-2-jit.MaxDepth {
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
	l := p.loops.find(header)
	if l == nil {
		l = &loop{header: header, credit: firstCredit}
		p.loops.list = append(p.loops.list, l)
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
		t.compileLoop(p, l)
	}
	if l.entry.Valid() && l.credit >= 0 {
		t.runCompiled(p.loops.program, l)
	}
	if !l.entry.Valid() || l.credit < 0 {
		p.watch(pc, CompileNothing)
		if !l.abandoned {
			s.compiler.abandoned++
		}
		l.abandoned = true
	} else if l.credit > firstCredit {
		l.abandoned = false
	}
}

// machine sets m to the state of the function at that depth.
func (t *Thread) machine(m *jit.Machine, depth int) *jit.Machine {
	ci := &t.ci[depth]
	m.Stack, m.Closure, m.CallRoom = mirrors(t.stack[ci.base:t.soft]), (*jit.Closure)(unsafe.Pointer(ci.cl)), len(t.ci)-1-depth
	m.Stamp, m.StampMask = uint64(t.s.stamp), uint64(t.s.stampMask)
	return m
}

func (t *Thread) compileLoop(p *Proto, l *loop) {
	if p.loops.program == nil && !t.s.compiler.Full() {
		p.loops.program = t.s.compiler.NewProgram(t.s.describe(p))
	}
	if program := p.loops.program; program != nil {
		l.entry = program.Entry(jit.Position{Frame: program.Root, PC: l.header}, t.machine(new(jit.Machine), t.depth))
		t.s.pause() // compiling draws no steps, but the host must see its time
	}
}

// runCompiled runs a loop of the current function for as long as it can. It may return inside a function that the loop has called.
func (t *Thread) runCompiled(program *jit.Program, l *loop) {
	s, root := t.s, t.depth
	var m jit.Machine
	for entry := l.entry; l.credit >= 0; {
		steps := s.steps
		e := program.Run(entry, t.machine(&m, root), &s.steps)
		if e == nil {
			return
		}
		t.restoreCalls(root, e.Position)
		if !s.compiler.eager {
			work := e.Work
			if s.steps < steps {
				work = max(work, int(entry.Work), stepWork*int(steps-s.steps))
			}
			l.credit = min(l.credit+work-exitCost, maxCredit)
		}
		if e.Finished {
			return
		}
		if e.Hot() {
			program.Extend(e, t.machine(new(jit.Machine), root))
			s.pause()
		}
		l.blame(e, t.ci[t.depth].cl.p)
		next, ok := t.stepOver(e, root)
		if !ok || t.ci[root].cl.p.class&s.compiles == 0 {
			return
		}
		if next != e.Next {
			e.Next, e.NextEntry = next, program.Entry(next, t.machine(new(jit.Machine), root))
		}
		entry = e.NextEntry
	}
}

func (l *loop) blame(e *jit.Exit, p *Proto) {
	switch {
	case e.Reason == "":
	case e == l.blamed:
		l.votes++
	case l.votes > 0:
		l.votes--
	default:
		l.blamed, l.blamedIn = e, p
	}
}

// restoreCalls puts the inlined calls on the call stack, as the interpreter would have them at that position.
func (t *Thread) restoreCalls(root int, at jit.Position) {
	base, pc := t.ci[root].base, at.PC
	t.depth = root + at.Frame.Depth
	if at.Top > 0 {
		t.top = base + at.Top
	}
	for f := at.Frame; f != nil; f, pc = f.Caller, f.CallPC+1 {
		ci := &t.ci[root+f.Depth]
		if f.Caller != nil {
			ci.fn, ci.base = base+f.Base-1, base+f.Base
			ci.cl, ci.results, ci.tailCalls, ci.flags = t.stack[ci.fn].closure(), int32(f.Results), int32(f.TailCalls), 0
		}
		ci.pc = jumpBy(ci.cl.p.codeStart(), pc)
	}
}

// stepOver does what machine code has left to Go, and returns where that can continue. If ok is false, the interpreter must.
func (t *Thread) stepOver(e *jit.Exit, root int) (next jit.Position, ok bool) {
	if e.SliceEnds {
		if t.s.steps <= 0 {
			t.s.loopSliceEnds()
		}
		return e.Position, true
	}
	depth := t.depth
	i := *(*uint64)(t.ci[depth].pc)
	t.ci[depth].pc = jumpBy(t.ci[depth].pc, 1)
	if !t.step(i) {
		t.again()
		return next, false
	}
	next = jit.Position{Frame: e.Frame, PC: t.ci[depth].nextPC()}
	if (uint8(i) == fastCall || uint8(i) == fastTailCall) && operandC(i) == 0 {
		next.Top = t.top - t.ci[root].base
	}
	return next, t.depth == depth
}

// step carries out an instruction by the interpreter's own slow paths. It declines those that Thread.run implements itself.
func (t *Thread) step(i uint64) bool {
	ci := &t.ci[t.depth]
	base, k := unsafe.Pointer(&t.stack[ci.base]), unsafe.Pointer(unsafe.SliceData(ci.cl.p.k))
	switch op := uint8(i); op {
	case fastGetField, fastGetIndex:
		if at(base, operandB(i)).n == tagUserdata {
			t.getHandle(i, base, k)
		} else {
			t.getSlow(i)
		}
	case fastSetField, fastSetFieldK, fastSetIndex, fastSetIndexK:
		switch {
		case at(base, operandA(i)).n == tagUserdata:
			t.setHandle(i, base, k)
		case op <= fastSetFieldK && at(k, operandB(i)).string().size > 255: // only the slow path charges for the key
			return false
		default:
			t.setSlow(i)
		}
	case fastCall, fastTailCall:
		return t.stepCall(at(base, operandA(i)), i)
	case fastGetGlobal, fastGetInt, fastLen, fastPow, fastSlow, fastCompare, fastEq, fastEqK, fastLt, fastLe:
		t.slow()
	case fastSetUpval:
		t.opSetUpvalue(i)
	case fastSelf:
		t.opSelf(i)
	case fastNewTable:
		t.opNewTable(i)
	case fastSetList:
		t.opSetList(i)
	case fastConcat:
		t.opConcat(i)
	case fastTForCall:
		t.opTForCall(i)
	default:
		return false
	}
	return true
}

func (t *Thread) stepCall(f *Value, i uint64) bool {
	if f.n != tagNative || f.native().special != specialNone {
		return false
	}
	t.s.steps--
	if !t.hasIntrinsic(f, i) {
		t.callFromLua(f, i)
		return true
	}
	if first := at(unsafe.Pointer(f), uint64(valueSize)); f.native().intrinsic >= jit.Get && first.n == tagUserdata {
		t.s.openView(first.userdata())
	}
	t.opIntrinsic(f, i)
	return true
}
