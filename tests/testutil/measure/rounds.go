package measure

// Alternating rounds, and their statistics.

import (
	"math"
	"slices"
	"time"
)

// A Sample has the values of one metric, usually one for each round.
type Sample []float64

// Quantile returns the value that has this share of the values below it, or 0 for an empty sample.
func (s Sample) Quantile(share float64) float64 {
	if len(s) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(s))[min(len(s)-1, int(share*float64(len(s))))]
}

// Median returns the middle value, or the upper of two.
func (s Sample) Median() float64 { return s.Quantile(0.5) }

// Mean returns the arithmetic mean.
func (s Sample) Mean() (mean float64) {
	for _, v := range s {
		mean += v / float64(len(s))
	}
	return mean
}

// GeometricMean is the mean for ratios.
func (s Sample) GeometricMean() float64 {
	mean := 1.0
	for _, v := range s {
		mean *= math.Pow(v, 1/float64(len(s)))
	}
	return mean
}

// Spread formats the median, followed by the range in brackets.
func (s Sample) Spread() string {
	return number(s.Median()) + " (" + number(s.Quantile(0)) + "-" + number(s.Quantile(1)) + ")"
}

// A Result has a sample for each metric of one contender.
type Result []Sample

// Add appends a round: a value for each metric.
func (r *Result) Add(values ...float64) {
	for metric, v := range values {
		if metric == len(*r) {
			*r = append(*r, nil)
		}
		(*r)[metric] = append((*r)[metric], v)
	}
}

// Alternate runs every contender once in each round, so that a drift in the machine's speed affects all alike. run returns a value for
// each metric, or nil for a round that does not count. The results have the order of the contenders.
func Alternate[T any](rounds int, contenders []T, run func(c T, round int) []float64) []Result {
	return alternate(rounds, 0, contenders, run)
}

// Rotate is Alternate with another contender first in each round, for differences so small that the order matters.
func Rotate[T any](rounds int, contenders []T, run func(c T, round int) []float64) []Result {
	return alternate(rounds, 1, contenders, run)
}

func alternate[T any](rounds, shift int, contenders []T, run func(c T, round int) []float64) []Result {
	results := make([]Result, len(contenders))
	for round := range rounds {
		for k := range contenders {
			i := (k + shift*round) % len(contenders)
			results[i].Add(run(contenders[i], round)...)
		}
	}
	return results
}

// Micros converts a duration to microseconds.
func Micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }

// Millis converts a duration to milliseconds.
func Millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
