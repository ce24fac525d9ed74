package bench

// This file gives each ratio between servers a confidence interval. The servers take turns, so their rounds of one number are a pair.

import (
	"fmt"
	"io"
	"math"
	"text/tabwriter"
)

// RatioInterval is one figure of the first server divided by that of another, with its interval at Confidence.
type RatioInterval struct {
	Server int     `json:"server"` // the other one, as an index in Addrs
	Metric string  `json:"metric"` // throughput, p50, p99, p99.9, max, cpu or run
	Ratio  float64 `json:"ratio"`
	Low    float64 `json:"low,omitempty"` // Low and High are 0 without two pairs of rounds
	High   float64 `json:"high,omitempty"`
	Better *int    `json:"better,omitempty"` // the index in Addrs, if the difference is clear
	// Verdict gives the direction in words.
	Verdict string `json:"verdict"`

	logs []float64 // of the pairs' ratios
}

// addIntervals compares the first server of s with another, in the figures that both have.
func (r *Report) addIntervals(s *Summary, server int) {
	first, other := r.RoundsOf(*s, 0), r.RoundsOf(*s, server)
	for f, metric := range []string{"throughput", "p50", "p99", "p99.9", "max", "", "run", "cpu"} { // in the order of figures
		ratio := func(a, b Stats) float64 { return *a.figures()[f] / *b.figures()[f] }
		known := func(v float64) bool { return v > 0 && !math.IsInf(v, 0) }
		v := RatioInterval{Server: server, Metric: metric, Ratio: ratio(s.Servers[0], s.Servers[server])}
		for i := range first {
			if pair := ratio(first[i].Stats, other[i].Stats); known(pair) {
				v.logs = append(v.logs, math.Log(pair))
			}
		}
		if metric != "" && known(v.Ratio) {
			s.Intervals = append(s.Intervals, v.estimate(r.Addrs))
		}
	}
}

// addSpeedupIntervals compares the geometric means of the workloads, round by round.
func (r *Report) addSpeedupIntervals(server int) {
	for _, metric := range []string{"throughput", "run"} {
		mean := RatioInterval{Server: server, Metric: metric, Ratio: 1, logs: make([]float64, r.Rounds)}
		for _, s := range r.Summary {
			v, n := findInterval(s.Intervals, server, metric), float64(len(r.Summary))
			mean.Ratio, mean.logs = mean.Ratio*math.Pow(v.Ratio, 1/n), mean.logs[:min(len(mean.logs), len(v.logs))]
			for i := range mean.logs {
				mean.logs[i] += v.logs[i] / n
			}
		}
		if mean.Ratio > 0 {
			r.MeanIntervals = append(r.MeanIntervals, mean.estimate(r.Addrs))
		}
	}
}

// findInterval returns the zero value for a figure that a server does not report.
func findInterval(list []RatioInterval, server int, metric string) RatioInterval {
	for _, v := range list {
		if v.Server == server && v.Metric == metric {
			return v
		}
	}
	return RatioInterval{}
}

// estimate adds Student's interval for the logarithms of the pairs' ratios; the sign test would need MinPairs. Ratio comes from medians
// or from all requests, so it can lie outside, as after a stall in one round. The interval is then widened to include it.
func (v RatioInterval) estimate(addrs []string) RatioInterval {
	if len(v.logs) < 2 {
		v.Verdict = "no interval from one round"
		return v
	}
	mean, margin := meanAndMargin(v.logs, errorRate)
	margin = min(margin, 100) // JSON has no infinity
	v.Low, v.High = min(v.Ratio, math.Exp(mean-margin)), max(v.Ratio, math.Exp(mean+margin))
	v.Verdict = "no clear difference"
	if (Change{Change: v.Ratio - 1, Low: v.Low - 1, High: v.High - 1}).Significant() {
		better := v.Server
		if (v.Ratio > 1) == (v.Metric == "throughput") {
			better = 0
		}
		v.Better, v.Verdict = &better, addrs[better]+" is better"
	}
	return v
}

// Range formats the interval, or returns "-" if there is none.
func (v RatioInterval) Range() string {
	if v.High == 0 {
		return "-"
	}
	if v.High >= 1e6 {
		return fmt.Sprintf("%.2fx to %.0ex", v.Low, v.High)
	}
	return fmt.Sprintf("%.2fx to %.2fx", v.Low, v.High)
}

// speedupNote follows a speedup in the table of patterns, where a ratio of times is inverted.
func speedupNote(list []RatioInterval, server int, metric string) string {
	v := findInterval(list, server, metric)
	if v.High == 0 {
		return ""
	}
	if metric == "run" {
		v.Low, v.High = 1/v.High, 1/v.Low
	}
	return fmt.Sprintf(" (%s, %s)", v.Range(), v.Verdict)
}

// writeIntervals writes a row for each ratio.
func (r *Report) writeIntervals(w io.Writer) error {
	if len(r.Addrs) < 2 {
		return nil
	}
	if r.Rounds < 2 {
		_, err := fmt.Fprintf(w, "\nRatios are %s divided by the other server. One round gives no confidence interval.\n", r.Addrs[0])
		return err
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "\nworkload\t%s divided by\tmetric\tratio\t%d%% interval\tresult\n", r.Addrs[0], Confidence)
	for _, s := range r.Summary {
		for _, v := range s.Intervals {
			fmt.Fprintf(t, "%s\t%s\t%s\t%.2fx\t%s\t%s\n", s.Label(), r.Addrs[v.Server], v.Metric, v.Ratio, v.Range(), v.Verdict)
		}
	}
	return t.Flush()
}
