package jit

// Leaving machine code, and coming back to it.

import (
	"slices"
	"unsafe"
)

// An Exit is a way out of machine code.
type Exit struct {
	Position
	Kind ExitKind
	// Slot is that of the function, the first result or the handle. Count is the number of arguments or results, and Wanted is the
	// number of results that a call wants, or -1.
	Slot, Count, Wanted int
	Reason              string // why the instruction could not be compiled, if that was tried
	Work                int    // about how many instructions precede it; 0 with a Retry, whose exit counts them
	Hits                uint64
	// Retry repeats the access of a Reads or Writes. No Lua code may have run since the exit.
	Retry Entry
	// Next is the first result of Continue, and NextTop its Top.
	Next    Entry
	NextTop int

	slots     []slot
	jumps     []int
	final     bool // it cannot be extended
	merged    bool // it lies behind the instruction's version
	resumed   bool // it only stands for the start of a continuation
	chain     int  // alternatives that were tried before it
	refund    int32
	due       uint64 // the hits at which to extend it next
	parked    uint32 // the registers that Retry needs
	retryAt   int
	continued []continuation
}

// ExitKind says what Go has to do at an exit.
type ExitKind uint8

// The kinds of exits. Except for the last three, Go may also just carry out the instruction.
const (
	Steps     ExitKind = iota // any instruction
	Calls                     // a function
	Reads                     // through a view, which may be closed
	Writes                    // through a view, which may also be read-only so far
	SliceEnds                 // a backward jump has used up the steps
	Finished                  // the function has left the loops that the program is for
	Returns                   // the entered function; only its results and its captured variables are on the stack
)

// A continuation is the code that follows an exit, if Go has got to that instruction of the same frame.
type continuation struct {
	pc, top int
	entry   Entry
}

// Hot counts a use of the exit, and reports whether to extend it now. Attempts that fail become rarer.
func (e *Exit) Hot() bool {
	e.Hits++
	return e.Hits == e.due
}

// Extend compiles a trace from the exit that m has just taken, and leads the exit there. It reports whether it has.
func (p *Program) Extend(e *Exit, m *Machine) bool {
	e.due = 4 * e.Hits
	if e.chain >= maxChain {
		e.Reason, e.due = "the types of the values change too often", 0
		return false
	}
	if !p.compile(e, m).Valid() {
		return false
	}
	e.Reason, e.jumps = "", nil
	return true
}

// Continued returns the result of an earlier Continue, or an invalid entry.
func (e *Exit) Continued(pc, top int) Entry {
	for i := range e.continued {
		if c := &e.continued[i]; c.pc == pc && c.top == top {
			return c.entry
		}
	}
	return 0
}

// Continue compiles the code that follows an exit, after Go has carried out its instruction or ended the slice. m stands at pc.
//
// That code knows the types of the values that Go has left alone, but takes the values from the stack. So other calls may use the program
// in between.
func (p *Program) Continue(e *Exit, pc, top int, m *Machine) Entry {
	if top >= maxSlots || len(e.continued) >= maxChain {
		return 0
	}
	slots, changed := slices.Clone(e.slots), e.changes()
	for n := range slots {
		switch s := &slots[n]; {
		case changed.has(n - e.Frame.Base), n >= e.Frame.Base+e.Frame.function.MaxStack, p.Root.function.Captured.has(n):
			*s = slot{}
		case s.constant():
			s.dirty = false
		default:
			s.dirty, s.at = false, stacked
		}
	}
	entry := p.compile(&Exit{Position: Position{e.Frame, pc, top}, slots: slots, resumed: true}, m)
	if entry.Valid() {
		if !e.Next.Valid() {
			e.Next, e.NextTop = entry, top
		}
		e.continued = append(e.continued, continuation{pc, top, entry})
	}
	return entry
}

// changes returns the registers that Go may overwrite at the exit.
func (e *Exit) changes() (changed Registers) {
	if e.Kind == SliceEnds {
		return changed
	}
	f := e.Frame.function
	_, changed = f.effects(e.PC)
	switch i := f.Code[e.PC]; i.Op {
	case Concat:
		changed.Add(i.B, f.MaxStack)
	case TForCall:
		changed.Add(i.A+3, f.MaxStack)
	}
	return changed
}

