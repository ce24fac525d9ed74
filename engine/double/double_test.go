package double

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
)

// Texts of Redis since 7.2, from its layout rules; integers and infinities are as in every version.
func TestAppend(t *testing.T) {
	for want, f := range map[string]float64{
		"0": 0, "-0": math.Copysign(0, -1), "3": 3, "-17": -17, "0.1": 0.1, "0.30000000000000004": 0.30000000000000004,
		"3.0000000001": 3.0000000001, "1e+20": 1e20, "123456789012345680": 123456789012345680, "4503599627370497": 4503599627370497,
		"1e-7": 1e-7, "1.5e-7": 1.5e-7, "0.000015": 0.000015, "17179869184.5": 17179869184.5, "inf": math.Inf(1), "-inf": math.Inf(-1),
		"1152921504606846976": 1 << 60, "4611686018427387904": 1 << 62, "-4611686018427387904": -1 << 62, // as Redis 8.8 replies
		"4611686018427389000": 1<<62 + 1024, "1000000000000000000": 1e18, "10000000000000000": 1e16,
		"9223372036854776000": 1 << 63, "1.7976931348623157e+308": math.MaxFloat64, "5e-324": 5e-324, "-1.25": -1.25, "1700000000123": 1700000000123,
	} {
		if got := string(Append(nil, f)); got != want {
			t.Errorf("%g: %s, want %s", f, got, want)
		}
	}
}

func TestAppendAllocatesNothing(t *testing.T) {
	buf := make([]byte, 0, 64)
	if n := testing.AllocsPerRun(100, func() { Append(buf, 0.1234567); Append(buf, 12) }); n != 0 {
		t.Errorf("%g allocations", n)
	}
}

func TestDecimalsAgreeWithStrconv(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 50000 {
		f := math.Ldexp(r.NormFloat64(), r.IntN(80)-20)
		if r.IntN(2) == 0 {
			f = float64(r.IntN(1<<26)-1<<25) / (1 << 18) // half of these are ties
		}
		if got, want := appendDecimals(nil, f), strconv.FormatFloat(f, 'f', 17, 64); string(got) != want {
			t.Fatalf("%s, want %s", got, want)
		}
	}
}
