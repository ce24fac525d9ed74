package digits

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestAppendInt(t *testing.T) {
	list := []int64{math.MinInt64, math.MaxInt64}
	for power := int64(1); power <= 1e17; power *= 10 {
		list = append(list, power-1, power, power+1, -power)
	}
	for n := range int64(10000) { // every value of both lanes
		list = append(list, n, n*10001, rand.Int64()>>(n%64))
	}
	for i, n := range list {
		for _, capacity := range []int{1 + i%room, 64} {
			if got, want := string(AppendInt(append(make([]byte, 0, capacity), 'x'), n)), "x"+strconv.FormatInt(n, 10); got != want {
				t.Fatalf("AppendInt = %q, want %q", got, want)
			}
		}
	}
}

func TestFractionsAgreeWithStrconv(t *testing.T) {
	written, read := 0, 0
	for i := range 100_000 {
		f := float64((rand.Int64()-1<<62)>>(i%60)) / math.Pow10(rand.IntN(12))
		text := strconv.FormatFloat(f, 'f', -1, 64)
		if got, ok := AppendFraction(make([]byte, 0, i%40), f); ok {
			written++
			if string(got) != text || text != strconv.FormatFloat(f, 'g', 14, 64) {
				t.Fatalf("AppendFraction = %q, want %q", got, text)
			}
		}
		if got, ok := ParseFraction([]byte(text)); ok {
			read++
			if got != f {
				t.Fatalf("ParseFraction(%q) = %v", text, got)
			}
		}
	}
	if written < 10_000 || read < 10_000 {
		t.Errorf("accepted %d numbers and %d texts, want 10,000 of each", written, read)
	}
}

func TestParseFractionDeclines(t *testing.T) {
	for _, text := range []string{"", "-", ".", "1", "1.", ".5", "+1.5", "--1.5", "1.2.3", "1.5e3", " 1.5", "1.5\x00", "1234567890.123456"} {
		if f, ok := ParseFraction([]byte(text)); ok {
			t.Errorf("ParseFraction(%q) = %v, want no result", text, f)
		}
	}
	if f, _ := ParseFraction([]byte("-0.0")); !math.Signbit(f) {
		t.Errorf("ParseFraction(-0.0) = %v, want -0", f)
	}
}
