package search

// Which time counts for a query's TIMEOUT, and for the run-time limit of the script or callback that has called it.

import (
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/cputime"
)

// maxStretch is the longest time between two yield points, some 50 us of work apart, that is taken for work.
const maxStretch = int64(500 * time.Microsecond)

// workTime measures a query. It needs no system call until a long stretch, which may be a pause of the process.
type workTime struct {
	wall, last int64 // ns before that stretch, and when they were counted
	cpu        cputime.Meter
	byCPU      bool
}

// checkTimeout is called at each yield point, with the time of clock.
func (c *call) checkTimeout(now int64) {
	if c.timeout <= 0 {
		return
	}
	w := &c.work
	switch last := max(w.last, c.began); {
	case w.byCPU:
	case now-last <= maxStretch:
		w.wall, w.last = w.wall+now-last, now
	default:
		w.byCPU = true
		w.cpu.Start(last)
	}
	if left := int64(c.timeout) - w.wall; left < 0 || w.byCPU && w.cpu.Exceeds(now, max(left, maxStretch)) {
		fail("Timeout limit was reached")
	}
}

// aside runs wait, in which the server may preempt the query. The query's time does not count meanwhile.
func (c *call) aside(now int64, wait func()) {
	if c.work.byCPU {
		c.work.cpu.Suspend(now)
		defer c.work.cpu.Resume(now)
	}
	wait()
}

func (c *call) canOffload() bool {
	return c.snapshot != nil && c.x.Env.Offload != nil && c.x.Env.Offload(nil)
}

// offload runs work on another goroutine if other clients can be served meanwhile. It must use neither the keyspace nor the index's terms.
func (c *call) offload(work func()) {
	if c.canOffload() {
		c.record.close() // no writer need wait for its key
		c.aside(c.clock(), func() { c.x.Env.Offload(func() { c.work.wall += cputime.Of(work) }) })
	} else {
		work()
	}
	c.yield()
}

// forOthers runs indexing that a script has not caused, outside its run-time limit. After the script's first query of an
// index, only its own writes are left to index.
func (c *call) forOthers(work func()) {
	if s := c.x.Script; s != nil && c.x.Env.Unmetered != nil && s.ViewsCaughtUp&c.ix.view == 0 && c.ix.behind() {
		c.x.Env.Unmetered(work)
	} else {
		work()
	}
}

// catchUp reindexes what has changed. A callback cannot be preempted, so its unit waits for Step after a large backlog.
// It first does a share of the work, because writers may refill the backlog in every turn.
func (c *call) catchUp() {
	ix, cat, s := c.ix, c.cat, c.x.Script
	mayWait := s != nil && s.Callback && !s.Urgent && c.repeatable()
	c.forOthers(func() {
		for end := c.clock() + maxStepBudget - cat.callbackWork; ix.behind(); {
			c.advance()
			// A rollback invalidates the unit's own keys again, so they are no reason to wait.
			if mayWait && len(ix.queue) > c.x.KS.UnitTouches()+largeBacklog && c.clock() > end {
				cat.callbackWork = maxStepBudget
				panic(engine.Conflict{})
			}
		}
	})
	if s != nil {
		s.ViewsCaughtUp |= ix.view
	}
}
