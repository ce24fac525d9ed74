package command

// Long doubles of everyday size as 128-bit integers, which give the same digits as big.Float without allocating.

import (
	"math/bits"
	"strconv"
)

// fixed is a number in two's complement, in units of 2^-80.
type fixed struct{ hi, lo uint64 }

const fixedWhole = 80 - 64 // the bit of hi that stands for 1

func (x fixed) add(y fixed) fixed {
	lo, carry := bits.Add64(x.lo, y.lo, 0)
	return fixed{x.hi + y.hi + carry, lo}
}

func (x fixed) negate() fixed { return fixed{^x.hi, ^x.lo}.add(fixed{lo: 1}) }

// round keeps the upper 64 significant bits of a number that is not negative. Ties go to even.
func (x fixed) round() fixed {
	if x.hi == 0 {
		return x
	}
	unit := uint64(1) << bits.Len64(x.hi)
	x = x.add(fixed{lo: unit/2 - 1 + x.lo/unit&1})
	x.lo &^= unit - 1
	return x
}

// parseFixed reads a plain decimal number as a long double. ok is false for other texts, and for numbers that do not fit.
func parseFixed(b []byte) (x fixed, ok bool) {
	negative := len(b) > 0 && b[0] == '-'
	if negative {
		b = b[1:]
	}
	var whole, fraction uint64
	i, scale := 0, uint64(1)
	for ; i < len(b) && i < 13 && b[i]-'0' <= 9; i++ {
		whole = whole*10 + uint64(b[i]-'0')
	}
	if i == 0 || i < len(b) && (b[i] != '.' || len(b)-i > 19) {
		return x, false
	}
	for _, c := range b[min(i+1, len(b)):] {
		if c-'0' > 9 {
			return x, false
		}
		fraction, scale = fraction*10+uint64(c-'0'), scale*10
	}
	hi, rest := bits.Div64(fraction>>(64-fixedWhole), fraction<<fixedWhole, scale)
	lo, rest := bits.Div64(rest, 0, scale)
	x = fixed{whole<<fixedWhole | hi, lo}
	if rest != 0 {
		if x.hi < 2 { // rounding needs two bits to drop
			return x, false
		}
		x.lo |= 1
	}
	if x = x.round(); negative {
		x = x.negate()
	}
	return x, true
}

// appendRounded appends the long double nearest to x, as formatLongDouble prints it.
func (x fixed) appendRounded(dst []byte) []byte {
	negative := int64(x.hi) < 0
	if negative {
		x = x.negate()
	}
	x = x.round()
	// 17 decimals: the fraction times 10^17 / 2^80, which is 5^17 / 2^63.
	const five17, ten17 = 762939453125, 100_000_000_000_000_000
	hi, lo := bits.Mul64(x.lo, five17)
	hi += x.hi & (1<<fixedWhole - 1) * five17
	whole, decimals := x.hi>>fixedWhole, hi<<1|lo>>63
	if rest := lo << 1; rest > 1<<63 || rest == 1<<63 && decimals&1 == 1 {
		decimals++
	}
	if decimals == ten17 {
		whole, decimals = whole+1, 0
	}
	if negative && whole|decimals != 0 {
		dst = append(dst, '-')
	}
	dst = strconv.AppendUint(dst, whole, 10)
	if decimals == 0 {
		return dst
	}
	point := len(dst)
	dst = strconv.AppendUint(dst, ten17+decimals, 10)
	dst[point] = '.'
	for dst[len(dst)-1] == '0' {
		dst = dst[:len(dst)-1]
	}
	return dst
}
