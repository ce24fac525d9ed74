package libm

import (
	"flag"
	"math"
	"math/big"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
)

var samples = flag.Int("samples", 200, "random arguments for each function and range")

// The reference implementation sums Taylor series with 192 bits.
func wide(x float64) *big.Float      { return new(big.Float).SetPrec(192).SetFloat64(x) }
func add(a, b *big.Float) *big.Float { return new(big.Float).Add(a, b) }
func sub(a, b *big.Float) *big.Float { return new(big.Float).Sub(a, b) }
func mul(a, b *big.Float) *big.Float { return new(big.Float).Mul(a, b) }
func quo(a, b *big.Float) *big.Float { return new(big.Float).Quo(a, b) }

// series sums terms, of which each is the previous one times factor, divided by divisor(n).
func series(term, factor *big.Float, divisor func(n float64) float64) *big.Float {
	total := term
	for n := 1.0; term.Sign() != 0 && term.MantExp(nil) > -int(term.Prec()); n++ {
		term = quo(mul(term, factor), wide(divisor(n)))
		total = add(total, term)
	}
	return total
}

func wideExp(x *big.Float) *big.Float {
	r := series(wide(1), quo(x, wide(1<<16)), func(n float64) float64 { return n })
	for range 16 {
		r = mul(r, r)
	}
	return r
}

func wideLog(x float64) *big.Float {
	estimate := wide(math.Log(x))
	e := wideExp(estimate)
	return add(estimate, mul(wide(2), quo(sub(wide(x), e), add(wide(x), e)))) // Halley's method
}

func sineSeries(x *big.Float) *big.Float {
	return series(x, mul(x, x), func(n float64) float64 { return -2 * n * (2*n + 1) })
}

var wideTurn = sync.OnceValue(func() *big.Float {
	pi := wide(math.Pi).SetPrec(1300)
	for range 3 {
		pi = add(pi, sineSeries(pi))
	}
	return add(pi, pi)
})

func wideSin(x, turns float64) *big.Float {
	t := add(quo(wide(x), wideTurn()), wide(turns))
	whole, _ := t.Int(nil)
	return sineSeries(mul(sub(t, new(big.Float).SetInt(whole)), wideTurn()).SetPrec(192))
}

func wideAngle(y, x *big.Float) *big.Float {
	fy, _ := y.Float64()
	fx, _ := x.Float64()
	a := math.Atan2(fy, fx)
	sin, cos := wideSin(a, 0), wideSin(a, 0.25)
	return add(wide(a), quo(sub(mul(y, cos), mul(x, sin)), add(mul(x, cos), mul(y, sin))))
}

func wideLeg(x float64) *big.Float  { return new(big.Float).Sqrt(sub(wide(1), mul(wide(x), wide(x)))) }
func wideSinh(x float64) *big.Float { return quo(sub(wideExp(wide(x)), wideExp(wide(-x))), wide(2)) }
func wideCosh(x float64) *big.Float { return quo(add(wideExp(wide(x)), wideExp(wide(-x))), wide(2)) }

func checkAccuracy(t *testing.T, name string, got float64, want *big.Float, args ...float64) {
	t.Helper()
	ulps, _ := new(big.Float).SetMantExp(sub(wide(got), want), 53-want.MantExp(nil)).Float64()
	if math.Abs(ulps) > 0.51 {
		t.Errorf("%s%v = %v, want %.20g: off by %.3f ULP", name, args, got, want, ulps)
	}
}

