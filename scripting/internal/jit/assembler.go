package jit

// An encoder for the amd64 instructions that the compiler uses: the base set, SSE2, and ROUNDSD of SSE4.1.

import (
	"encoding/binary"
	"unsafe"
)

// A place is a machine register or, from firstHome on, a word of the data block.
type place uint16

const (
	ax, cx, dx place = 0, 1, 2 // scratch
	stackReg   place = 3       // RBX: register 0 of the function that was entered
	dataReg    place = 5       // RBP
	stepsReg   place = 15
	x0, x1     place = 16, 17 // scratch

	intRegs   uint32 = 0x0000_7fc0 // RSI, RDI and R8 to R14
	floatRegs uint32 = 0xfffc_0000
)

func (p place) register() bool { return p < firstHome }
func (p place) xmm() bool      { return p >= x0 && p < firstHome }

// An address is base + index + offset. AX cannot be an index, so 0 means none.
type address struct {
	base, index place
	offset      int32
}

func field(base place, offset int32) address { return address{base: base, offset: offset} }
func word(n int) address                     { return field(dataReg, int32(8*n)) }
func (a address) tag() address               { return address{a.base, a.index, a.offset + valueTag} }

// An operand is a place or an address.
type operand interface {
	resolve() (a address, direct bool)
}

func (a address) resolve() (address, bool) { return a, false }

func (p place) resolve() (address, bool) {
	if p.register() {
		return address{base: p}, true
	}
	return word(int(p)), false
}

// An opcode has up to three bytes in bits 0 to 23, a mandatory prefix in bits 24 to 31, and flags. Instructions with one operand have
// their extension of the opcode from bit 40 on.
type opcode uint64

const (
	wide  opcode = 1 << 32 // REX.W
	imm8  opcode = 1 << 33
	imm32 opcode = 1 << 34

	load, load32, load16, load8     = wide | 0x8b, opcode(0x8b), opcode(0x0fb7), opcode(0x0fb6)
	store, store32, store16, store8 = wide | 0x89, opcode(0x89), opcode(0x66_000089), opcode(0x88) // store8 takes only AL, CL and DL
	extend32, lea                   = wide | 0x63, wide | 0x8d
	add, sub, imul, cmp, test       = wide | 0x03, wide | 0x2b, wide | 0x0faf, wide | 0x3b, wide | 0x85
	and, or, xor                    = wide | 0x23, wide | 0x0b, wide | 0x33
	cmp8, addTo, callAt             = opcode(0x3a), wide | 0x01, opcode(0xff | 2<<40)
	cmov                            = wide | 0x0f40 // plus a condition
	imulImm                         = wide | imm32 | 0x69

	movImm, movImm8                        = wide | imm32 | 0xc7, imm8 | 0xc6
	addImm, subImm, cmpImm, cmpImm8        = wide | imm8 | 0x83, addImm | 5<<40, addImm | 7<<40, imm8 | 0x80 | 7<<40
	not, neg, div32                        = wide | 0xf7 | 2<<40, wide | 0xf7 | 3<<40, opcode(0xf7 | 6<<40)
	shiftImm, shiftCL                      = imm8 | 0xc1, opcode(0xd3) // of 32 bits, plus a direction
	rol, ror, shl, shr, sar         opcode = 0 << 40, 1 << 40, 4 << 40, 5 << 40, 7 << 40

	loadsd, storesd, storess, movaps opcode = 0xf2_000f10, 0xf2_000f11, 0xf3_000f11, 0x0f28
	addsd, subsd, mulsd, divsd       opcode = 0xf2_000f58, 0xf2_000f5c, 0xf2_000f59, 0xf2_000f5e
	minsd, maxsd, sqrtsd, ucomisd    opcode = 0xf2_000f5d, 0xf2_000f5f, 0xf2_000f51, 0x66_000f2e
	andps, xorps, cvtss2sd, cvtsd2ss opcode = 0x0f54, 0x0f57, 0xf3_000f5a, 0xf2_000f5a
	cvtsi2sd, cvttsd2si                     = wide | 0xf2_000f2a, wide | 0xf2_000f2c
	toXMM, fromXMM                          = wide | 0x66_000f6e, wide | 0x66_000f7e // both take the XMM register first
	roundsd                                 = imm8 | 0x66_0f3a0b

	roundDown, roundUp = 9, 10
)

// A condition is a condition code. Its lowest bit negates it.
type condition uint8

