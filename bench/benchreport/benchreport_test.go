package benchreport

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/bench"
)

func TestThresholds(t *testing.T) {
	path := filepath.Join(t.TempDir(), "baseline.json")
	os.WriteFile(path, []byte("\ufeff"+`{"summary":[{"workload":"w","servers":[{"per_second":100,"p99_us":1000}]}]}`), 0o600)
	baseline, err := ReadBaseline(path)
	if err != nil {
		t.Fatal(err)
	}
	r := &bench.Report{Summary: []bench.Summary{{Workload: "w", Servers: []bench.Stats{{PerSecond: 80, P50: 1, P99: 1500}}}}}
	for spec, want := range map[string]string{
		"throughput=20%": "PASS", "throughput=19%": "FAIL", "throughput=80": "PASS", "throughput=81": "FAIL",
		"p99=50%": "PASS", "p99=49%": "FAIL", "p99=1.5ms": "PASS", "p99=1499us": "FAIL",
		"p50=1%": "baseline has no p50", "cpu=1s": "run has no cpu",
		"p99=5": "want a limit", "p99=NaN%": "want a limit", "p98=1%": "want METRIC",
	} {
		var v []Verdict
		threshold, err := ParseThreshold(spec)
		if err == nil {
			v, err = Check(r, baseline, []Threshold{threshold})
		}
		if err != nil && !strings.Contains(err.Error(), want) || err == nil && !strings.HasPrefix(v[0].String(), want) {
			t.Errorf("%s: got %v, %v; want %s", spec, v, err, want)
		}
	}
}

func TestBaselineNeedsTheSamePace(t *testing.T) {
	for pace, ok := range map[float64]bool{0: false, 1: false, 2: true} {
		if err := Comparable(&bench.Report{Pace: 2}, bench.Options{Pace: pace}); (err == nil) != ok {
			t.Errorf("pace %v against 2: got %v", pace, err)
		}
	}
}

func TestLayout(t *testing.T) {
	var l line
	l.add(1, 10, "")
	l.add(4, 100, "")
	p := (&chart{Lines: []line{l}}).layout().Lines[0].Points
	if p[0].X != 110 || p[0].Y != 220 || p[1].X != 440 || p[1].Y != 110 {
		t.Errorf("got %v", p)
	}
}

// The fixture is from evald 0.7.0. The run repeats its rounds, but its summary covers all requests.
func TestOlderBaseline(t *testing.T) {
	const path = "testdata/baseline-0.7.0.json"
	baseline, err := ReadBaseline(path)
	if err != nil {
		t.Fatal(err)
	}
	r, _ := ReadBaseline(path)
	r.MergedLatency = true
	all := &r.Summary[0].Servers[0]
	for _, round := range r.Results {
		all.P99, all.Max = max(all.P99, round.P99), max(all.Max, round.Max)
	}
	want := func(passed bool, threshold Threshold) {
		t.Helper()
		if v, err := Check(r, baseline, []Threshold{threshold}); err != nil || v[0].Passed != passed {
			t.Errorf("%+v: got %v, %v; want passed = %v", threshold, v, err, passed)
		}
	}
	want(true, Threshold{"p99", 0, true})
	want(true, Threshold{"max", 0, true})
	want(false, Threshold{"p99", all.P99 - 0.001, false})
	all.Max *= 2 // a stall in one round
	want(false, Threshold{"max", 50, true})
	baseline.MergedLatency = true
	want(false, Threshold{"p99", 0, true})
	baseline.MergedLatency = false
	for i := range r.Results {
		r.Results[i].P99 *= 2
	}
	want(false, Threshold{"p99", 50, true})
}

func TestPage(t *testing.T) {
	r := &bench.Report{Addrs: []string{"a:1"}, Rounds: 3, Rates: []int{1000}, Started: time.Date(2026, 3, 4, 5, 6, 0, 0, time.UTC),
		Servers:   []bench.Server{{Product: "Valkey", Version: "9.1.0", Fsync: "everysec"}},
		Templates: []bench.Request{{Workload: "w", Template: "GET <user>:%{zipf}"}}}
	for _, name := range []string{"w", "x"} {
		for i, s := range []bench.Stats{{PerSecond: 800, P99: 100, Max: 9000}, {PerSecond: 200, P99: 200, Max: 300},
			{PerSecond: 900, P99: 300, Max: 700}} {
			s.Busy = 0.03
			r.Results = append(r.Results, bench.Result{Workload: name, Rate: 1000, Round: i + 1, Requests: 1, Seconds: 1, Stats: s,
				GeneratorBound: true, Lag: 400, Detail: &bench.Detail{Percentiles: []bench.Percentile{{Percent: 99, Latency: s.P99}},
					Timeline: []bench.Interval{{Latency: bench.Latency{P99: s.P99, Max: 1.05 * s.Max}}}}})
		}
		r.Summary = append(r.Summary, bench.Summary{Workload: name, Rate: 1000, Servers: []bench.Stats{{PerSecond: 800, P99: 250, Max: 9000}},
			Percentiles: [][]bench.Percentile{{{Percent: 99, Latency: 250}}}})
	}
	var b strings.Builder
	if err := WriteHTML(&b, r, nil); err != nil {
		t.Fatal(err)
	}
	rest := b.String()
	for _, want := range []string{"4 March 2026, 05:06", "Valkey 9.1.0, appendfsync everysec", ">800<", `"Max">9 ms<`,
		"<h2 id=\"warnings\">", "woke up late", "w @ 1000/s on Valkey", "x @ 1000/s on Valkey", "target rate not reached", "800 requests/s",
		"GET &lt;user&gt;:%{zipf}", "max at 0 s of round 1: 9 ms", "p99: 250 µs", "max: 9 ms", "Round 3"} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing or out of order in:\n%s", want, b.String())
		}
	}
	if page := b.String(); strings.Count(page, "woke up late") != 1 || strings.Contains(page, "bottleneck") ||
		strings.Contains(page, "against throughput") {
		t.Errorf("want one group of warnings, no idle bottleneck and no chart of one point:\n%s", page)
	}
}

func TestPageOfTwoServers(t *testing.T) {
	second := 1
	r := &bench.Report{Addrs: []string{"a:1", "b:1"}, Rounds: 5,
		Servers: []bench.Server{{Product: "evald", Version: "1"}, {Product: "Redis", Version: "8"}},
		Summary: []bench.Summary{{Workload: "w", Servers: make([]bench.Stats, 2), Percentiles: make([][]bench.Percentile, 2),
			Intervals: []bench.RatioInterval{{Server: 1, Metric: "p99", Ratio: 2, Low: 1.5, High: 3, Better: &second},
				{Server: 1, Metric: "max", Ratio: 1, Low: 0.5, High: 2, Verdict: "no clear difference"}}}}}
	wantPage(t, r, "w: evald 1 divided by Redis 8", "2.00x", "1.50x to 3.00x<br>Redis 8 is better", "0.50x to 2.00x<br>no clear difference")
}

func wantPage(t *testing.T, r *bench.Report, parts ...string) {
	t.Helper()
	var b strings.Builder
	if err := WriteHTML(&b, r, nil); err != nil {
		t.Fatal(err)
	}
	for _, want := range parts {
		if !strings.Contains(b.String(), want) {
			t.Errorf("%q is missing in:\n%s", want, &b)
		}
	}
}
