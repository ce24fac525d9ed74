// Package libm has the elementary functions with the accuracy of a C library.
//
// Go's math package is often one or more units off in the last place (ULP), so that 64^1.5 is just below 512, and a script that truncates
// it gets 511. These functions compute at least 60 bits and round once. A result that a float64 can represent is therefore exact, and
// any other normal result is within 0.51 ULP. Special cases (NaN, infinities, zeros) are those of package math.
//
// The functions do not allocate, and any goroutine may call them.
package libm

// This file has double-double arithmetic.

import "math"

// double is the unevaluated sum hi + lo, which has about 106 bits. hi is that sum rounded to a float64.
type double struct{ hi, lo float64 }

// sum returns a + b exactly.
func sum(a, b float64) double {
	s := a + b
	t := s - a
	return double{s, (a - (s - t)) + (b - t)}
}

// orderedSum is sum for |a| >= |b|, or a = 0.
func orderedSum(a, b float64) double {
	s := a + b
	return double{s, b - (s - a)}
}

// product returns a * b exactly. The conversion keeps arm64 from fusing the product with a later sum, which would count its rounding
// error twice.
func product(a, b float64) double {
	p := float64(a * b)
	return double{p, math.FMA(a, b, -p)}
}

func (a double) neg() double { return double{-a.hi, -a.lo} }

// scale multiplies by a power of two.
func (a double) scale(by float64) double { return double{a.hi * by, a.lo * by} }

func (a double) add(b double) double {
	s := sum(a.hi, b.hi)
	return sum(s.hi, s.lo+(a.lo+b.lo))
}

func (a double) mul(b double) double {
	p := product(a.hi, b.hi)
	return orderedSum(p.hi, p.lo+(a.hi*b.lo+a.lo*b.hi))
}

func (a double) div(b double) double {
	q := a.hi / b.hi
	return orderedSum(q, (math.FMA(-q, b.hi, a.hi)+(a.lo-q*b.lo))/b.hi)
}

// sqrt requires a > 0.
func (a double) sqrt() double {
	r := math.Sqrt(a.hi)
	return orderedSum(r, (math.FMA(-r, r, a.hi)+a.lo)/(2*r))
}

func finite(x float64) bool { return x-x == 0 }
