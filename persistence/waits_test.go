package persistence

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testwait"
)

func TestBackpressureIsReported(t *testing.T) {
	o := testOptions(t, vfs.NewMem())
	o.Policy, o.QueueBytes = No, 1<<10
	s, ks := mustOpen(t, o), enginetest.New(1)
	defer mustClose(t, s)
	var held, blocked atomic.Int64
	s.NotifyWaits(func(time.Duration) { held.Add(1) }, func(time.Duration) { blocked.Add(1) })
	for range 3 {
		waitDurable(s, setTurn(s, ks, 10))
	}
	if n := held.Load() + blocked.Load(); n != 0 {
		t.Errorf("%d waits without backpressure, want 0", n)
	}
	s.applier.applying.Lock() // no flush ends
	for s.Metrics().Stalls == 0 {
		seq := setTurn(s, ks, 100<<10)
		testwait.For(t, "a commit or a stall", func() bool { return s.Durable() == seq || s.Metrics().Stalls > 0 })
	}
	last := make(chan uint64)
	go func() {
		setTurn(s, ks, 100<<10)
		last <- setTurn(s, ks, 10)
	}()
	testwait.For(t, "a full queue", func() bool { return s.counters.waits.Load() > 0 })
	s.applier.applying.Unlock()
	waitDurable(s, <-last)
	if held.Load() == 0 || blocked.Load() == 0 {
		t.Errorf("%d holds and %d blocked batches were reported, want both", held.Load(), blocked.Load())
	}
}
