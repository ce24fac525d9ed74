package command

import (
	"math/big"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
)

func TestFixedAgreesWithBigFloat(t *testing.T) {
	testtier.Slow(t)
	r := rand.New(rand.NewPCG(1, 2))
	digits := func(n int) (s string) {
		alphabet := []string{"0123456789", "0001", "9", "05"}[r.IntN(4)]
		for range n {
			s += string(alphabet[r.IntN(len(alphabet))])
		}
		return s
	}
	number := func() []byte {
		sign := []string{"", "", "-"}[r.IntN(3)]
		switch r.IntN(8) {
		case 0:
			return []byte(sign + digits(r.IntN(16)))
		case 1, 2: // exact in binary, for ties
			return strconv.AppendFloat([]byte(sign), float64(r.IntN(1<<20))/(1<<18), 'f', -1, 64)
		}
		return []byte(sign + digits(r.IntN(1<<r.IntN(5))) + "." + digits(r.IntN(21)))
	}
	fast, last := 0, number()
	for range 50000 {
		a, b := number(), number()
		if r.IntN(2) == 0 {
			a = last
		}
		want, wantErr := addBigFloats(a, b)
		got, err := addLongDouble(nil, a, b)
		if string(got) != string(want) || err != wantErr {
			t.Fatalf("%s + %s = %s, %v; want %s, %v", a, b, got, err, want, wantErr)
		}
		if x, ok := parseFixed(b); ok {
			fast++
			units := new(big.Int).Lsh(big.NewInt(int64(x.hi)), 64)
			units.Add(units, new(big.Int).SetUint64(x.lo))
			if f, _, ok := parseLongDouble(b); !ok || f.SetMantExp(f, 80).Cmp(new(big.Float).SetInt(units)) != 0 {
				t.Fatalf("%s is read as %v units, want %v", b, units, f)
			}
		}
		last = got
	}
	if fast < 20000 {
		t.Errorf("only %d numbers took the fast path", fast)
	}
}
