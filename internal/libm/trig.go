package libm

// This file has the trigonometric functions and their inverses.

import (
	"math"
	"math/bits"
)

// The circle is divided into 256 sectors, so a uint8 numbers them. The angle of one is sectorHi + sectorMid + sectorLo.
const (
	quarter   = 64
	sectorHi  = 0x1.921fb54442d18p-6
	sectorMid = 0x1.1a62633145c07p-60
	sectorLo  = math.Pi/(2*quarter) - sectorHi - sectorMid
)

// sines[i] is the sine of i sectors, from its Taylor series.
var sines = func() (table [4 * quarter]double) {
	for i := 1; i <= quarter; i++ {
		x := double{sectorHi, sectorMid}.mul(double{hi: float64(i)})
		var s double
		for n, term := 2.0, x; math.Abs(term.hi) > 0x1p-90; n += 2 {
			s = s.add(term)
			term = term.mul(x).mul(x).div(double{hi: -n * (n + 1)})
		}
		table[i], table[2*quarter-i], table[2*quarter+i], table[4*quarter-i] = s, s, s.neg(), s.neg()
	}
	return table
}()

// turnsPerRadian has the bits of 1/(2π). The binary point follows the first word.
var turnsPerRadian = [...]uint64{
	0x0000000000000000, 0x28be60db9391054a, 0x7f09d5f47d4d3770, 0x36d8a5664f10e410, 0x7f9458eaf7aef158,
	0x6dc91b8e909374b8, 0x01924bba82746487, 0x3f877ac72c4a69cf, 0xba208d7d4baed121, 0x3a671c09ad17df90,
	0x4e64758e60d4ce7d, 0x272117e2ef7e4a0e, 0xc7fe25fff7816603, 0xfbcbc462d6829b47, 0xdb4d9fb3c9f2c26d,
	0xd3d18fd9a797fa8b, 0x5d49eeb1faf97c5e, 0xcf41ce7de294a4ba, 0x9afed7ec47e35742, 0x1580cc11bf1edaea,
}

// reduce splits a finite angle into a number of sectors and a remainder of at most half a sector.
func reduce(x float64) (sectors uint8, remainder double) {
	if math.Abs(x) >= 1<<30 {
		return reduceLarge(x)
	}
	n := math.RoundToEven(x * (1 / sectorHi))
	p := product(n, sectorMid)
	s := sum(math.FMA(-n, sectorHi, x), -p.hi)
	return uint8(int64(n)), orderedSum(s.hi, s.lo-p.lo-n*sectorLo)
}

// reduceLarge is Payne-Hanek reduction. It multiplies the significand by the 192 bits of 1/(2π) that decide the fraction of a turn:
// earlier bits only add whole turns.
func reduceLarge(x float64) (sectors uint8, remainder double) {
	fraction, e := math.Frexp(math.Abs(x))
	significand, first := uint64(fraction*(1<<53)), e-53+64
	var turn [3]uint64
	var carry uint64
	for i := len(turn) - 1; i >= 0; i-- {
		words := turnsPerRadian[first/64+i:]
		hi, lo := bits.Mul64(significand, words[0]<<(first%64)|words[1]>>(64-first%64))
		turn[i], carry = bits.Add64(lo, carry, 0)
		carry += hi
	}
	sectors = uint8((turn[0] + 1<<55) >> 56)
	remainder.hi = float64(int64(turn[0]<<8)>>40) * 0x1p-24
	for i, weight := 1, 0x1p-56; i < 2*len(turn); i, weight = i+1, weight*0x1p-32 { // half words convert exactly
		remainder = remainder.add(double{hi: float64(uint32(turn[i/2]>>(32-i%2*32))) * weight})
	}
	remainder = remainder.mul(double{sectorHi, sectorMid})
	if x < 0 {
		return -sectors, remainder.neg()
	}
	return sectors, remainder
}

// sine returns the sine of a reduced angle, with about 64 bits.
func sine(sectors uint8, r double) double {
	sin, cos := sines[sectors], sines[sectors+quarter]
	r2 := r.hi * r.hi
	sinTail := r.lo - r.hi*r2*(1.0/6-r2*(1.0/120-r2*(1.0/5040)))       // sin(r) - r.hi
	cosTail := -r2 * (1.0/2 - r2*(1.0/24-r2*(1.0/720-r2*(1.0/40320)))) // cos(r) - 1
	p := product(cos.hi, r.hi)
	s := orderedSum(sin.hi, p.hi)
	return orderedSum(s.hi, s.lo+p.lo+sin.lo+cos.lo*r.hi+cos.hi*sinTail+sin.hi*cosTail)
}

// Sin returns the sine of x radians.
func Sin(x float64) float64 {
	if x == 0 || !finite(x) {
		return math.Sin(x)
	}
	return sine(reduce(x)).hi
}

// Cos returns the cosine of x radians.
func Cos(x float64) float64 {
	if !finite(x) {
		return math.Cos(x)
	}
	sectors, r := reduce(x)
	return sine(sectors+quarter, r).hi
}

// Tan returns the tangent of x radians.
func Tan(x float64) float64 {
	if x == 0 || !finite(x) {
		return math.Tan(x)
	}
	sectors, r := reduce(x)
	return sine(sectors, r).div(sine(sectors+quarter, r)).hi
}

// angle returns the angle of the point (x, y), whose distance from the origin must be near 1. It rotates the point back by the estimate
// of package math. The remaining angle is so small that it equals its tangent.
func angle(y, x double) float64 {
	estimate := math.Copysign(math.Atan2(y.hi, x.hi), y.hi)
	sectors, r := reduce(estimate)
	sin, cos := sine(sectors, r), sine(sectors+quarter, r)
	a, b := y.mul(cos), x.mul(sin)
	return estimate + ((a.hi-b.hi)+(a.lo-b.lo))/(x.hi*cos.hi+y.hi*sin.hi)
}

// Atan2 returns the angle of the point (x, y) in radians.
func Atan2(y, x float64) float64 {
	switch {
	case x == 0 || y == 0 || !finite(x) || !finite(y):
		return math.Atan2(y, x)
	case math.Abs(y)*0x1p60 < x:
		return y / x
	}
	_, e := math.Frexp(max(math.Abs(x), math.Abs(y)))
	return angle(double{hi: math.Ldexp(y, -e)}, double{hi: math.Ldexp(x, -e)})
}

// Atan returns the arctangent of x in radians.
func Atan(x float64) float64 {
	if x != x {
		return x
	}
	return Atan2(x, 1)
}

// otherLeg returns the square root of 1 - x².
func otherLeg(x float64) double { return sum(1, x).mul(sum(1, -x)).sqrt() }

// Asin returns the arcsine of x in radians.
func Asin(x float64) float64 {
	if x == 0 || !(math.Abs(x) < 1) {
		return math.Asin(x)
	}
	return angle(double{hi: x}, otherLeg(x))
}

// Acos returns the arccosine of x in radians.
func Acos(x float64) float64 {
	if !(math.Abs(x) < 1) {
		return math.Acos(x)
	}
	return angle(otherLeg(x), double{hi: x})
}
