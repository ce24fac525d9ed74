package gctuner

import (
	"runtime/debug"
	"slices"
	"testing"
)

func TestTrimmer(t *testing.T) {
	const mb = 1 << 20
	var tr trimmer
	attempts := func(ticks int, mapped, used, garbage int64) (at []int) {
		for tick := 1; tick <= ticks; tick++ {
			if tr.due(mapped*mb, used*mb, garbage*mb) {
				at = append(at, tick)
			}
		}
		return at
	}
	if at := attempts(3000, 1500, 1200, 100); at != nil {
		t.Errorf("a process of the usual size is trimmed at %v", at)
	}
	if at, want := attempts(4000, 2000, 1200, 0), []int{50, 150, 350, 750, 1550, 2750, 3950}; !slices.Equal(at, want) {
		t.Errorf("a process that needs its memory is trimmed at %v, want %v", at, want)
	}
	if at := attempts(firstTrim, 2000, 10, 0); len(at) != 1 {
		t.Errorf("after a deletion it is trimmed at %v", at)
	}
}

var garbage []byte

// A collection that starts while pages are returned would stop the process until they all are.
func TestNoCollectionWhileFreeing(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	g := New(false)
	defer g.Close()
	g.off = false
	var calls uint64
	// collections allocates that many MB, with a tick after each, and counts the collections meanwhile.
	collections := func(mb int64) int64 {
		var before, after debug.GCStats
		debug.ReadGCStats(&before)
		for range mb {
			garbage = make([]byte, 1<<20)
			calls++
			g.Tick(calls, 0)
		}
		debug.ReadGCStats(&after)
		return after.NumGC - before.NumGC
	}
	const deleted = 512 // MB
	garbage = make([]byte, deleted<<20)
	garbage = nil
	started, end := make(chan struct{}), make(chan struct{})
	g.free(func() {
		debug.FreeOSMemory()
		close(started)
		<-end
	})
	<-started
	if n := collections(deleted / 2); n != 0 {
		t.Errorf("%d collections while pages are returned, want none", n)
	}
	if n := collections(2 * deleted); n == 0 {
		t.Error("no collection, although the process outgrows its size")
	}
	freed := g.freed
	close(end)
	<-freed
	if percent, limit := debug.SetGCPercent(100), debug.SetMemoryLimit(-1); percent != g.percent || limit != g.given {
		t.Errorf("before the next tick, GOGC is %d and the limit %d, want %d and %d", percent, limit, g.percent, g.given)
	}
}
