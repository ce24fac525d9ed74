package delay

// The collector's stop-the-world pauses. Go sends no notice of them, so the tracker looks them up when a call was slow.

import (
	"runtime/debug"
	"time"
)

// A look-up takes a lock in the runtime and copies its history of pauses, so fast calls make none and slow calls share one.
const (
	gcSuspect  = int64(500 * time.Microsecond)
	gcInterval = int64(time.Millisecond)
)

// gcHistory is the result of the latest look-up.
type gcHistory struct {
	stats debug.GCStats
	read  int64
}

// readPauses adds the new pauses to the stalls, unless an fsync already explains the delay that began at from.
// Go reports the two pauses of a cycle as one, which ends with the second.
func (t *Tracker) readPauses(from, now int64) {
	h := &t.gc
	if now-h.read < gcInterval || now-from-t.stalls[Fsync].overlap(from, now) <= gcSuspect {
		return
	}
	known := h.stats.NumGC
	h.read = now
	debug.ReadGCStats(&h.stats)
	for i := min(int(h.stats.NumGC-known), len(h.stats.Pause)) - 1; i >= 0; i-- {
		end := now - max(0, int64(time.Since(h.stats.PauseEnd[i])))
		t.Stall(GC, end-int64(h.stats.Pause[i]), end)
	}
}
