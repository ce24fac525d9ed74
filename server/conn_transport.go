package server

// What the transports (server/internal/transport) tell the loop about a client.

import (
	"net"

	"github.com/evald/evald/server/internal/rest"
	"github.com/evald/evald/server/internal/stats"
	"github.com/evald/evald/server/internal/transport"
)

// transportEvents implements transport.SocketClient and transport.StreamClient, where its methods are described.
type transportEvents conn

func (e *transportEvents) Secured(err error) { e.s.secured((*conn)(e), err) }
func (e *transportEvents) Readable()         { e.s.receive((*conn)(e)) }
func (e *transportEvents) Writable()         { e.s.clients.writable((*conn)(e)) }

func (e *transportEvents) Arrived(data []byte) { e.s.inbox.arrived(arrival{(*conn)(e), data}) }
func (e *transportEvents) Drained()            { e.s.inbox.post(e.Writable) }

// ServeConn serves a connection that the poller cannot watch. It returns at once. The server closes nc when
// the connection ends.
func (s *Server) ServeConn(nc net.Conn) { s.serveStream(nc, s.admit) }

// serveStream serves nc if admit, on the loop's goroutine, lets it in.
func (s *Server) serveStream(nc net.Conn, admit func(*conn) bool) {
	ok := s.Do(func() {
		c, counters := s.newConn(), &s.stats
		if _, own := nc.LocalAddr().(selfAddr); own {
			counters = new(stats.Counters) // no network traffic
		}
		stream := transport.NewStream(nc, (*transportEvents)(c), counters)
		c.transport, c.Addr, c.laddr = stream, nc.RemoteAddr().String(), nc.LocalAddr().String()
		if a, ok := nc.RemoteAddr().(*net.TCPAddr); ok {
			c.remote = a.IP
		}
		c.login, c.shared = nc.(loginConn) // the console takes no file descriptor, and must be able to kill clients at maxclients
		c.SeesRaft = c.login != nil
		if admit(c) {
			stream.Start()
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

// dialSelf connects to this server as another node would. Any goroutine may call it.
func (p *peers) dialSelf() net.Conn {
	near, far := net.Pipe()
	go p.acceptNode(selfConn{far})
	return near
}

// selfConn is the server's end of such a connection. Its address identifies it, also inside a wrapper.
type selfConn struct{ net.Conn }

type selfAddr struct{ net.Addr }

func (c selfConn) LocalAddr() net.Addr { return selfAddr{c.Conn.LocalAddr()} }

// stream returns the transport of a client for which that is known to be a stream.
func (c *conn) stream() *transport.Stream { return c.transport.(*transport.Stream) }

// arrived runs the commands that a stream has received, or notes that its input has ended.
func (s *Server) arrived(a arrival) {
	switch c := a.c; {
	case c.flags&closed != 0:
	case a.data == nil && c.peer.origin.node == 0: // only a relay can half-close
		s.clients.hangUp(c)
	case c.executing(): // the buffer still has the script's arguments
		s.inbox.late = append(s.inbox.late, a)
	case a.data == nil:
		s.clients.inputEnded(c)
	default:
		stream := c.stream()
		stream.Take(a.data)
		s.clients.received(c, len(a.data), nil)
		c.in.Feed(a.data)
		s.process(c)
		if c.request != nil && c.flags&closed == 0 && rest.HalfClosed(c.in.Rest()) {
			s.clients.inputEnded(c)
		}
		if c.flags&closed == 0 {
			stream.Continue()
		}
	}
}

const (
	handshakeTime  = 10_000 // ms for a TLS handshake
	handshakeHurry = 1000   // ms, while others wait
	// handshakeWarnings is the least time, in ms, between two log lines about handshakes that failed.
	handshakeWarnings = 10_000
)

// secured starts to serve a client whose TLS handshake has succeeded, or closes it.
func (s *Server) secured(c *conn, err error) {
	switch {
	case err != nil:
		s.stats.FailedHandshakes++
		if s.tls.failureWarning.Due(s.clock.Uptime, handshakeWarnings) {
			s.opts.Log.Warn("TLS handshake failed", "client", c.Addr, "error", err)
		}
		s.clients.close(c)
	case s.acl.isProtectedFrom(c):
		s.stats.RejectedConnections++
		c.out.Writer().Error(protectedModeText)
		c.flags |= closeAfter
		s.clients.wrote(c)
	default:
		s.acl.logInByCertificate(c)
		if c.flags&closed == 0 && c.socket.Offload() {
			return
		}
		s.clients.wrote(c) // the last records of the handshake
		s.receive(c)       // the client may have sent commands already
	}
}

// endOldHandshakes closes the connections of clients that take too long. The loop calls it ten times a second.
func (e *encryption) endOldHandshakes() {
	limit := int64(handshakeTime)
	if e.sockets.Handshakes.Crowded() {
		limit = handshakeHurry
	}
	for e.endOldestHandshake(limit) {
	}
}

// endOldestHandshake closes the connection that has been in its handshake for longest, if that is more than limit ms.
func (e *encryption) endOldestHandshake(limit int64) bool {
	oldest, _ := e.sockets.Handshakes.Oldest().(*transportEvents)
	if oldest == nil || e.clock.Uptime-oldest.created <= limit {
		return false
	}
	e.stats.FailedHandshakes++
	e.clients.close((*conn)(oldest))
	return true
}
