package jit

// Following a path through the bytecode: instructions and branches.

// A trace is one compilation.
type trace struct {
	assembler
	*Program
	Position
	machine *Machine

	slots   [maxSlots]slot
	samples [maxSlots]Value
	stored  map[*Value]Value // samples that the trace has assigned to tables and upvalues
	used    int              // the slots from here on are unknown
	pinned  uint32
	lastUse [firstHome]int

	merged   bool // the current instruction needs no version, or has got one
	resumed  bool // it follows an exit. It gets a version, so that the exits of one instruction share what follows
	chain    int  // its alternatives so far
	room     room // that the trace has checked since its last version
	work     int
	exits    []*Exit
	shared   *Exit // of the current instruction's last guard
	metadata int   // bytes
}

func newTrace(p *Program, from *Exit, m *Machine) *trace {
	t := &trace{assembler: assembler{origin: p.size}, Program: p, Position: from.Position, machine: m, merged: from.merged,
		chain: from.chain, work: from.Work, stored: map[*Value]Value{}, resumed: from.resumed}
	t.used = copy(t.slots[:], from.slots)
	copy(t.samples[:], m.Stack)
	return t
}

// extent returns how many slots are in use.
func (t *trace) extent() int { return max(t.Frame.Base+t.Frame.function.MaxStack, t.Top) }

func (t *trace) point() *point { return &t.Frame.function.points[t.PC] }

// follow compiles instructions until the trace ends. It returns a reason if it could do nothing.
func (t *trace) follow() string {
	retry := t.merged
	for n := 0; ; n++ {
		t.used = max(t.used, t.extent())
		t.dropDead(t.slots[:min(t.used, maxSlots)], t.PC)
		switch p := t.point(); {
		case n == maxTrace, t.finishes(t.PC):
			t.leave(always, t.PC)
			return ""
		case !t.merged && (p.header || p.arrivals > 1 || t.resumed):
			if t.merge() {
				return ""
			}
			t.chain, t.room = 0, room{}
		}
		t.merged, t.resumed, t.pinned, t.shared = true, false, 0, nil
		if reason := t.try(); reason != "" {
			if n == 0 && retry {
				return reason
			}
			e := t.leave(always, t.PC)
			e.Reason, e.merged = reason, true
			return ""
		}
		t.merged, t.pinned, t.shared, t.chain = false, 0, nil, 0
		t.work++
	}
}

// dropDead forgets the temporaries that are not needed from pc on.
func (t *trace) dropDead(slots []slot, pc int) {
	live := &t.Frame.function.points[pc].live
	for n := max(t.Frame.Base, t.Top); n < len(slots); n++ {
		if !live.has(n - t.Frame.Base) {
			slots[n] = slot{}
		}
	}
}

// A refusal is the panic by which require abandons an instruction.
type refusal string

func (t *trace) require(ok bool, otherwise refusal) {
	if !ok {
		panic(otherwise)
	}
}

// try compiles the current instruction. If that is refused, it rolls the trace back and returns the reason.
func (t *trace) try() (reason string) {
	at, slots, code, exits := t.Position, t.slots, len(t.code), len(t.exits)
	defer func() {
		switch r := recover().(type) {
		case nil:
		case refusal:
			t.Position, t.slots, t.code, t.exits, reason = at, slots, t.code[:code], t.exits[:exits], string(r)
		default:
			panic(r)
		}
	}()
	t.PC = t.instruction(t.Frame.function.Code[t.PC])
	return ""
}

// instruction emits the code of i, and returns the next instruction of the trace.
func (t *trace) instruction(i Instruction) int {
	a := t.Frame.Base + i.A
	switch i.Op {
	case Move:
		t.set(a, t.operand(i.B))
	case LoadK:
		t.set(a, t.literal(t.Frame.function.Constants[i.B]))
	case LoadBool:
		t.set(a, t.boolean(i.B != 0))
		return t.PC + 1 + i.C
	case LoadNil:
		for n := a; n <= t.Frame.Base+i.B; n++ {
			t.set(n, t.literal(Value{}))
		}
	case GetUpval:
		t.set(a, t.getUpvalue(i.B))
	case SetUpval:
		t.setUpvalue(i.B, t.get(a))
	case GetGlobal:
		t.set(a, t.global(t.literal(t.Frame.function.Constants[i.B])))
	case GetTable:
		t.set(a, t.index(t.operand(i.B), t.operand(i.C)))
	case SetTable:
		t.setIndex(t.get(a), t.operand(i.B), t.operand(i.C))
	case Self:
		object := t.operand(i.B)
		t.set(a, t.method(object, t.operand(i.C)))
		t.set(a+1, object)
	case Add, Sub, Mul, Div, Mod, Pow:
		t.set(a, t.arithmetic(i.Op, t.operand(i.B), t.operand(i.C)))
	case Unm:
		t.set(a, t.negate(t.operand(i.B)))
	case Not:
		t.set(a, t.boolean(!t.operand(i.B).kind.truthy()))
	case Len:
		t.set(a, t.length(t.operand(i.B)))
	case Call, TailCall:
		return t.call(i)
	case Return:
		return t.returnFrom(i)
	case TForCall:
		t.iterate(a, i.C)
	case NewTable, SetList:
		panic(refusal("it creates a table"))
	case Concat:
		panic(refusal("it creates a string"))
	case NewClosure, Close:
		panic(refusal("it creates a closure"))
	default:
		return t.control(i, a)
	}
	return t.PC + 1
}

