package server

// The times at which parked commands time out or run again. The loop owns them.

import (
	"container/heap"
	"math"
	"slices"
)

// waitTimer is an entry of a waitTimers.
type waitTimer struct {
	wait  *wait
	at    int64 // 0: it is not in the heap
	index int
}

// waitTimers is a heap, ordered by time and then by the arrival of the commands. It implements heap.Interface.
type waitTimers []*waitTimer

// set moves a timer to a time, or stops it for 0.
func (h *waitTimers) set(t *waitTimer, at int64) {
	if t.at != 0 {
		heap.Remove(h, t.index)
	}
	t.at = at
	if at != 0 {
		heap.Push(h, t)
	}
}

func (h waitTimers) due(now int64) bool { return len(h) > 0 && h[0].at <= now }

func (h waitTimers) Len() int { return len(h) }

func (h waitTimers) Less(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].wait.arrived < h[j].wait.arrived
}

func (h waitTimers) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *waitTimers) Push(x any) {
	t := x.(*waitTimer)
	t.index = len(*h)
	*h = append(*h, t)
}

func (h *waitTimers) Pop() any {
	last := len(*h) - 1
	t := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return t
}

// retryBudget is how long, in ns, one iteration runs parked commands whose time has come.
const retryBudget = 1_000_000

// retryPhase runs the parked commands that have asked for it. It precedes the timeouts, so a retry wins if both are due.
func (t *waits) retryPhase() phase {
	return phase{in: ordinary | nested, step: t.retry, deadline: t.retryDeadline}
}

// mayRetry reports whether there are retries, and they may run. No admitted write has caused them, so they must observe
// pauses and slot handovers themselves.
func (t *waits) mayRetry() bool {
	return len(t.retries) > 0 && !t.serving && t.paused.until == 0 && t.member.handover == nil && !t.ks.Frozen() &&
		!t.env.Loading && !t.ending.stopped
}

func (t *waits) retryDeadline() int64 {
	if !t.mayRetry() {
		return never
	}
	return t.clock.Uptime + max(0, t.retries[0].at-t.clock.Millis)
}

func (t *waits) retry() {
	if !t.retries.due(t.clock.Millis) {
		return
	}
	for end := t.env.Nanotime() + retryBudget; t.mayRetry() && t.retries.due(t.clock.Millis) && t.env.Nanotime() < end; {
		w := t.retries[0].wait
		// This timer remains if the command does not run to its end.
		t.retries.set(&w.retry, t.clock.Millis+1)
		if slices.ContainsFunc(w.keys, func(name string) bool { return !t.ks.Serves([]byte(name[1:])) }) {
			continue // SlotsChanged is about to redirect it
		}
		t.env.Mark, t.serving = 0, true
		t.rerun(w)
		t.serving = false
		if !w.again && len(w.keys) > 0 && t.ks.HasSuspended() {
			t.retries.set(&w.retry, 0) // after a conflict, scriptEnded marks its keys as changed
		}
		if len(t.ready) > 0 {
			t.ownUnit(func() {}) // the end of a unit serves the keys that it has changed
		}
	}
	t.env.Mark = 0
}

// nextTimedEvent returns when the time alone may next run a callback or end a wait, in unix ms, or 0.
func (s *Server) nextTimedEvent() int64 {
	next := s.callbacks.nextCallback()
	if s.waits.count == 0 {
		return next
	}
	left := min(s.waits.retryDeadline(), dueAt(s.waits.nextDeadline()), s.expiryDeadline()) - s.clock.Uptime
	if left > math.MaxInt64/1_000_000-s.clock.Millis { // the clock cannot get there
		return next
	}
	if at := s.clock.Millis + left; next == 0 || at < next {
		return at
	}
	return next
}
