package server

import (
	"regexp"
	"strings"
	"testing"
)

// TestHotkeys goes through a session. The reply has the form that go-redis reads.
func TestHotkeys(t *testing.T) {
	s := startServer(t, nil)
	w := newWire(t, s.Dial())
	w.expect("HOTKEYS GET", "(nil array)")
	for line, want := range map[string]string{
		"HOTKEYS START":                           "-ERR METRICS parameter is required",
		"HOTKEYS START METRICS 2 CPU":             "-ERR METRICS wants",
		"HOTKEYS START METRICS 2 CPU CPU":         "-ERR METRICS wants",
		"HOTKEYS START METRICS 3 CPU NET":         "-ERR METRICS count",
		"HOTKEYS START METRICS 1 CPU COUNT 0":     "-ERR COUNT",
		"HOTKEYS START METRICS 1 CPU COUNT":       "-ERR syntax error",
		"HOTKEYS START METRICS 1 CPU SLOTS 1 5":   "-ERR SLOTS parameter cannot be used in non-cluster mode",
		"HOTKEYS START METRICS 1 CPU DURATION -1": "-ERR DURATION",
		"HOTKEYS START METRICS 1 CPU NOSUCH 1":    "-ERR syntax error",
		"HOTKEYS STOP":                            "-ERR no hotkeys tracking",
	} {
		if got := w.do(line); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
	w.expect("HOTKEYS START METRICS 2 CPU NET COUNT 2", "OK")
	if got := w.do("HOTKEYS START METRICS 1 CPU"); !strings.HasPrefix(got, "-ERR hotkeys tracking session already") {
		t.Error(got)
	}
	w.expect("SET big "+strings.Repeat("x", 5000), "OK")
	for range 10 {
		w.do("GET big")
		w.do("SET small 1")
	}
	w.do("MULTI")
	w.do("GET big")
	w.do("EXEC")
	w.do(`EVAL "for i = 1, 300000 do redis.sha1hex('') end return redis.call('GET', 'inner')" 1 slow`)
	got := w.do("HOTKEYS GET")
	for _, want := range []string{`^\[\["tracking-active" 1 "sample-ratio" 1 "selected-slots" \[\] "all-commands-all-slots-us" [1-9]`,
		`"by-cpu-time-us" \["slow" \d+ "(big|small)" \d+\]`, `"by-net-bytes" \["big" 60\d{3} "small" \d+\]`} {
		if !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s\ndoes not match %s", got, want)
		}
	}
	if got := w.do("HOTKEYS RESET"); !strings.HasPrefix(got, "-ERR") {
		t.Error(got)
	}
	w.expect("HOTKEYS STOP", "OK")
	w.do("GET later")
	if got := w.do("HOTKEYS GET"); !strings.Contains(got, `"tracking-active" 0`) || strings.Contains(got, "later") {
		t.Error(got)
	}
	w.expect("HOTKEYS RESET", "OK")
	w.expect("HOTKEYS GET", "(nil array)")
	w.expect("HOTKEYS START METRICS 1 NET DURATION 10", "OK")
	s.Do(func() { s.clock.Set(s.clock.Nanos + 11e9) })
	if got := w.do("HOTKEYS GET"); !strings.Contains(got, `"tracking-active" 0`) || !strings.Contains(got, `"collection-duration-ms" 10000`) {
		t.Error(got)
	}
}
