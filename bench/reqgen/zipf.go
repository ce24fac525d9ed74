package reqgen

// This file samples a Zipf distribution by rejection-inversion. rand.Zipf needs an exponent above 1, and key
// popularity is usually modelled with one below.

import (
	"math"
	"math/rand/v2"
)

// zipf draws rank k of 1 to n with a probability proportional to k^-s, in constant time and memory.
type zipf struct{ n, s, low, high float64 }

func newZipf(n int64, s float64) zipf {
	z := zipf{n: float64(n), s: s}
	z.low, z.high = z.area(1.5)-1, z.area(z.n+0.5)
	return z
}

// area is the integral of t^-s from 1 to x.
func (z zipf) area(x float64) float64 {
	if z.s == 1 {
		return math.Log(x)
	}
	return math.Expm1((1-z.s)*math.Log(x)) / (1 - z.s)
}

func (z zipf) inverse(area float64) float64 {
	if z.s == 1 {
		return math.Exp(area)
	}
	return math.Exp(math.Log1p((1-z.s)*area) / (1 - z.s))
}

// rank picks a point under the curve. The strip around k has an area of at least k^-s; exactly that much is accepted.
func (z zipf) rank(rng *rand.Rand) int64 {
	for {
		u := z.low + rng.Float64()*(z.high-z.low)
		k := min(max(math.Round(z.inverse(u)), 1), z.n)
		if u >= z.area(k+0.5)-math.Pow(k, -z.s) {
			return int64(k)
		}
	}
}
