package benchreport

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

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

func TestLayout(t *testing.T) {
	var l line
	l.add(1, 10, "")
	l.add(4, 100, "")
	p := (&chart{Lines: []line{l}}).layout().Lines[0].Points
	if p[0].X != 110 || p[0].Y != 220 || p[1].X != 440 || p[1].Y != 110 {
		t.Errorf("got %v", p)
	}
}