const (
	overflow condition = iota
	_
	below
	aboveEqual
	equal
	notEqual
	belowEqual
	above
	negative
	_
	unordered
	_
	less
	greaterEqual
	lessEqual
	greater
	always
)

// An assembler collects the code of a trace. Positions count from the start of the program's code.
type assembler struct {
	origin int
	code   []byte
}

func (a *assembler) here() int { return a.origin + len(a.code) }

// op emits an instruction with a register and another operand.
func (a *assembler) op(o opcode, reg place, other operand) { a.encode(o, reg, other, 0) }

// unary emits an instruction with one operand, and n if it takes an immediate.
func (a *assembler) unary(o opcode, target operand, n int32) { a.encode(o, place(o>>40), target, n) }

func (a *assembler) encode(o opcode, reg place, other operand, n int32) {
	m, direct := other.resolve()
	if !reg.register() || !m.base.register() || !m.index.register() || o&imm8 != 0 && n != int32(int8(n)) {
		panic("jit: an operand does not fit its instruction")
	}
	if prefix := byte(o >> 24); prefix != 0 {
		a.code = append(a.code, prefix)
	}
	if rex := byte(o&wide>>29) | byte(reg&8>>1|m.index&8>>2|m.base&8>>3); rex != 0 {
		a.code = append(a.code, 0x40|rex)
	}
	for shift := 16; shift >= 0; shift -= 8 {
		if b := byte(o >> shift); b != 0 {
			a.code = append(a.code, b)
		}
	}
	a.modRM(byte(reg&7<<3), m, direct)
	if o&(imm8|imm32) != 0 {
		a.number(n, o&imm8 != 0)
	}
}

func (a *assembler) modRM(reg byte, m address, direct bool) {
	const hasSIB, noIndex = 4, 4 << 3
	base, short, mode := byte(m.base&7), m.offset == int32(int8(m.offset)), byte(0x80)
	if short {
		mode = 0x40
	}
	switch {
	case direct:
		a.code = append(a.code, 0xc0|reg|base)
		return
	case m.index != 0:
		a.code = append(a.code, mode|reg|hasSIB, byte(m.index&7<<3)|base)
	case base == hasSIB:
		a.code = append(a.code, mode|reg|hasSIB, noIndex|base)
	default:
		a.code = append(a.code, mode|reg|base)
	}
	a.number(m.offset, short)
}

func (a *assembler) number(n int32, short bool) {
	if short {
		a.code = append(a.code, byte(n))
	} else {
		a.code = binary.LittleEndian.AppendUint32(a.code, uint32(n))
	}
}

// move copies 64 bits. It leaves the flags alone, and uses CX between two words of memory.
func (a *assembler) move(to, from place) {
	switch {
	case to == from:
	case to.xmm() && from.xmm():
		a.op(movaps, to, from)
	case to.xmm():
		a.op(loadsd, to, from)
	case from.xmm():
		a.op(storesd, from, to)
	case to.register():
		a.op(load, to, from)
	case from.register():
		a.op(store, from, to)
	default:
		a.op(load, cx, from)
		a.op(store, cx, to)
	}
}

// convert emits a conversion into an XMM register. Clearing that first ends the dependency on its old contents.
func (a *assembler) convert(o opcode, to place, from operand) {
	a.op(xorps, to, to)
	a.op(o, to, from)
}

// jump emits a jump without a target, and returns the position of its end.
func (a *assembler) jump(when condition) int {
	if when == always {
		a.code = append(a.code, 0xe9, 0, 0, 0, 0)
	} else {
		a.code = append(a.code, 0x0f, 0x80|byte(when), 0, 0, 0, 0)
	}
	return a.here()
}

func (a *assembler) jumpTo(when condition, target int) {
	end := a.jump(when)
	link(a.code, end-a.origin, target-a.origin)
}

// land makes the next instruction the target of some jumps.
func (a *assembler) land(jumps ...int) {
	for _, end := range jumps {
		link(a.code, end-a.origin, len(a.code))
	}
}

func link(code []byte, jumpEnd, target int) {
	binary.LittleEndian.PutUint32(code[jumpEnd-4:], uint32(target-jumpEnd))
}

// returnAddress returns with an object's address in AX.
func (a *assembler) returnAddress(object unsafe.Pointer) {
	const movToAX, ret = "\x48\xb8", 0xc3
	a.code = append(binary.LittleEndian.AppendUint64(append(a.code, movToAX...), uint64(uintptr(object))), ret)
}
