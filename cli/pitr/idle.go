package pitr

// An idle writer reports only every few minutes. This file decides when a restore takes its silence for more idle time.

import (
	"maps"
	"slices"

	"github.com/evald/evald/persistence/archive"
)

// clockSlack is how far an instant may be after the restoring machine's clock and still count as past, in us.
const clockSlack = 1_000_000

// Idle describes a shard or a server whose last report was that it is idle.
type Idle struct {
	Shard int
	Since int64 // the time of that report
	Until int64 // by when it has promised the next one
}

// newest returns the stream to which a shard wrote last. Only that one can still be idle.
func (h *History) newest(shard int) *archive.Contents {
	return h.shards[shard][len(h.shards[shard])-1]
}

func (h *History) findIdle() (list []Idle) {
	for _, shard := range slices.Sorted(maps.Keys(h.shards)) {
		if c := h.newest(shard); c.IdleUntil() != 0 {
			list = append(list, Idle{shard, c.Head.Through, c.IdleUntil()})
		}
	}
	return list
}

// presumeIdle extends the idle shards towards an instant, each as far as it has announced.
func (h *History) presumeIdle(instant int64) {
	for _, i := range h.Idle {
		h.newest(i.Shard).PresumeIdle(min(instant, i.Until))
	}
	h.measure()
}

// Presumed returns the shards whose state at an instant is known only if they have stayed idle.
func (h *History) Presumed(instant int64) []Idle {
	return slices.DeleteFunc(slices.Clone(h.Idle), func(i Idle) bool { return instant <= i.Since || instant > i.Until })
}

// MayRun reports whether a writer of the history is idle and may be running at an instant.
func (h *History) MayRun(instant int64) bool {
	return len(h.Presumed(instant)) > 0
}

// withInstant returns the histories that have an instant. Only if there is none does it presume idle time, and never in the future.
func withInstant(histories []*History, instant, now int64) []*History {
	lacks := func(h *History) bool { return !h.has(instant) }
	found := slices.DeleteFunc(slices.Clone(histories), lacks)
	if len(found) > 0 || instant-clockSlack > now {
		return found
	}
	for _, h := range histories {
		// A server that was killed while idle says nothing about the time after its replacement began.
		replaces := func(o *History) bool { return o != h && h.Reported() <= o.began() && o.began() <= instant }
		if h.MayRun(instant) && !slices.ContainsFunc(histories, replaces) {
			h.presumeIdle(instant)
		}
	}
	return slices.DeleteFunc(slices.Clone(histories), lacks)
}
