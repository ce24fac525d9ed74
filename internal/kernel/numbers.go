package kernel

// Reductions and distances over arrays of numbers.

import (
	"encoding/binary"
	"math"
	"unsafe"
)

// A term is what a sum adds for each pair of elements.
type term int

// The assembly knows these values.
const (
	first term = iota
	product
	squaredDifference
)

// SumFloat64 returns the sum of the float64s in a. It is NaN if one of them is.
func SumFloat64(a []byte) float64 { return sum64(first, a, a) }

// DotFloat64 returns the dot product of two arrays of float64.
func DotFloat64(a, b []byte) float64 { return sum64(product, a, b) }

// SquaredDistanceFloat64 returns the square of the Euclidean distance between two arrays of float64.
func SquaredDistanceFloat64(a, b []byte) float64 { return sum64(squaredDifference, a, b) }

// DotFloat32 returns the dot product of two arrays of float32.
func DotFloat32(a, b []byte) float32 { return sum32(product, a, b) }

// SquaredDistanceFloat32 returns the square of the Euclidean distance between two arrays of float32.
func SquaredDistanceFloat32(a, b []byte) float32 { return sum32(squaredDifference, a, b) }

func sum64(t term, a, b []byte) (sum float64) {
	sameLength(len(a), len(b))
	for len(a) >= vector {
		n := nextStep(len(a), vector)
		sum += sum64Vectors(t, a[:n], b[:n])
		a, b = a[n:], b[n:]
	}
	for ; len(a) >= 8; a, b = a[8:], b[8:] {
		sum += termOf(t, load[float64](a), load[float64](b))
	}
	if sum != sum {
		return math.Float64frombits(0x7ff8 << 48)
	}
	return sum
}

func sum32(t term, a, b []byte) (sum float32) {
	sameLength(len(a), len(b))
	for len(a) >= vector {
		n := nextStep(len(a), vector)
		sum += sum32Vectors(t, a[:n], b[:n])
		a, b = a[n:], b[n:]
	}
	for ; len(a) >= 4; a, b = a[4:], b[4:] {
		sum += termOf(t, load[float32](a), load[float32](b))
	}
	if sum != sum {
		return math.Float32frombits(0x7fc0 << 16)
	}
	return sum
}

type float interface{ float32 | float64 }

func load[F float](b []byte) (x F) {
	if unsafe.Sizeof(x) == 4 {
		return F(math.Float32frombits(binary.LittleEndian.Uint32(b)))
	}
	return F(math.Float64frombits(binary.LittleEndian.Uint64(b)))
}

// termOf converts its products, which forbids the compiler to fuse them with the addition that follows.
func termOf[F float](t term, x, y F) F {
	switch t {
	case product:
		return F(x * y)
	case squaredDifference:
		return F((x - y) * (x - y))
	}
	return x
}

// sumPortable defines the order of a sum. Each position in a block has a lane, which adds its elements from left to
// right. Vectors after the last block go to the first vector's lanes. Then the upper half of the lanes is added to the
// lower half, until one is left.
func sumPortable[F float](t term, a, b []byte) F {
	var all [block / 4]F
	size := int(unsafe.Sizeof(all[0]))
	lanes := all[:block/size]
	for _, width := range [...]int{block, vector} {
		for ; len(a) >= width; a, b = a[width:], b[width:] {
			for i := range lanes[:width/size] {
				lanes[i] += termOf(t, load[F](a[i*size:]), load[F](b[i*size:]))
			}
		}
	}
	for half := len(lanes) / 2; half > 0; half /= 2 {
		for i := range half {
			lanes[i] += lanes[i+half]
		}
	}
	return lanes[0]
}

// MinMaxFloat64 returns the smallest and the largest of the float64s in a. It ignores NaNs, and returns a zero of either
// sign as +0. Without numbers it returns +Inf and -Inf.
func MinMaxFloat64(a []byte) (lo, hi float64) {
	lo, hi = math.Inf(1), math.Inf(-1)
	for len(a) >= 2*vector {
		n := nextStep(len(a), 2*vector)
		lo, hi = minMaxFloatVectors(a[:n], lo, hi)
		a = a[n:]
	}
	lo, hi = minMaxFloatPortable(a, lo, hi)
	if lo == 0 {
		lo = 0
	}
	if hi == 0 {
		hi = 0
	}
	return lo, hi
}

func minMaxFloatPortable(a []byte, lo, hi float64) (float64, float64) {
	for ; len(a) >= 8; a = a[8:] {
		x := load[float64](a)
		if x < lo {
			lo = x
		}
		if x > hi {
			hi = x
		}
	}
	return lo, hi
}

// SumInt64 returns the sum of the int64s in a. It wraps around on overflow.
func SumInt64(a []byte) (sum int64) {
	for len(a) >= 2*vector {
		n := nextStep(len(a), 2*vector)
		sum += sumIntVectors(a[:n])
		a = a[n:]
	}
	return sum + sumIntPortable(a)
}

func sumIntPortable(a []byte) (sum int64) {
	for ; len(a) >= 8; a = a[8:] {
		sum += int64(binary.LittleEndian.Uint64(a))
	}
	return sum
}

// MinMaxInt64 returns the smallest and the largest of the int64s in a. Without numbers it returns MaxInt64 and MinInt64.
func MinMaxInt64(a []byte) (lo, hi int64) {
	lo, hi = math.MaxInt64, math.MinInt64
	for len(a) >= 2*vector {
		n := nextStep(len(a), 2*vector)
		lo, hi = minMaxIntVectors(a[:n], lo, hi)
		a = a[n:]
	}
	return minMaxIntPortable(a, lo, hi)
}

func minMaxIntPortable(a []byte, lo, hi int64) (int64, int64) {
	for ; len(a) >= 8; a = a[8:] {
		x := int64(binary.LittleEndian.Uint64(a))
		lo, hi = min(lo, x), max(hi, x)
	}
	return lo, hi
}
