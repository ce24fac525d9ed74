package server

import (
	"container/list"
	"crypto/tls"

	"github.com/evald/evald/server/poll"
)

// A handshake takes some hundred microseconds of computing, so it runs beside the loop. Its goroutine begins when the client
// has sent something: a silent client costs no more than one without TLS. While the goroutine computes, it has the
// connection, and the poller does not watch the socket. While it waits for the client, the loop has the connection.
//
// Nobody can pile handshakes up. Few compute at the same time, those first that have begun. When maxHandshakes wait for their
// clients, no other begins, and a handshake gets one second rather than ten.

const (
	maxHandshakes  = 1000
	handshakeTime  = 10_000 // ms
	handshakeHurry = 1000   // ms, while others wait
)

// handshakes are the handshakes that are not over. Only the loop uses them.
type handshakes struct {
	all        list.List // connections, the oldest first
	next       []*conn   // have begun, and have got input
	fresh      []*conn   // have got their first input
	begun      int
	computing  int
	processors int // how many may compute
}

// handshake is one of them.
type handshake struct {
	place     *list.Element
	begun     bool
	busy      bool          // the goroutine has the connection, or is about to get it: the loop must leave it alone
	computing bool          // is counted among those that do
	input     chan struct{} // gets a value when there is input. Closed when the connection is
	rest      func()        // gives the connection to the loop
}

// awaitInput lets the loop have the connection until there is input. It returns false if the connection was closed.
func (h *handshake) awaitInput() bool {
	h.rest()
	_, ok := <-h.input
	return ok
}

// beginSecure makes c a connection that speaks TLS.
func (s *Server) beginSecure(c *conn) {
	h := &handshake{input: make(chan struct{}, 1)}
	h.rest = func() { s.post(func() { s.handshakeRests(c) }) }
	c.flags |= overTLS
	c.secure = &secure{handshake: h}
	c.secure.tls = tls.Server(c.secure, s.tls.inForce.Loaded().Listener)
	h.place = s.tls.handshakes.all.PushBack(c)
}

// receiveHandshake takes input for a handshake.
func (s *Server) receiveHandshake(c *conn) {
	t, hs := c.secure, &s.tls.handshakes
	if t.handshake.busy { // the poller only reports that the socket is broken
		s.close(c)
		return
	}
	n, err := poll.Read(c.fd, s.tls.received[:maxRecord])
	if n <= 0 {
		if n == 0 || !isAgain(err) {
			s.close(c)
		}
		return
	}
	t.in = append(t.in, s.tls.received[:n]...)
	t.handshake.busy = true
	s.sockets.poll.Set(c.fd, false, false)
	if t.handshake.begun {
		hs.next = append(hs.next, c)
	} else {
		hs.fresh = append(hs.fresh, c)
	}
	s.goOnWithHandshakes()
}

// goOnWithHandshakes lets as many handshakes compute as may.
func (s *Server) goOnWithHandshakes() {
	hs := &s.tls.handshakes
	for hs.computing < hs.processors {
		from := &hs.next
		if len(hs.next) == 0 {
			if from = &hs.fresh; len(hs.fresh) == 0 || hs.begun >= maxHandshakes {
				return
			}
		}
		c := (*from)[0]
		(*from)[0] = nil
		*from = (*from)[1:]
		if c.flags&closed != 0 {
			continue
		}
		h := c.secure.handshake
		hs.computing++
		if h.computing = true; h.begun {
			h.input <- struct{}{}
		} else {
			h.begun = true
			hs.begun++
			go func() {
				err := c.secure.tls.Handshake()
				s.post(func() { s.handshakeOver(c, err) })
			}()
		}
	}
}

// stopped notes that h does not compute any more. A handshake whose connection was closed may do so without being counted.
func (hs *handshakes) stopped(h *handshake) {
	if h.computing {
		h.computing = false
		hs.computing--
	}
}

// handshakeRests sends what the handshake has written, and waits for the client's answer.
func (s *Server) handshakeRests(c *conn) {
	s.tls.handshakes.stopped(c.secure.handshake)
	if c.flags&closed == 0 {
		c.secure.handshake.busy = false
		s.sockets.poll.Set(c.fd, true, false)
		if out := c.secure.out; len(out) > 0 {
			n, _ := poll.Write(c.fd, out) // a new socket has room for it
			if c.secure.out = nil; n < len(out) {
				s.close(c)
			}
		}
	}
	s.goOnWithHandshakes()
}

// handshakeOver begins to serve a client, or closes the connection.
func (s *Server) handshakeOver(c *conn, err error) {
	s.tls.handshakes.stopped(c.secure.handshake)
	s.tls.handshakes.begun--
	s.goOnWithHandshakes()
	if c.flags&closed != 0 {
		return
	}
	s.tls.handshakes.all.Remove(c.secure.handshake.place)
	c.secure.handshake = nil
	if err != nil {
		s.stats.FailedHandshakes++
		if s.tls.failureWarning.Due(s.clock.Uptime, handshakeWarnings) {
			s.opts.Log.Warn("TLS handshake failed", "client", c.addr, "error", err)
		}
		s.close(c)
		return
	}
	s.sockets.poll.Set(c.fd, true, false)
	s.clients.wrote(c)
	if s.isProtectedFrom(c) {
		s.stats.RejectedConnections++
		c.out.Error(protectedModeText)
		c.flags |= closeAfter
		return
	}
	s.logInByCertificate(c)
	s.receive(c) // the client may have sent commands already
}

// handshakeWarnings is the least time, in ms, between two log lines about handshakes that failed.
const handshakeWarnings = 10_000

// abandon ends the handshake of a connection that is closed.
func (hs *handshakes) abandon(h *handshake) {
	hs.all.Remove(h.place)
	close(h.input)
}

// endOldHandshakes closes the connections of clients that take too long. The loop calls it ten times a second.
func (s *Server) endOldHandshakes() {
	hs := &s.tls.handshakes
	limit := int64(handshakeTime)
	if len(hs.fresh) > 0 && hs.begun >= maxHandshakes {
		limit = handshakeHurry
	}
	for s.endOldestHandshake(limit) {
	}
}

// endOldestHandshake closes the connection that has been in its handshake for longest, if that is more than limit ms.
func (s *Server) endOldestHandshake(limit int64) bool {
	oldest := s.tls.handshakes.all.Front()
	if oldest == nil || s.clock.Uptime-oldest.Value.(*conn).created <= limit {
		return false
	}
	s.stats.FailedHandshakes++
	s.close(oldest.Value.(*conn))
	return true
}
