package gctuner

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"strings"
)

// Heap has the sizes of Go's heap in bytes.
type Heap struct {
	Allocated int64 // for objects that are in use, and garbage
	InUse     int64 // in pages that have objects
	Resident  int64 // in all pages that the system has given
	Stacks    int64
	Cycles    int64 // collections so far
}

// ReadHeap does not stop the process, as runtime.ReadMemStats would: on a busy machine that takes tens of milliseconds.
func ReadHeap() (h Heap) {
	m := goMetrics("/memory/classes/heap/objects:bytes", "/memory/classes/heap/unused:bytes", "/memory/classes/heap/free:bytes",
		"/memory/classes/heap/stacks:bytes", "/gc/cycles/total:gc-cycles")
	h.Allocated = int64(m[0].Value.Uint64())
	h.InUse = h.Allocated + int64(m[1].Value.Uint64())
	h.Resident = h.InUse + int64(m[2].Value.Uint64())
	h.Stacks, h.Cycles = int64(m[3].Value.Uint64()), int64(m[4].Value.Uint64())
	return h
}

// goMetrics reads what Go's runtime measures. metrics.Read brings the samples up to date.
func goMetrics(names ...string) []metrics.Sample {
	list := make([]metrics.Sample, len(names))
	for i, name := range names {
		list[i].Name = name
	}
	metrics.Read(list)
	return list
}

// HeapSize returns how many bytes the process has allocated.
func HeapSize() int64 {
	h := ReadHeap()
	return h.Allocated + h.Stacks
}

// Report returns the text of MEMORY MALLOC-STATS.
func Report() string {
	h := ReadHeap()
	st := goMetrics("/memory/classes/metadata/mspan/inuse:bytes", "/memory/classes/metadata/mcache/inuse:bytes",
		"/memory/classes/metadata/other:bytes", "/memory/classes/profiling/buckets:bytes", "/memory/classes/other:bytes",
		"/gc/heap/objects:objects", "/gc/heap/goal:bytes", "/gc/cycles/forced:gc-cycles",
		"/gc/heap/allocs-by-size:bytes", "/gc/heap/frees-by-size:bytes")
	n := func(i int) uint64 { return st[i].Value.Uint64() }
	var b strings.Builder
	fmt.Fprintf(&b, "heap: allocated %d, in use %d, from the system %d, objects %d\n", h.Allocated, h.InUse, h.Resident, n(5))
	fmt.Fprintf(&b, "other: stacks %d, spans %d, caches %d, collector %d, profiling %d, rest %d\n", h.Stacks, n(0), n(1), n(2), n(3), n(4))
	fmt.Fprintf(&b, "goroutines: %d\n", runtime.NumGoroutine())
	fmt.Fprintf(&b, "collector: cycles %d, forced %d, next at %d\n", h.Cycles, n(7), n(6))
	b.WriteString("up to    in use\n")
	allocs, frees := st[8].Value.Float64Histogram(), st[9].Value.Float64Histogram()
	for i, made := range allocs.Counts {
		if freed := frees.Counts[i]; made > freed {
			fmt.Fprintf(&b, "%-8.0f %d\n", allocs.Buckets[i+1]-1, made-freed)
		}
	}
	return b.String()
}
