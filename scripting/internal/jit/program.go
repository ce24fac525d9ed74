package jit

// A function's machine code, and how the VM enters, leaves and extends it.

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"unsafe"
)

// Limits on memory and compile time.
const (
	MaxDepth     = 4         // of inlined calls
	maxSlots     = 256       // Lua registers of a function and its inlined calls
	maxTrace     = 300       // instructions
	maxChain     = 6         // alternatives for one instruction
	maxConstants = 4096      // of a program
	maxCode      = 256 << 10 // bytes of a program
	leastCharge  = 16 << 10  // for a program, which bounds the number of mappings
	maxSteps     = 1 << 15   // of one entry, for which the collector may have to wait

	// DefaultLimit is the usual Compiler.Limit.
	DefaultLimit = 64 << 20
)

// The words of a program's data block. The trampoline knows stepsWord.
const (
	stepsWord = iota
	closureWord
	stackRoomWord
	callRoomWord
	stampWord
	stampMaskWord
	nilWord // two words: the value that a lookup finds for a missing key

	firstHome     place = 32 // each slot has a home, for when it has no machine register
	firstConstant       = firstHome + maxSlots
)

// A Compiler has what the programs of one Lua state share. The VM sets its exported fields.
type Compiler struct {
	// Function describes a prototype, or returns nil if it may not be compiled.
	Function func(proto unsafe.Pointer) *Function
	// Find returns the slot of a key without metamethods, or nil. Length is the # operator.
	Find   func(t *Table, key Value) *Value
	Length func(t *Table) int
	// Open opens the view of a handle, if it has one.
	Open func(*Userdata)
	// TypeName returns the result of type(v), or nil for a rare type.
	TypeName func(v Value) Value
	// Libraries are the tables math, bit and string. The last has the methods of strings.
	Libraries [3]*Table
	Index     Value          // the string "__index"
	NoNode    unsafe.Pointer // the hash part of tables that have none

	Limit int64         // of Used
	Used  *atomic.Int64 // bytes of code and its metadata
	// Traces counts compiled traces, and Failures internal errors and refusals of the operating system.
	Traces, Failures int64
}

// A Frame is the entered function, or a call that is inlined into it.
type Frame struct {
	Caller    *Frame
	Depth     int // 0 for the entered function
	Base      int // slot of its register 0; the closure is in the slot before
	CallPC    int // in the caller
	Results   int // that the caller wants; -1 for all
	TailCalls int
	function  *Function
}

// A Position is an instruction that is about to run.
type Position struct {
	Frame *Frame
	PC    int
	Top   int // the slot after the results, if the previous instruction left an open number of them; else 0
}

// An Entry is where machine code starts with all values on the Lua stack.
type Entry struct {
	start int32
	Work  int32 // instructions of its first trace
}

// Valid reports whether e has code.
func (e Entry) Valid() bool { return e.start != 0 }

// An Exit is a way out of machine code.
type Exit struct {
	Position
	Reason string // why the instruction could not be compiled, if that was tried
	Work   int    // about how many instructions precede it
	// SliceEnds says that a backward jump has used up the steps. Finished says that the function has left its loops.
	SliceEnds, Finished bool

	// The VM's cache of where it continued last.
	Next      Position
	NextEntry Entry

	slots       []slot // nil: it cannot be extended
	jumps       []int
	merged      bool // it lies behind the instruction's version
	chain       int  // alternatives that were tried before it
	refund      int32
	hits, tried uint32 // tried is hits at the last attempt to extend it
}

// Machine is the state of the entered function.
type Machine struct {
	Stack    []Value // from its register 0 on, as far as calls need not grow it
	Closure  *Closure
	CallRoom int // calls that fit on the call stack

	Stamp, StampMask uint64 // machine code writes only to tables and upvalues whose masked stamp is Stamp
}

// A Program is the machine code for the loops of one function. It is unmapped when it becomes unreachable.
type Program struct {
	Root *Frame
	// Stopped says why the program no longer grows.
	Stopped string

	vm        *Compiler
	memory    *memory
	size      int  // of the code
	runnable  bool // the code is executable
	data      []uint64
	constants map[uint64]place
	kept      map[unsafe.Pointer]bool // the objects whose addresses are in data
	frames    map[Frame]*Frame
	versions  map[Position][]version
	entries   map[Position]Entry
	exits     []*Exit
}

type memory struct {
	code    []byte
	charged int64
	used    *atomic.Int64
}

func (m *memory) charge(n int) {
	m.charged += int64(n)
	m.used.Add(int64(n))
}

func (m *memory) free() {
	unmapCode(m.code)
	m.used.Add(-m.charged)
}

// Full reports whether the programs have reached their limit.
func (vm *Compiler) Full() bool { return vm.Used.Load()+leastCharge > vm.Limit }

