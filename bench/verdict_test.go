package bench

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// simulate compares rows with so many calls per round. cost returns a round's time per call in the new version; the old takes 3 us.
// The machine drifts, and stalls for 5 ms once in 100,000 calls.
func simulate(rng *rand.Rand, calls []int, cost func(row int) float64) (list []Change) {
	var rounds [2][]Result
	for pair := 1; pair <= maxPairs; pair++ {
		speed := 1 + rng.Float64()
		for side := range rounds {
			r := Result{Detail: new(Detail)}
			for row, n := range calls {
				mean := []float64{3, cost(row)}[side] * speed * math.Exp(0.1*rng.NormFloat64())
				if rng.IntN(100_000) < n {
					mean += 5000 / float64(n)
				}
				r.Requests, r.ServerTime = r.Requests+n, r.ServerTime+mean*float64(n)
				r.Detail.Calls = append(r.Detail.Calls, CallLatency{Latency: Latency{Requests: int64(n)}, RunTime: mean})
			}
			r.ServerTime /= float64(r.Requests)
			rounds[side] = append(rounds[side], r)
		}
		if pair%pairStep == 0 {
			if list = changes(rounds[0], rounds[1], [2]histograms{}, 0.1); settled(list, 0.1) {
				break
			}
		}
	}
	return list
}

func TestVerdicts(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	mix := append([]int{5000, 2000, 100, 30}, slices.Repeat([]int{2}, 36)...)
	only := func(row int, cost float64) func(int) float64 {
		return func(i int) float64 { return map[bool]float64{true: cost, false: 3}[i == row] }
	}
	for _, c := range []struct {
		name  string
		calls []int
		cost  func(int) float64
		row   int
		want  string
	}{
		{"slow path in a quarter of the rounds", []int{2500}, func(int) float64 { return 3 + 220*float64(rng.IntN(4)/3) }, 0, "slower: FAIL"},
		{"faster but for a slow path", []int{2500}, func(int) float64 { return 2 + 220*float64(rng.IntN(4)/3) }, 0, "slower: FAIL"},
		{"faster", []int{10_000}, only(0, 2), 0, "faster"},
		{"rare script with cold caches", mix, only(9, 4.5), 10, "too few calls"},
		{"rare script that is far slower", mix, only(9, 100), 10, "slower: FAIL"},
		{"one script of many", mix, only(2, 4.5), 3, "slower: FAIL"},
	} {
		for range 20 {
			list := simulate(rng, c.calls, c.cost)
			fails := slices.ContainsFunc(list, func(c Change) bool { return c.Exceeds(0.1) })
			if got := list[c.row].Verdict(0.1); got != c.want || fails != (got == "slower: FAIL") {
				t.Errorf("%s: %s, want %s; a row fails: %v; %+v", c.name, got, c.want, fails, list[c.row])
			}
		}
	}
}

// However long a stall, and in whichever version, it does not hide a large change.
func TestVerdictSurvivesStalls(t *testing.T) {
	for stall := 10.0; stall < 1e6; stall *= 3 {
		for side := range 2 {
			s := [2][]sample{slices.Repeat([]sample{{calls: 50, mean: 1}}, 21), slices.Repeat([]sample{{calls: 50, mean: 20}}, 21)}
			s[side][3].mean, s[side][9].mean = stall, stall
			slower, faster := judge(s[0], s[1], 0.005, 0.1, false).Verdict(0.1), judge(s[1], s[0], 0.005, 0.1, false).Verdict(0.1)
			if slower != "slower: FAIL" || faster != "faster" {
				t.Errorf("stalls of %v on side %d: %s and %s", stall, side, slower, faster)
			}
		}
	}
}

func TestStudentQuantile(t *testing.T) {
	for _, c := range [][3]float64{{0.01, 1, 63.66}, {0.01, 2, 9.925}, {0.01, 3, 5.841}, {0.01, 4, 4.604},
		{0.01, 7, 3.499}, {0.001, 19, 3.883}, {0.01, 120, 2.617}} {
		if got := studentQuantile(c[0], c[1]); math.Abs(got/c[2]-1) > 0.02 {
			t.Errorf("alpha %v, %v degrees of freedom: %v, want %v", c[0], c[1], got, c[2])
		}
	}
}
