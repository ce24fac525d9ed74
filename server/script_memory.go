package server

// Counting the Lua state of libraries again after it has changed. The loop runs it.

import (
	"log/slog"

	"github.com/evald/evald/scripting"
)

// A count takes one step per ms. The pause after it keeps a large state that changes all the time to about 1% of the loop.
const (
	stateCountPause     = 100 // ms
	stateCountStepPause = 10  // ms more for each step
)

// A stateCounter paces scripting.Runtime.CountState.
type stateCounter struct {
	scripts *scripting.Runtime
	log     *slog.Logger
	uptime  *int64

	next    int64  // uptime of the next step
	steps   int64  // of the count in progress
	largest string // the library that the log has named
}

func (c *stateCounter) phase() phase {
	return phase{in: ordinary, step: c.step, deadline: func() int64 { return max(dueIf(c.scripts.StateCountDue()), c.next) }}
}

func (c *stateCounter) step() {
	if *c.uptime < c.next || !c.scripts.StateCountDue() {
		return
	}
	c.steps++
	c.next = *c.uptime + 1
	if !c.scripts.CountState() {
		c.next, c.steps = *c.uptime+stateCountPause+c.steps*stateCountStepPause, 0
		c.report()
	}
}

func (c *stateCounter) report() {
	largest := c.scripts.LargestState()
	if largest != "" && largest != c.largest {
		c.log.Warn("The Lua state of libraries exceeds its limit, so the largest cannot add to theirs", "library", largest,
			"bytes", c.scripts.StateMemory())
	}
	c.largest = largest
}