// NewProgram returns a program without code yet, or nil if there is no memory for it.
func (vm *Compiler) NewProgram(f *Function) *Program {
	if vm.Full() {
		return nil
	}
	code, err := mapCode(maxCode)
	if err != nil {
		vm.Failures++
		return nil
	}
	p := &Program{Root: &Frame{function: f}, vm: vm, memory: &memory{code: code, used: vm.Used}, size: traceAlignment,
		data: make([]uint64, firstConstant), constants: map[uint64]place{}, kept: map[unsafe.Pointer]bool{},
		frames: map[Frame]*Frame{}, versions: map[Position][]version{}, entries: map[Position]Entry{}}
	p.memory.charge(leastCharge)
	p.analyze(f)
	runtime.AddCleanup(p, (*memory).free, p.memory)
	return p
}

func (p *Program) analyze(f *Function) {
	if f.points == nil {
		p.memory.charge(len(f.Code) * int(unsafe.Sizeof(point{})+unsafe.Sizeof(Instruction{})))
		f.analyze()
	}
}

// Entry returns the entry at the position where m stands, and compiles it if necessary. It is invalid if that fails.
func (p *Program) Entry(at Position, m *Machine) Entry {
	if !p.entries[at].Valid() && at.Top < maxSlots {
		p.entries[at] = p.compile(&Exit{Position: at}, m)
	}
	return p.entries[at]
}

// Run runs machine code until it exits, and subtracts the steps that it has used. It returns nil if the code cannot run now.
func (p *Program) Run(e Entry, m *Machine, steps *int64) *Exit {
	if !e.Valid() || !p.runnable {
		return nil
	}
	given, data := min(*steps, maxSteps), (*[nilWord]uint64)(p.data)
	data[stepsWord], data[closureWord] = uint64(given), uint64(uintptr(unsafe.Pointer(m.Closure)))
	data[stackRoomWord], data[callRoomWord] = uint64(len(m.Stack)), uint64(m.CallRoom)
	data[stampWord], data[stampMaskWord] = m.Stamp, m.StampMask
	n := call(&p.memory.code[e.start], &m.Stack[0], &data[0])
	if n < 0 {
		return nil
	}
	*steps -= given - int64(data[stepsWord])
	return p.exits[n]
}

// Hot counts a use of the exit, and reports whether to extend it now. Attempts that fail become rarer.
func (e *Exit) Hot() bool {
	e.hits++
	return e.slots != nil && e.hits/4 >= e.tried
}

// Extend compiles a trace from the exit that m has just taken, and leads the exit there.
func (p *Program) Extend(e *Exit, m *Machine) {
	e.tried = e.hits
	if e.chain >= maxChain {
		e.Reason, e.slots = "the types of the values change too often", nil
	} else if p.compile(e, m).Valid() {
		e.Reason, e.slots, e.jumps = "", nil, nil
	}
}

const traceAlignment = 16

// compile appends a trace, and returns its start. After a failure the program must not grow, because its versions may
// refer to code that was never installed.
func (p *Program) compile(from *Exit, m *Machine) (none Entry) {
	if p.Stopped != "" || p.vm.Full() {
		return none
	}
	defer func() {
		if r := recover(); r != nil {
			p.Stopped = fmt.Sprint("internal error: ", r)
			p.vm.Failures++
		}
	}()
	t := newTrace(p, from, m)
	if reason := t.follow(); reason != "" {
		from.Reason = reason
		return none
	}
	t.emitExits()
	if t.here() > maxCode || len(p.constants) > maxConstants {
		p.Stopped = "the function has too much machine code"
		return none
	}
	if !p.install(t, from.jumps) {
		return none
	}
	return Entry{int32(t.origin), int32(t.work)}
}

func (p *Program) install(t *trace, jumps []int) bool {
	code := p.memory.code
	p.runnable = false
	err := protect(code, true)
	if err == nil {
		copy(code[p.size:], t.code)
		for _, end := range jumps {
			link(code, end, p.size)
		}
		err = protect(code, false)
	}
	if err != nil {
		p.Stopped = "executable memory was refused: " + err.Error()
		p.vm.Failures++
		return false
	}
	p.runnable, p.size, p.exits = true, (t.here()+traceAlignment-1)&^(traceAlignment-1), append(p.exits, t.exits...)
	p.memory.charge(len(t.code) + t.metadata)
	p.vm.Traces++
	return true
}

// constant returns the word of the data block that has these bits.
func (p *Program) constant(bits uint64) place {
	at, ok := p.constants[bits]
	if !ok {
		at = place(len(p.data))
		p.constants[bits], p.data = at, append(p.data, bits)
	}
	return at
}

// pointer is constant for an object, which then lives as long as the program. It must not be one that a run has created.
func (p *Program) pointer(object unsafe.Pointer) place {
	p.kept[object] = true
	return p.constant(uint64(uintptr(object)))
}
