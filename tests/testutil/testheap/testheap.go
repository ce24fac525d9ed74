// Package testheap measures the Go heap for tests of memory use.
package testheap

import "runtime"

// Live returns the bytes of reachable objects. It collects twice, because the contents of a sync.Pool survive one collection. What
// earlier tests have left there would otherwise be freed between two measurements.
func Live() int64 {
	runtime.GC()
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
