package persistence

// The pace of a flush. Runs on the applier.

import "time"

const (
	// flushStep is how long a flush works between two pauses.
	flushStep = 500 * time.Microsecond

	// Work is counted in bytes written to a table, which take a few ns each. The clock is read after clockWork.
	clockWork = 32 << 10
	rowWork   = 64 // to fetch a row from memory
)

// A pacer makes a flush sleep for about as long as it works, so that the loop finds a free CPU. A nil pacer never sleeps.
type pacer struct {
	hurried func() bool
	work    int // since the clock was read
	resumed time.Time
}

// newPacer returns a pacer that does not sleep while a caller waits for the flush, or new rows pile up behind it.
func (t *Tables) newPacer() *pacer {
	a := &t.applier
	return &pacer{resumed: time.Now(), hurried: func() bool {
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
		if !p.hurried() {
			time.Sleep(min(worked, 2*flushStep))
		}
		p.resumed = time.Now()
	}
}
