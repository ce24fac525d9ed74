package delay

import (
	"runtime"
	"runtime/debug"
	"testing"
)

// markWorld is a world with a simulated collector. An iteration with input has begun at 10 ms.
type markWorld struct {
	world
	now     Sample
	starved int64
}

func newMarkWorld(marking bool) *markWorld {
	w := &markWorld{now: Sample{Marking: marking, Thread: 1}}
	w.WatchCollector(func(bool) Sample { return w.now }, nil, func(nanos int64) { w.starved += nanos })
	w.Begin(10 * ms)
	w.Arrive(new(Client), false)
	return w
}

func TestSlowIterationAndMarkPhase(t *testing.T) {
	for name, c := range map[string]struct {
		marking bool
		during  func(*markWorld)
		want    int64
	}{
		"starved":         {true, func(*markWorld) {}, 8 * ms},
		"no collection":   {false, func(*markWorld) {}, 0},
		"own work":        {true, func(w *markWorld) { w.now.ThreadCPU = 8 * ms }, 0},
		"stopped process": {true, func(w *markWorld) { w.now.ProcessCPU = 0 }, 0},
		"sleep":           {true, func(w *markWorld) { w.SlowCommand() }, 0},
		"another thread":  {true, func(w *markWorld) { w.now.Thread++ }, 0},
		"slow write":      {true, func(w *markWorld) { w.Stall(Store, 10*ms, 16*ms) }, 2 * ms},
		"slow sync":       {true, func(w *markWorld) { w.Stall(Fsync, 10*ms, 18*ms) }, 0},
	} {
		w := newMarkWorld(c.marking)
		w.call(10*ms, 0)
		w.now.ProcessCPU = 16 * ms
		c.during(w)
		w.End(18 * ms)
		if got := w.stats.By[GC].Total; got != c.want || w.starved != c.want {
			t.Errorf("%s: the call waited %d ns for the collector and the loop %d, want %d", name, got, w.starved, c.want)
		}
	}
}

func TestLatePollAndMarkPhase(t *testing.T) {
	for name, c := range map[string]struct {
		marking        bool
		end, cpu, want int64
		timeout        int
	}{
		"starved":         {true, 10 * ms, 18 * ms, 8 * ms, 1},
		"no collection":   {false, 10 * ms, 18 * ms, 0, 100},
		"stopped process": {true, 10 * ms, 0, 0, 1},
		"idle server":     {true, 500 * ms, 18 * ms, 0, 100},
	} {
		w := newMarkWorld(c.marking)
		w.End(c.end)
		timeout := w.Poll(100)
		w.now.ProcessCPU = c.cpu
		w.Begin(c.end + 9*ms)
		w.call(c.end+9*ms, 0)
		w.End(c.end + 9*ms)
		if got := w.stats.By[GC].Total; timeout != c.timeout || got != c.want/2 || w.starved != c.want {
			t.Errorf("%s: timeout %d, wait %d, stall %d; want %d, %d, %d", name, timeout, got, w.starved, c.timeout, c.want/2, c.want)
		}
	}
}

func TestSamplerSeesMarkPhase(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	type node struct{ next *node }
	var list *node
	for range 1 << 20 {
		list = &node{list}
	}
	sample, seen := RuntimeSampler(noClocks), false
	for i := 0; i < 5 || !seen && i < 500; i++ {
		before, done := sample(false), make(chan bool, 1)
		go func() { runtime.GC(); done <- true }()
		for ; len(done) == 0; runtime.Gosched() {
			seen = seen || sample(false).Marking
		}
		if after := sample(false); after.Marking || after.Cycle == before.Cycle {
			t.Fatalf("%+v before a collection and %+v after, want another cycle and no marking", before, after)
		}
	}
	if !seen {
		t.Error("no mark phase was seen")
	}
	runtime.KeepAlive(list)
}

func noClocks() (int, int64, int64) { return 0, 0, 0 }

// A script that assists a collection often ends with it, and the tracker samples that before LATENCY asks.
func TestCollectingAfterTheEnd(t *testing.T) {
	w := newMarkWorld(false)
	w.Stall(GC, 11*ms, 12*ms)
	if during, after := w.Collecting(10*ms), w.Collecting(13*ms); !during || after {
		t.Errorf("Collecting = %v across a pause and %v after it, want true and false", during, after)
	}
}