// control is instruction for jumps and tests. A test is followed by a jump, which it skips unless its outcome is the expected one.
func (t *trace) control(i Instruction, a int) int {
	switch i.Op {
	case Jmp:
		return t.goTo(i.B)
	case Eq, Lt, Le:
		return t.branch(t.compare(i.Op, t.operand(i.B), t.operand(i.C)), t.PC+2-i.A, t.PC+1+i.A)
	case Test:
		if t.peek(a).kind.truthy() != (i.C != 0) {
			return t.PC + 2
		}
	case TestSet:
		v := t.operand(i.B)
		if v.kind.truthy() != (i.C != 0) {
			return t.PC + 2
		}
		t.set(a, v)
	case ForPrep:
		t.require(t.peek(a+1).kind.number(), notNumber)
		t.set(a, t.arithmetic(Sub, t.narrowIfLikely(t.get(a)), t.get(a+2)))
		return i.B
	case ForLoop:
		return t.forLoop(a, i.B)
	case TForTest:
		if key := t.get(a + 3); key.kind != isNil {
			t.set(a+2, key)
			return t.goTo(i.B)
		}
	default:
		panic(refusal("it uses ... or assigns a global variable"))
	}
	return t.PC + 1
}

func (t *trace) boolean(b bool) value {
	if b {
		return t.literal(Value{N: TagTrue})
	}
	return t.literal(Value{N: TagFalse})
}

// goTo charges a step for a backward jump.
func (t *trace) goTo(pc int) int {
	if pc <= t.PC {
		t.point().compiled = true
		t.unary(subImm, stepsReg, 1)
		e := t.leave(lessEqual, pc)
		e.Kind, e.final = SliceEnds, true
	}
	return pc
}

// An outcome is the result of a comparison: the condition under which it holds, and whether it does for the samples.
// With the condition always, the samples' result is certain.
type outcome struct {
	when  condition
	holds bool
}

// branch continues the trace in the samples' direction, and leaves it in the other.
func (t *trace) branch(o outcome, yes, no int) int {
	other := o.when ^ 1
	if !o.holds {
		yes, no, other = no, yes, o.when
	}
	if o.when != always {
		t.leave(other, no)
	}
	return yes
}

func (t *trace) forLoop(a, body int) int {
	f, step := t.Frame.function, value{}
	if i := f.Code[body-2]; i.Op == LoadK && t.Frame.Base+i.A == a+2 && f.points[body-1].arrivals == 1 {
		step = t.literal(f.Constants[i.B])
	}
	if !step.kind.number() {
		step = t.get(a + 2)
	}
	index, limit, rises := t.get(a), t.peek(a+1), step.sample.float() > 0
	t.require(index.kind.number() && limit.kind.number() && step.kind.number(), notNumber)
	if !step.constant() {
		t.guardOutcome(t.compare(Lt, t.literal(number(0)), step))
	}
	if index.kind == isInt && step.kind == isInt && limit.kind == isInt { // the limit keeps the sum in range
		sum := t.result(isInt, number(index.sample.float()+step.sample.float()))
		t.move(sum.at, index.at)
		t.op(add, sum.at, step.at)
		index = sum
	} else {
		index = t.arithmetic(Add, index, step)
	}
	low, high := limit, index
	if rises {
		low, high = index, limit
	}
	o := t.compare(Le, low, high)
	if !o.holds { // a later trace repeats this instruction for the other direction
		t.leave(o.when, t.PC).merged = true
		return t.PC + 1
	}
	t.leave(o.when^1, t.PC+1)
	t.set(a, index)
	t.set(a+3, index)
	return t.goTo(body)
}
