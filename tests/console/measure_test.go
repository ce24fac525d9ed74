package console

import (
	"encoding/json"
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
)

var keys = flag.Int("keys", 100_000, "keys of TestManyKeys")

// TestManyKeys looks at a server with many keys, and tells how long its commands held the loop.
func TestManyKeys(t *testing.T) {
	t.Parallel()
	browser, s := newBrowser(t), newSite(t, proctest.Build(t), "--in-memory", "--set", "enable-debug-command=yes")
	s.do(t, fmt.Sprintf("DEBUG POPULATE %d user 32", *keys), "SET needle:1 found", "CONFIG SET slowlog-log-slower-than 1000", "SLOWLOG RESET")
	client := proctest.DialClient(t, s.Addr)
	for i := range 500 {
		if _, err := client.Do("EVAL", fmt.Sprintf("-- script %d\nreturn %d", i, i), "0"); err != nil {
			t.Fatal(err)
		}
	}
	p := newTab(t, browser)
	p.open(s.url)
	p.sees("No problems detected")
	p.press("gf")
	p.sees("script 17")
	p.press("gk")
	p.sees("user:…", "≈")
	p.click("Search keys")
	p.press("needle:1")
	p.click("needle:1")
	p.sees("found")
	p.press("gu")
	p.sees("keys were scanned")
	slow, err := client.Do("SLOWLOG", "GET", "1000")
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d commands took a millisecond or longer", len(slow.Array()))
	// A machine with other work makes single commands long, but hardly their mean.
	stats, err := client.Do("INFO", "commandstats")
	if err != nil {
		t.Fatal(err)
	}
	_, scans, _ := strings.Cut(stats.String(), "cmdstat_scan:")
	scans, _, _ = strings.Cut(scans, ",rejected")
	t.Logf("all SCANs: %s", scans)
	for _, e := range slow.Array()[:min(5, len(slow.Array()))] {
		t.Logf("%d us: %v", e.Array()[2].Integer(), e.Array()[3])
	}
}

// TestCost compares a server whose first page is open with one that has no console. The ratios of CPU time count.
func TestCost(t *testing.T) {
	measure.Only(t, "console")
	browser, bin := newBrowser(t), proctest.Build(t)
	watched, alone := newSite(t, bin, "--in-memory"), newSite(t, bin, "--in-memory", "--set", "console=no")
	p := newTab(t, browser)
	p.open(watched.url)
	p.sees("No problems detected", "From ")
	p.awaits("!document.querySelector('#hot button').disabled") // it watches keys for some seconds
	out := measure.Run(t, bin, "bench", "--json", "--addr", watched.Addr+","+alone.Addr, "--script", "get,set,lock_release",
		"--rounds", fmt.Sprint(measure.Rounds(9)), "--requests", fmt.Sprint(measure.Scaled(30_000)), "--warmup")
	var report bench.Report
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		t.Fatal(err)
	}
	table := measure.NewTable("workload", []string{"an open page", "no console"}, measure.Lower("CPU us"), measure.Higher("req/s"))
	for _, s := range report.Summary {
		a, b := s.Servers[0], s.Servers[1]
		table.Row([]measure.Result{{{a.CPU}, {a.PerSecond}}, {{b.CPU}, {b.PerSecond}}}, s.Workload)
	}
}
