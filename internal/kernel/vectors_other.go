//go:build !amd64 || purego

package kernel

// Other architectures use the portable code.

func countVectors(histogram *[64]int, registers []byte) { countPortable(histogram, registers) }

func bitwiseVectors(op bitOp, dst, a, b []byte) { bitwisePortable(op, dst, a, b) }

func popCountVectors(b []byte) int { return popCountPortable(b) }

func mergeVectors(registers, packed []byte) { mergePortable(registers, packed) }

func packVectors(packed, registers []byte) { packPortable(packed, registers) }

func sum64Vectors(t term, a, b []byte) float64 { return sumPortable[float64](t, a, b) }

func sum32Vectors(t term, a, b []byte) float32 { return sumPortable[float32](t, a, b) }

func minMaxFloatVectors(a []byte, lo, hi float64) (newLo, newHi float64) {
	return minMaxFloatPortable(a, lo, hi)
}

func sumIntVectors(a []byte) int64 { return sumIntPortable(a) }

func minMaxIntVectors(a []byte, lo, hi int64) (newLo, newHi int64) {
	return minMaxIntPortable(a, lo, hi)
}

func (c *CRC64) updateVectors(crc uint64, b []byte) uint64 { return c.updatePortable(crc, b) }

func dotInt8Vectors(a, b []byte) int { return dotInt8Portable(a, b) }

// Prefetch does nothing on this architecture.
func Prefetch([]byte) {}
