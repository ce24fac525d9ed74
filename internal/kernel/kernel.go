// Package kernel holds the inner loops over long byte strings: bitwise operations, population count, HyperLogLog
// registers, reductions, distances and CRC-64. It uses AVX2 where the CPU has it. Any goroutine may call it, and no loop allocates.
//
// Numbers are little-endian and need no alignment. Bytes after the last whole number are ignored. Operands whose lengths
// do not match cause a panic.
//
// Results are the same on every CPU, bit for bit. Floating-point sums are added in one fixed order (lanes, in
// numbers.go), which is not left to right, so they can differ from a simple loop's by rounding. They have the precision
// of their operands, and a product is rounded before it is added. A NaN result is always the same quiet NaN.
package kernel

// Each function passes whole vectors to a function named *Vectors, and finishes the remainder itself. That function is
// assembly or its twin named *Portable, which defines the result.

const (
	vector = 32 // bytes
	block  = 4 * vector

	// step is the most bytes that one call of assembly gets, because the runtime cannot preempt it. It is part of the
	// order of floating-point sums.
	step = 64 << 10
)

// nextStep returns how many of n remaining bytes to process next, a multiple of unit. It is not inlined, and it makes a
// call, so that it has the stack check at which a goroutine is preempted.
//
//go:noinline
func nextStep(n, unit int) int {
	if n < unit {
		panic("kernel: no whole unit is left")
	}
	return min(n, step) &^ (unit - 1)
}

func sameLength(a, b int) {
	if a != b {
		panic("kernel: operands differ in length")
	}
}
