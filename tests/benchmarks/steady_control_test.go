package benchmarks

// What else happens during an open loop: the host's pauses, and AOF rewrites.

import (
	"fmt"
	"math"
	"os"
	"testing"
	"time"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/tests/testutil/measure"
)

const (
	slowCall       = 10 * time.Millisecond
	controlColumns = "rewrites | host pause ms | slow seconds | unexplained"
)

// A controlledRun has the values of controlColumns. Those that are unknown or do not apply are NaN.
type controlledRun struct {
	bench.Result
	rewrites, pauseMillis, slowSeconds, unexplained float64
}

func runControlled(s *measure.Server, o bench.Options) controlledRun {
	calls := slowCalls{worst: make([]time.Duration, o.Duration.Milliseconds()+1)}
	o.Observe = calls.observe
	before := s.Section("persistence")
	stop := measure.WatchHost(2*o.Duration + time.Minute) // a backlog may drain for as long as the run
	r := controlledRun{Result: runLoop(s, o), rewrites: math.NaN()}
	pauses, err := stop()
	r.pauseMillis, r.slowSeconds, r.unexplained = measure.Millis(pauses.Longest()), calls.seconds(nil), calls.seconds(pauses)
	if err != nil {
		fmt.Fprintln(os.Stderr, "cannot record the host's pauses:", err)
		r.pauseMillis, r.unexplained = math.NaN(), math.NaN()
	}
	if !s.Evald {
		r.rewrites = s.Number("aof_rewrites") - before.Float("aof_rewrites") + before.Float("aof_rewrite_in_progress")
	}
	return r
}

// slowCalls has the highest latency of the calls that were due in each millisecond.
type slowCalls struct {
	start time.Time
	worst []time.Duration
}

func (c *slowCalls) observe(start time.Time, due, latency time.Duration) {
	if latency > slowCall {
		i := min(int(due.Milliseconds()), len(c.worst)-1) // the last random arrivals can be due after the end
		c.start, c.worst[i] = start, max(c.worst[i], latency)
	}
}

// seconds counts those with a call that is slow even without the pauses.
func (c *slowCalls) seconds(pauses measure.Pauses) float64 {
	slow := map[int]bool{}
	for i, latency := range c.worst {
		if latency > 0 && !slow[i/1000] && latency-pauses.Explain(c.start.Add(time.Duration(i)*time.Millisecond), latency) > slowCall {
			slow[i/1000] = true
		}
	}
	return float64(len(slow))
}

func TestSlowSeconds(t *testing.T) {
	at, calls := time.UnixMilli, slowCalls{worst: make([]time.Duration, 4000)}
	for _, c := range [][2]time.Duration{{5, 10}, {1100, 11}, {1200, 50}, {2000, 25}, {3000, 90}, {3000, 12}} {
		calls.observe(at(0), c[0]*time.Millisecond, c[1]*time.Millisecond)
	}
	pauses := measure.Pauses{{Start: at(2000), End: at(2020)}, {Start: at(3000), End: at(3020)}}
	if slow, unexplained := calls.seconds(nil), calls.seconds(pauses); slow != 3 || unexplained != 2 {
		t.Errorf("%v slow seconds, of which %v are unexplained; want 3 and 2", slow, unexplained)
	}
}
