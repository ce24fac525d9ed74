package delay

import (
	"runtime"
	"testing"
	"time"
)

const (
	us = int64(time.Microsecond)
	ms = int64(time.Millisecond)
)

func at(now int64) func() int64 { return func() int64 { return now } }

// world is a tracker on a simulated clock, with one client and one function.
type world struct {
	Tracker
	client Client
	stats  Stats
}

func newWorld() *world { return &world{} }

// call runs a call that takes no time.
func (w *world) call(now int64, seq uint64) {
	w.Arrive(&w.client, false)
	w.Ran(&w.client, &w.stats, now, now, 0, 0)
	w.EndUnit(&w.client, seq)
}

func (w *world) expect(t *testing.T, want [Causes]Counter) {
	t.Helper()
	if w.stats.By != want {
		t.Errorf("waits = %v, want %v", w.stats.By, want)
	}
}

func TestInputThatArrivedDuringAStall(t *testing.T) {
	for _, cause := range []Cause{Loop, Script, Fsync, GC, Store} {
		for _, idle := range []int64{0, 500 * ms} {
			w := newWorld()
			w.Begin(100 * ms)
			if cause != Loop {
				w.Stall(cause, 100*ms, 200*ms)
			}
			w.End(200 * ms)
			w.Begin(200*ms + idle)
			w.call(200*ms+idle, 0)
			w.End(200*ms + idle)
			var want [Causes]Counter
			if idle == 0 {
				want[cause] = Counter{50 * ms, 50 * ms, 1}
			}
			w.expect(t, want)
		}
	}
}

func TestBusyLoopIsNotASlowDisk(t *testing.T) {
	w := newWorld()
	w.Begin(ms)
	w.call(ms, 1)
	w.call(ms+10*us, 1)
	if len(w.open) != 1 {
		t.Errorf("%d groups, want 1", len(w.open))
	}
	w.Submit(0, at(11*ms))
	w.Committed(13 * ms)
	w.Durable(1, Fsync, at(33*ms))
	w.End(33 * ms)
	w.expect(t, [Causes]Counter{Loop: {60 * ms, 30 * ms, 2}, Fsync: {4 * ms, 2 * ms, 2}})
}

func TestCallsOfOneTransaction(t *testing.T) {
	w := newWorld()
	w.Begin(10 * ms)
	w.Arrive(&w.client, false)
	var second Stats
	w.Ran(&w.client, &w.stats, 12*ms, 15*ms, ms, ms)
	w.Ran(&w.client, &second, 15*ms, 16*ms, ms, 0)
	w.EndUnit(&w.client, 0)
	w.End(20 * ms)
	w.expect(t, [Causes]Counter{Loop: {8 * ms, 8 * ms, 1}, GC: {ms, ms, 0}})
	if want := ([Causes]Counter{Loop: {9 * ms, 9 * ms, 1}}); second.By != want {
		t.Errorf("waits of the second call = %v, want %v", second.By, want)
	}
}

func TestResetDropsCallsInFlight(t *testing.T) {
	w := newWorld()
	w.Begin(ms)
	w.call(ms, 0)
	w.stats = w.stats.Cleared()
	w.End(5 * ms)
	w.expect(t, [Causes]Counter{})
}

func TestCollectorPause(t *testing.T) {
	w, start := &world{}, time.Now()
	var paused int64
	w.WatchCollector(RuntimeSampler(noClocks), func(n int64) { paused += n }, func(int64) {})
	w.Begin(ms)
	runtime.GC()
	now := 2*ms + int64(time.Since(start))
	w.call(now, 0)
	w.End(now)
	if by := w.stats.By; paused == 0 || by[GC].Total == 0 || by[GC].Total+by[Loop].Total != now-ms {
		t.Errorf("waits = %v, want %d ns shared between the loop and the collector", by, now-ms)
	}
}

func TestNoAllocation(t *testing.T) {
	w, now := &world{}, ms
	sample := RuntimeSampler(noClocks)
	w.WatchCollector(func(bool) Sample { return sample(true) }, func(int64) {}, func(int64) {})
	if n := testing.AllocsPerRun(100, func() {
		now += 10 * ms
		w.Begin(now)
		w.call(now+ms, 1)
		w.Submit(0, at(now+ms))
		w.Durable(1, Fsync, at(now+2*ms))
		w.End(now + 2*ms)
	}); n != 0 {
		t.Errorf("%v allocations per call, want 0", n)
	}
}

func TestBackpressureIsNotAnFsync(t *testing.T) {
	w := newWorld()
	w.Begin(5 * ms)
	w.call(5*ms, 1)
	w.Submit(0, at(5*ms))
	w.HeldBack(ms, 25*ms)
	w.Durable(1, Fsync, at(27*ms))
	w.End(27 * ms)
	w.expect(t, [Causes]Counter{Store: {20 * ms, 20 * ms, 1}, Fsync: {2 * ms, 2 * ms, 1}})
}
