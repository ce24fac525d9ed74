package server

import "sync"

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
		k.poll.Wake()
	}
}

// takeInbox handles the work that other goroutines have left for the loop. A long script calls it too,
// while the arrival that brought the script is being handled. The inner call then handles the arrivals
// after that one.
func (s *Server) takeInbox() {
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
	for s.inbox.next < len(s.inbox.taken) {
		a := s.inbox.taken[s.inbox.next]
		s.inbox.taken[s.inbox.next] = arrival{}
		s.inbox.next++
		if a.c.flags&closed != 0 {
			if a.data != nil {
				a.c.stream.taken <- struct{}{} // its reader ends by itself
			}
			continue
		}
		if a.data == nil && a.c.origin.node != 0 && !a.c.executing() && a.c.awaitsOnlyCommit() {
			a.c.inputDone, a.c.flags = true, a.c.flags|closeAfter
			continue
		}
		if a.data == nil {
			s.clients.hangUp(a.c)
			continue
		}
		if a.c.executing() {
			a.c.stream.late = a.data
			continue
		}
		a.c.in.Feed(a.data)
		a.c.received += uint64(len(a.data))
		s.stats.BytesIn += uint64(len(a.data))
		a.c.active = s.clock.Uptime
		s.process(a.c)
		if a.c.stream.withheld = true; !a.c.inputPaused || a.c.flags&closed != 0 {
			a.c.stream.resumeReader()
		}
	}
	s.inbox.taken, s.inbox.next = s.inbox.taken[:0], 0
}
