package server

import (
	"container/list"
	"crypto/tls"

	"github.com/evald/evald/server/poll"
)

// A handshake takes several hundred microseconds of CPU time, so it runs on its own goroutine. That starts only when the client has sent
// something: a silent client costs no more than one without TLS. While the goroutine computes, it owns the connection, and the poller does
// not watch the socket. While it waits for the client, the loop owns the connection.
//
// The number of concurrent handshakes is limited, and those in progress go first. When maxHandshakes are waiting for their clients, no
// other begins, and the timeout drops from ten seconds to one.

const (
	maxHandshakes  = 1000
	handshakeTime  = 10_000 // ms
	handshakeHurry = 1000   // ms, while others wait
)

// handshakes are the handshakes that are not over. Only the loop uses them.
type handshakes struct {
	all          list.List // connections, the oldest first
	next         []*conn   // have begun, and have got input
	fresh        []*conn   // have got their first input
	begun        int
	computing    int
	maxComputing int // how many may compute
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

// begin makes c a connection that speaks TLS.
func (e *encryption) begin(c *conn) {
	h := &handshake{input: make(chan struct{}, 1)}
	h.rest = func() { e.inbox.post(func() { e.handshakeWaits(c) }) }
	c.flags |= overTLS
	c.secure = &secure{handshake: h}
	c.secure.tls = tls.Server(c.secure, e.active.Loaded().Listener)
	h.place = e.handshakes.all.PushBack(c)
}

// receiveHandshake reads input for a handshake, with buf as scratch space.
func (e *encryption) receiveHandshake(c *conn, buf []byte) {
	t, hs := c.secure, &e.handshakes
	if t.handshake.busy { // the poller only reports that the socket is broken
		e.clients.close(c)
		return
	}
	n, err := poll.Read(c.fd, buf[:maxRecord])
	if n <= 0 {
		if n == 0 || !isAgain(err) {
			e.clients.close(c)
		}
		return
	}
	t.in = append(t.in, buf[:n]...)
	t.handshake.busy = true
	e.sockets.poll.Set(c.fd, false, false)
	if t.handshake.begun {
		hs.next = append(hs.next, c)
	} else {
		hs.fresh = append(hs.fresh, c)
	}
	e.scheduleHandshakes()
}

// scheduleHandshakes lets as many handshakes compute as may.
func (e *encryption) scheduleHandshakes() {
	hs := &e.handshakes
	for hs.computing < hs.maxComputing {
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
				e.inbox.post(func() { e.handshakeOver(c, err) })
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

// handshakeWaits sends what the handshake has written, and waits for the client's answer.
func (e *encryption) handshakeWaits(c *conn) {
	e.handshakes.stopped(c.secure.handshake)
	if c.flags&closed == 0 {
		c.secure.handshake.busy = false
		e.sockets.poll.Set(c.fd, true, false)
		if out := c.secure.out; len(out) > 0 {
			n, _ := poll.Write(c.fd, out) // a new socket has room for it
			if c.secure.out = nil; n < len(out) {
				e.clients.close(c)
			}
		}
	}
	e.scheduleHandshakes()
}

// handshakeOver begins to serve a client, or closes the connection.
func (e *encryption) handshakeOver(c *conn, err error) {
	e.handshakes.stopped(c.secure.handshake)
	e.handshakes.begun--
	e.scheduleHandshakes()
	if c.flags&closed != 0 {
		return
	}
	e.handshakes.all.Remove(c.secure.handshake.place)
	c.secure.handshake = nil
	if err != nil {
		e.stats.FailedHandshakes++
		if e.failureWarning.Due(e.clock.Uptime, handshakeWarnings) {
			e.log.Warn("TLS handshake failed", "client", c.addr, "error", err)
		}
		e.clients.close(c)
		return
	}
	e.sockets.poll.Set(c.fd, true, false)
	e.clients.wrote(c)
	e.established(c)
}

// handshakeWarnings is the least time, in ms, between two log lines about handshakes that failed.
const handshakeWarnings = 10_000

// abandon ends the handshake of a connection that is closed.
func (hs *handshakes) abandon(h *handshake) {
	hs.all.Remove(h.place)
	close(h.input)
}

// endOldHandshakes closes the connections of clients that take too long. The loop calls it ten times a second.
func (e *encryption) endOldHandshakes() {
	hs := &e.handshakes
	limit := int64(handshakeTime)
	if len(hs.fresh) > 0 && hs.begun >= maxHandshakes {
		limit = handshakeHurry
	}
	for e.endOldestHandshake(limit) {
	}
}

// endOldestHandshake closes the connection that has been in its handshake for longest, if that is more than limit ms.
func (e *encryption) endOldestHandshake(limit int64) bool {
	oldest := e.handshakes.all.Front()
	if oldest == nil || e.clock.Uptime-oldest.Value.(*conn).created <= limit {
		return false
	}
	e.stats.FailedHandshakes++
	e.clients.close(oldest.Value.(*conn))
	return true
}
