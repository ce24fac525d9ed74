package bench

import (
	"encoding/json"
	"math"
	"strings"
	"testing"
)

// pairedReport has rounds in which server a takes so many times as long as b. The machine's speed drifts between the pairs.
func pairedReport(factors ...float64) *Report {
	r := &Report{Addrs: []string{"a", "b"}, Rounds: len(factors)}
	for i, factor := range factors {
		for server, us := range []float64{100 * float64(i+1) * factor, 100 * float64(i+1)} {
			r.Results = append(r.Results, roundOf(server, i+1, Stats{PerSecond: 1e6 / us, P50: us, ServerTime: us}))
		}
	}
	summarise(r)
	return r
}

func TestRatioIntervals(t *testing.T) {
	for _, c := range []struct {
		factors []float64
		want    string
	}{
		{[]float64{2, 2.2, 1.8, 2.1, 1.9}, "b is better"},
		{[]float64{0.5, 0.55, 0.45, 0.5, 0.5}, "a is better"},
		{[]float64{1.3, 0.9, 1.2, 1, 1.1}, "no clear difference"},
		{[]float64{1.01, 1.01, 1.01}, "no clear difference"},
		{[]float64{1, 1, 20_000, 1, 1}, "no clear difference"},
		{[]float64{1, 1, 1, 1, 1, 1, 1, 1, 1, 20_000}, "no clear difference"}, // the ratio of the maxima is outside Student's interval
		{[]float64{1e-3, 1e8}, "no clear difference"},
		{[]float64{2}, "no interval from one round"},
	} {
		r := pairedReport(c.factors...)
		s := r.Summary[0]
		if _, err := json.Marshal(r); err != nil || len(s.Intervals) != 6 || len(r.MeanIntervals) != 2 { // there is no cpu
			t.Fatalf("%v: %v, intervals %+v and %+v", c.factors, err, s.Intervals, r.MeanIntervals)
		}
		for _, v := range append(s.Intervals, r.MeanIntervals...) {
			shown := map[string]float64{"throughput": s.Ratios[0].PerSecond, "p50": s.Ratios[0].P50, "p99": s.Ratios[0].P99,
				"p99.9": s.Ratios[0].P999, "max": s.Ratios[0].Max, "run": s.Ratios[0].ServerTime}[v.Metric]
			if v.Verdict != c.want || v.Ratio != shown || r.Rounds > 1 && (v.Low > shown || v.High < shown) {
				t.Errorf("%v: got %+v, want %q and an interval around %v", c.factors, v, c.want, shown)
			}
		}
	}
}

// The logarithms have a mean of 0.6906 and a standard error of 0.0355, and t is 4.604.
func TestRatioText(t *testing.T) {
	five, one := pairedReport(2, 2.2, 1.8, 2.1, 1.9), pairedReport(2)
	for _, c := range []struct {
		r        *Report
		patterns bool
		want     string
	}{
		{five, false, "get b run 1.80x 1.69x to 2.35x b is better"},
		{five, true, "| get | 540.00 | 300.00 | 0.56x (0.43x to 0.59x, b is better) |"},
		{five, true, "| geometric mean | | | 0.56x (0.43x to 0.59x, b is better) | | | 0.56x (0.43x to 0.59x, b is better) |"},
		{one, false, "no confidence interval"},
		{one, true, "no confidence interval"},
	} {
		var text strings.Builder
		c.r.Patterns = c.patterns
		if err := c.r.WriteText(&text); err != nil || !strings.Contains(strings.Join(strings.Fields(text.String()), " "), c.want) {
			t.Errorf("got %v and\n%s\nwant %q", err, &text, c.want)
		}
	}
}

func TestMeanIntervalCombinesWorkloads(t *testing.T) {
	r := pairedReport(2, 4, 8)
	r.Summary, r.MeanIntervals = append(r.Summary, pairedReport(8, 4, 2).Summary...), nil
	r.addSpeedupIntervals(1)
	want := math.Sqrt(r.Summary[0].Ratios[0].ServerTime * r.Summary[1].Ratios[0].ServerTime)
	if v := findInterval(r.MeanIntervals, 1, "run"); !near(v.Ratio, want) || !near(v.Low, min(4, want)) || !near(v.High, max(4, want)) {
		t.Errorf("got %+v, want a ratio of %v, and 4 in every round", v, want)
	}
}
