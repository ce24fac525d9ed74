package server

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/gctuner"
	"github.com/evald/evald/server/internal/stats"
)

// housekeeping is the work that the loop does ten times a second. Server.declareChores lists it.
type housekeeping struct {
	config  *config.Table
	clock   *clock.Clock
	env     *command.Env
	gc      *gctuner.Tuner
	member  *member
	memory  *memoryUse
	preempt *preemption

	chores  []func() // of each round
	release func()   // gives back spare memory that nobody has needed since the last call

	next        int64 // uptime of the next round
	nextRelease int64 // uptime
	tuningDue   bool  // of the garbage collector
}

// due reports whether a round is due, and if so schedules the one after it.
func (h *housekeeping) due() bool {
	if h.clock.Uptime < h.next {
		return false
	}
	h.next = h.clock.Uptime + cronInterval
	return true
}

// run does a round if one is due.
func (h *housekeeping) run() {
	due := h.due()
	h.tuningDue = h.tuningDue || due
	h.tuneCollector()
	if !due {
		return
	}
	for _, chore := range h.chores {
		chore()
	}
	if h.clock.Uptime >= h.nextRelease {
		h.nextRelease = h.clock.Uptime + releaseInterval
		h.release()
	}
}

// tuneCollector takes the garbage collector's tick. A running script confines the collector, and a load has its own pace, so the tick
// waits for their end. It is not skipped, because slow scripts can follow each other without a pause.
func (h *housekeeping) tuneCollector() {
	if !h.tuningDue || h.preempt.depth > 0 || h.env.Loading {
		return
	}
	h.tuningDue, h.gc.Clustered = false, h.member.inCluster()
	h.gc.Tick(stats.TotalCommands(h.env.Table), h.config.MaxMemory)
	h.gc.Trim(h.memory.used())
}
