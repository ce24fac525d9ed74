package transport

// Connections that the poller cannot watch. Each has two goroutines. The reader passes what it has read to the loop, and waits until the
// loop has used it. The writer sends what Send has taken.

import (
	"io"
	"net"
	"sync"
	"sync/atomic"

	"github.com/evald/evald/server/internal/proxy"
	"github.com/evald/evald/server/internal/stats"
)

const (
	// streamWindow is how much Send takes while the writer is busy with as much again. It stands for the buffer of a socket.
	streamWindow = 256 << 10
	// smallOutput is the largest buffer that an idle writer keeps.
	smallOutput = 16 << 10
	// A reader's buffer starts small, because a leader may serve tens of thousands of proxied clients.
	smallRead, largeRead = 2 << 10, 32 << 10
)

// A StreamClient passes the events of a stream to the loop. The stream's goroutines call it, and it must not wait.
type StreamClient interface {
	// Arrived has input, which stays valid until Continue is called. nil means that the input has ended.
	Arrived(data []byte)
	// Drained says that Send has room again, or that Unsent has fallen by much.
	Drained()
}

// A Stream is a Transport on a net.Conn.
type Stream struct {
	conn   net.Conn
	client StreamClient
	stats  *stats.Counters
	next   chan struct{} // the loop has used the reader's bytes
	closed chan struct{}

	// These belong to the loop.
	received uint64 // bytes
	paused   bool   // by Watch
	withheld bool   // the reader waits for the end of that pause

	// The reader owns these until it has closed readerDone.
	read       uint64 // bytes
	last       []byte // the newest of them
	readerDone chan struct{}

	unsent   atomic.Int64 // bytes pending or being written
	returned atomic.Pointer[returnedClient]

	mu      sync.Mutex
	cond    sync.Cond
	pending []byte
	refused bool   // Send has left something
	barrier bool   // one precedes pending
	stamp   uint64 // of Stamp
	done    bool   // the writer ends when pending is sent
}

// returnedClient is what a stream sends to its relay after the last reply.
type returnedClient struct {
	input    []byte
	received uint64 // the bytes of the stream that the loop has taken. Those after them follow input
	done     func()
}

// NewStream starts to write to conn. The stream closes conn when it ends, and adds its traffic to counters.
func NewStream(conn net.Conn, client StreamClient, counters *stats.Counters) *Stream {
	s := &Stream{conn: conn, client: client, stats: counters,
		next: make(chan struct{}, 1), closed: make(chan struct{}), readerDone: make(chan struct{})}
	s.cond.L = &s.mu
	go s.writeLoop()
	return s
}

// Start starts to read.
func (s *Stream) Start() { go s.readLoop() }

// Relayed reports whether the other end is a relay, to which HandBack can return the client.
func (s *Stream) Relayed() bool {
	_, ok := s.conn.(*proxy.Conn)
	return ok
}

func (s *Stream) readLoop() {
	defer close(s.readerDone)
	for buf := make([]byte, smallRead); s.returned.Load() == nil; {
		if len(s.last) == len(buf) && len(buf) < largeRead {
			buf = make([]byte, largeRead)
		}
		n, err := s.conn.Read(buf)
		if n > 0 {
			s.read, s.last = s.read+uint64(n), buf[:n]
			s.client.Arrived(buf[:n])
			select {
			case <-s.next:
			case <-s.closed: // a preempted script may still have its arguments in buf
				if s.returned.Load() == nil {
					_, _ = io.Copy(io.Discard, s.conn) // a client may finish its write before it reads the last replies
				}
				return
			}
		}
		if err != nil {
			s.client.Arrived(nil)
			return
		}
	}
}

// Take counts the input of Arrived as received.
func (s *Stream) Take(data []byte) {
	s.received += uint64(len(data))
	s.stats.CountRead(len(data))
}

// Continue says that the loop no longer needs the input of Arrived.
func (s *Stream) Continue() {
	s.withheld = true
	s.Watch(!s.paused, false)
}

// Watch implements Transport. A stream reports room without being asked.
func (s *Stream) Watch(input, _ bool) {
	if s.paused = !input; input && s.withheld {
		s.withheld = false
		select {
		case s.next <- struct{}{}:
		default: // the reader has ended
		}
	}
}

