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
			s.inbox.arrived(arrival{c, buf[:n]})
			select {
			case <-st.taken:
			case <-s.ending.done:
				return
			}
		}
		if err != nil {
			s.inbox.arrived(arrival{c, nil})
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
