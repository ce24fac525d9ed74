package array

// Bits and bit fields. Bit 0 is the lowest of byte 0.

import (
	"encoding/binary"
	"math/bits"

	"github.com/evald/evald/internal/kernel"
)

// peek returns the bits from position at on: at least 57, and zeros beyond the end of b.
func peek(b []byte, at int) (x uint64) {
	if at>>3+8 <= len(b) {
		return binary.LittleEndian.Uint64(b[at>>3:]) >> (at & 7)
	}
	for i := len(b) - 1; i >= at>>3; i-- {
		x = x<<8 | uint64(b[i])
	}
	return x >> (at & 7)
}

// Bits returns the field of up to 64 bits at a position.
func Bits(b []byte, at, width int) uint64 {
	x := peek(b, at)
	if width > 57 {
		x |= peek(b, at+32) << 32
	}
	return x & (1<<width - 1)
}

// SetBits sets the field of up to 64 bits at a position to the low bits of x.
func SetBits(b []byte, at, width int, x uint64) {
	for width > 0 {
		n := min(width, 8-at&7)
		mask := byte(1<<n-1) << (at & 7)
		b[at>>3] = b[at>>3]&^mask | byte(x)<<(at&7)&mask
		at, width, x = at+n, width-n, x>>n
	}
}

// CountBits returns how many of the bits from <= i < to are set.
func CountBits(b []byte, from, to int) int {
	return kernel.PopCount(b[from>>3:to>>3]) + bits.OnesCount64(Bits(b, to&^7, to&7)) - bits.OnesCount64(Bits(b, from&^7, from&7))
}

// NextBit returns the first position from <= i < to whose bit is on, or to.
func NextBit(b []byte, from, to int, on bool) int {
	for ; from < to; from += 56 {
		x := peek(b, from)
		if !on {
			x = ^x
		}
		if x &= 1<<56 - 1; x != 0 {
			return min(from+bits.TrailingZeros64(x), to)
		}
	}
	return to
}
