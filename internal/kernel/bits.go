package kernel

// Bitwise operations. A destination may be one of the operands, but must not overlap one otherwise.

import (
	"encoding/binary"
	"math/bits"
)

type bitOp int

// The assembly knows these values.
const (
	opAnd bitOp = iota
	opOr
	opXor
	opAndNot
	opNot
)

// And sets dst to a & b.
func And(dst, a, b []byte) { bitwise(opAnd, dst, a, b) }

// Or sets dst to a | b.
func Or(dst, a, b []byte) { bitwise(opOr, dst, a, b) }

// Xor sets dst to a ^ b.
func Xor(dst, a, b []byte) { bitwise(opXor, dst, a, b) }

// AndNot sets dst to a &^ b.
func AndNot(dst, a, b []byte) { bitwise(opAndNot, dst, a, b) }

// Not sets dst to ^a.
func Not(dst, a []byte) { bitwise(opNot, dst, a, a) }

func bitwise(op bitOp, dst, a, b []byte) {
	sameLength(len(dst), len(a))
	sameLength(len(dst), len(b))
	for len(dst) >= 2*vector {
		n := nextStep(len(dst), 2*vector)
		bitwiseVectors(op, dst[:n], a[:n], b[:n])
		dst, a, b = dst[n:], a[n:], b[n:]
	}
	bitwisePortable(op, dst, a, b)
}

func (op bitOp) apply(x, y uint64) uint64 {
	switch op {
	case opAnd:
		return x & y
	case opOr:
		return x | y
	case opXor:
		return x ^ y
	case opAndNot:
		return x &^ y
	}
	return ^x
}

func bitwisePortable(op bitOp, dst, a, b []byte) {
	for ; len(dst) >= 8 && len(a) >= 8 && len(b) >= 8; dst, a, b = dst[8:], a[8:], b[8:] {
		binary.LittleEndian.PutUint64(dst, op.apply(binary.LittleEndian.Uint64(a), binary.LittleEndian.Uint64(b)))
	}
	for i := range dst {
		dst[i] = byte(op.apply(uint64(a[i]), uint64(b[i])))
	}
}

// PopCount returns the number of bits that are set in b.
func PopCount(b []byte) int {
	count := 0
	for len(b) >= block {
		n := nextStep(len(b), block)
		count += popCountVectors(b[:n])
		b = b[n:]
	}
	return count + popCountPortable(b)
}

func popCountPortable(b []byte) int {
	count := 0
	for ; len(b) >= 8; b = b[8:] {
		count += bits.OnesCount64(binary.LittleEndian.Uint64(b))
	}
	for _, x := range b {
		count += bits.OnesCount8(x)
	}
	return count
}
