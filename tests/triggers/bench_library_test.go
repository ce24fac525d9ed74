package triggers

import (
	"strings"
	"testing"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/internal/version"
)

func TestBenchLeavesNoJobs(t *testing.T) {
	l := newLab(t, true)
	l.play(`load app
  local t = redis.register_timer{name = 'own', callback = function() end}
  redis.register_function('set_own', function(keys) return t.after(keys[1], 7200000) end)
FCALL set_own 1 k => ...`)
	r, err := bench.Run(t.Context(), bench.Options{Addrs: []string{l.server.Addr()}, Requests: 500, Clients: 2,
		Calls: []bench.Call{{Args: []string{"FCALL", "hold", "1", "k%{seq}"}}}, Libraries: []bench.Library{{Name: "b", Source: `#!lua name=b
local later = redis.register_timer{name = 'later', callback = function() end}
local fails = redis.register_timer{name = 'fails', retries = 0, callback = function() error('no') end}
redis.register_cron{name = 'tick', every = 1000, callback = function() end}
redis.register_function('hold', function(keys) fails.after(keys[1], 0) return later.after(keys[1], 1000) end)`}}})
	must(t, err)
	if want := (bench.Server{Product: "evald", Version: version.Number, Fsync: "no"}); r.Servers[0] != want || r.Started.IsZero() {
		t.Errorf("the report has %+v at %v", r.Servers, r.Started)
	}
	l.play(`advance 1h
TRIGGER LIST later => -ERR no such ...
TRIGGER LIST fails => -ERR no such ...
TRIGGER LIST tick => -ERR no such ...
TRIGGER JOBS own 0 => [0 [[key k ...]]]`)
}

func TestBenchWarnsOfFailedCallbacks(t *testing.T) {
	for body, fails := range map[string]bool{"error('no stock')": true, "": false} {
		l := newLab(t, false)
		r, err := bench.Run(t.Context(), bench.Options{Addrs: []string{l.server.Addr()}, Requests: 100, Clients: 1, Rounds: 2,
			Calls: []bench.Call{{Args: []string{"FCALL", "hold", "1", "k%{seq}"}}}, Libraries: []bench.Library{{Name: "b", Source: `#!lua name=b
local later = redis.register_timer{name = 'later', retries = 0, callback = function() ` + body + ` end}
redis.register_function('hold', function(keys) return later.after(keys[1], 0) end)`}}})
		must(t, err)
		warnings := strings.Join(r.Warnings, "\n")
		if strings.Contains(warnings, "callbacks failed") != fails || strings.Contains(warnings, "no stock") != fails {
			t.Errorf("%q: warnings: %s", body, warnings)
		}
		if n := r.Results[1].CallbackErrors; n > 150 {
			t.Errorf("the second round has %d failures, which include those of the first", n)
		}
	}
}
