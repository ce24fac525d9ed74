package command

import (
	"math/big"
)

// Redis adds floats in x86's long double, which has 64 bits of mantissa. It prints them with 17 decimals and
// no exponent. INCRBYFLOAT and HINCRBYFLOAT use big.Float with that precision, which rounds the same way.
const longDoubleBits = 64

// maxLongDouble is the length from which on Redis refuses a text as a number.
const maxLongDouble = 5 * 1024

// addLongDouble returns the text of a+b, perhaps in scratch, where a may lie too. It fails if one of them is not a finite
// float, or if the sum is not.
func addLongDouble(scratch, a, b []byte) ([]byte, error) {
	if x, ok := parseFixed(a); ok {
		if y, ok := parseFixed(b); ok {
			return x.add(y).appendRounded(scratch[:0]), nil
		}
	}
	return addBigFloats(a, b)
}

// AddFloats returns the text of a+b as INCRBYFLOAT computes it, perhaps in scratch. ok is false if a text is not a float, or if the sum is
// not finite, below least or above most. A nil bound is none.
func AddFloats(scratch, a, b, least, most []byte) (sum []byte, ok bool) {
	sum, err := addLongDouble(scratch, a, b)
	if err != nil || least == nil && most == nil {
		return sum, err == nil
	}
	x, _, _ := parseLongDouble(a)
	y, _, _ := parseLongDouble(b)
	x.Add(x, y) // the text is rounded
	within := func(bound []byte, beyond int) bool {
		if bound == nil {
			return true
		}
		f, inf, ok := parseLongDouble(bound)
		if inf {
			f = new(big.Float).SetInf(bound[0] == '-')
		}
		return ok && x.Cmp(f) != beyond
	}
	return sum, within(least, -1) && within(most, 1)
}

// checkLongDouble is parseLongDouble without the number.
func checkLongDouble(b []byte) (inf, ok bool) {
	if _, ok = parseFixed(b); !ok {
		_, inf, ok = parseLongDouble(b)
	}
	return inf, ok
}

func addBigFloats(a, b []byte) ([]byte, error) {
	x, infX, ok := parseLongDouble(a)
	if !ok {
		return nil, ErrNotFloat
	}
	y, infY, ok := parseLongDouble(b)
	if !ok {
		return nil, ErrNotFloat
	}
	if infX || infY {
		return nil, ErrNaNOrInf
	}
	if x.Add(x, y); outOfLongDouble(x) {
		return nil, ErrNaNOrInf
	}
	return formatLongDouble(x), nil
}

func parseLongDouble(b []byte) (f *big.Float, inf, ok bool) {
	if len(b) == 0 || len(b) >= maxLongDouble {
		return nil, false, false
	}
	for _, c := range b {
		if c <= ' ' || c == '_' || c == 'n' && len(b) == 3 && EqualFold(b, "nan") {
			return nil, false, false
		}
	}
	s := string(b)
	if s[0] == '+' || s[0] == '-' {
		s = s[1:]
	}
	if EqualFold([]byte(s), "inf") || EqualFold([]byte(s), "infinity") {
		return nil, true, true
	}
	if len(s) > 1 && s[0] == '0' && (s[1]|0x20 == 'b' || s[1]|0x20 == 'o') {
		return nil, false, false // Go's prefixes, not C's
	}
	base := 10
	if len(s) > 1 && s[0] == '0' && s[1]|0x20 == 'x' {
		base = 0
	}
	f, _, err := big.ParseFloat(string(b), base, longDoubleBits, big.ToNearestEven)
	if err != nil || outOfLongDouble(f) {
		return nil, false, false
	}
	return f, false, true
}

// outOfLongDouble reports whether f is too large, or too near to 0, for 15 bits of exponent.
func outOfLongDouble(f *big.Float) bool {
	exp := f.MantExp(nil)
	return f.IsInf() || exp > 16384 || exp < -16445
}

// formatLongDouble prints as "%.17Lf" without the trailing zeros.
func formatLongDouble(f *big.Float) []byte {
	b := f.Append(nil, 'f', 17)
	end := len(b)
	for end > 0 && b[end-1] == '0' {
		end--
	}
	if end > 0 && b[end-1] == '.' {
		end--
	}
	if b = b[:end]; string(b) == "-0" {
		return []byte("0")
	}
	return b
}

// zero is the text of 0, which stands for an absent number.
var zero = []byte("0")
