package archive

// Writing the head. It proves the time without commits, so an idle writer must renew it. Each renewal is a request and, in a versioned
// bucket, another object, so the intervals grow with the idle time.

import (
	"context"
	"slices"
	"time"

	"github.com/evald/evald/persistence/archive/host"
)

const (
	renewEvery = 30 * time.Second // while there are commits
	maxIdle    = 5 * time.Minute  // between two heads of an idle writer
	idleGrace  = 5 * time.Second  // for the next head to arrive
)

type heads struct {
	written     Head  // the archive's
	nextHead    int64 // when it is due
	writingHead bool
	opened      int64 // when the writer began
}

func (w *writer) headAt(s Segment, p host.Progress) Head {
	return Head{Position: s.Last, Through: s.Through, NoSlots: p.Slots == 0, Owners: p.Owners, Retention: w.Retention}
}

// renewHead writes the head if that is due. tick says that cutSegments has just taken all commits, unless uploads are queued.
func (w *writer) renewHead(p host.Progress, m mark, tick bool) {
	moved := w.written.NoSlots != (p.Slots == 0) || !slices.Equal(w.written.Owners, p.Owners)
	if w.writingHead || !tick {
		return
	}
	if len(w.queue) > 0 {
		if moved || m.time >= w.nextHead {
			w.writeHead(w.headAt(w.head, p), m.time+renewEvery.Microseconds(), func() {})
		}
		return
	}
	idle := w.cut
	if !moved && w.written.IdleFor != 0 && w.written.Position == idle.Last && m.time < w.nextHead {
		w.confirm(idle, w.start) // readers presume it
		return
	}
	interval := min(max(time.Duration(m.time-max(idle.Last.Time, w.opened))*time.Microsecond, uploadEvery), maxIdle)
	head := w.headAt(idle, p)
	head.IdleFor = interval + idleGrace
	w.writeHead(head, m.time+interval.Microseconds(), func() {
		if w.head.Last == idle.Last {
			w.confirm(idle, w.headStart)
		}
	})
}

func (w *writer) writeHead(head Head, next int64, then func()) {
	w.writingHead = true
	name := w.stream.path(headObject)
	w.spawn(func(ctx context.Context) func() {
		err := w.putJSON(ctx, w.Bucket, name, head)
		w.finished(ctx, renewingHead, err)
		return func() {
			if w.writingHead = false; err == nil {
				w.written, w.nextHead, w.unverified = head, next, true
				then()
			}
		}
	})
}
