package persistence

// The pace of a flush. Runs on the applier.

import (
	"time"

	"github.com/evald/evald/internal/gcphase"
)

const (
	// flushStep is how long a flush works between two pauses.
	flushStep = 500 * time.Microsecond
	// markRest is a pause while the garbage collector marks. No CPU is free then, and the store's garbage would use up the headroom, so
	// that the loop has to assist.
	markRest = 10 * time.Millisecond

	// Work is counted in bytes written to a table, which take a few ns each. The clock is read after clockWork.
	clockWork = 32 << 10
	rowWork   = 64 // to fetch a row from memory
)

// A pacer makes a flush sleep for about as long as it works, so that the loop finds a free CPU. A nil pacer never sleeps.
type pacer struct {
	hurried, marking func() bool
	work             int // since the clock was read
	resumed          time.Time
}

// newPacer returns a pacer that does not sleep while a caller waits for the flush, or new rows pile up behind it.
func (t *Tables) newPacer() *pacer {
	a := &t.applier
	return &pacer{resumed: time.Now(), marking: gcphase.Marking, hurried: func() bool {
		return a.urgent.Load() > 0 || a.waiting.Load() >= int64(a.maxBacklog/8) || !t.opened.Load()
	}}
}

func (p *pacer) did(work int) {
	if p == nil {
		return
	}
	if p.work += work; p.work >= clockWork {
		p.pause()
	}
}

func (p *pacer) pause() {
	p.work = 0
	if worked := time.Since(p.resumed); worked >= flushStep {
		rest := min(worked, 2*flushStep)
		if p.marking() {
			rest = markRest
		}
		if !p.hurried() {
			time.Sleep(rest)
		}
		p.resumed = time.Now()
	}
}
