package server

// Reading from sockets. The loop first reads from many connections, with one system call, and then runs their commands.

import (
	"io"

	"github.com/evald/evald/server/internal/transport"
	"github.com/evald/evald/server/poll"
)

// readSize is how much is read from a socket at once.
const readSize = transport.ReadSize

// readMany is the buffer size for each socket of a batch.
const readMany = transport.ShareSize

// readBatch has the connections whose input has been read, and whose commands have not run yet. If a script of one of them is preempted,
// the nested iteration serves the remaining ones.
type readBatch struct {
	conns     [16]*conn
	transfers [16]poll.Transfer // of those that no I/O thread reads
	next, end int
}

// receiveMany reads from the connections of the first events with one system call, and clears their Readable flags. It returns how many
// events it has examined. It leaves two cases to receive: the remainder of a long command, and a TLS handshake. Each connection's input
// stays in its share of s.sockets.readBuf until serveBatch has run the commands.
func (s *Server) receiveMany(events []poll.Event) int {
	h := &s.batch
	n := min(len(events), len(h.conns))
	h.next, h.end = 0, 0
	if n < 2 || !s.sockets.readsMany() {
		return n
	}
	share := func(i int) []byte { return s.sockets.readBuf[i*readMany:][:readMany] }
	transfers := h.transfers[:0]
	for i := range events[:n] {
		ev := &events[i]
		c := s.clients.at(ev.FD)
		if !ev.Readable || c == nil || c.deaf() || c.in.Pending() > 0 || s.busy.console.of(c) {
			continue
		}
		if c.socket.Batchable() {
			transfers = append(transfers, c.socket.BeginRead(share(h.end)))
		} else if !c.socket.Offloaded() {
			continue
		}
		ev.Readable, h.conns[h.end] = false, c
		h.end++
	}
	s.sockets.Kernel.Receive(transfers)
	s.tickIfStale()
	for i, c := range h.conns[:h.end] {
		var n int
		var err error
		if c.socket.Offloaded() {
			n, err = c.socket.Read(share(i))
		} else {
			n, err = c.socket.EndRead(&transfers[0], share(i))
			transfers = transfers[1:]
		}
		if c.flags&closed == 0 && s.clients.received(c, n, err) {
			c.feed(share(i), n)
		}
	}
	if !s.env.Loading {
		prefetchFirst(h.conns[:h.end])
	}
	return n
}

// readsMany reports whether reading a batch of sockets saves anything.
func (k *sockets) readsMany() bool { return k.Threaded() || k.Kernel.Many() }

// feed lends the parser the n bytes that were just read into buf.
func (c *conn) feed(buf []byte, n int) {
	if c.socket.Offloaded() {
		c.in.FeedIndexed(buf[:n], c.socket.Index(buf[n:]))
	} else {
		c.in.Feed(buf[:n])
	}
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
	return c.flags&(closed|hungUp) != 0 || c.executing() || c.inputPaused ||
		c.flags&isResumed != 0 && c.in.Pending() >= readSize
}

// receive reads once from a polled connection and runs every complete command. What is missing of a large one comes later.
func (s *Server) receive(c *conn) {
	if c.inputPaused { // the poller reports a failed socket even if it is not watched for input
		c.inputPaused = false
		c.watch()
	}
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
	buf, own := s.sockets.readBuf[:readSize], c.in.Pending() > 0 && (!c.socket.Secure() || c.socket.Offloaded())
	if own {
		buf = c.in.Space(readSize / 4)
		buf = buf[:min(len(buf), largeCommand)] // others wait meanwhile
	}
	n, err := c.socket.Read(buf)
	if !s.clients.received(c, n, err) {
		return
	}
	if own {
		c.in.Filled(n)
		c.flags |= isSlow // until its command has come: others need not wait for a long one to arrive
	} else {
		c.feed(buf, n)
	}
	s.tickIfStale()
	s.process(c)
}

// received counts what a read has given, and reports whether there is anything to process. It closes a connection that has
// ended.
func (l *clients) received(c *conn, n int, err error) bool {
	switch {
	case err != nil && transport.WouldBlock(err):
		return false
	case n <= 0 && (err == nil || err == io.EOF):
		l.inputEnded(c)
		return false
	case n <= 0:
		l.hangUp(c)
		return false
	}
	c.received += uint64(n)
	c.active = l.clock.Uptime
	return true
}

// handleShort handles events until a command has been preempted. The nested iteration has then made the remaining events stale.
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
	for !c.socket.Secure() && !c.executing() {
		n, _ := c.socket.Read(c.in.Space(readSize))
		if n <= 0 {
			return
		}
		c.in.Filled(n)
		c.received += uint64(n)
	}
}
