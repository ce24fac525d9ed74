package simulation

// Connections in memory. One mutex guards all of them.

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

func sleep(d time.Duration) { time.Sleep(testwait.Virtual(d)) }

func after(d time.Duration, f func()) *time.Timer { return time.AfterFunc(testwait.Virtual(d), f) }

// silenceLimit is how long package peer keeps the connections to a silent node.
const silenceLimit = 2 * time.Second

type network struct {
	mu       sync.Mutex
	links    [machines][machines]link // by sender and receiver
	toClient link                     // between clients and machines, in both directions. It never fails
	window   int                      // bytes that a connection holds in each direction
	dialTime time.Duration            // after which a dial over a silent link fails
	ports    int
}

// A link is one direction between two machines.
type link struct {
	delay  time.Duration
	cuts   int // faults that keep it down
	silent bool
	timer  *time.Timer // sets silent
	ends   []*endpoint // that receive over it
}

// A segment travels to an endpoint.
type segment struct {
	at         time.Time
	data       []byte
	fin, reset bool
	half       bool // the sender still reads
}

// An endpoint is one end of a connection. It implements net.Conn.
type endpoint struct {
	net           *network
	peer          *endpoint
	link          *link // of its input
	local, remote net.Addr
	changed       sync.Cond
	notify        func() // wakes the kernel that polls it

	flying  []segment
	arrival *time.Timer
	input   []byte
	unread  int // bytes of flying and input

	ended, reset, closed bool
	halfClosed           bool // by the peer
	onReset              func()
	deadlines            [2]deadline // for reading and writing
}

type deadline struct {
	at    time.Time
	timer *time.Timer
}

// connect returns both ends of a new connection. mu is held.
func (n *network) connect(there, back *link, port int) (near, far *endpoint) {
	n.ports++
	a, b := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 10_000 + n.ports}, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}
	near, far = &endpoint{net: n, link: back, local: a, remote: b}, &endpoint{net: n, link: there, local: b, remote: a}
	near.peer, far.peer = far, near
	near.changed.L, far.changed.L = &n.mu, &n.mu
	if there != &n.toClient {
		there.ends, back.ends = append(there.ends, far), append(back.ends, near)
	}
	return near, far
}

// cut takes a link down until the returned function is called. What is sent meanwhile waits, as in TCP.
func (n *network) cut(from, to int) (heal func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &n.links[from][to]
	if l.cuts++; l.cuts == 1 {
		l.timer = after(silenceLimit, func() {
			n.mu.Lock()
			defer n.mu.Unlock()
			l.silent = l.cuts > 0
			for _, e := range l.ends {
				e.fail()
				e.peer.fail()
			}
			l.ends = nil
		})
	}
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		if l.cuts--; l.cuts == 0 {
			l.timer.Stop()
			l.silent = false
			for _, e := range l.ends {
				e.deliver()
			}
		}
	}
}

// The lower-case methods of endpoint need mu.

func (e *endpoint) signal() {
	e.changed.Broadcast()
	if e.notify != nil {
		e.notify()
	}
}

// post sends a segment to e.
func (e *endpoint) post(s segment) {
	s.at = time.Now().Add(e.link.delay)
	if e.flying = append(e.flying, s); len(e.flying) == 1 {
		e.schedule()
	}
}

func (e *endpoint) schedule() {
	if wait := time.Until(e.flying[0].at); e.arrival != nil {
		e.arrival.Reset(wait)
	} else {
		e.arrival = after(wait, func() {
			e.net.mu.Lock()
			defer e.net.mu.Unlock()
			e.deliver()
		})
	}
}

// deliver takes all segments that are due at once. So a reset that has waited behind data voids it, as in package peer.
func (e *endpoint) deliver() {
	if e.link.cuts > 0 {
		return
	}
	for ; len(e.flying) > 0 && !e.flying[0].at.After(time.Now()); e.flying = e.flying[1:] {
		s := e.flying[0]
		e.input, e.ended = append(e.input, s.data...), e.ended || s.fin
		e.halfClosed = e.halfClosed || s.half
		if s.reset {
			e.fail()
		}
	}
	if len(e.flying) > 0 {
		e.schedule()
	}
	e.signal()
}

