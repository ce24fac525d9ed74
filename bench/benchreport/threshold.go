// Package benchreport processes the report of a benchmark: it checks thresholds and renders an HTML page.
package benchreport

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/internal/jsonfile"
	"github.com/evald/evald/internal/textfile"
)

// Threshold limits one metric, absolutely or relative to a baseline.
type Threshold struct {
	Metric   string
	Limit    float64 // percent if Relative, otherwise requests/s or microseconds
	Relative bool
}

// Verdict is the outcome of one threshold for one workload.
type Verdict struct {
	Passed bool
	Text   string
}

func metrics(s bench.Stats) map[string]float64 {
	return map[string]float64{"throughput": s.PerSecond, "p50": s.P50, "p99": s.P99, "p99.9": s.P999, "max": s.Max,
		"cpu": s.CPU, "run": s.ServerTime}
}

// ParseThreshold parses "p99=20%", "p99=5ms" or "throughput=50000".
func ParseThreshold(s string) (t Threshold, err error) {
	metric, limit, _ := strings.Cut(strings.TrimSpace(s), "=")
	if _, ok := metrics(bench.Stats{})[metric]; !ok {
		return t, fmt.Errorf("%q: want METRIC=LIMIT with throughput, p50, p99, p99.9, max, cpu or run", s)
	}
	t.Metric = metric
	limit, t.Relative = strings.CutSuffix(limit, "%")
	if t.Relative || metric == "throughput" {
		t.Limit, err = strconv.ParseFloat(limit, 64)
	} else {
		var d time.Duration
		d, err = time.ParseDuration(limit)
		t.Limit = float64(d) / 1e3
	}
	if err != nil || !(t.Limit >= 0) || math.IsInf(t.Limit, 0) {
		return t, fmt.Errorf("%q: want a limit such as p99=20%%, p99=5ms or throughput=50000", s)
	}
	return t, nil
}

// ReadBaseline reads a JSON report.
func ReadBaseline(path string) (*bench.Report, error) {
	data, err := textfile.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var r bench.Report
	err = jsonfile.Decode(data, &r)
	empty := func(s bench.Summary) bool { return len(s.Servers) == 0 }
	if err == nil && (len(r.Summary) == 0 || slices.ContainsFunc(r.Summary, empty)) {
		err = errors.New("no results")
	}
	if err != nil {
		return nil, fmt.Errorf("%s is not a report from evald bench --save: %w", path, err)
	}
	for _, s := range r.Summary { // an older report has the median of the rounds' maxima here
		for _, round := range r.RoundsOf(s, 0) {
			s.Servers[0].Max = max(s.Servers[0].Max, round.Max)
		}
	}
	return &r, nil
}

// Comparable returns an error if the baseline was measured under another load than o, which has its defaults set.
func Comparable(baseline *bench.Report, o bench.Options) error {
	const format = "--clients %d --pipeline %d --keyspace %d --data-size %d"
	before := fmt.Sprintf(format, baseline.Clients, baseline.Pipeline, baseline.Keyspace, baseline.DataSize)
	if now := fmt.Sprintf(format, o.Clients, o.Pipeline, o.Keyspace, o.DataSize); now != before {
		return fmt.Errorf("the baseline used %s, but this run uses %s", before, now)
	}
	if baseline.Pace != o.Pace {
		return fmt.Errorf("the baseline used --pace %g, but this run uses --pace %g (0 means none)", baseline.Pace, o.Pace)
	}
	if now := o.Mix(); now != baseline.Mix && now != "" && baseline.Mix != "" { // otherwise Check compares the names
		return fmt.Errorf("the baseline used the mix %q, but this run uses %q: save a new one", baseline.Mix, now)
	}
	return nil
}

// Check applies the thresholds to the first server's summary. baseline may be nil if no threshold is relative.
// A value that is missing on either side is an error, never a pass.
func Check(r, baseline *bench.Report, thresholds []Threshold) (verdicts []Verdict, err error) {
	for _, s := range r.Summary {
		for _, t := range thresholds {
			v, err := t.check(r, s, baseline)
			if err != nil {
				return nil, err
			}
			verdicts = append(append(verdicts, v), t.checkCalls(r, s, baseline)...)
		}
	}
	return verdicts, nil
}

// checkCalls applies a limit of the run time to each call of a mix that has one. The mean of the mix would hide a rare script.
func (t Threshold) checkCalls(r *bench.Report, s bench.Summary, baseline *bench.Report) (verdicts []Verdict) {
	if t.Metric != "run" {
		return nil
	}
	var before bench.Report
	if baseline != nil {
		if i := slices.IndexFunc(baseline.Summary, func(b bench.Summary) bool { return b.Label() == s.Label() }); i >= 0 {
			before.Summary = baseline.Summary[i].Calls
		}
	}
	for _, call := range s.Calls {
		if v, err := t.check(r, call, &before); err == nil {
			verdicts = append(verdicts, v)
		}
	}
	return verdicts
}

func (t Threshold) check(r *bench.Report, s bench.Summary, baseline *bench.Report) (Verdict, error) {
	got, limit, note := metrics(s.Servers[0])[t.Metric], t.Limit, ""
	name := t.Metric
	// An older baseline has only medians of the rounds' percentiles, which are lower in the tail. So compare like with like.
	if t.Relative && r.MergedLatency && !baseline.MergedLatency && strings.HasPrefix(t.Metric, "p") {
		got, name = metrics(r.Medians(s, 0))[t.Metric], name+" (median of the rounds, as in this older baseline)"
	}
	if got <= 0 {
		return Verdict{}, fmt.Errorf("this run has no %s for %s", t.Metric, s.Label())
	}
	worse, show := 1.0, duration
	if t.Metric == "throughput" {
		worse, show = -1, func(v float64) string { return fmt.Sprintf("%.0f/s", v) }
	}
	if t.Relative {
		before := 0.0
		for _, b := range baseline.Summary {
			if b.Label() == s.Label() && len(b.Servers) > 0 {
				before = metrics(b.Servers[0])[t.Metric]
			}
		}
		if before <= 0 {
			return Verdict{}, fmt.Errorf("the baseline has no %s for %s", t.Metric, s.Label())
		}
		limit = before + worse*before*t.Limit/100
		note = fmt.Sprintf(" (baseline %s, %+.1f%%)", show(before), 100*(got/before-1))
	}
	text := fmt.Sprintf("%s: %s is %s, limit %s%s", s.Label(), name, show(got), show(limit), note)
	return Verdict{worse*(got-limit) <= 0, text}, nil
}

func (v Verdict) String() string {
	if v.Passed {
		return "PASS " + v.Text
	}
	return "FAIL " + v.Text
}

// duration formats microseconds.
func duration(us float64) string {
	switch {
	case us >= 1e6:
		return fmt.Sprintf("%.4g s", us/1e6)
	case us >= 1e3:
		return fmt.Sprintf("%.4g ms", us/1e3)
	}
	return fmt.Sprintf("%.4g µs", us)
}
