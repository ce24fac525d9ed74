package server

import (
	"sync"

	"github.com/evald/evald/server/internal/listen"
	"github.com/evald/evald/server/internal/rest"
	"github.com/evald/evald/server/internal/transport"
	"github.com/evald/evald/server/poll"
	"github.com/evald/evald/server/resp"
)

// sockets are the polled sockets, and the buffers that all clients share.
type sockets struct {
	transport.Sockets
	mu       sync.RWMutex // guards closed against Wake
	closed   bool
	events   []poll.Event // of the turn
	readBuf  []byte       // for reading from sockets
	spareIn  resp.Spare
	spareOut resp.Spare
}

// maxAccepts bounds the connections accepted per listener and turn. They cost as much as commands, and other clients wait for
// the end of the turn.
const maxAccepts = 16

// accept accepts the clients that wait at l.
func (s *Server) accept(l *listen.Socket) {
	for range maxAccepts {
		a, err := s.sockets.Kernel.Accept(l.FD, s.config.TCPKeepalive)
		if err != nil {
			if outOfFiles(err) {
				s.listeners.Suspend(l, err)
			}
			return
		}
		s.serveSocket(a, l)
	}
}

// serveSocket serves a client that l has accepted, unless admit refuses it.
func (s *Server) serveSocket(a transport.Accepted, l *listen.Socket) {
	c := s.newConn()
	if c.unix = l.Unix; l.Unix {
		a.Addr, a.LocalAddr = l.Addr+":0", l.Addr+":0"
	}
	c.remote, c.Addr, c.laddr = a.IP, a.Addr, a.LocalAddr
	c.socket = s.sockets.New(a.FD)
	c.transport, c.TLS = c.socket, l.TLS
	if l.TLS {
		c.socket.StartTLS(s.tls.active.Loaded().Listener, (*transportEvents)(c))
	}
	if !s.admit(c) {
		return
	}
	if l.Sentinel {
		c.kind = sentinelClient
		c.Anonymous, c.in.Unauthenticated = false, true // nobody needs a password, and the limits are low
	}
	if !l.TLS && c.socket.Offload() {
		return
	}
	if err := s.sockets.Kernel.Add(a.FD); err != nil {
		s.opts.Log.Warn("accept a client", "error", err)
		s.clients.close(c)
	}
}

const protectedModeText = "DENIED Redis is running in protected mode because protected mode is enabled and no password " +
	"is set for the default user. In this mode connections are only accepted from the loopback interface. If " +
	"you want to connect from external computers to Redis you may adopt one of the following solutions: " +
	"1) Just disable protected mode sending the command 'CONFIG SET protected-mode no' from the loopback " +
	"interface by connecting to Redis from the same host the server is running, however MAKE SURE Redis is not " +
	"publicly accessible from internet if you do so. Use CONFIG REWRITE to make this change permanent. " +
	"2) Alternatively you can just disable the protected mode by editing the Redis configuration file, and " +
	"setting the protected mode option to 'no', and then restarting the server. 3) If you started the server " +
	"manually just for testing, restart it with the '--protected-mode no' option. 4) Setup a an authentication " +
	"password for the default user. NOTE: You only need to do one of the above things in order for the " +
	"server to start accepting connections from the outside."

// admit registers a new connection, or refuses it for maxclients or protected mode with Redis's error.
func (s *Server) admit(c *conn) bool {
	refuse := ""
	switch {
	case !c.shared && s.isFull() && !s.tls.endOldestHandshake(handshakeHurry):
		refuse = rest.TextMaxClients
	case !c.TLS && s.acl.isProtectedFrom(c): // with TLS it hears of it after the handshake
		refuse = protectedModeText
	}
	if refuse != "" {
		s.stats.RejectedConnections++
		c.out.Writer().Error(refuse)
		c.transport.Send(c.out.Sendable())
		c.transport.Close(true)
		return false
	}
	s.stats.Connections++
	s.clients.add(c)
	s.clients.logEvent("client connected", c)
	return true
}

// isFull applies maxclients. A proxied client counts at the node that it has dialled.
func (s *Server) isFull() bool {
	return len(s.clients.all)-s.clients.shared+s.member.relays.Len() >= s.config.MaxClients
}

// isProtectedFrom reports whether protected mode refuses the client.
func (ac *accounts) isProtectedFrom(c *conn) bool {
	return ac.Config.ProtectedMode && ac.DefaultUser.Open() && c.remote != nil && !c.remote.IsLoopback()
}
