package server

import (
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/internal/transport"
)

// newInternalClient registers a client that works for the server itself. It has no socket and no goroutine, but is a conn like any other:
// its user's permissions, preemption, CLIENT PAUSE and the reply gate all apply. It is exempt from the idle timeout and from
// maxmemory-clients. CLIENT LIST shows it under name. The loop calls the methods of its transport.
func (s *Server) newInternalClient(name string, user *acl.User, t transport.Transport) *conn {
	c := s.newConn()
	c.transport, c.kind, c.laddr = t, internalClient, "internal:0"
	c.Name, c.Addr, c.NoEvict, c.KnowsCluster, c.SeesRaft = name, c.laddr, true, false, true
	c.setUser(user, true)
	s.clients.add(c)
	return c
}
