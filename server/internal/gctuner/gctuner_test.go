package gctuner

import (
	"runtime"
	"runtime/debug"
	"testing"
)

// TestMemoryLimitFollowsMaxMemory: Go gets a limit a little above what the data may take, never below what lives, and none
// without maxmemory.
func TestMemoryLimitFollowsMaxMemory(t *testing.T) {
	g := New(false)
	defer g.Close()
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	limit := func(maxMemory int) int {
		g.off = false
		g.Tick(1, maxMemory)
		return int(debug.SetMemoryLimit(-1))
	}
	if n := limit(1 << 30); n < 1<<30 || n > 1<<30*12/10 {
		t.Errorf("%d bytes with 1 GB", n)
	}
	runtime.GC() // other tests leave garbage
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	if n := limit(1); n < int(m.HeapAlloc) {
		t.Errorf("%d bytes with %d in use", n, m.HeapAlloc)
	}
	if n := limit(0); n != int(g.given) {
		t.Errorf("%d bytes without maxmemory", n)
	}
}
