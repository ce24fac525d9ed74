package server

import "github.com/evald/evald/server/acl"

// An internal client runs commands for the server itself. It has no socket and no goroutine, but is a conn like any other:
// its user's permissions, transactions, preemption, CLIENT PAUSE and the reply gate all apply. It is exempt from the idle
// timeout and from maxmemory-clients, and a follower answers it MOVED instead of proxying. Only the loop may use it.

// replySink receives what an internal client would have read from its socket. Its methods may call submit.
type replySink interface {
	// replies takes whole RESP replies, in order, once they are durable. b is valid only during the call.
	replies(b []byte)
	// closed reports that the client was closed, for example by CLIENT KILL or because its user was deleted. Commands
	// without a reply may or may not have run.
	closed()
}

// newInternalClient registers a client that is authenticated as user. CLIENT LIST shows it under name.
func (s *Server) newInternalClient(name string, user *acl.User, sink replySink) *conn {
	c := s.newConn(-1)
	c.internal, c.name, c.addr, c.laddr, c.flags = &internalClient{sink: sink}, name, "internal:0", "internal:0", noEvict
	c.setUser(user, true)
	s.clients.add(c)
	return c
}

// internalClient is the part of a conn that replaces the socket.
type internalClient struct {
	sink  replySink
	input []byte // submitted commands; not in conn.in yet, which may hold the arguments of a preempted command
}

// submit queues a command of an internal client. It runs when the scheduler resumes the client, never within this call.
func (l *clients) submit(c *conn, args ...[]byte) {
	c.internal.input = appendCall(c.internal.input, args...)
	if !c.executing() && c.flags&stopped == 0 { // else process will come to it
		l.resumeLater(c)
	}
}

// feed hands the submitted commands to the parser.
func (ic *internalClient) feed(c *conn) {
	if len(ic.input) > 0 {
		c.in.Filled(copy(c.in.Space(len(ic.input)), ic.input))
		ic.input = ic.input[:0]
	}
}
