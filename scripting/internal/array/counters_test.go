package array

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestCountersAgainstAdd(t *testing.T) {
	r, added := rand.New(rand.NewPCG(1, 2)), 0
	for range 5000 {
		n, weight := 1+r.IntN(40), r.Uint32()>>r.IntN(33)
		counters := func() (View, []Word) {
			v, w := View{Layout{U32, n, 4}, make([]byte, 4*n)}, make([]Word, n)
			for i := range w {
				w[i] = Word(r.IntN(9))
			}
			w[r.IntN(n)] = Word(r.Uint32() >> r.IntN(33))
			v.Store(w)
			return v, w
		}
		a, want := counters()
		b, terms := counters()
		if !CountersFit(a.Bytes, b.Bytes, weight) {
			continue
		}
		added++
		AddCounters(a.Bytes, b.Bytes, weight)
		bad := Add(U32, want, terms, Word(weight), false)
		if got := a.Load(terms); bad >= 0 || !slices.Equal(got, want) {
			t.Fatalf("sums with weight %d = %v, want %v; overflow at %d", weight, got, want, bad)
		}
	}
	if added < 1000 {
		t.Errorf("%d cases fit, want at least 1000", added)
	}
}
