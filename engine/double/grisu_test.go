package double

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
)

// These are replies of Redis 8.8. Append prints other digits for those of the first three lines.
func TestAppendGrisu(t *testing.T) {
	for _, want := range []string{
		"-1.8282029138566669", "3.5742950000000002", "-804324496076795.3", "39289071000000004000", "8470217920999999000",
		"99999999999999990000000", "1.5999999999999999e+24", "-3.0558825554194758e-15", "2.2729999999999998e-17",
		"-2.4346317020836573e+303", "2.0088195877482891e-255",
		"0", "-17", "0.1", "0.5", "1e+20", "1.5e-7", "17179869184.5", "5e-324", "1.7976931348623157e+308", "-inf",
	} {
		f, err := strconv.ParseFloat(want, 64)
		if got := string(AppendGrisu(nil, f)); err != nil || got != want {
			t.Errorf("%s is printed as %s (%v)", want, got, err)
		}
	}
}

func TestAppendGrisuReadsBack(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.FirstOr(1), 2))
	for exp := range uint64(2047) {
		for _, mantissa := range []uint64{0, 1, 1<<52 - 1, r.Uint64N(1 << 52), r.Uint64N(1 << 52), r.Uint64N(1<<8) << 44} {
			f := math.Float64frombits(exp<<52 | mantissa)
			text := string(AppendGrisu(nil, f))
			if back, err := strconv.ParseFloat(text, 64); err != nil || back != f {
				t.Fatalf("%b is printed as %s", f, text)
			}
		}
	}
}
