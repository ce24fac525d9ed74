package proxy

import "time"

// stalledWrite is how long a client that does not read can delay Drain.
const stalledWrite = time.Second

// Drain half-closes every relay's connection to the leader, which replies to the commands that it has, and closes it. Drain reports
// whether all relays have ended. It may be called repeatedly, and Start must not follow it.
func (s *Set[T]) Drain() bool {
	if !s.draining.Swap(true) {
		for _, r := range s.All() {
			r.interruptRead()
			r.out.draining.Store(true)
			r.out.limitWrite()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.open {
		if r.upstream != nil || r.out.held.Load() > 0 { // otherwise it waits for a leader, and nothing has run
			return false
		}
		r.cancel()
	}
	return true
}

func (o *output) limitWrite() {
	if o.draining.Load() {
		_ = o.client.SetWriteDeadline(time.Now().Add(stalledWrite)) // fails only if it is closed
	}
}

// resumeRead undoes interruptRead, unless the relays drain.
func (r *Relay[T]) resumeRead() error {
	err := r.client.SetReadDeadline(time.Time{})
	if r.set.draining.Load() {
		r.interruptRead()
	}
	return err
}
