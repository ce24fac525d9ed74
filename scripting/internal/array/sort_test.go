package array

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// The shapes of keys include those that defeat an even distribution.
func keyShapes(r *rand.Rand) map[string]func(i int) int64 {
	return map[string]func(i int) int64{
		"any":        func(int) int64 { return int64(r.Uint64()) },
		"few":        func(int) int64 { return r.Int64N(5) },
		"ascending":  func(i int) int64 { return int64(i) },
		"descending": func(i int) int64 { return -int64(i) },
		"magnitudes": func(int) int64 { return int64(r.Uint64()) >> r.IntN(64) },
		"extremes":   func(int) int64 { return []int64{math.MinInt64, math.MaxInt64, r.Int64N(99)}[r.IntN(3)] },
		"floats":     func(int) int64 { return F64.SortKey(FloatWord(r.NormFloat64())) },
	}
}

func TestSortIsStable(t *testing.T) {
	for name, key := range keyShapes(rand.New(rand.NewPCG(1, 2))) {
		for _, n := range []int{0, 1, 20, 21, 300, 1024, 1025, 9000} {
			a := make([]Pair, n)
			for i := range a {
				a[i] = Pair{key(i), Word(i)}
			}
			want := slices.SortedStableFunc(slices.Values(a), func(p, q Pair) int { return cmp.Compare(p.Key, q.Key) })
			if got := Sort(a, make([]Pair, n), func(int) {}); !slices.Equal(got, want) {
				t.Errorf("%d keys of the shape %q are not sorted stably", n, name)
			}
		}
	}
}
