// Package backlog measures how long the oldest item of a queue has waited. It samples the queue's counters, so it costs the queue nothing.
package backlog

import (
	"slices"
	"time"
)

// maxSamples bounds the memory during a long stall. The items after that many samples count as young when they become the oldest.
const maxSamples = 1024

// An Age follows a queue whose items have rising numbers, and finish in order. The zero value has seen none.
type Age struct {
	samples []sample // the oldest first
	now     time.Duration
}

// A sample says that the items up to last were in the queue at a time.
type sample struct {
	last uint64
	at   time.Duration
}

// Observe takes the numbers of the newest item and of the newest finished one. The interval between calls is the precision.
func (a *Age) Observe(now time.Duration, newest, finished uint64) {
	a.now = now
	a.samples = slices.DeleteFunc(a.samples, func(s sample) bool { return s.last <= finished || newest <= finished })
	if n := len(a.samples); newest > finished && n < maxSamples && (n == 0 || a.samples[n-1].last < newest) {
		a.samples = append(a.samples, sample{newest, now})
	}
}

// Oldest returns how long the oldest item had waited at the last Observe, or 0 if there was none.
func (a *Age) Oldest() time.Duration {
	if len(a.samples) == 0 {
		return 0
	}
	return a.now - a.samples[0].at
}
