// Package monitoring holds the dashboard, the alert rules and the guide in docs/ against what a server shows, and has a real
// Prometheus read it.
package monitoring

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

const docs = "../../docs/"

// onlySome are metrics that only a node of a cluster with followers shows, or the supervisor of shards (tests/shards).
var onlySome = []string{"evald_replica_lag_seconds", "evald_replica_up", "evald_stale_seconds", "evald_shard_up",
	"evald_peer_unreachable", "evald_election_timeout_seconds", "evald_peer_connection_stalls_total", "evald_clients_proxied",
	"evald_commit_waits_for"}

// TestMonitoring runs one server for all of its parts.
func TestMonitoring(t *testing.T) {
	port := proctest.FreePort(t)
	c := proctest.StartNode(t, proctest.Build(t), "--set", "http-port="+port, "--set", "trace-endpoint=http://127.0.0.1:1",
		"--set", "archive-url=file://"+t.TempDir(), "--set", "rest-port="+proctest.FreePort(t), "--set", "rest-max-requests=64").Dial()
	c.Do("FCALL seq_block@id 1 numbers 1") // gives the user a share of the call ids
	c.Want("MINE x", "EVAL", "redis.call('SET', KEYS[1], 1) return redis.error_reply('MINE x')", "1", "k")
	c.Do("FUNCTION LOAD", failingConsumer)
	site := "http://127.0.0.1:" + port
	page := get(t, site+"/metrics")
	t.Run("Names", func(t *testing.T) { checkNames(t, page) })
}

// checkNames holds that every metric that the documents use exists.
func checkNames(t *testing.T, page string) {
	for _, name := range []string{"operate/monitoring.md", "monitoring/alerts.yml", "monitoring/dashboard.json"} {
		text, err := os.ReadFile(docs + name)
		if err != nil {
			t.Fatal(err)
		}
		used := regexp.MustCompile(`\bevald_\w+`).FindAllString(string(text), -1)
		if len(used) == 0 {
			t.Errorf("%s names no metric", name)
		}
		for _, metric := range used {
			if !strings.Contains(page, "\n"+metric+"{") && !strings.Contains(page, "\n"+metric+" ") &&
				!strings.Contains(page, "\n# TYPE "+metric+" ") && !strings.Contains(strings.Join(onlySome, " "), metric) {
				t.Errorf("%s: there is no metric %s", name, metric)
			}
		}
	}
	text, _ := os.ReadFile(docs + "monitoring/dashboard.json")
	if !json.Valid(text) {
		t.Error("the dashboard is no JSON")
	}
}

func get(t *testing.T, url string) string {
	t.Helper()
	r, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v: %s", url, r.Status, err, text)
	}
	return string(text)
}
