package array

// Adding dense arrays of U32, two elements at a time.

import (
	"encoding/binary"
	"math"
)

// CountersFit reports whether every a[i] + b[i]*weight is certain to fit a U32. It may say no although they do.
func CountersFit(a, b []byte, weight uint32) bool {
	return counterBound(a)+counterBound(b)*uint64(weight) <= math.MaxUint32
}

// counterBound returns the bitwise or of the elements, which is less than twice the largest.
func counterBound(b []byte) (x uint64) {
	le := binary.LittleEndian
	for ; len(b) > 32; b = b[32:] {
		x |= le.Uint64(b) | le.Uint64(b[8:]) | le.Uint64(b[16:]) | le.Uint64(b[24:])
	}
	for ; len(b) >= 4; b = b[4:] {
		x |= uint64(le.Uint32(b))
	}
	return x>>32 | x&math.MaxUint32
}

// AddCounters adds b[i]*weight to each a[i]. CountersFit must hold: an overflow would carry into the next element.
func AddCounters(a, b []byte, weight uint32) {
	le, w := binary.LittleEndian, uint64(weight)
	for ; len(a) > 32 && len(b) > 32; a, b = a[32:], b[32:] {
		le.PutUint64(a, le.Uint64(a)+le.Uint64(b)*w)
		le.PutUint64(a[8:], le.Uint64(a[8:])+le.Uint64(b[8:])*w)
		le.PutUint64(a[16:], le.Uint64(a[16:])+le.Uint64(b[16:])*w)
		le.PutUint64(a[24:], le.Uint64(a[24:])+le.Uint64(b[24:])*w)
	}
	for ; len(a) >= 4; a, b = a[4:], b[4:] {
		le.PutUint32(a, le.Uint32(a)+le.Uint32(b)*weight)
	}
}
