package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
)

func TestBigKeys(t *testing.T) {
	s := startServer(t, nil)
	w := newWire(t, s.Dial())
	w.expect("BIGKEYS", "[]")
	for line, want := range map[string]string{
		"BIGKEYS COUNT":                         "-ERR syntax error",
		"BIGKEYS COUNT 0":                       "-ERR COUNT must be",
		"BIGKEYS COUNT 1001":                    "-ERR COUNT must be",
		"BIGKEYS NOSUCH 1":                      "-ERR syntax error",
		`EVAL "return redis.call('BIGKEYS')" 0`: "-ERR This Redis command is not allowed from script",
	} {
		if got := w.do(line); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
	w.do("DEBUG POPULATE 20000") // several turns
	w.do("SET text " + strings.Repeat("x", 3000))
	w.do("SELECT 3")
	w.do(`EVAL "for i = 1, 1000 do redis.call('HSET', KEYS[1], 'f' .. i, 'x') end" 1 map`)
	long := strings.Repeat("k", 2000)
	w.do("SET " + long + " x")
	got := w.do("BIGKEYS COUNT 3")
	for _, want := range []string{`"key" "map" "db" 3 "type" "hash" "bytes" `, `"length" 1000] ["key" "text" "db" 0`,
		`["key" "` + long[:maxBigName] + `... (976 more bytes)" "db" 3 "type" "string"`} {
		if !strings.Contains(got, want) {
			t.Errorf("%s, want %s", got, want)
		}
	}
	if got := w.do("BIGKEYS COUNT 100 TYPE Hash"); strings.Count(got, `"key"`) != 1 || !strings.Contains(got, `"map"`) {
		t.Error(got)
	}
}

// TestBigKeysBeside: while a client waits for the report, others are served, and the walk ends if it goes away.
func TestBigKeysBeside(t *testing.T) {
	testtier.Slow(t)
	s := startServer(t, nil)
	asking, other := newWire(t, s.Dial()), newWire(t, s.Dial())
	id := asking.do("CLIENT ID")
	asking.do("DEBUG POPULATE 300000")
	asking.send("BIGKEYS COUNT 1")
	other.awaitCommand(id, "bigkeys")
	served := 0
	for strings.HasPrefix(other.do("BIGKEYS TYPE none"), "-ERR another BIGKEYS") {
		served++
	}
	if asking.read(); served < 10 {
		t.Errorf("others were served %d times meanwhile", served)
	}
	asking.do("PING")
	asking.send("BIGKEYS")
	other.awaitCommand(id, "bigkeys")
	other.do(fmt.Sprint("CLIENT KILL ID ", id))
	if got := other.do("BIGKEYS COUNT 1"); !strings.HasPrefix(got, `[["key" "`) {
		t.Error(got)
	}
}
