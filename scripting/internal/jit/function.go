package jit

// The compiler's input, and what it works out about a function before the first trace: loops, merge points and live registers.

import "unsafe"

// Op is an operation of PUC Lua 5.1's VM.
type Op uint8

// The operations, in PUC's order. The last two are additions.
const (
	Move Op = iota
	LoadK
	LoadBool
	LoadNil
	GetUpval
	GetGlobal
	GetTable
	SetGlobal
	SetUpval
	SetTable
	NewTable
	Self
	Add
	Sub
	Mul
	Div
	Mod
	Pow
	Unm
	Not
	Len
	Concat
	Jmp
	Eq
	Lt
	Le
	Test
	TestSet
	Call
	TailCall
	Return
	ForLoop
	ForPrep
	TForCall
	SetList
	Close
	NewClosure
	Vararg
	TForTest // the jump that follows TForCall, with the same A
	Operand  // a part of the previous instruction
)

// ConstantBit marks an operand B or C as the index of a constant.
const ConstantBit = 1 << 8

// An Instruction is decoded bytecode. For a jump, B is the absolute target; for other wide operands, it is Bx.
type Instruction struct {
	Op      Op
	A, B, C int
	Locals  int // the registers below it are variables in scope
}

// MaxInstructions is the size of the largest function that is compiled.
const MaxInstructions = 4000

// A Function is a Lua prototype.
type Function struct {
	Proto            unsafe.Pointer
	Code             []Instruction
	Constants        []Value
	Params, MaxStack int
	Inlinable        bool      // it has fixed parameters and creates no closures
	Captured         Registers // closures may refer to them

	points []point // by instruction; nil before analyze
}

// Registers is a set of Lua registers.
type Registers [4]uint64

// Add adds the registers from first to last.
func (s *Registers) Add(first, last int) {
	for r := first; r <= last && r < ConstantBit; r++ {
		s[r/64] |= 1 << (r % 64)
	}
}

func (s *Registers) has(r int) bool { return uint(r) < ConstantBit && s[r/64]>>(r%64)&1 != 0 }

func (s *Registers) union(t Registers) {
	for i := range s {
		s[i] |= t[i]
	}
}

// A point has the facts about one instruction.
type point struct {
	live     Registers // before it runs
	loop     *loop     // the innermost one around it
	arrivals int       // paths that lead to it
	header   bool
	compiled bool // machine code jumps back from it
}

type loop struct{ reads, writes Registers }

// Compiled reports whether the backward jump at pc has machine code.
func (f *Function) Compiled(pc int) bool { return f.points != nil && f.points[pc].compiled }

// successors returns the instructions that can follow pc, or -1.
func (f *Function) successors(pc int) [2]int {
	switch i := f.Code[pc]; i.Op {
	case Return:
		return [2]int{-1, -1}
	case Jmp, ForPrep:
		return [2]int{i.B, -1}
	case ForLoop, TForTest:
		return [2]int{i.B, pc + 1}
	case Eq, Lt, Le, Test, TestSet:
		return [2]int{pc + 1, pc + 2}
	case LoadBool:
		return [2]int{pc + 1 + i.C, -1}
	}
	return [2]int{pc + 1, -1}
}

// effects returns the registers that an instruction may read, and those whose old values it makes obsolete.
func (f *Function) effects(pc int) (reads, writes Registers) {
	i := f.Code[pc]
	read := func(list ...int) {
		for _, r := range list {
			reads.Add(r, r)
		}
	}
	list := func(last int) { // with B == 0, it reaches the open results of the previous instruction
		if i.B == 0 {
			last = f.Code[pc-1].A
		}
		reads.Add(i.A, last)
	}
	switch i.Op {
	case Move, Unm, Not, Len, TestSet:
		read(i.B)
	case GetTable, Self, Add, Sub, Mul, Div, Mod, Pow, Eq, Lt, Le:
		read(i.B, i.C)
	case SetGlobal, SetUpval, Test, ForLoop: // a loop's limit and step are variables, so they are live anyway
		read(i.A)
	case SetTable:
		read(i.A, i.B, i.C)
	case Concat:
		reads.Add(i.B, i.C)
	case Call, TailCall:
		list(i.A + i.B - 1)
	case Return:
		list(i.A + i.B - 2)
	case SetList:
		list(i.A + i.B)
	case ForPrep, TForCall:
		reads.Add(i.A, i.A+2)
	case TForTest:
		read(i.A + 3)
	}
	switch i.Op {
	case SetGlobal, SetUpval, SetTable, Jmp, Eq, Lt, Le, Test, TestSet, Return, SetList, Close, Operand:
	case LoadNil:
		writes.Add(i.A, i.B)
	case Self:
		writes.Add(i.A, i.A+1)
	case Call, TailCall:
		writes.Add(i.A, f.MaxStack)
	case Vararg:
		writes.Add(i.A, i.A+max(i.B-2, 0))
	case ForLoop:
		writes.Add(i.A, i.A)
		writes.Add(i.A+3, i.A+3)
	case TForCall:
		writes.Add(i.A+3, i.A+2+i.C)
	case TForTest:
		writes.Add(i.A+2, i.A+2)
	default:
		writes.Add(i.A, i.A)
	}
	return reads, writes
}

func (f *Function) analyze() {
	if f.points != nil {
		return
	}
	points, ends := make([]point, len(f.Code)), make([]int, len(f.Code))
	reads, writes := make([]Registers, len(f.Code)), make([]Registers, len(f.Code))
	for pc, i := range f.Code {
		reads[pc], writes[pc] = f.effects(pc)
		points[pc].live = reads[pc]
		points[pc].live.Add(0, i.Locals-1)
		for _, to := range f.successors(pc) {
			if to >= 0 && to <= pc {
				points[to].header, ends[to] = true, pc
			} else if to >= 0 && f.Code[to].Op != ForLoop { // short enough to repeat in each trace
				points[to].arrivals++
			}
		}
	}
	for first, last := range ends {
		if points[first].header {
			l := new(loop)
			for pc := first; pc <= last; pc++ {
				points[pc].loop = l
				l.reads.union(reads[pc])
				l.writes.union(writes[pc])
			}
		}
	}
	// One backward pass is enough: a loop begins at a statement, where only variables are live.
	for pc := len(f.Code) - 1; pc >= 0; pc-- {
		for _, to := range f.successors(pc) {
			for w := 0; to >= 0 && w < len(Registers{}); w++ {
				points[pc].live[w] |= points[to].live[w] &^ writes[pc][w]
			}
		}
	}
	f.points = points
}
