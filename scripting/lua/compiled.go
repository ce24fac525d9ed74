package lua

// Running machine code. When it exits, Go carries out the one instruction that it could not, and enters it again. Only if that is
// impossible does the interpreter continue, up to the next backward jump.

import (
	"unsafe"

	"github.com/evald/evald/scripting/internal/jit"
)

// machine returns the state of the function at that depth, for the compiler.
func (t *Thread) machine(depth int) *jit.Machine {
	ci := &t.ci[depth]
	return &jit.Machine{Stack: mirrors(t.stack[ci.base:t.soft]), Closure: (*jit.Closure)(unsafe.Pointer(ci.cl))}
}

// A machineRun is the state of runCompiled.
type machineRun struct {
	program *jit.Program
	spot    *hotSpot
	closure *jit.Closure
	root    int    // the depth of the entered function
	base    int    // its register 0
	caller  uint64 // see jit.Program.Prepare
}

// runCompiled runs the current function from a hot spot for as long as it can, and reports whether it has returned. Otherwise it may stop
// inside a function that it has called.
func (t *Thread) runCompiled(program *jit.Program, h *hotSpot) (returned bool) {
	ci := &t.ci[t.depth]
	r := machineRun{program: program, spot: h, closure: (*jit.Closure)(unsafe.Pointer(ci.cl)), root: t.depth, base: ci.base}
	t.spreadTo(r.base + program.Slots)
	var next jit.Position // where entry is; zero while the call stack says so
	for entry := h.entry; entry.Valid() && h.credit >= 0; {
		t.prepare(&r)
		e, state := t.spin(&r, entry)
		switch {
		case e == nil:
			entry = 0
			continue
		case e.Kind == jit.Returns:
			t.returnFromRoot(r.base+e.Slot, e.Count)
			return true
		case e.Kind == jit.Finished, state == refused:
			t.restoreCalls(r.root, e.Position)
			return false
		case state == hot && t.extend(program, e):
			return false
		case state == called:
			if next = (jit.Position{Frame: e.Frame, PC: e.PC + 1}); e.Wanted < 0 {
				next.Top = t.top - r.base
			}
		default:
			h.credit -= exitCost - quickCost
			if next = t.stepOver(e); next.Frame == nil {
				return false
			}
			t.depth = r.root
		}
		entry = 0
		if t.ci[r.root].cl.p.class&t.s.compiles != 0 { // the setting may change during a suspension
			if entry = e.Continued(next.PC, next.Top); !entry.Valid() {
				entry = t.continueAt(program, e, next)
			}
		}
	}
	if next.Frame != nil {
		t.restoreCalls(r.root, next)
	}
	return false
}

func (t *Thread) prepare(r *machineRun) {
	r.caller = r.program.Prepare(r.closure, t.soft-r.base, len(t.ci)-1-r.root)
}

// How far spin has got with an exit.
type exitState uint8

const (
	untouched exitState = iota
	hot                 // untouched, and it is time to extend it
	refused             // its view is open now, but machine code cannot run
	called              // its call has been carried out
)

// spin runs machine code, and handles the exits that need no call frames. It returns the last exit, or nil if no code has run.
func (t *Thread) spin(r *machineRun, entry jit.Entry) (last *jit.Exit, state exitState) {
	for {
		stack := register(unsafe.Pointer(unsafe.SliceData(t.stack)), r.base)
		e, steps := r.program.Run(entry, (*jit.Value)(unsafe.Pointer(stack)), &t.s.steps)
		if e == nil {
			return last, state
		}
		r.spot.credit += max(e.Work, stepWork*steps) - quickCost
		switch {
		case e.Hot():
			return e, hot
		case e.Kind == jit.Calls:
			if !t.callQuickly(e, r.base+e.Slot) {
				return e, untouched
			}
			t.depth = r.root
			if !e.Next.Valid() || e.Wanted < 0 && t.top-r.base != e.NextTop || r.spot.credit < 0 || !r.program.Prepared(r.caller) {
				return e, called
			}
			last, state, entry = e, called, e.Next
		case e.Retry.Valid() && t.s.mendView(t.stack[r.base+e.Slot].userdata(), e.Kind):
			last, state, entry = e, refused, e.Retry
		default:
			return e, untouched
		}
	}
}

// spreadTo lets calls use the registers below end, if that needs no memory. Machine code cannot do that by itself.
func (t *Thread) spreadTo(end int) { t.reserveTo(min(end, cap(t.stack)-stackSlack)) }

