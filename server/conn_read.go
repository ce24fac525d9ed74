package server

// Reading from sockets. The loop first reads from many connections, with one system call, and then runs their commands.

import (
	"syscall"

	"github.com/evald/evald/server/poll"
)

// readSize is how much is read from a socket at once.
const readSize = 64 << 10

// readMany is how much is read from each socket when many are read from at once. Longer pipelines need a second look.
const readMany = 32 << 10

// readBatch has the connections whose input has been read, and whose commands have not run yet. A script that takes long may
// stop the loop between two of them. The turn beside it serves the others then.
type readBatch struct {
	conns     [16]*conn
	transfers [16]poll.Transfer // of the same connections
	next, end int
}

// receiveMany reads from the connections of the first events, all at once, and takes that off the events. It returns how many
// events it has looked at. What needs a buffer of its own is left to receive: the rest of a long command, and TLS. The input
// lies in s.sockets.readBuf, each in its share, until serveBatch has run the commands.
func (s *Server) receiveMany(events []poll.Event) int {
	h := &s.batch
	n := min(len(events), len(h.conns))
	h.next, h.end = 0, 0
	if n < 2 || !s.sockets.poll.Many() {
		return n
	}
	for i := range events[:n] {
		ev := &events[i]
		c := s.clients.at(ev.FD)
		if !ev.Readable || c == nil || c.deaf() || c.secure != nil || c.in.Pending() > 0 || s.busy.console.of(c) {
			continue
		}
		ev.Readable = false
		h.conns[h.end] = c
		h.transfers[h.end] = poll.Transfer{FD: ev.FD, Buf: s.sockets.readBuf[i*readMany:][:readMany]}
		h.end++
	}
	s.sockets.poll.Receive(h.transfers[:h.end])
	s.tickIfStale()
	for i, t := range h.transfers[:h.end] {
		if c := h.conns[i]; c.flags&closed == 0 && s.clients.received(c, t.N, t.Err) {
			c.in.Feed(t.Buf[:t.N])
		}
	}
	return n
}

// serveBatch runs the commands that receiveMany has read.
func (s *Server) serveBatch() {
	for h := &s.batch; h.next < h.end; {
		c := h.conns[h.next]
		h.conns[h.next] = nil
		h.next++
		s.process(c)
	}
}

// deaf reports whether nothing can be read for c: it has gone, its command is still running and lies in the buffer, or it has
// enough to continue with when others have had their turn. Then what it sends next waits in the socket, not in our memory.
func (c *conn) deaf() bool {
	return c.flags&(closed|hungUp) != 0 || c.executing() || c.flags&isResumed != 0 && c.in.Pending() >= readSize
}

// receive reads once from a polled connection and runs every complete command. What is missing of a large one comes later.
func (s *Server) receive(c *conn) {
	switch {
	case c.flags&(closed|hungUp) != 0: // by the same event, which said that it could be written to as well
	case c.large():
		s.sched.throttle(c)
	default:
		s.receiveNow(c)
	}
}

func (s *Server) receiveNow(c *conn) {
	if c.deaf() {
		return
	}
	buf, own := s.sockets.readBuf[:readSize], c.in.Pending() > 0 && c.secure == nil
	if own {
		buf = c.in.Space(readSize / 4)
		buf = buf[:min(len(buf), largeCommand)] // others wait meanwhile
	}
	n, err := s.read(c, buf)
	if !s.clients.received(c, n, err) {
		return
	}
	if own {
		c.in.Filled(n)
		c.flags |= isSlow // until its command has come: others need not wait for a long one to arrive
	} else {
		c.in.Feed(buf[:n])
	}
	s.tickIfStale()
	s.process(c)
}

// received counts what a read has given, and reports whether there is anything to process. It closes a connection that has
// ended.
func (l *clients) received(c *conn, n int, err error) bool {
	switch {
	case err == syscall.EAGAIN || err == syscall.EINTR:
		return false
	case n <= 0:
		l.hangUp(c)
		return false
	}
	c.received += uint64(n)
	l.stats.BytesIn += uint64(n)
	c.active = l.clock.Uptime
	return true
}

// handleShort handles events until there was another turn beside one of the commands.
func (s *Server) handleShort(events []poll.Event) {
	for before := s.stats.Preemptions; len(events) > 0; {
		n := s.receiveMany(events)
		s.serveBatch() // first: handle may use the buffer in which the input lies
		for _, ev := range events[:n] {
			if s.stats.Preemptions != before {
				return
			}
			s.handle(ev)
		}
		events = events[n:]
	}
}

// receiveLarge receives more of a large command. If that completes it, it is committed at once, so that the scheduler counts
// the time of encoding too.
func (s *Server) receiveLarge(c *conn) {
	s.receiveNow(c)
	if s.ks.TurnBytes() >= largeCommand && s.busy.depth == 0 && !s.env.Loading {
		s.commit()
	}
}

// drain reads what a client that has gone has left in its socket. A failed write can report the disconnect first.
func (c *conn) drain() {
	for c.secure == nil && !c.executing() {
		n, _ := poll.Read(c.fd, c.in.Space(readSize))
		if n <= 0 {
			return
		}
		c.in.Filled(n)
		c.received += uint64(n)
	}
}
