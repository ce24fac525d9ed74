package command

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestFixedAgreesWithBigFloat(t *testing.T) {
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
		if _, ok := parseFixed(b); ok {
			fast++
		}
		last = got
	}
	if fast < 20000 {
		t.Errorf("only %d numbers took the fast path", fast)
	}
}
