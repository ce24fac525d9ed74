package benchmarks

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/testwait"
)

const triggerLibrary = `#!lua name=m
  local function index(key, old, new)
    if old == new then return end
    if old then redis.call('SREM', 'state:' .. old, key) end
    redis.call('SADD', 'state:' .. new, key)
  end
  redis.register_trigger{name = 'index', prefix = 'order:', callback = function(e) index(e.key, e:old('state'), e:new('state')) end}
  redis.register_function('both', function(keys, args)
    local old = redis.call('HGET', keys[1], 'state')
    redis.call('HSET', keys[1], 'state', args[1])
    index(keys[1], old, args[1])
  end)
  local timer = redis.register_timer{name = 'timer', callback = function(e) redis.call('INCR', e.key) end}
  redis.register_function('body', function(keys) redis.call('INCR', keys[1]) end)
  redis.register_function('arm', function(keys) timer.after(keys[1], 0) end)
  for i = 1, 100 do redis.register_trigger{name = 't' .. i, prefix = 'table' .. i .. ':', callback = function() end} end`

// triggers compares by elapsed time and by CPU time. Peers, such as a build without triggers, run the first row.
func triggers(t *testing.T) {
	type workload func() (cpu, elapsed float64) // microseconds per call
	calls := (measure.Scaled(100_000) + 499) / 500 * 500
	start := func(t *testing.T, c measure.Config) *measure.Server {
		s := c.Start(t, "evald")
		s.Do("FUNCTION LOAD", triggerLibrary)
		s.Do("TRIGGER PAUSE timer")
		return s
	}
	// In a line, # becomes a number below keys, and $ a state that changes with each write of that key.
	commands := func(s *measure.Server, calls, keys int, line string) workload {
		load := newPipeline(1, 500, calls, func(i int) []string {
			return strings.Fields(strings.Replace(strings.Replace(line, "#", fmt.Sprintf("%07d", i%keys), 1), "$", "ab"[i/keys%2:][:1], 1))
		})
		return func() (float64, float64) { return load.run(s) }
	}
	table := measure.NewTable("comparison | persistence", []string{"first", "second"}, measure.Higher("calls/s").Paired(),
		measure.Lower("CPU us").Paired())
	compare := func(label string, c measure.Config, rounds int, both ...workload) {
		table.Row(measure.Alternate(measure.Rounds(rounds), both, func(w workload, _ int) []float64 {
			cpu, elapsed := w()
			return []float64{1e6 / elapsed, cpu}
		}), label, c)
	}
	scope(t, func(t *testing.T) {
		writes := func(s *measure.Server) workload { return commands(s, calls, 1000, "HSET other:# state $") }
		c := measure.Config{}
		for _, peer := range measure.Programs()[1:] {
			compare("no registrations, against "+peer, c, 21, writes(c.Start(t, "evald")), writes(c.Start(t, peer)))
		}
		compare("100 triggers on other prefixes, against none", c, 21, writes(start(t, c)), writes(c.Start(t, "evald")))
	})
	for _, c := range []measure.Config{{}, {Fsync: "always"}} {
		scope(t, func(t *testing.T) {
			s := start(t, c)
			compare("an index trigger, against one FCALL", c, 7,
				commands(s, calls, 1000, "HSET order:# state $"), commands(s, calls, 1000, "FCALL both 1 other:# $"))
			arm := commands(s, calls, calls, "FCALL arm 1 count:#")
			compare("due timers, against pipelined FCALLs", c, 7, func() (cpu, elapsed float64) {
				arm()
				began := time.Now()
				cpu = s.Cost(calls, func() {
					s.Do("TRIGGER RESUME timer")
					tick := time.Tick(testwait.Workload(2 * time.Millisecond)) // the resolution of the measurement
					for !strings.Contains(s.Try("TRIGGER LIST timer"), " jobs 0 ") {
						<-tick
					}
					s.Do("TRIGGER PAUSE timer")
				})
				return cpu, measure.Micros(time.Since(began)) / float64(calls)
			}, commands(s, calls, calls, "FCALL body 1 count:#"))
		})
	}
	s, n := start(t, measure.Config{}), 10*calls
	used, rss := s.Number("used_memory"), s.Number("used_memory_rss")
	commands(s, n, n, "FCALL arm 1 seat:{hall}:#")()
	measure.Header("timers with keys of 19 bytes | bytes each | bytes of RSS")
	measure.Row(n, (s.Number("used_memory")-used)/float64(n), (s.Number("used_memory_rss")-rss)/float64(n))
}
