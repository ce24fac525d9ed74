package bench

// This file turns pairs of rounds into a verdict.
//
// What counts is the total time, since a median does not see a slow path that most rounds miss. But one stall of the machine can widen
// the total's interval until it says nothing. The median of the pairs then decides, if it finds a change that the total allows.

import (
	"math"
	"slices"
)

const (
	errorRate = 1 - Confidence/100.0
	// A script with fewer than minCalls in a round runs with cold caches, and equal code differs by tens of percent. It gets a verdict
	// only if its time changes by a factor of 2 and by coldCost, in microseconds.
	minCalls, coldCost = 20, 10
)

// sample is one row of one round.
type sample struct{ calls, mean float64 }

// changes compares the workload, and each call that the server has timed. The error rate is divided among the rows (Bonferroni).
func changes(old, changed []Result, merged [2]histograms, limit float64) (list []Change) {
	calls := changed[0].Detail.Calls
	add := func(row int, name string, of func(Result) sample) {
		var before, after []sample
		for i := range old {
			if a, b := of(old[i]), of(changed[i]); a.mean > 0 && b.mean > 0 {
				before, after = append(before, a), append(after, b)
			}
		}
		if len(before) > 0 {
			c := judge(before, after, errorRate/float64(2*(1+len(calls))), limit, len(list) > 0)
			c.Name = name
			for side, all := range merged {
				if row < len(all) {
					l := latencyOf(all[row])
					c.P99[side], c.Max[side] = l.P99, l.Max
				}
			}
			list = append(list, c)
		}
	}
	add(0, changed[0].Workload, func(r Result) sample { return sample{float64(r.Requests), r.ServerTime} })
	for i, call := range calls {
		add(1+i, call.Name, func(r Result) sample {
			c := r.Detail.Calls[i]
			return sample{float64(c.Requests), c.RunTime}
		})
	}
	return list
}

// judge compares one row, which is part of a mix or the whole workload. alpha is the error rate of each of the two intervals.
func judge(before, after []sample, alpha, limit float64, part bool) (c Change) {
	var totals [2][]float64
	for side, samples := range [][]sample{before, after} {
		for _, s := range samples {
			totals[side] = append(totals[side], s.calls*s.mean)
		}
	}
	for _, s := range before {
		c.Calls += int(s.calls)
	}
	c.Before, c.After = sumOf(totals[0])/float64(max(1, c.Calls)), sumOf(totals[1])/float64(max(1, c.Calls))
	if len(before) < MinPairs || c.Calls == 0 {
		c.TooFew = true
		return c
	}
	c.Change, c.Low, c.High = totalChange(totals[0], totals[1], alpha)
	c.Unsettled = !c.Decided(limit)
	if !part {
		alpha = max(alpha, math.Pow(0.5, float64(len(before)-1))) // MinPairs must suffice for the workload
	}
	m := signTest("", totals[0], totals[1], alpha)
	stalled := !c.Significant() && (c.Unsettled || m.Change < 0 && c.Low <= m.Change)
	if m.Significant() && math.Abs(m.Change) > limit && stalled && math.Pow(0.5, float64(len(before)-1)) <= alpha {
		c.Change, c.Low, c.High, c.Median = m.Change, m.Low, m.High, true
	}
	gross := (c.Low > 1 || c.High < -0.5) && math.Abs(c.After-c.Before) > coldCost
	c.TooFew, c.part = c.Calls < minCalls*len(before) && !gross, part
	c.Unsettled = c.Unsettled && !c.TooFew
	return c
}

func sumOf(values []float64) (sum float64) {
	for _, v := range values {
		sum += v
	}
	return sum
}

// totalChange compares the sums of paired samples. The interval is Student's for the differences of the pairs.
func totalChange(before, after []float64, alpha float64) (change, low, high float64) {
	n, base, differences := float64(len(before)), sumOf(before), slices.Clone(after)
	for i := range before {
		differences[i] -= before[i]
	}
	mean, margin := meanAndMargin(differences, alpha)
	return n * mean / base, max(-1, n*(mean-margin)/base), n * (mean + margin) / base
}

// meanAndMargin returns the mean of at least two values, and half the width of its Student's interval.
func meanAndMargin(values []float64, alpha float64) (mean, margin float64) {
	n, squares := float64(len(values)), 0.0
	mean = sumOf(values) / n
	for _, v := range values {
		squares += math.Pow(v-mean, 2)
	}
	return mean, studentQuantile(alpha, n-1) * math.Sqrt(squares/(n-1)/n)
}

// studentQuantile approximates the two-sided quantile of Student's t distribution.
func studentQuantile(alpha, freedom float64) float64 {
	switch freedom { // the approximation fails for these, which have closed forms
	case 1:
		return 1 / math.Tan(math.Pi*alpha/2)
	case 2:
		return (1 - alpha) * math.Sqrt(2/(alpha*(2-alpha)))
	}
	z := math.Sqrt2 * math.Erfinv(1-alpha)
	return math.Sqrt(freedom * math.Expm1(z*z*(freedom-1.5)/math.Pow(freedom-1, 2)))
}

// settled reports whether more pairs are unlikely to change a verdict. Passing takes enough calls to have met a rare slow path.
func settled(list []Change, limit float64) bool {
	const enoughCalls, enoughMicros = 100_000, 10e6
	if slices.ContainsFunc(list, func(c Change) bool { return c.Exceeds(limit) && c.Low > limit && c.After > c.Before }) {
		return true
	}
	return (list[0].Calls >= enoughCalls || float64(list[0].Calls)*list[0].Before >= enoughMicros) &&
		!slices.ContainsFunc(list, func(c Change) bool { return c.Unsettled })
}

// Verdict describes the change in a few words.
func (c Change) Verdict(limit float64) string {
	switch {
	case c.TooFew:
		return "too few calls"
	case c.Exceeds(limit):
		return "slower: FAIL"
	case c.Significant() && c.Change < 0:
		return "faster"
	case c.Unsettled:
		return "inconclusive"
	case c.Significant():
		return "slower, within the threshold"
	}
	return "no difference"
}
