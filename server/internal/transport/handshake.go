package transport

// A TLS handshake takes several hundred microseconds of CPU time, so it runs on its own goroutine. That starts only when the client has
// sent something: a silent client costs no more than one without TLS. While the goroutine computes, it owns the connection, and the poller
// does not watch the socket. While it waits for the client, the loop owns the connection.
//
// The number of concurrent handshakes is limited, and those in progress go first. When maxHandshakes are waiting for their clients, no
// other begins.

import (
	"container/list"
	"crypto/tls"
	"io"
	"syscall"
)

const maxHandshakes = 1000

// Handshakes are the TLS handshakes that are not over.
type Handshakes struct {
	MaxComputing int // how many may compute at once

	all       list.List // sockets, the oldest first
	next      []*Socket // have begun, and have got input
	fresh     []*Socket // have got their first input
	begun     int
	computing int
}

// handshake is one of them.
type handshake struct {
	place     *list.Element
	begun     bool
	busy      bool          // the goroutine has the connection, or is about to get it: the loop must leave it alone
	computing bool          // is counted among those that do
	input     chan struct{} // gets a value when there is input. Closed when the connection is
	yield     func()        // gives the connection to the loop
}

// awaitInput lets the loop have the connection until there is input. It returns false if the connection was closed.
func (h *handshake) awaitInput() bool {
	h.yield()
	_, ok := <-h.input
	return ok
}

// StartTLS makes a new socket speak TLS. Read returns nothing until the handshake is over.
func (s *Socket) StartTLS(config *tls.Config, client SocketClient) {
	h := &handshake{input: make(chan struct{}, 1)}
	h.yield = func() { s.set.Post(s.handshakeWaits) }
	s.secure = &secure{handshake: h, client: client}
	s.secure.tls = tls.Server(s.secure, config)
	h.place = s.set.Handshakes.all.PushBack(s)
}

// Len returns the number of handshakes.
func (hs *Handshakes) Len() int { return hs.all.Len() }

// Goroutines returns how many have a goroutine. That ends soon after the socket is closed.
func (hs *Handshakes) Goroutines() int { return max(hs.begun, hs.computing) }

// Crowded reports whether a handshake cannot begin until another has ended.
func (hs *Handshakes) Crowded() bool { return len(hs.fresh) > 0 && hs.begun >= maxHandshakes }

// Oldest returns the client that has been in its handshake for longest, or nil.
func (hs *Handshakes) Oldest() SocketClient {
	if e := hs.all.Front(); e != nil {
		return e.Value.(*Socket).secure.client
	}
	return nil
}

// receiveHandshake reads input for the handshake, with buf as scratch space. It returns the error of Read.
func (s *Socket) receiveHandshake(buf []byte) error {
	t, hs := s.secure, &s.set.Handshakes
	if t.handshake.busy { // the poller only reports that the socket is broken
		return io.ErrUnexpectedEOF
	}
	n, err := s.set.Kernel.Read(s.fd, buf[:maxRecord])
	if n <= 0 {
		return err
	}
	t.in = append(t.in, buf[:n]...)
	t.handshake.busy = true
	s.Watch(false, false)
	if t.handshake.begun {
		hs.next = append(hs.next, s)
	} else {
		hs.fresh = append(hs.fresh, s)
	}
	hs.schedule()
	return syscall.EAGAIN
}

// schedule lets as many handshakes compute as may.
func (hs *Handshakes) schedule() {
	for hs.computing < hs.MaxComputing {
		from := &hs.next
		if len(hs.next) == 0 {
			if from = &hs.fresh; len(hs.fresh) == 0 || hs.begun >= maxHandshakes {
				return
			}
		}
		s := (*from)[0]
		(*from)[0] = nil
		*from = (*from)[1:]
		if s.gone {
			continue
		}
		h := s.secure.handshake
		hs.computing++
		if h.computing = true; h.begun {
			h.input <- struct{}{}
			continue
		}
		h.begun = true
		hs.begun++
		go func() {
			err := s.secure.tls.Handshake()
			s.set.Post(func() { s.handshakeOver(err) })
		}()
	}
}

// stopped notes that h does not compute any more. A handshake whose connection was closed may do so without being counted.
func (hs *Handshakes) stopped(h *handshake) {
	if h.computing {
		h.computing = false
		hs.computing--
	}
}

// handshakeWaits sends what the handshake has written, and waits for the client's answer.
func (s *Socket) handshakeWaits() {
	t, hs := s.secure, &s.set.Handshakes
	hs.stopped(t.handshake)
	if !s.gone {
		t.handshake.busy = false
		s.Watch(true, false)
		if out := t.out; len(out) > 0 {
			n, _ := s.set.Kernel.Write(s.fd, out) // a new socket has room for it
			if t.out = nil; n < len(out) {
				t.client.Secured(io.ErrShortWrite)
			}
		}
	}
	hs.schedule()
}

func (s *Socket) handshakeOver(err error) {
	t, hs := s.secure, &s.set.Handshakes
	hs.stopped(t.handshake)
	hs.begun--
	hs.schedule()
	if s.gone {
		return
	}
	hs.all.Remove(t.handshake.place)
	t.handshake = nil
	s.Watch(true, false)
	t.client.Secured(err)
}

// abandon ends the handshake of a connection that is closed.
func (hs *Handshakes) abandon(h *handshake) {
	hs.all.Remove(h.place)
	close(h.input)
}