// Send implements Transport. A failed write ends the input, so it returns no error.
func (s *Stream) Send(b []byte) (taken int, err error) { return s.write(b, streamWindow), nil }

// write passes bytes to the writer, until limit bytes are pending.
func (s *Stream) write(b []byte, limit int) (taken int) {
	s.mu.Lock()
	if taken = len(b); !s.done {
		taken = min(taken, limit-len(s.pending))
		s.pending, s.refused = append(s.pending, b[:taken]...), taken < len(b)
		s.unsent.Add(int64(taken))
	}
	s.mu.Unlock()
	s.cond.Signal()
	s.stats.CountWrite(taken)
	return taken
}

// Blocked implements Transport.
func (s *Stream) Blocked() bool { return false }

// Unsent implements Transport.
func (s *Stream) Unsent() int { return int(s.unsent.Load()) }

func (s *Stream) writeLoop() {
	defer s.conn.Close() // after an error, the reader tells the loop
	err := s.sendPending()
	s.mu.Lock()
	s.done, s.pending = true, nil
	r := s.returned.Load()
	s.mu.Unlock()
	s.unsent.Store(0)
	if err != nil {
		s.client.Drained() // the loop may have paused the input until its output is gone
	}
	if r == nil {
		return
	}
	defer r.done()
	if err == nil {
		s.sendBack(r)
	}
}

// sendPending sends the output until the stream is closed.
func (s *Stream) sendPending() error {
	var out []byte
	for stamped := uint64(0); ; {
		s.mu.Lock()
		for len(s.pending) == 0 && !s.done {
			s.cond.Wait()
		}
		refused, barrier, stamp := s.refused, s.barrier, s.stamp
		out, s.pending, s.refused, s.barrier = s.pending, out[:0], false, false
		s.mu.Unlock()
		if len(out) == 0 {
			return nil
		}
		if refused { // the loop fills the window while this part is written
			s.client.Drained()
		}
		if barrier {
			if err := s.conn.(*proxy.Conn).Barrier(); err != nil {
				return err
			}
		}
		if stamp != stamped {
			if err := s.conn.(*proxy.Conn).Stamp(stamp); err != nil {
				return err
			}
			stamped = stamp
		}
		if _, err := s.conn.Write(out); err != nil {
			return err
		}
		if left := s.unsent.Add(-int64(len(out))); left == 0 && len(out) > smallOutput {
			s.client.Drained()
		}
		if cap(out) > smallOutput {
			out = nil
		}
	}
}

// Barrier makes the relay of a Relayed stream hold further output until its node has applied what is committed now.
func (s *Stream) Barrier() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.barrier = true
}

// Stamp tells the relay of a Relayed stream that further output depends on the Raft log up to index.
func (s *Stream) Stamp(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stamp = index
}

// HandBack makes a Relayed stream return its client once it is closed. The relay gets all of output, and then the client's input
// that has not run, for the next leader. done is called on any goroutine when that has ended.
func (s *Stream) HandBack(output, input []byte, done func()) {
	s.write(output, streamWindow+len(output))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done { // a write has failed
		done()
		return
	}
	s.returned.Store(&returnedClient{input, s.received, done})
}

// sendBack echoes the input that has not run, including what is still on its way. Without the final CloseWrite, the relay discards it.
func (s *Stream) sendBack(r *returnedClient) {
	relay := s.conn.(*proxy.Conn)
	if relay.HandBack() != nil {
		return
	}
	if _, err := relay.Write(r.input); err != nil {
		return
	}
	if <-s.readerDone; s.read > r.received {
		if _, err := relay.Write(s.last); err != nil {
			return
		}
	}
	if _, err := io.CopyBuffer(relay, relay, make([]byte, largeRead)); err == nil && relay.CloseWrite() == nil {
		_, _ = relay.Conn.Read(make([]byte, 1)) // returns when the relay has everything, and closes
	}
}

// Close implements Transport. If it discards output, it resets the connection: a relay whose client does not read would not notice
// an orderly end.
func (s *Stream) Close(discard bool) {
	s.mu.Lock()
	s.done = true
	s.mu.Unlock()
	s.cond.Signal()
	close(s.closed)
	switch {
	case discard && s.Unsent() > 0:
		proxy.Abort(s.conn)
	case discard:
		s.conn.Close()
	}
}
