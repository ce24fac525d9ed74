package gctuner

// Returning memory while the server is in use. Deleted data becomes garbage without any allocation, so under a light load nothing starts a
// collection for minutes, and Go then returns the pages slowly.

import (
	"runtime"
	"runtime/debug"
)

const (
	leastExcess = 32 << 20
	firstTrim   = 50   // ticks for which the process must have been too large
	lastTrim    = 1200 // ticks between two attempts, if it needs that memory after all
)

// trimmer decides when to force a collection.
type trimmer struct {
	waited, delay int   // ticks
	used          int64 // at the last attempt
}

// due is called at each tick with the bytes of the process, of the data, and of the garbage that the present load needs room for.
func (t *trimmer) due(mapped, used, garbage int64) bool {
	if mapped-used-garbage < max(leastExcess, used/4) {
		*t = trimmer{}
		return false
	}
	if t.delay == 0 || used < t.used-t.used/8 { // an attempt that found nothing says nothing about a new deletion
		t.delay, t.used = firstTrim, used
	}
	if t.waited++; t.waited < t.delay {
		return false
	}
	t.waited, t.delay, t.used = 0, min(2*t.delay, lastTrim), used
	return true
}

// Trim must be called after each Tick, with the bytes of the data. If the process has far more, it returns what it can to the system.
func (g *Tuner) Trim(used int64) {
	if !g.off && g.confined == 0 && !g.freeing() && g.trimmer.due(g.mapped(), used, g.demand) {
		g.free(debug.FreeOSMemory) // one collection, because clients are being served
	}
}

// free runs work, which returns pages to the system, in the background. Go cannot preempt that, and gigabytes take a second. The start of
// a collection would stop the world for as long, and with it Raft's heartbeats. So none starts unless the process outgrows its size.
func (g *Tuner) free(work func()) {
	if g.off {
		go work()
		return
	}
	if g.freeing() {
		return
	}
	freed, percent, limit := make(chan struct{}), g.percent, debug.SetMemoryLimit(-1)
	size := min(limit, g.mapped()+g.headroom)
	debug.SetMemoryLimit(size)
	g.freed = freed
	go func() {
		defer close(freed)
		debug.SetGCPercent(-1) // this waits for a collection that has begun
		work()
		// A long command can delay the next Tick, so the settings are restored here. Confine may have set another limit.
		debug.SetGCPercent(percent)
		if debug.SetMemoryLimit(-1) == size {
			debug.SetMemoryLimit(limit)
		}
	}()
}

// freeing reports whether the work of free still runs.
func (g *Tuner) freeing() bool {
	select {
	case <-g.freed:
		g.freed = nil
	default:
	}
	return g.freed != nil
}

func freeMemory() {
	runtime.GC() // a sync.Pool keeps its contents through one collection
	debug.FreeOSMemory()
}
