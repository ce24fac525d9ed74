// Package delay attributes the time that calls of scripts spend waiting to its causes. docs/operate/monitoring.md describes them.
//
// Times are ns on one monotonic clock, which the caller reads. Everything belongs to the event loop, unless its comment says otherwise.
package delay

import "time"

// A Cause is something that a call waits for.
type Cause uint8

// The causes, in the order of reports.
const (
	Loop   Cause = iota // the event loop did other work
	Script              // another script held a key of the call, or blocked the loop
	Fsync               // the WAL was written and synced, under appendfsync always
	Raft                // other nodes had to confirm a write, a read or a leader
	GC                  // the garbage collector
	Store               // the WAL was written under another policy, or the store applied backpressure
	Causes              // the number of causes
)

// String returns the name that replies and metrics use.
func (c Cause) String() string {
	return [Causes]string{"loop", "script", "fsync", "raft", "gc", "store"}[c]
}

// long is the duration above which a wait counts in Counter.Long, and a script counts as blocking the loop.
const long = int64(time.Millisecond)

// A Counter sums up the waits for one cause.
type Counter struct {
	Total, Max int64 // ns
	Long       int64 // calls that waited over 1 ms
}

// Stats are the waits of one script or function.
type Stats struct {
	By     [Causes]Counter
	resets uint32
}

// Cleared returns the value that resets s. Calls that are in flight during a reset are not counted afterwards.
func (s *Stats) Cleared() Stats { return Stats{resets: s.resets + 1} }

// breakdown has the ns of waiting for each cause.
type breakdown [Causes]int64

// stalls is a ring of the latest intervals in which one cause blocked the event loop. They are in order and do not overlap.
type stalls struct {
	ring [32]struct{ from, to int64 }
	n    int   // intervals added so far
	end  int64 // of the latest
}

func (s *stalls) add(from, to int64) {
	if from = max(from, s.end); from < to {
		slot := &s.ring[s.n%len(s.ring)]
		slot.from, slot.to, s.end = from, to, to
		s.n++
	}
}

// overlap returns for how long the loop was blocked between from and to.
func (s *stalls) overlap(from, to int64) (sum int64) {
	for i := s.n - 1; i >= max(0, s.n-len(s.ring)); i-- {
		slot := s.ring[i%len(s.ring)]
		if slot.to <= from {
			break
		}
		sum += max(0, min(to, slot.to)-max(from, slot.from))
	}
	return sum
}
