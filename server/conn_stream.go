package server

import (
	"io"
	"net"
	"sync"
	"sync/atomic"

	"github.com/evald/evald/server/internal/proxy"
)

// stream connects the loop with a connection that the poller cannot watch, such as TLS or an in-process pipe.
// Two goroutines serve the connection. The reader puts the bytes that it has read into the loop's inbox, and
// waits until the loop has taken them. The writer sends the output that the loop has left in pending.
type stream struct {
	net      net.Conn
	taken    chan struct{} // the loop has taken the reader's bytes
	late     []byte        // what came while a script of the client was running; the loop's
	withheld bool          // the reader waits for resumeReader; the loop's

	// The reader owns these until it has closed readerDone.
	read       uint64 // bytes
	last       []byte // the newest of them
	readerDone chan struct{}

	backlog  atomic.Int64 // bytes pending or being written
	returned atomic.Pointer[returnedClient]

	mu      sync.Mutex
	cond    sync.Cond
	pending []byte // to be sent
	done    bool   // close when pending is sent
}

// returnedClient is what a stream sends to its relay after the last reply.
type returnedClient struct {
	input    []byte
	received uint64 // the bytes of the stream that the loop has taken. Those after them follow input
	done     func()
}

// ServeConn serves a connection that the poller cannot watch. It returns at once. The server closes nc when
// the connection ends.
func (s *Server) ServeConn(nc net.Conn) { s.serveStream(nc, s.admit) }

// serveStream serves nc if admit, on the loop's goroutine, lets it in.
func (s *Server) serveStream(nc net.Conn, admit func(*conn) bool) {
	st := &stream{net: nc, taken: make(chan struct{}, 1), readerDone: make(chan struct{})}
	st.cond.L = &st.mu
	ok := s.Do(func() {
		c := s.newConn(-1)
		c.stream = st
		c.addr, c.laddr = nc.RemoteAddr().String(), nc.LocalAddr().String()
		if a, ok := nc.RemoteAddr().(*net.TCPAddr); ok {
			c.remote = a.IP
		}
		go st.writeLoop(s, c)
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
	defer close(st.readerDone)
	buf := make([]byte, smallRead)
	for st.returned.Load() == nil {
		if len(st.last) == len(buf) && len(buf) < largeRead {
			buf = make([]byte, largeRead)
		}
		n, err := st.net.Read(buf)
		if n > 0 {
			st.read, st.last = st.read+uint64(n), buf[:n]
			if st.returned.Load() != nil {
				return
			}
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

// A reader's buffer starts small, because a leader may serve tens of thousands of proxied clients.
const smallRead, largeRead = 2 << 10, 32 << 10

// resumeReader lets the reader continue if it waits for that.
func (st *stream) resumeReader() {
	if st.withheld {
		st.withheld = false
		st.taken <- struct{}{}
	}
}

func (st *stream) writeLoop(s *Server, c *conn) {
	defer st.net.Close() // after an error, the reader tells the loop
	err := st.sendPending(s, c)
	st.mu.Lock()
	st.done, st.pending = true, nil
	r := st.returned.Load()
	st.mu.Unlock()
	st.backlog.Store(0)
	if r == nil {
		return
	}
	defer r.done()
	if err == nil {
		st.sendBack(r)
	}
}

// sendPending sends the output until the connection is finished.
func (st *stream) sendPending(s *Server, c *conn) error {
	var out []byte
	for {
		st.mu.Lock()
		for len(st.pending) == 0 && !st.done {
			st.cond.Wait()
		}
		out, st.pending = st.pending, out[:0]
		st.mu.Unlock()
		if len(out) == 0 {
			return nil
		}
		if _, err := st.net.Write(out); err != nil {
			return err
		}
		if left := st.backlog.Add(-int64(len(out))); left+int64(len(out)) > outputAhead/2 {
			s.inbox.post(func() { s.clients.caughtUp(c) })
		}
		if cap(out) > keepOutput {
			out = nil
		}
	}
}

// handBack makes the stream return its client to the relay once it is finished. It calls done when that has ended.
func (st *stream) handBack(input []byte, received uint64, done func()) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.done { // a write has failed
		done()
		return
	}
	st.returned.Store(&returnedClient{input, received, done})
}

// sendBack echoes the input that has not run, including what is still on its way. Without the final CloseWrite, the relay discards it.
func (st *stream) sendBack(r *returnedClient) {
	relay := st.net.(*proxy.Conn)
	if relay.HandBack() != nil {
		return
	}
	if _, err := relay.Write(r.input); err != nil {
		return
	}
	if <-st.readerDone; st.read > r.received {
		if _, err := relay.Write(st.last); err != nil {
			return
		}
	}
	if _, err := io.CopyBuffer(relay, relay, make([]byte, smallRead)); err == nil && relay.CloseWrite() == nil {
		_, _ = relay.Conn.Read(make([]byte, 1)) // returns when the relay has everything, and closes
	}
}

// write leaves bytes for the writer.
func (st *stream) write(b []byte) {
	st.mu.Lock()
	if !st.done {
		st.pending = append(st.pending, b...)
		st.backlog.Add(int64(len(b)))
	}
	st.mu.Unlock()
	st.cond.Signal()
}

// unsent returns how many bytes the peer has not taken.
func (st *stream) unsent() int { return int(st.backlog.Load()) }

// finish closes the connection: at once, or when everything is sent.
func (st *stream) finish(now bool) {
	st.mu.Lock()
	st.done = true
	st.mu.Unlock()
	st.cond.Signal()
	st.resumeReader()
	if now {
		st.net.Close()
	}
}
