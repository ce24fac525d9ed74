// Package digits converts the most common numbers to decimal text and back, several times as fast as strconv. Pure functions.
package digits

import (
	"encoding/binary"
	"math"
	"math/bits"
	"strconv"
)

const (
	zeros = 0x3030303030303030 // "00000000"
	room  = 20                 // the longest integer
)

// eight returns the 8 digits of n as the bytes of a little-endian word. It divides all lanes of the word at once, by multiplying.
func eight(n uint32) uint64 {
	x := uint64(n/10000) | uint64(n%10000)<<32
	high := x * 10486 >> 20 & 0x0000007f0000007f // / 100
	x = high | (x-high*100)<<16
	high = x * 103 >> 10 & 0x000f000f000f000f // / 10
	return high | (x-high*10)<<8
}

// AppendInt is strconv.AppendInt in base 10, except that it may also overwrite unused capacity.
func AppendInt(dst []byte, n int64) []byte {
	if uint64(n) <= 9 {
		return append(dst, byte('0'+n))
	}
	if uint64(n) >= 1e16 || cap(dst)-len(dst) < room {
		return strconv.AppendInt(dst, n, 10)
	}
	first := uint64(n)
	if n >= 1e8 {
		first /= 1e8
	}
	word, at := eight(uint32(first)), len(dst)
	leading := bits.TrailingZeros64(word) / 8
	dst = dst[:at+16]
	binary.LittleEndian.PutUint64(dst[at:], (word+zeros)>>(8*leading))
	at += 8 - leading
	if n >= 1e8 {
		binary.LittleEndian.PutUint64(dst[at:], eight(uint32(uint64(n)-first*1e8))+zeros)
		at += 8
	}
	return dst[:at]
}

// AppendFraction appends f if it is the nearest double to a number from 0.0001 to 1e8 with 1 to 6 decimals. No other text of up to 15
// digits reads as the same double, so this one is the shortest, and also that of %.14g. Like AppendInt, it may overwrite unused capacity.
func AppendFraction(dst []byte, f float64) ([]byte, bool) {
	abs := math.Abs(f)
	if !(abs >= 1e-4 && abs < 1e8) {
		return dst, false
	}
	scaled := int64(abs*1e6 + 0.5)
	whole, decimals := scaled/1e6, uint32(scaled%1e6)
	if float64(scaled)/1e6 != abs || decimals == 0 {
		return dst, false
	}
	if f < 0 {
		dst = append(dst, '-')
	}
	word := eight(decimals)
	dst = binary.LittleEndian.AppendUint64(AppendInt(dst, whole), (word+zeros)>>16<<8|'.')
	return dst[:len(dst)-1-bits.LeadingZeros64(word)/8], true
}

// ParseFraction reads an optional minus and up to 15 digits with a point between them. It declines any other text. Both operands of
// its division are exact, so the result is rounded correctly.
func ParseFraction(b []byte) (float64, bool) {
	sign := 1.0
	if len(b) > 0 && b[0] == '-' {
		sign, b = -1, b[1:]
	}
	if len(b) > 16 {
		return 0, false
	}
	n, point := int64(0), 0
	for i, c := range b {
		switch {
		case c-'0' <= 9:
			n = n*10 + int64(c-'0')
		case c == '.' && point == 0 && i > 0:
			point = i
		default:
			return 0, false
		}
	}
	if point == 0 || point == len(b)-1 {
		return 0, false
	}
	return sign * float64(n) / math.Pow10(len(b)-1-point), true
}
