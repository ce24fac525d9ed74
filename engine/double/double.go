// Package double prints floating-point numbers as Redis replies them.
package double

import (
	"math"
	"math/bits"
	"strconv"

	"github.com/evald/evald/internal/digits"
)

// Append appends the text of a score, or of a number that a script passes to redis.call. Integers up to
// 2^62 are printed in full. Others get the shortest digits that read back as f, in the layout of Redis 7.2
// and later. Earlier versions print 17 digits. It may overwrite unused capacity.
func Append(dst []byte, f float64) []byte {
	switch {
	case f >= -1<<62 && f <= 1<<62 && f == math.Trunc(f):
		if f == 0 && math.Signbit(f) {
			return append(dst, "-0"...)
		}
		return digits.AppendInt(dst, int64(f))
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	case math.IsNaN(f):
		return append(dst, "nan"...)
	}
	if text, ok := digits.AppendFraction(dst, f); ok {
		return text
	}
	return appendShortest(dst, f)
}

// AppendFixed appends f with up to 17 decimals, without zeros at the end.
func AppendFixed(dst []byte, f float64) []byte {
	b := appendDecimals(dst, f)
	for b[len(b)-1] == '0' {
		b = b[:len(b)-1]
	}
	if b[len(b)-1] == '.' {
		b = b[:len(b)-1]
	}
	return b
}

// appendDecimals appends f with 17 decimals. strconv needs long division for so many digits, which coordinates do not.
func appendDecimals(dst []byte, f float64) []byte {
	abs := math.Abs(f)
	if !(abs >= 1.0/(1<<11) && abs < 1<<52) {
		return strconv.AppendFloat(dst, f, 'f', 17, 64)
	}
	const scale = 100_000_000_000_000_000
	whole := math.Floor(abs)
	decimals, rest := bits.Mul64(uint64((abs-whole)*(1<<63))<<1, scale) // exact: the last bit of abs is at least 2^-63
	if rest > 1<<63 || rest == 1<<63 && decimals&1 == 1 {
		decimals++ // never to scale: the fraction is at most 1 - 2^-53
	}
	if f < 0 {
		dst = append(dst, '-')
	}
	dst = strconv.AppendInt(dst, int64(whole), 10)
	point := len(dst)
	dst = strconv.AppendUint(dst, scale+decimals, 10)
	dst[point] = '.'
	return dst
}

// appendShortest prints the shortest digits that read back as f.
func appendShortest(dst []byte, f float64) []byte {
	var buf [32]byte
	b := strconv.AppendFloat(buf[:0], f, 'e', -1, 64)
	if b[0] == '-' {
		dst, b = append(dst, '-'), b[1:]
	}
	e := len(b) - 1
	for b[e] != 'e' {
		e--
	}
	exp, _ := strconv.Atoi(string(b[e+1:]))
	return appendDigits(dst, append(b[:1], b[min(2, e):e]...), exp)
}

// appendDigits prints digits, of which the first stands for 10^exp. It prints them in full if that adds fewer
// than 7 zeros. Otherwise it uses an exponent without padding, as in "1e+20" and "1.5e-7".
func appendDigits(dst, digits []byte, exp int) []byte {
	n := len(digits)
	k := exp - n + 1
	abs := max(exp, -exp)
	switch {
	case k >= 0 && abs < n+7:
		dst = append(dst, digits...)
		for range k {
			dst = append(dst, '0')
		}
		return dst
	case k < 0 && (k > -7 || abs < 4):
		if whole := n + k; whole > 0 {
			dst = append(append(dst, digits[:whole]...), '.')
			return append(dst, digits[whole:]...)
		}
		dst = append(dst, "0."...)
		for range -k - n {
			dst = append(dst, '0')
		}
		return append(dst, digits...)
	}
	dst = append(dst, digits[0])
	if n > 1 {
		dst = append(append(dst, '.'), digits[1:]...)
	}
	sign := byte('+')
	if exp < 0 {
		sign = '-'
	}
	return strconv.AppendInt(append(dst, 'e', sign), int64(abs), 10)
}
