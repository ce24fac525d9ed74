package monitoring

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// prometheus is the address of a Prometheus that evaluates the published rules.
type prometheus string

func readRules(t *testing.T) []byte {
	rules, err := os.ReadFile(docs + "monitoring/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

// startPrometheus returns when all ports have been scraped. It changes nothing in the rules but their durations.
func startPrometheus(t *testing.T, ports ...string) prometheus {
	rules := readRules(t)
	for long, short := range map[string]string{
		`for: \d+[smh]`: "for: 500ms", `\[\d+[mh]\]`: "[3s]", `offset \d+m`: "offset 3s", `24 \* 3600`: "12",
		`lag_seconds > 10`: "lag_seconds > 2", `uptime_seconds < 300`: "uptime_seconds < 3",
	} {
		rules = regexp.MustCompile(long).ReplaceAll(rules, []byte(short))
	}
	config := []byte("global: {scrape_interval: 500ms, evaluation_interval: 250ms}\nrule_files: [alerts.yml]\n" +
		"scrape_configs:\n- job_name: evald\n  static_configs:\n")
	for _, port := range ports {
		config = fmt.Appendf(config, "  - targets: ['127.0.0.1:%s']\n", port)
	}
	dir, p := t.TempDir(), prometheus("127.0.0.1:"+proctest.FreePort(t))
	for name, text := range map[string][]byte{"alerts.yml": rules, "prometheus.yml": config} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	cmd := proctest.Command("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--log.level=error",
		"--web.listen-address="+string(p))
	cmd.Dir, cmd.Stderr = dir, t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	proctest.Await(t, "the first scrapes", func() bool { return p.count("sum_over_time(up[1m]) > 3") == len(ports) })
	return p
}

// count returns the number of series that a query yields, or -1 if it fails.
func (p prometheus) count(query string) int {
	r, err := http.Get("http://" + string(p) + "/api/v1/query?query=" + url.QueryEscape(query))
	if err != nil {
		return -1
	}
	defer r.Body.Close()
	var reply struct{ Data struct{ Result []any } }
	if r.StatusCode != http.StatusOK || json.NewDecoder(r.Body).Decode(&reply) != nil {
		return -1
	}
	return len(reply.Data.Result)
}

// fires checks that an alert is inactive, calls cause, and then calls sustain until the alert fires. Either may be nil.
func (p prometheus) fires(t *testing.T, alert string, cause, sustain func()) {
	t.Helper()
	proctest.Await(t, alert+" to be inactive", func() bool { return p.count(`ALERTS{alertname="`+alert+`"}`) == 0 })
	if cause != nil {
		cause()
	}
	proctest.Await(t, alert+" to fire", func() bool {
		if sustain != nil {
			sustain()
		}
		return p.count(`ALERTS{alertname="`+alert+`",alertstate="firing"}`) > 0
	})
	t.Log(alert, "fired")
}
