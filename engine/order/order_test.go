package order

import (
	"bytes"
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestAgainstStableSort(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	special := []float64{0, math.Copysign(0, -1), math.Inf(1), math.Inf(-1), 5e-324, -5e-324, 1, -1}
	sources := []func() float64{
		r.NormFloat64,
		func() float64 { return float64(r.IntN(300)) },
		func() float64 { return special[r.IntN(len(special))] },
		func() float64 { return math.Ldexp(1, r.IntN(2000)-1000) },
		func() float64 { return 1 + float64(r.IntN(40))/(1<<52) },
	}
	for round := range 1000 {
		n := r.IntN(1 << r.IntN(13))
		scores, names, want, keys := make([]float64, n), make([][]byte, n), make([]int, n), make([]Key, n)
		for i := range n {
			scores[i], names[i], want[i] = sources[round%len(sources)](), make([]byte, round%23), i
			for range r.IntN(1 + round%17) {
				names[i] = append(names[i], byte(r.IntN(8)/7*255))
			}
			keys[i] = Key{OfFloat(scores[i]), i}
		}
		s := Sorter{Text: func(i int) []byte { return names[i] }, Descending: round%3 == 0, Progress: func(int) {}}
		slices.SortStableFunc(want, func(i, j int) int {
			byText := bytes.Compare(names[i], names[j])
			if s.Descending {
				byText = -byText
			}
			return cmp.Or(cmp.Compare(scores[i], scores[j]), byText)
		})
		from, to := 0, n
		if round%2 == 0 {
			from = r.IntN(n + 1)
			to = from + r.IntN(n-from+1)
		}
		s.Sort(keys, make([]Key, n), from, to)
		for i := from; i < to; i++ {
			if keys[i].Index != want[i] {
				t.Fatalf("round %d: item %d is at %d of %d, want item %d", round, keys[i].Index, i, n, want[i])
			}
		}
	}
}
