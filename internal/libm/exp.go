package libm

// This file has exponentials, logarithms, powers and the hyperbolic functions.

import "math"

const (
	// ln2Hi has 32 bits, so its product with an exponent or a number of table steps is exact.
	ln2Hi = 0x1.62e42feep-1
	ln2Lo = math.Ln2 - ln2Hi

	// steps is the number of table entries for each factor of 2 in exp, and for each unit of the significand in log.
	steps = 128
	// expRange is an argument beyond which e^x is infinite or zero as a float64.
	expRange = 750
)

// powersOfTwo[i] is 2^(i/steps), from the Taylor series of e^x.
var powersOfTwo = func() (table [steps]double) {
	for i := range table {
		x := orderedSum(ln2Hi, ln2Lo).mul(double{hi: float64(i) / steps})
		for n, term := 1.0, (double{hi: 1}); term.hi > 0x1p-90; n++ {
			table[i] = table[i].add(term)
			term = term.mul(x).div(double{hi: n})
		}
	}
	return table
}()

// logarithm is a rounded reciprocal of a point near 1, and the logarithm of 1/reciprocal.
type logarithm struct {
	reciprocal float64
	log        double
}

// logarithms[i] is for the point 3/4 + i/steps. It uses log(c) = 2 atanh((c-1) / (c+1)).
var logarithms = func() (table [steps*3/4 + 1]logarithm) {
	for i := range table {
		e := &table[i]
		e.reciprocal = 1 / (0.75 + float64(i)/steps)
		z := sum(1, -e.reciprocal).div(sum(1, e.reciprocal))
		for n, term := 1.0, z.scale(2); math.Abs(term.hi) > 0x1p-90; n += 2 {
			e.log = e.log.add(term.div(double{hi: n}))
			term = term.mul(z).mul(z)
		}
	}
	return table
}()

// exp returns e^x as m * 2^k, with about 70 bits. It requires |x| <= expRange.
func exp(x double) (m double, k int) {
	n := math.RoundToEven(x.hi * (steps / math.Ln2))
	reduced := sum(x.hi-n*(ln2Hi/steps), x.lo-n*(ln2Lo/steps))
	r := reduced.hi
	r2 := r * r
	tail := reduced.lo*(1+r) + r2*(1.0/2+r*(1.0/6)+r2*(1.0/24+r*(1.0/120)+r2*(1.0/720))) // e^reduced - 1 - r
	i := int(n) & (steps - 1)
	t := powersOfTwo[i]
	p := product(t.hi, r)
	s := orderedSum(t.hi, p.hi)
	return orderedSum(s.hi, s.lo+p.lo+t.lo*(1+r)+t.hi*tail), (int(n) - i) / steps
}

// log returns the natural logarithm of a finite x > 0, with about 69 bits.
func log(x float64) double {
	m, e := math.Frexp(x)
	if m < 0.75 { // an x near 1 gets the exponent 0 and the point 1, so that nothing cancels
		m, e = m*2, e-1
	}
	t := &logarithms[int(m*steps+0.5)-steps*3/4]
	p := product(m, t.reciprocal)
	r := p.hi - 1
	square := product(r, r)
	r2 := square.hi
	tail := r * r2 * (1.0/3 - r*(1.0/4) + r2*(1.0/5-r*(1.0/6)+r2*(1.0/7-r*(1.0/8)+r2*(1.0/9-r*(1.0/10))))) // log(1+r) - r + r²/2
	coarse := orderedSum(float64(e)*ln2Hi, t.log.hi)
	fine := orderedSum(r, -r2/2)
	s := orderedSum(coarse.hi, fine.hi)
	return orderedSum(s.hi, s.lo+coarse.lo+fine.lo+t.log.lo+p.lo*(1-r+r2)-square.lo/2+float64(e)*ln2Lo+tail)
}

// Exp returns e^x.
func Exp(x float64) float64 {
	if !(math.Abs(x) <= expRange) {
		return math.Exp(x)
	}
	m, k := exp(double{hi: x})
	return math.Ldexp(m.hi, k)
}

// Log returns the natural logarithm of x.
func Log(x float64) float64 {
	if x <= 0 || !finite(x) {
		return math.Log(x)
	}
	return log(x).hi
}

// Log2 returns the binary logarithm of x.
func Log2(x float64) float64 {
	if x <= 0 || !finite(x) {
		return math.Log2(x)
	}
	return log(x).div(orderedSum(ln2Hi, ln2Lo)).hi
}

// Pow returns x^y.
func Pow(x, y float64) float64 {
	whole := y == math.Trunc(y)
	switch {
	case x == 0 || !finite(x) || !finite(y) || x < 0 && !whole:
		return math.Pow(x, y)
	case y == 0.5:
		return math.Sqrt(x)
	case whole && math.Abs(y) <= 64:
		if r, ok := wholePower(x, int(y)); ok {
			return r
		}
	}
	sign := 1.0
	if x < 0 && y/2 != math.Trunc(y/2) {
		sign = -1
	}
	l := log(math.Abs(x))
	if estimate := l.hi * y; math.Abs(estimate) > expRange {
		return sign * math.Exp(estimate)
	}
	m, k := exp(l.mul(double{hi: y}))
	return sign * math.Ldexp(m.hi, k)
}

// wholePower computes x^n by squaring. That is faster for a small n, and rounds a tie such as 10^23 as its literal is rounded.
// It fails near the ends of the range, where the low part underflows.
func wholePower(x float64, n int) (_ float64, ok bool) {
	r, base := double{hi: 1}, double{hi: x}
	for e := max(n, -n); ; base = base.mul(base) {
		if e&1 != 0 {
			r = r.mul(base)
		}
		if e >>= 1; e == 0 {
			break
		}
	}
	if n < 0 {
		r = double{hi: 1}.div(r)
	}
	return r.hi, math.Abs(r.hi) > 0x1p-960 && math.Abs(r.hi) < 0x1p960
}

// hyperbolic returns sinh(x) and cosh(x), both divided by 2^k. It requires x >= 0.
func hyperbolic(x float64) (sinh, cosh double, k int) {
	if x < 0x1p-5 { // e^x - e^-x would cancel
		x2 := x * x
		return orderedSum(x, x*x2*(1.0/6+x2*(1.0/120+x2*(1.0/5040+x2*(1.0/362880))))),
			orderedSum(1, x2*(1.0/2+x2*(1.0/24+x2*(1.0/720+x2*(1.0/40320))))), 0
	}
	m, k := exp(double{hi: min(x, expRange)})
	inverse := double{hi: math.Ldexp(1, -2*k)}.div(m)
	return m.add(inverse.neg()), m.add(inverse), k - 1
}

// Sinh returns the hyperbolic sine of x.
func Sinh(x float64) float64 {
	if x != x {
		return x
	}
	sinh, _, k := hyperbolic(math.Abs(x))
	return math.Copysign(math.Ldexp(sinh.hi, k), x)
}

// Cosh returns the hyperbolic cosine of x.
func Cosh(x float64) float64 {
	if x != x {
		return x
	}
	_, cosh, k := hyperbolic(math.Abs(x))
	return math.Ldexp(cosh.hi, k)
}

// Tanh returns the hyperbolic tangent of x.
func Tanh(x float64) float64 {
	if x != x {
		return x
	}
	sinh, cosh, _ := hyperbolic(math.Abs(x))
	return math.Copysign(sinh.div(cosh).hi, x)
}
