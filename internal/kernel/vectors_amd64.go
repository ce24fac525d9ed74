//go:build !purego

package kernel

// The choice between AVX2 and portable code. The assembly needs at least one whole unit of its loop.

import "golang.org/x/sys/cpu"

//go:noescape
func bitwiseAVX2(op bitOp, dst, a, b []byte)

func bitwiseVectors(op bitOp, dst, a, b []byte) {
	if cpu.X86.HasAVX2 {
		bitwiseAVX2(op, dst, a, b)
		return
	}
	bitwisePortable(op, dst, a, b)
}

//go:noescape
func popCountAVX2(b []byte) int

func popCountVectors(b []byte) int {
	if cpu.X86.HasAVX2 {
		return popCountAVX2(b)
	}
	return popCountPortable(b)
}

//go:noescape
func mergeAVX2(registers, packed []byte)

func mergeVectors(registers, packed []byte) {
	if cpu.X86.HasAVX2 {
		mergeAVX2(registers, packed)
		return
	}
	mergePortable(registers, packed)
}

//go:noescape
func packAVX2(packed, registers []byte)

func packVectors(packed, registers []byte) {
	if cpu.X86.HasAVX2 {
		packAVX2(packed, registers)
		return
	}
	packPortable(packed, registers)
}

//go:noescape
func sum64AVX2(t term, a, b []byte) float64

func sum64Vectors(t term, a, b []byte) float64 {
	if cpu.X86.HasAVX2 {
		return sum64AVX2(t, a, b)
	}
	return sumPortable[float64](t, a, b)
}

//go:noescape
func sum32AVX2(t term, a, b []byte) float32

func sum32Vectors(t term, a, b []byte) float32 {
	if cpu.X86.HasAVX2 {
		return sum32AVX2(t, a, b)
	}
	return sumPortable[float32](t, a, b)
}

//go:noescape
func minMaxFloatAVX2(a []byte, lo, hi float64) (newLo, newHi float64)

func minMaxFloatVectors(a []byte, lo, hi float64) (newLo, newHi float64) {
	if cpu.X86.HasAVX2 {
		return minMaxFloatAVX2(a, lo, hi)
	}
	return minMaxFloatPortable(a, lo, hi)
}

//go:noescape
func sumIntAVX2(a []byte) int64

func sumIntVectors(a []byte) int64 {
	if cpu.X86.HasAVX2 {
		return sumIntAVX2(a)
	}
	return sumIntPortable(a)
}

//go:noescape
func minMaxIntAVX2(a []byte, lo, hi int64) (newLo, newHi int64)

func minMaxIntVectors(a []byte, lo, hi int64) (newLo, newHi int64) {
	if cpu.X86.HasAVX2 {
		return minMaxIntAVX2(a, lo, hi)
	}
	return minMaxIntPortable(a, lo, hi)
}

// countSevenAVX2 counts the registers that have the values from base to base+6, each in four parts.
//
//go:noescape
func countSevenAVX2(counts *[7][4]int, registers []byte, base int)

// countVectors makes few passes, because a register is rarely far above the logarithm of the cardinality.
func countVectors(histogram *[64]int, registers []byte) {
	if !cpu.X86.HasAVX2 {
		countPortable(histogram, registers)
		return
	}
	var counts [7][4]int
	for base, left := 0, len(registers); left > 0 && base < len(histogram); base += len(counts) {
		countSevenAVX2(&counts, registers, base)
		for i := range min(len(counts), len(histogram)-base) {
			n := counts[i][0] + counts[i][1] + counts[i][2] + counts[i][3]
			histogram[base+i] += n
			left -= n
		}
	}
}

// foldAVX2 reduces b to 64 bytes that have the same checksum.
//
//go:noescape
func foldAVX2(folded *[64]byte, crc uint64, b []byte, powers *[2]uint64)

func (c *CRC64) updateVectors(crc uint64, b []byte) uint64 {
	if !cpu.X86.HasAVX2 || !cpu.X86.HasPCLMULQDQ {
		return c.updatePortable(crc, b)
	}
	var folded [64]byte
	foldAVX2(&folded, crc, b, &c.powers)
	return c.updatePortable(0, folded[:])
}

//go:noescape
func dotInt8AVX2(a, b []byte) int

func dotInt8Vectors(a, b []byte) int {
	if cpu.X86.HasAVX2 {
		return dotInt8AVX2(a, b)
	}
	return dotInt8Portable(a, b)
}

// Prefetch asks the CPU to load b into its cache. It has no other effect.
//
//go:noescape
func Prefetch(b []byte)