func TestAccuracy(t *testing.T) {
	testtier.Slow(t)
	random := rand.New(rand.NewPCG(1, 2))
	type source = func() float64
	between := func(from, to float64) source { return func() float64 { return from + (to-from)*random.Float64() } }
	exponents := func(from, to float64) source { return func() float64 { return math.Exp2(between(from, to)()) } }
	belowOne := func() float64 { return 1 - exponents(-52, -1)() }
	nearZeros := func() float64 { return math.Ceil(exponents(0, 40)()) * math.Pi / 2 }
	positive := []source{between(0.98, 1.02), between(0, 4), belowOne, exponents(-1000, 1000)}
	angles := []source{between(-7, 7), between(-1e12, 1e12), exponents(-40, 0), exponents(0, 1023), nearZeros}
	moderate := []source{between(-1, 1), between(-700, 710-0.3), exponents(-40, 5)}
	ratios := []source{between(-1, 1), belowOne, exponents(-70, 0)}
	for _, f := range []struct {
		name    string
		got     func(float64) float64
		want    func(float64) *big.Float
		sources []source
	}{
		{"Exp", Exp, func(x float64) *big.Float { return wideExp(wide(x)) }, moderate},
		{"Log", Log, wideLog, positive},
		{"Log2", Log2, func(x float64) *big.Float { return quo(wideLog(x), wideLog(2)) }, positive},
		{"Sinh", Sinh, wideSinh, moderate},
		{"Cosh", Cosh, wideCosh, moderate},
		{"Tanh", Tanh, func(x float64) *big.Float { return quo(wideSinh(x), wideCosh(x)) }, moderate},
		{"Sin", Sin, func(x float64) *big.Float { return wideSin(x, 0) }, angles},
		{"Cos", Cos, func(x float64) *big.Float { return wideSin(x, 0.25) }, angles},
		{"Tan", Tan, func(x float64) *big.Float { return quo(wideSin(x, 0), wideSin(x, 0.25)) }, angles},
		{"Atan", Atan, func(x float64) *big.Float { return wideAngle(wide(x), wide(1)) }, angles},
		{"Asin", Asin, func(x float64) *big.Float { return wideAngle(wide(x), wideLeg(x)) }, ratios},
		{"Acos", Acos, func(x float64) *big.Float { return wideAngle(wideLeg(x), wide(x)) }, ratios},
	} {
		for i := range *samples * len(f.sources) {
			x := f.sources[i%len(f.sources)]()
			checkAccuracy(t, f.name, f.got(x), f.want(x), x)
		}
	}
	for i := range *samples * 12 {
		x := positive[i%4]()
		y := moderate[i%3]() / math.Log(x)
		if random.IntN(4) == 0 {
			y = math.Trunc(y)
		}
		checkAccuracy(t, "Pow", Pow(x, y), wideExp(mul(wide(y), wideLog(x))), x, y)
		x, y = moderate[i%3](), angles[i%4]()
		checkAccuracy(t, "Atan2", Atan2(y, x), wideAngle(wide(y), wide(x)), y, x)
	}
}

func TestExactPowers(t *testing.T) {
	for root := 2.0; root < 2000; root++ {
		for q, base := 1.0, root; base < 1<<53; q, base = q*2, base*base {
			for p, want := 1.0, root; want < 1<<53; p, want = p+1, want*root {
				if got := Pow(base, p/q); got != want {
					t.Fatalf("Pow(%v, %v) = %v, want %v", base, p/q, got, want)
				}
			}
		}
	}
	for e := -1074; e < 1024; e++ {
		want := math.Ldexp(1, e)
		if got := Pow(4, float64(e)/2); got != want || Log2(want) != float64(e) {
			t.Fatalf("2^%d = %v with the logarithm %v, want %v", e, got, Log2(want), want)
		}
	}
}

func TestSpecialCases(t *testing.T) {
	var values []float64
	for _, x := range []float64{0, 1e-300, 0.5, 1, 2, 3, 101, 800, 1e300, math.MaxFloat64, math.Inf(1), math.NaN()} {
		values = append(values, x, -x)
	}
	check := func(name string, got, want float64, args ...float64) {
		near := math.Signbit(got) == math.Signbit(want) && (got == want || math.Abs(got/want-1) < 1e-12)
		if !near && (got == got || want == want) {
			t.Errorf("%s%v = %v, want %v", name, args, got, want)
		}
	}
	for _, x := range values {
		for name, f := range unary() {
			check(name, f[0](x), f[1](x), x)
		}
		for _, y := range values {
			check("Pow", Pow(x, y), math.Pow(x, y), x, y)
			check("Atan2", Atan2(y, x), math.Copysign(math.Atan2(y, x), y), y, x) // package math loses the sign if y/x underflows
		}
	}
}

// unary pairs each function with that of package math.
func unary() map[string][2]func(float64) float64 {
	return map[string][2]func(float64) float64{
		"Exp": {Exp, math.Exp}, "Log": {Log, math.Log}, "Log2": {Log2, math.Log2},
		"Sinh": {Sinh, math.Sinh}, "Cosh": {Cosh, math.Cosh}, "Tanh": {Tanh, math.Tanh},
		"Sin": {Sin, math.Sin}, "Cos": {Cos, math.Cos}, "Tan": {Tan, math.Tan},
		"Asin": {Asin, math.Asin}, "Acos": {Acos, math.Acos}, "Atan": {Atan, math.Atan},
	}
}

func BenchmarkFunctions(b *testing.B) {
	for name, pair := range unary() {
		for i, source := range []string{"libm", "math"} {
			b.Run(name+"/"+source, func(b *testing.B) {
				for n := 0; b.Loop(); n++ {
					pair[i](float64(n&1023|1) / 1024)
				}
			})
		}
	}
}