// finishes reports whether the program has no code for an instruction of the current function.
func (t *trace) finishes(pc int) bool {
	f := t.Frame.function
	if t.whole() {
		return t.Frame.Depth == 0 && f.Code[pc].Op == Return
	}
	return t.Frame == t.Root && f.points[pc].loop == nil
}

// leave emits a jump to a new exit, at an instruction of the current function.
func (t *trace) leave(when condition, pc int) *Exit {
	e := &Exit{Position: Position{t.Frame, pc, t.Top}, Work: t.work, slots: slices.Clone(t.slots[:t.extent()]), jumps: []int{t.jump(when)}}
	t.dropDead(e.slots, pc)
	t.exits = append(t.exits, e)
	i := t.Frame.function.Code[pc]
	e.Slot, e.Wanted, e.final = t.Frame.Base+i.A, i.C-1, t.finishes(pc)
	switch n, known := t.listLength(e.Slot, i.B); {
	case e.final && t.whole() && known:
		e.Kind, e.Count = Returns, n
		clear(e.slots[:e.Slot])
		clear(e.slots[min(e.Slot+n, len(e.slots)):])
	case e.final:
		e.Kind = Finished
	case i.Op == Call || i.Op == TailCall:
		if e.Count, known = t.listLength(e.Slot+1, i.B); known {
			e.Kind, t.Slots = Calls, max(t.Slots, e.Slot+1+e.Count+NativeSlots)
		}
	}
	return e
}

// guard abandons the current instruction under a condition. Another trace may then compile it differently.
func (t *trace) guard(fails condition) {
	if e := t.shared; e != nil && slices.Equal(e.slots, t.slots[:t.extent()]) {
		e.jumps = append(e.jumps, t.jump(fails))
		return
	}
	t.shared = t.leave(fails, t.PC)
	t.shared.merged, t.shared.chain = t.merged, t.chain+1
}

func (t *trace) guardOutcome(o outcome) {
	if o.holds {
		o.when ^= 1
	}
	t.guard(o.when)
}

// delegate is guard for a condition that only Go can handle.
func (t *trace) delegate(when condition, reason string) *Exit {
	e := t.leave(when, t.PC)
	e.Reason, e.final = reason, true
	return e
}

// retry is delegate for a condition that may end when Go has opened the view of a handle. The code then goes back to a position, since
// which it must have changed only scratch registers.
func (t *trace) retry(when condition, kind ExitKind, handle value, position int) *Exit {
	e := t.delegate(when, "")
	e.Kind, e.retryAt, e.parked = kind, position, (intRegs|floatRegs)&^t.free(intRegs|floatRegs)
	for n := range e.slots {
		if handle.source == &t.slots[n] {
			e.Slot = n
			return e
		}
	}
	panic("jit: a handle is in no slot")
}

// emitExits appends the code of the trace's exits.
func (t *trace) emitExits() {
	for _, e := range t.exits {
		t.land(e.jumps...)
		for n, s := range e.slots {
			if s.dirty {
				t.store(onStack(n), s, s.kind == isNil)
			}
		}
		for r := range registersIn(e.parked) {
			t.move(firstParked+r, r)
		}
		if e.refund > 0 {
			t.unary(addImm, stepsReg, e.refund)
		}
		t.returnAddress(unsafe.Pointer(e))
		if !e.final {
			e.due = 1
		}
		if e.Kind == Reads || e.Kind == Writes {
			e.Retry, e.Work = Entry(t.here()), 0
			for r := range registersIn(e.parked) {
				t.move(r, firstParked+r)
			}
			t.jumpTo(always, e.retryAt)
		}
		t.metadata += int(unsafe.Sizeof(*e)) + len(e.slots)*int(unsafe.Sizeof(slot{}))
	}
}

// Blamed returns the most frequent of the chosen exits that have a reason, or nil.
func (p *Program) Blamed(chosen func(*Exit) bool) (blamed *Exit) {
	for _, e := range p.exits {
		if e.Reason != "" && e.Hits > 0 && (blamed == nil || e.Hits > blamed.Hits) && chosen(e) {
			blamed = e
		}
	}
	return blamed
}
