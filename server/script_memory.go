package server

// Counting the Lua state of libraries again after it has changed. The loop runs it.

import "github.com/evald/evald/scripting"

// A count takes one step per ms. The pause after it keeps a large state that changes all the time to about 1% of the loop.
const (
	stateCountPause     = 100 // ms
	stateCountStepPause = 10  // ms more for each step
)

// A stateCounter paces scripting.Runtime.CountState.
type stateCounter struct {
	scripts *scripting.Runtime
	uptime  *int64

	next  int64 // uptime of the next step
	steps int64 // of the count in progress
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
	}
}
