package compat

//lint:file-ignore SA1019 the deprecated names are under test

// The forwarders whose implementation differs from that of their release.

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/engine/xxh3"
	"github.com/evald/evald/engine/zset"
	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/persistence"
)

func TestForwardedHash(t *testing.T) {
	if got := string(xxh3.AppendHex([]byte("x"), nil)); got != "x2d06800538d394c2" {
		t.Error(got)
	}
}

func TestForwardedSeek(t *testing.T) {
	z := zset.New()
	z.Set([]byte("a"), 1)
	z.Set([]byte("b"), 1)
	from, above, after := z.SeekScore(1, false), z.SeekScore(1, true), z.SeekLex([]byte("a"), true)
	if string(from.Member()) != "a" || above.Valid() || string(after.Member()) != "b" {
		t.Error(from, above, after)
	}
}

func TestForwardedLog(t *testing.T) {
	logged := make(chan string, 100)
	logf := func(format string, args ...any) { logged <- fmt.Sprintf(format, args...) }
	store, err := persistence.Open(persistence.Options{Dir: fixture("store-4").extract(t), Logf: logf})
	check(t, err)
	check(t, store.Close())
	if len(logged) == 0 || strings.Contains(<-logged, "\n") {
		t.Error("Logf did not get one line about the WAL replay")
	}
}

func TestForwardedBenchReport(t *testing.T) {
	bin := proctest.Build(t)
	out := run(t, ".", bin, "bench", "--addr", proctest.Start(t, bin)+","+proctest.Start(t, bin),
		"--script", "get", "--requests", "100", "--keyspace", "10", "--rounds", "1", "--json")
	var r bench.Report
	check(t, json.Unmarshal([]byte(out), &r))
	if s := r.Summary[0]; r.Speedup == nil || *r.Speedup != r.Speedups[0] || s.Ratio == nil || *s.Ratio != s.Ratios[0] {
		t.Error(out)
	}
}
