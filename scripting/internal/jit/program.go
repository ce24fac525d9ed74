package jit

// A function's machine code, and how the VM enters, leaves and extends it.

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"unsafe"

	"github.com/evald/evald/internal/journal"
)

// Limits on memory and compile time.
const (
	MaxDepth     = 6         // of inlined calls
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

// The words of a program's data block.
const (
	stepsWord  = iota // during the call of a leaf
	callerWord        // see Prepare
	closureWord
	stackRoomWord
	callRoomWord
	nilWord                     // two words: the value that a lookup finds for a missing key
	stackWord     = nilWord + 2 // these are for that call too
	costWord      = stackWord + 1
	argumentWords = costWord + 1

	firstHome     place = 32                   // each slot has a home, for when it has no machine register
	firstParked         = firstHome + maxSlots // and so has each register, during an exit with a Retry
	firstConstant       = firstParked + firstHome
)

// A Compiler has what the programs of one Lua state share. The VM sets its exported fields.
type Compiler struct {
	// Function describes a prototype, or returns nil if it may not be compiled.
	Function func(proto unsafe.Pointer) *Function
	// Find returns the slot of a key without metamethods, or nil. Length is the # operator.
	Find   func(t *Table, key Value) *Value
	Length func(t *Table) int
	// Constant and ConstantUpvalue return a field or an upvalue if it is certain never to change.
	Constant        func(t *Table, key Value) (Value, bool)
	ConstantUpvalue func(f *Closure, n int) (Value, bool)
	// Open opens the view of a handle, if it has one.
	Open func(*Userdata)
	// TypeName returns the result of type(v), or nil for a rare type.
	TypeName func(v Value) Value
	Strings  *Table // the methods of strings
	// Machine code writes only to tables and upvalues whose stamp, masked by the second of these, equals the first.
	Stamps  *[2]uint64
	Journal *journal.Journal
	Index   Value          // the string "__index"
	NoNode  unsafe.Pointer // the hash part of tables that have none

	Limit int64         // of Used
	Used  *atomic.Int64 // bytes of code and its metadata
	// Traces counts compiled traces, and Failures internal errors and refusals of the operating system.
	Traces, Failures int64
}

// A Frame is the entered function, one that has replaced it by a tail call, or a call that is inlined into these.
type Frame struct {
	Caller    *Frame
	Depth     int // 0 for the entered function
	Base      int // slot of its register 0; the closure is in the slot before
	CallPC    int // in the caller
	Results   int // that the caller wants; -1 for all
	TailCalls int
	function  *Function
	closure   *Closure // nil unless it is always the same
}

// Proto returns the prototype of the function.
func (f *Frame) Proto() unsafe.Pointer { return f.function.Proto }

// A Position is an instruction that is about to run.
type Position struct {
	Frame *Frame
	PC    int
	Top   int // the slot after the results, if the previous instruction left an open number of them; else 0
}

// An Entry is where machine code starts.
type Entry int32

// Valid reports whether e has code.
func (e Entry) Valid() bool { return e != 0 }

// Machine is the state of the entered function.
type Machine struct {
	Stack   []Value // from its register 0 on, as far as calls need not grow it
	Closure *Closure
}

// A Program is the machine code for the loops of one function, or for whole calls of one closure. It is unmapped when it becomes
// unreachable.
type Program struct {
	Root *Frame
	// Stopped says why the program no longer grows.
	Stopped string
	// Slots is the most stack that its calls need, from register 0 on.
	Slots int

	vm        *Compiler
	memory    *memory
	size      int            // of the code
	runnable  unsafe.Pointer // the code; nil unless it is executable
	data      []uint64
	constants map[uint64]place
	kept      map[unsafe.Pointer]bool // the objects whose addresses are in data
	frames    map[Frame]*Frame
	versions  map[Position][]version
	exits     []*Exit // the code returns their addresses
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

// NewProgram returns a program without code yet, or nil if there is no memory for it. With a closure, it is for whole calls of that.
func (vm *Compiler) NewProgram(f *Function, closure *Closure) *Program {
	if vm.Full() {
		return nil
	}
	code, err := mapCode(maxCode)
	if err != nil {
		vm.Failures++
		return nil
	}
	p := &Program{Root: &Frame{function: f, closure: closure}, vm: vm, memory: &memory{code: code, used: vm.Used}, size: traceAlignment,
		data: make([]uint64, firstConstant), constants: map[uint64]place{}, kept: map[unsafe.Pointer]bool{},
		frames: map[Frame]*Frame{}, versions: map[Position][]version{}}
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

func (p *Program) whole() bool { return p.Root.closure != nil }

// Entry compiles the entry at an instruction of the entered function, where m stands. It is invalid if that fails.
func (p *Program) Entry(pc int, m *Machine) Entry {
	return p.compile(&Exit{Position: Position{Frame: p.Root, PC: pc}}, m)
}

// Prepare passes the entered function to the code, with the slots and calls that fit on the stacks. It returns a number for Prepared.
func (p *Program) Prepare(closure *Closure, stackRoom, callRoom int) (caller uint64) {
	data := p.words()
	data[closureWord], data[stackRoomWord], data[callRoomWord] = uint64(uintptr(unsafe.Pointer(closure))), uint64(stackRoom), uint64(callRoom)
	data[callerWord]++
	return data[callerWord]
}

// Prepared reports whether no other call has used the program since that Prepare. Otherwise Run needs a new one.
func (p *Program) Prepared(caller uint64) bool { return p.words()[callerWord] == caller }

func (p *Program) words() *[nilWord]uint64 {
	return (*[nilWord]uint64)(unsafe.Pointer(unsafe.SliceData(p.data)))
}

// Run runs machine code from a valid entry until it exits, and subtracts the steps that it has used. stack is register 0 of the entered
// function. The exit is nil if the code cannot run now.
func (p *Program) Run(e Entry, stack *Value, steps *int64) (exit *Exit, used int) {
	return enter(p, e, stack, steps)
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
	return Entry(t.origin)
}

func (p *Program) install(t *trace, jumps []int) bool {
	code := p.memory.code
	p.runnable = nil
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
	p.runnable, p.size, p.exits = unsafe.Pointer(&code[0]), (t.here()+traceAlignment-1)&^(traceAlignment-1), append(p.exits, t.exits...)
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

// pointer is constant for an object, which then lives as long as the program. It must not lie in memory that a later run reuses.
func (p *Program) pointer(object unsafe.Pointer) place {
	p.kept[object] = true
	return p.constant(uint64(uintptr(object)))
}
