package server

import (
	"net"
	"sync"
)

// stream connects the loop with a connection that the poller cannot watch, such as TLS or an in-process pipe.
// Two goroutines serve the connection. The reader puts the bytes that it has read into the loop's inbox, and
// waits until the loop has taken them. The writer sends the output that the loop has left in pending.
type stream struct {
	net   net.Conn
	taken chan struct{} // the loop has taken the reader's bytes
	late  []byte        // what came while a script of the client was running; the loop's

	mu      sync.Mutex
	cond    sync.Cond
	pending []byte // to be sent
	done    bool   // close when pending is sent
	backlog int    // bytes pending or being written
}

// arrival tells the loop that a stream has received bytes, or that its peer has gone.
type arrival struct {
	c    *conn
	data []byte // nil: the peer has gone
}

// inbox is where other goroutines leave work for the loop.
type inbox struct {
	mu       sync.Mutex
	arrivals []arrival
	calls    []func()

	// Only the loop uses these.
	taken []arrival // handled up to next
	next  int
}

// arrived leaves an arrival for the loop.
func (s *Server) arrived(a arrival) {
	s.inbox.mu.Lock()
	first := len(s.inbox.arrivals) == 0
	s.inbox.arrivals = append(s.inbox.arrivals, a)
	s.inbox.mu.Unlock()
	if first {
		s.Wake()
	}
}

// Do runs f on the loop's goroutine, between two commands, and returns when it has run. It returns false if
// the loop has ended.
func (s *Server) Do(f func()) bool {
	ran := make(chan struct{})
	s.post(func() { f(); close(ran) })
	select {
	case <-ran:
		return true
	case <-s.ending.done:
		return false
	}
}

// post runs f on the loop's goroutine, between two commands, unless the loop ends before. It does not wait.
func (s *Server) post(f func()) {
	s.inbox.mu.Lock()
	s.inbox.calls = append(s.inbox.calls, f)
	s.inbox.mu.Unlock()
	s.Wake()
}

// Check is for tests. It returns a digest of all data and an error for each invariant that is broken. The
// digest includes expired keys that have not been deleted yet. Any goroutine may call Check.
func (s *Server) Check() (digest [32]byte, faults []error) {
	s.Do(func() { digest, faults = s.ks.Digest(), s.ks.Check() })
	return digest, faults
}

// Wake makes the loop look at its clock and its inbox. Any goroutine may call it.
func (s *Server) Wake() {
	s.sockets.mu.RLock()
	defer s.sockets.mu.RUnlock()
	if !s.sockets.closed {
		s.sockets.poll.Wake()
	}
}

// ServeConn serves a connection that the poller cannot watch. It returns at once. The server closes nc when
// the connection ends.
func (s *Server) ServeConn(nc net.Conn) { s.serveStream(nc, s.admit) }

// serveStream serves nc if admit, on the loop's goroutine, lets it in.
func (s *Server) serveStream(nc net.Conn, admit func(*conn) bool) {
	st := &stream{net: nc, taken: make(chan struct{}, 1)}
	st.cond.L = &st.mu
	ok := s.Do(func() {
		c := s.newConn(-1)
		c.stream = st
		c.addr, c.laddr = nc.RemoteAddr().String(), nc.LocalAddr().String()
		if a, ok := nc.RemoteAddr().(*net.TCPAddr); ok {
			c.remote = a.IP
		}
		go st.writeLoop()
		if admit(c) {
			go st.readLoop(s, c)
		}
	})
	if !ok {
		nc.Close()
	}
}

// Dial returns the client's end of a new in-process connection.
func (s *Server) Dial() net.Conn {
	ours, theirs := net.Pipe()
	s.ServeConn(ours)
	return theirs
}

func (st *stream) readLoop(s *Server, c *conn) {
	buf := make([]byte, 16<<10)
	for {
		n, err := st.net.Read(buf)
		if n > 0 {
			s.arrived(arrival{c, buf[:n]})
			select {
			case <-st.taken:
			case <-s.ending.done:
				return
			}
		}
		if err != nil {
			s.arrived(arrival{c, nil})
			return
		}
	}
}

func (st *stream) writeLoop() {
	var out []byte
	for {
		st.mu.Lock()
		for len(st.pending) == 0 && !st.done {
			st.cond.Wait()
		}
		out, st.pending = st.pending, out[:0]
		st.mu.Unlock()
		if len(out) == 0 {
			st.net.Close()
			return
		}
		if _, err := st.net.Write(out); err != nil {
			st.net.Close() // the reader tells the loop
			st.mu.Lock()
			st.done, st.pending, st.backlog = true, nil, 0
			st.mu.Unlock()
			return
		}
		st.mu.Lock()
		st.backlog -= len(out)
		st.mu.Unlock()
		if cap(out) > keepOutput {
			out = nil
		}
	}
}

// write leaves bytes for the writer.
func (st *stream) write(b []byte) {
	st.mu.Lock()
	if !st.done {
		st.pending = append(st.pending, b...)
		st.backlog += len(b)
	}
	st.mu.Unlock()
	st.cond.Signal()
}

// unsent returns how many bytes the peer has not taken.
func (st *stream) unsent() int {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.backlog
}

// finish closes the connection: at once, or when everything is sent.
func (st *stream) finish(now bool) {
	st.mu.Lock()
	st.done = true
	st.mu.Unlock()
	st.cond.Signal()
	if now {
		st.net.Close()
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
		if a.data == nil {
			s.hangUp(a.c)
			continue
		}
		if a.c.apart(s) {
			a.c.stream.late = a.data
			continue
		}
		a.c.in.Feed(a.data)
		a.c.received += uint64(len(a.data))
		s.stats.BytesIn += uint64(len(a.data))
		a.c.active = s.clock.Uptime
		s.process(a.c)
		a.c.stream.taken <- struct{}{}
	}
	s.inbox.taken, s.inbox.next = s.inbox.taken[:0], 0
}
