package server

import (
	"slices"
	"sync"

	"github.com/evald/evald/engine"
)

// This file is how other goroutines reach the loop.

// arrival tells the loop that a stream has received bytes, or that its peer has gone.
type arrival struct {
	c    *conn
	data []byte // nil: the peer has gone
}

// inbox is where other goroutines leave work for the loop.
type inbox struct {
	sockets *sockets

	mu       sync.Mutex
	arrivals []arrival
	calls    []func()

	// Only the loop uses these.
	taken []arrival // handled up to next
	next  int
	late  []arrival // wait until they are due
}

// arrived leaves an arrival for the loop.
func (in *inbox) arrived(a arrival) {
	in.mu.Lock()
	first := len(in.arrivals) == 0
	in.arrivals = append(in.arrivals, a)
	in.mu.Unlock()
	if first {
		in.sockets.wake()
	}
}

// post runs f on the loop's goroutine, between two commands, unless the loop ends before. It does not wait.
func (in *inbox) post(f func()) {
	in.mu.Lock()
	first := len(in.calls) == 0
	in.calls = append(in.calls, f)
	in.mu.Unlock()
	if first {
		in.sockets.wake()
	}
}

// Do runs f on the loop's goroutine, between two commands, and returns when it has run. It returns false if
// the loop has ended.
func (s *Server) Do(f func()) bool {
	ran := make(chan struct{})
	s.inbox.post(func() { f(); close(ran) })
	select {
	case <-ran:
		return true
	case <-s.ending.done:
		return false
	}
}

// Check is for tests. It returns a digest of all data and an error for each invariant that is broken. The
// digest includes expired keys that have not been deleted yet. Any goroutine may call Check.
func (s *Server) Check() (digest [32]byte, faults []error) {
	s.Do(func() { digest, faults = s.ks.Digest(), s.ks.Check() })
	return digest, faults
}

// Wake makes the loop look at its clock and its inbox. Any goroutine may call it.
func (s *Server) Wake() { s.sockets.wake() }

func (k *sockets) wake() {
	k.mu.RLock()
	defer k.mu.RUnlock()
	if !k.closed {
		k.Kernel.Wake()
	}
}

// maxArrivals is how many streams a turn serves, as many as the poller reports sockets. Limits on memory apply between turns.
const maxArrivals = 256

// takeInbox handles the work that other goroutines have left for the loop. A long script calls it too,
// while the arrival that brought the script is being handled. The inner call then handles the arrivals
// after that one.
func (s *Server) takeInbox() {
	if len(s.inbox.late) > 0 {
		s.inbox.retryLate()
	}
	s.inbox.mu.Lock()
	calls := s.inbox.calls
	s.inbox.taken = append(s.inbox.taken, s.inbox.arrivals...)
	clear(s.inbox.arrivals)
	s.inbox.arrivals, s.inbox.calls = s.inbox.arrivals[:0], nil
	s.inbox.mu.Unlock()
	if len(s.inbox.taken) > 0 {
		s.tickIfStale()
	}
	for _, f := range calls {
		f()
	}
	for n := 0; n < maxArrivals && s.inbox.next < len(s.inbox.taken); n++ {
		if n%engine.PrefetchBatch == 0 && !s.env.Loading {
			prefetchArrivals(s.inbox.taken[s.inbox.next:])
		}
		a := s.inbox.taken[s.inbox.next]
		s.inbox.taken[s.inbox.next] = arrival{}
		s.inbox.next++
		s.arrived(a)
	}
	s.inbox.taken, s.inbox.next = slices.Delete(s.inbox.taken, 0, s.inbox.next), 0
}

// hasArrivals reports whether input of a stream is waiting.
func (in *inbox) hasArrivals() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.arrivals) > 0 || in.next < len(in.taken)
}

func (a arrival) due() bool { return !a.c.executing() }

func (in *inbox) retryLate() {
	in.late = slices.DeleteFunc(in.late, func(a arrival) bool {
		if a.due() {
			in.taken = append(in.taken, a)
		}
		return a.due()
	})
}

func (in *inbox) deadline() int64 {
	return dueIf(in.next < len(in.taken) || slices.ContainsFunc(in.late, arrival.due))
}
