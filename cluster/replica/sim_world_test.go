package replica

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"time"
)

// This file is the simulator's time. A world is a cluster of simulated nodes, its network and its clients, all in one
// goroutine. Everything that happens is an event at an instant of simulated time. All chance comes from one seed, so the
// same seed gives the same run, event by event.

// world is one run of the simulator.
type world struct {
	plan
	rng    *rand.Rand
	now    int64 // ns of true time since the beginning; no node can see it
	events eventQueue
	count  uint64 // events so far: those of one instant happen in the order of their making
	trace  []string
	failed []string // violations
	ids    uint64   // given by unique
	watch  watch
	*simCluster
}

// unique returns a number that this run has not used yet, such as an id for a replica.
func (w *world) unique() uint64 {
	w.ids++
	return w.ids<<32 | uint64(w.rng.Uint32())
}

func newWorld(p plan) *world {
	return &world{plan: p, rng: rand.New(rand.NewPCG(p.seed, 15)), watch: watch{votes: map[voter]uint64{}, states: map[state][32]byte{}}}
}

// event is something that happens at an instant.
type event struct {
	at    int64
	order uint64
	f     func()
}

type eventQueue []event

func (q eventQueue) Len() int { return len(q) }
func (q eventQueue) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].order < q[j].order
}
func (q eventQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *eventQueue) Push(x any)   { *q = append(*q, x.(event)) }
func (q *eventQueue) Pop() any {
	last := len(*q) - 1
	e := (*q)[last]
	(*q)[last].f = nil
	*q = (*q)[:last]
	return e
}

// after calls f when d has passed.
func (w *world) after(d time.Duration, f func()) {
	w.count++
	heap.Push(&w.events, event{w.now + int64(d), w.count, f})
}

// runFor lets d pass, or less if a violation is found.
func (w *world) runFor(d time.Duration) {
	end := w.now + int64(d)
	for len(w.events) > 0 && w.events[0].at <= end && len(w.failed) == 0 {
		e := heap.Pop(&w.events).(event)
		w.now = e.at
		e.f()
	}
	if len(w.failed) == 0 {
		w.now = end
	}
}

// violation notes that a promise was broken. The run ends.
func (w *world) violation(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	w.failed = append(w.failed, text)
	w.note("VIOLATION: %s", text)
}

// between returns a random duration from a to b.
func (w *world) between(a, b time.Duration) time.Duration {
	return a + time.Duration(w.rng.Int64N(int64(b-a)+1))
}

// chance is true in percent of all cases.
func (w *world) chance(percent int) bool { return w.rng.IntN(100) < percent }

// note adds a line to the trace: what has happened, for people. A run without a trace is quicker.
func (w *world) note(format string, args ...any) {
	if w.traced {
		at := time.Duration(w.now).Round(time.Microsecond)
		w.trace = append(w.trace, fmt.Sprintf("%12v  ", at)+fmt.Sprintf(format, args...))
	}
}

// shortestWait takes the place of crypto/rand.Reader, from which the library draws how long a node waits before it stands for
// election. Zeros give the shortest wait that is allowed, which is the hardest case for leases. The chance in a run comes
// from the nodes' clocks and pauses instead.
type shortestWait struct{}

func (shortestWait) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