// returnFromRoot ends the function that machine code has entered, with n results from stack index first on.
func (t *Thread) returnFromRoot(first, n int) {
	ci := &t.ci[t.depth]
	if t.open != nil {
		t.closeUpvalues(ci.base)
	}
	t.depth--
	t.moveResults(ci.fn, first, n, int(ci.results))
}

// extend tries to compile the path that follows an exit. If it has, the interpreter continues there once more.
func (t *Thread) extend(program *jit.Program, e *jit.Exit) bool {
	root := t.depth
	if !program.Extend(e, t.machine(root)) {
		return false
	}
	t.restoreCalls(root, e.Position)
	t.s.pause()
	return true
}

// continueAt compiles the code at the position that follows an exit.
func (t *Thread) continueAt(program *jit.Program, e *jit.Exit, at jit.Position) jit.Entry {
	root := t.depth
	entry := program.Continue(e, at.PC, at.Top, t.machine(root))
	if entry.Valid() {
		t.restoreCalls(root, at)
		t.s.pause()
		t.depth = root
	}
	return entry
}

// mendView opens a view or allows writes to it, and reports whether that has changed anything. It raises no error.
func (s *State) mendView(u *userdata, kind jit.ExitKind) bool {
	if kind == jit.Writes {
		return s.allowWrites(u)
	}
	return u.view.Len == 0 && s.openView(u).Len > 0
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
			ci.fn, ci.base, ci.results, ci.flags = base+f.Base-1, base+f.Base, int32(f.Results), 0
		}
		if f.Caller != nil || f.TailCalls > 0 {
			ci.cl, ci.tailCalls = t.stack[ci.fn].closure(), int32(f.TailCalls)
		}
		ci.pc = jumpBy(ci.cl.p.codeStart(), pc)
	}
}

// callQuickly carries out the call of an exit without any frames, if the function at fn is a native and the call needs no room or slice.
func (t *Thread) callQuickly(e *jit.Exit, fn int) bool {
	s, f, top := t.s, register(unsafe.Pointer(unsafe.SliceData(t.stack)), fn), fn+1+e.Count
	if f.n != tagNative || f.native().special != specialNone || s.steps <= 1 || top+nativeSlots > t.soft ||
		t.depth+e.Frame.Depth+1 >= len(t.ci) {
		return false
	}
	s.steps--
	t.call.exit = e
	if f.native().intrinsic != jit.NoIntrinsic && e.Wanted <= 1 && s.intrinsic(f, e.Count, e.Wanted) {
		t.top = fn + 1
	} else {
		t.callFrameless(f.native(), fn, top, e.Wanted)
	}
	t.call.exit = nil
	return true
}

// stepOver completes the call stack, does what machine code has left to Go, and returns where that can continue. If the position has no
// frame, the interpreter must continue.
func (t *Thread) stepOver(e *jit.Exit) (next jit.Position) {
	base := t.ci[t.depth].base
	t.restoreCalls(t.depth, e.Position)
	if e.Kind == jit.SliceEnds {
		if t.s.steps <= 0 {
			t.s.loopSliceEnds()
		}
		return e.Position
	}
	depth := t.depth
	i := *(*uint64)(t.ci[depth].pc)
	t.ci[depth].pc = jumpBy(t.ci[depth].pc, 1)
	if !t.step(i) {
		t.again()
		return next
	}
	if t.depth == depth {
		next = jit.Position{Frame: e.Frame, PC: t.ci[depth].nextPC()}
	}
	if (uint8(i) == fastCall || uint8(i) == fastTailCall) && operandC(i) == 0 {
		next.Top = t.top - base
	}
	return next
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
	case fastAdd, fastAddK, fastSub, fastSubK, fastSubKR, fastMul, fastMulK, fastDiv, fastDivK, fastDivKR, fastMod, fastModK,
		fastLtRK, fastLtKR, fastLeRK, fastLeKR:
		if t.hasNumbers() { // the slow path may return another NaN
			return false
		}
		t.slow()
	case fastClosure:
		t.opClosure(i)
	case fastClose:
		t.closeUpvalues(t.registerIndex(operandA(i)))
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

// hasNumbers reports whether both operands of the running arithmetic or comparison are numbers.
func (t *Thread) hasNumbers() bool {
	p := t.ci[t.depth].cl.p
	i := p.code[t.currentPC(t.depth)]
	return t.operand(p, i.b()).IsNumber() && t.operand(p, i.c()).IsNumber()
}

func (t *Thread) stepCall(f *Value, i uint64) bool {
	if f.n != tagNative || f.native().special != specialNone {
		return false
	}
	if t.s.steps--; t.hasIntrinsic(f, i) {
		t.opIntrinsic(f, i)
	} else {
		t.callFromLua(f, i)
	}
	return true
}
