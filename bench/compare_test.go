package bench

import (
	"math"
	"math/rand/v2"
	"testing"
)

// The ranks are those of the binomial table.
func TestIntervalRanks(t *testing.T) {
	for n, want := range map[int]int{8: 1, 12: 2, 20: 4, 40: 12, 100: 37} {
		before, after := make([]float64, n), make([]float64, n)
		for i := range n {
			before[i], after[i] = 1, float64(2+i)
		}
		if c := changeOf("", before, after); c.Low != float64(want) || c.High != float64(n+1-want) {
			t.Errorf("%d pairs: ranks %v and %v, want %d from each end", n, c.Low, c.High, want)
		}
	}
}

// The simulated machine drifts by a factor of 2, varies by 10% between rounds, and stalls in every tenth round.
func TestVerdictsUnderNoise(t *testing.T) {
	const limit, runs = 0.1, 300
	for _, c := range []struct {
		factor             float64
		minFails, maxFails int
	}{{1, 0, 1}, {0.8, 0, 0}, {1.2, runs - 3, runs}} {
		rng, fails, differences := rand.New(rand.NewPCG(1, 2)), 0, 0
		round := func(speed float64) float64 {
			return speed * math.Exp(0.1*rng.NormFloat64()) * []float64{1, 3}[rng.IntN(10)/9]
		}
		for range runs {
			var before, after []float64
			var change Change
			for len(before) == 0 || len(before) < maxPairs && !change.Decided(limit) {
				for range pairStep {
					speed := 1 + rng.Float64()
					before, after = append(before, round(speed)), append(after, c.factor*round(speed))
				}
				change = changeOf("", before, after)
			}
			if change.Exceeds(limit) {
				fails++
			}
			if change.Significant() {
				differences++
			}
		}
		if fails < c.minFails || fails > c.maxFails || c.factor == 1 && differences > runs/20 {
			t.Errorf("factor %v: %d of %d comparisons fail, and %d find a difference", c.factor, fails, runs, differences)
		}
	}
}
