package lua

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/liveredis"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// Scripts truncate these results, so an error in the last bit changes an integer.
func TestExactArithmetic(t *testing.T) {
	s := New()
	for expression, want := range map[string]string{
		"64^1.5": "512", "8^(1/3)": "2", "27^(1/3)": "3", "math.pow(100, 2.5)": "100000", "81^0.75": "27", "4^-1.5": "0.125",
		"math.log(2^29) / math.log(2)": "29.000000000000004", "math.log(1000) / math.log(10)": "2.9999999999999996",
		"math.log(9) / math.log(3)": "2", "math.log10(1e15)": "15", "math.sin(math.pi)": "1.2246467991473532e-16",
		"math.tan(math.pi / 4)": "0.99999999999999989", "math.exp(709.7) < math.huge and 1": "1",
	} {
		if got := evalText(s, "return string.format('%.17g', "+expression+")"); got != want {
			t.Errorf("%s = %s, want %s", expression, got, want)
		}
	}
}

// mathScript evaluates an expression for 3,000 ordinary inputs: x and y are positive, z has either sign, and u is between -1 and 1.
const mathScript = `
local out, seed = {}, 1
for i = 1, 3000 do out[i] = 0 end
for i = 1, 3000 do
  seed = seed * 16807 %% 2147483647
  local u = seed / 2^30 - 1
  local x, y, z = i, (seed %% 48 + 1) / 12, (i - 750) / 8
  if i > 1500 then x, y, z = seed / 1e7, u + 1.5, u * 12 end
  out[i] = %s
end
for i = 1, #out do out[i] = string.format('%%.17g', out[i]) end
return table.concat(out, ' ')`

func TestMathAgainstRedis(t *testing.T) {
	testtier.Slow(t)
	redis := liveredis.StartPeer(t, redistest.Peer{Name: *diffPeer})
	for _, group := range []struct {
		ulps        int64 // the largest difference
		share       float64
		expressions string
	}{
		{0, 0, "math.abs(z); math.ceil(z); math.floor(z); math.sqrt(x); math.deg(z); math.rad(z); math.fmod(z, y); math.mod(x, y); z % y; " +
			"math.frexp(z); select(2, math.frexp(z)); math.ldexp(z, y); math.modf(z); select(2, math.modf(z)); math.max(z, y); " +
			"math.min(z, y); 2^(i % 60); (i * i)^1.5; math.pi * x; math.randomseed(i) or math.random(i) + math.random()"},
		{1, 0.01, "x^y; math.pow(y, z); z^2; z^3; x^-2; 1.01^i; math.exp(z); math.log(x); math.sin(z); math.cos(z); math.tan(z); " +
			"math.sin(seed * 1e3); math.asin(u); math.acos(u); math.atan(z); math.atan2(z, u)"},
		{2, 0.4, "math.log10(x); math.sinh(z); math.cosh(z); math.tanh(z)"}, // glibc's own error
	} {
		for expression := range strings.SplitSeq(group.expressions, "; ") {
			script := fmt.Sprintf(mathScript, expression)
			interpreted := evalText(compilingState(CompileNothing, false), script)
			if evalText(compilingState(CompileEverything, true), script) != interpreted {
				t.Errorf("%s: compiled and interpreted results differ", expression)
			}
			got, want := floatBits(t, interpreted), floatBits(t, evalRedis(redis, script))
			different, largest := 0, int64(0)
			for i := range want {
				if got[i] != want[i] {
					different, largest = different+1, max(largest, got[i]-want[i], want[i]-got[i])
				}
			}
			t.Logf("%s: %d of %d results differ, by up to %d ULP", expression, different, len(want), largest)
			if largest > group.ulps || float64(different) > group.share*float64(len(want)) {
				t.Errorf("%s: want at most %v%% and %d ULP", expression, group.share*100, group.ulps)
			}
		}
	}
}

func floatBits(t *testing.T, text string) (bits []int64) {
	for word := range strings.FieldsSeq(text) {
		f, err := strconv.ParseFloat(word, 64)
		if err != nil {
			t.Fatalf("the script returned %.200s", text)
		}
		bits = append(bits, int64(math.Float64bits(f)))
	}
	return bits
}
