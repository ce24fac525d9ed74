package lua

// The host's view of the compiler (scripting/internal/jit), and the compiler's view of prototypes. compiled.go runs the code.

import (
	"sync/atomic"
	"unsafe"

	"github.com/evald/evald/scripting/internal/jit"
)

// Compile says whose hot loops and callbacks are compiled to machine code.
type Compile uint8

// The choices. A backward jump has one of these bits in its aux field while the compiler is interested in it.
const (
	CompileNothing    Compile = 0
	CompileLibraries  Compile = 1 // code that MarkLibrary has marked
	compileScripts    Compile = 2
	CompileEverything         = CompileLibraries | compileScripts
)

// compiler is a State's compiler.
type compiler struct {
	jit.Compiler
	wanted      Compile
	unavailable string
	eager       bool // compile everything at once, and never give up
	abandoned   int64
}

func newCompiler(s *State) *compiler {
	c := &compiler{eager: eagerBuild}
	c.Compiler = jit.Compiler{
		Function: func(p unsafe.Pointer) *jit.Function { return s.describe((*Proto)(p)) },
		Find: func(t *jit.Table, key jit.Value) *jit.Value {
			if v := (*Table)(unsafe.Pointer(t)).find(Value{key.P, key.N}); v != &noValue {
				return (*jit.Value)(unsafe.Pointer(v))
			}
			return nil
		},
		Length: func(t *jit.Table) int { return (*Table)(unsafe.Pointer(t)).Len() },
		Constant: func(t *jit.Table, key jit.Value) (jit.Value, bool) {
			return folded(s.constantField((*Table)(unsafe.Pointer(t)), Value{key.P, key.N}))
		},
		ConstantUpvalue: func(f *jit.Closure, n int) (jit.Value, bool) {
			return folded((*closure)(unsafe.Pointer(f)).constantUpvalue(n))
		},
		Strings: (*jit.Table)(unsafe.Pointer(s.stringIndex)), Journal: &s.journal, Stamps: (*[2]uint64)(unsafe.Pointer(&s.stamp)),
		Open:     func(u *jit.Userdata) { s.openView((*userdata)(unsafe.Pointer(u))) },
		TypeName: func(v jit.Value) jit.Value { return s.typeNames[Value{v.P, v.N}.Kind()].mirror() },
		Index:    s.events[eventIndex].value().mirror(), NoNode: unsafe.Pointer(&noNode),
		Limit: jit.DefaultLimit, Used: new(atomic.Int64),
	}
	return c
}

func (v Value) mirror() jit.Value { return jit.Value{P: v.p, N: v.n} }

func mirrors(list []Value) []jit.Value {
	return unsafe.Slice((*jit.Value)(unsafe.Pointer(unsafe.SliceData(list))), len(list))
}

// SetCompile chooses what runs as machine code from now on. The default is nothing. Where the CPU or the system does not allow machine
// code, everything is interpreted.
func (s *State) SetCompile(what Compile) {
	c := s.compiler
	if eagerBuild {
		what = CompileEverything
	}
	if c.wanted == what {
		return
	}
	c.wanted, c.unavailable, s.compiles = what, "", CompileNothing
	if what != CompileNothing {
		c.unavailable = jit.Unavailable()
	}
	if c.unavailable == "" {
		s.compiles = what
	}
}

// CompilerObstacle says what keeps this process from compiling loops although its platform has a compiler, or returns "".
func CompilerObstacle() string {
	switch jit.Unavailable() {
	case "untested_go_version":
		return "the compiler is not tested with the Go release that built this binary"
	case "executable_memory_denied":
		return "the system denies executable memory"
	}
	return ""
}

// CompilerInfo describes the compiler of a State.
type CompilerInfo struct {
	// Status is active, off, memory_full, unsupported_platform, untested_go_version or executable_memory_denied.
	Status string
	// Bytes of code and its metadata; compiled paths; loops and callbacks that went back to the interpreter; compilations that failed.
	Bytes, Traces, Abandoned, Failures int64
}

// CompilerInfo returns the current statistics.
func (s *State) CompilerInfo() CompilerInfo {
	c, status := s.compiler, "active"
	switch {
	case c.wanted == CompileNothing:
		status = "off"
	case c.unavailable != "":
		status = c.unavailable
	case c.Full():
		status = "memory_full"
	}
	return CompilerInfo{status, c.Used.Load(), c.Traces, c.abandoned, c.Failures}
}

// MarkLibrary makes p and the functions in it subject to CompileLibraries. It must precede Cover and the first run.
func (p *Proto) MarkLibrary() {
	p.class = CompileLibraries
	for pc := range p.backEdges {
		p.watch(pc, p.class)
	}
	for _, q := range p.protos {
		q.MarkLibrary()
	}
}

// backEdges iterates over the backward jumps, with their targets.
func (p *Proto) backEdges(yield func(pc, header int) bool) {
	for pc := range p.starts {
		if isTest(p.code[pc].op()) {
			pc++
		}
		if i := p.code[pc]; (i.op() == opJmp || i.op() == opForLoop) && i.sbx() < 0 && !yield(pc, pc+1+i.sbx()) {
			return
		}
	}
}

// watch sets the modes in which the backward jump at pc calls backEdge.
func (p *Proto) watch(pc int, modes Compile) { p.fast[pc] = p.fast[pc]&^0xff00 | uint64(modes)<<8 }

// excluded returns why p may not be compiled, or "".
func (s *State) excluded(p *Proto) string {
	switch {
	case s.compiler.unavailable != "":
		return "machine code is not available: " + s.compiler.unavailable
	case p.class&s.compiles == 0:
		return "compilation is switched off for this code by lua-compile"
	case p.marked != nil:
		return "coverage is on"
	case len(p.code) > jit.MaxInstructions:
		return "the function is too long"
	}
	return ""
}

// describe decodes p for the compiler, or returns nil if it is excluded.
func (s *State) describe(p *Proto) *jit.Function {
	if s.excluded(p) != "" {
		return nil
	}
	if p.decoded != nil {
		return p.decoded
	}
	f := &jit.Function{Proto: unsafe.Pointer(p), Code: make([]jit.Instruction, len(p.code)), Constants: mirrors(p.k), Params: int(p.numParams),
		MaxStack: int(p.maxStack), Inlinable: p.vararg == 0 && len(p.protos) == 0}
	for pc := range f.Code {
		f.Code[pc].Op = jit.Operand
	}
	for pc := range p.starts {
		i := p.code[pc]
		f.Code[pc] = decode(i, pc)
		switch {
		case i.op() == opTForLoop:
			f.Code[pc+1] = jit.Instruction{Op: jit.TForTest, A: i.a(), B: pc + 2 + p.code[pc+1].sbx()}
		case isTest(i.op()):
			f.Code[pc+1] = decode(p.code[pc+1], pc+1)
		}
	}
	for _, captures := range p.closures {
		for _, up := range captures {
			if up.op() == opMove {
				f.Captured.Add(up.b(), up.b())
			}
		}
	}
	for _, local := range p.locals {
		for pc := local.startPC; pc < local.endPC; pc++ {
			f.Code[pc].Locals++
		}
	}
	p.decoded = f
	return f
}

func decode(i instruction, pc int) jit.Instruction {
	d := jit.Instruction{Op: jit.Op(i.op()), A: i.a(), B: i.b(), C: i.c()}
	switch i.op() {
	case opLoadK, opGetGlobal, opSetGlobal, opClosure:
		d.B = i.bx()
	case opJmp, opForLoop, opForPrep:
		d.B = pc + 1 + i.sbx()
	}
	return d
}