func (e *endpoint) fail() {
	if !e.reset && !e.closed && e.onReset != nil {
		go e.onReset()
	}
	e.reset = true
	e.signal()
}

func (e *endpoint) end(last segment) {
	if !e.closed {
		e.closed = true
		e.peer.post(last)
		e.signal()
	}
}

func (e *endpoint) readable() bool {
	return len(e.input) > 0 || e.ended || e.halfClosed || e.reset || e.closed
}

func (e *endpoint) writable() bool {
	return e.peer.unread < e.net.window || e.ended || e.reset || e.closed
}

// read returns EAGAIN if it would have to wait.
func (e *endpoint) read(p []byte) (int, error) {
	switch {
	case e.closed:
		return 0, net.ErrClosed
	case e.reset:
		return 0, syscall.ECONNRESET
	case len(e.input) > 0:
		n, wasFull := copy(p, e.input), !e.peer.writable()
		if e.input, e.unread = e.input[n:], e.unread-n; wasFull {
			e.peer.signal()
		}
		return n, nil
	case e.ended, e.halfClosed:
		return 0, io.EOF
	}
	return 0, syscall.EAGAIN
}

// write returns EAGAIN if it would have to wait.
func (e *endpoint) write(p []byte) (int, error) {
	switch {
	case e.closed, e.reset, e.ended:
		return 0, syscall.EPIPE
	case len(p) == 0:
		return 0, nil
	case !e.writable():
		return 0, syscall.EAGAIN
	}
	n := min(len(p), e.net.window-e.peer.unread)
	e.peer.unread += n
	e.peer.post(segment{data: append([]byte(nil), p[:n]...)})
	return n, nil
}

// await repeats read or write until it need not wait.
func (e *endpoint) await(limit *deadline, transfer func([]byte) (int, error), p []byte) (int, error) {
	e.net.mu.Lock()
	defer e.net.mu.Unlock()
	for {
		if !limit.at.IsZero() && !time.Now().Before(limit.at) {
			return 0, os.ErrDeadlineExceeded
		}
		if n, err := transfer(p); err != syscall.EAGAIN {
			return n, err
		}
		e.changed.Wait()
	}
}

func (e *endpoint) Read(p []byte) (int, error) { return e.await(&e.deadlines[0], e.read, p) }

func (e *endpoint) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = e.await(&e.deadlines[1], e.write, p[written:])
		written += n
	}
	return written, err
}

func (e *endpoint) Close() error {
	e.net.mu.Lock()
	defer e.net.mu.Unlock()
	e.end(segment{fin: true})
	return nil
}

func (e *endpoint) halfClose() {
	e.net.mu.Lock()
	defer e.net.mu.Unlock()
	e.peer.post(segment{half: true})
}

func (e *endpoint) setDeadline(d *deadline, at time.Time) error {
	e.net.mu.Lock()
	defer e.net.mu.Unlock()
	if d.timer != nil {
		d.timer.Stop()
	}
	if d.at = at; at.After(time.Now()) {
		d.timer = after(time.Until(at), func() {
			e.net.mu.Lock()
			defer e.net.mu.Unlock()
			e.changed.Broadcast()
		})
	} else if !at.IsZero() {
		e.changed.Broadcast()
	}
	return nil
}

func (e *endpoint) SetReadDeadline(at time.Time) error  { return e.setDeadline(&e.deadlines[0], at) }
func (e *endpoint) SetWriteDeadline(at time.Time) error { return e.setDeadline(&e.deadlines[1], at) }
func (e *endpoint) LocalAddr() net.Addr                 { return e.local }
func (e *endpoint) RemoteAddr() net.Addr                { return e.remote }

func (e *endpoint) SetDeadline(at time.Time) error {
	_ = e.SetReadDeadline(at)
	return e.SetWriteDeadline(at)
}

// A peerStream has the further methods of a stream of package peer.
type peerStream struct{ *endpoint }

func (peerStream) StreamID() uint32 { return 1 }

func (s peerStream) Abort() {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	s.end(segment{reset: true})
}

func (s peerStream) OnReset(f func()) {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	if s.onReset = f; s.reset {
		go f()
	}
}

func (s peerStream) Unread() int {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	return len(s.input)
}

func (s peerStream) RoundTrip() time.Duration {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	return s.link.delay + s.peer.link.delay
}
