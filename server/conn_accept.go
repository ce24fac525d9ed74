package server

import (
	"net"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/evald/evald/server/internal/listen"
	"github.com/evald/evald/server/poll"
	"github.com/evald/evald/server/resp"
)

// sockets are the poller and the listening sockets that it watches.
type sockets struct {
	poll      *poll.Poller
	mu        sync.RWMutex // guards closed against Wake
	closed    bool
	events    []poll.Event // of the turn
	readBuf   []byte       // for reading from sockets
	spareIn   resp.Spare
	spareOut  resp.Spare
	transfers []poll.Transfer
	sealed    []byte // TLS records on their way to a socket
}

// maxAccepts bounds the connections accepted per listener and turn. They cost as much as commands, and other clients wait for
// the end of the turn.
const maxAccepts = 16

// accept accepts the clients that wait at l.
func (s *Server) accept(l *listen.Socket) {
	for range maxAccepts {
		fd, sa, err := poll.Accept(l.FD)
		if err != nil {
			if outOfFiles(err) {
				s.listeners.Suspend(l, err)
			}
			return
		}
		c := s.newConn(fd)
		c.unix = l.Unix
		if l.Unix {
			c.addr, c.laddr = l.Addr+":0", l.Addr+":0"
		} else {
			unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
			if k := s.config.TCPKeepalive; k > 0 {
				poll.SetKeepAlive(fd, k)
			}
			c.remote, c.addr = sockaddr(sa)
			if local, err := unix.Getsockname(fd); err == nil {
				_, c.laddr = sockaddr(local)
			}
		}
		if l.TLS {
			s.tls.begin(c)
		}
		if s.admit(c) {
			if l.Sentinel {
				c.flags |= asksSentinel
				c.authed, c.in.Unauthenticated = true, true // nobody needs a password, and the limits are low
			}
			if err := s.sockets.poll.Add(fd); err != nil {
				s.opts.Log.Warn("accept a client", "error", err)
				s.clients.close(c)
			}
		}
	}
}

func sockaddr(sa unix.Sockaddr) (ip net.IP, text string) {
	var port int
	switch sa := sa.(type) {
	case *unix.SockaddrInet4:
		ip, port = net.IP(sa.Addr[:]), sa.Port
	case *unix.SockaddrInet6:
		ip, port = net.IP(sa.Addr[:]), sa.Port
	default:
		return nil, ""
	}
	ip = append(net.IP(nil), ip...)
	if v4 := ip.To4(); v4 != nil {
		ip = v4
	}
	return ip, net.JoinHostPort(ip.String(), strconv.Itoa(port))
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
	case s.isFull() && !s.tls.endOldestHandshake(handshakeHurry):
		refuse = "ERR max number of clients reached"
	case c.secure == nil && s.acl.isProtectedFrom(c): // with TLS it hears of it after the handshake
		refuse = protectedModeText
	}
	if refuse != "" {
		s.stats.RejectedConnections++
		c.out.Error(refuse)
		c.send(c.out.Buf)
		if c.secure != nil {
			s.tls.handshakes.abandon(c.secure.handshake)
		}
		c.closeSocket()
		return false
	}
	s.stats.Connections++
	s.clients.add(c)
	s.clients.logEvent("client connected", c)
	return true
}

// isFull applies maxclients. A proxied client counts at the node that it has dialled.
func (s *Server) isFull() bool {
	return len(s.clients.all)-s.clients.shared+s.member.relays.Sockets() >= s.config.MaxClients
}

// isProtectedFrom reports whether protected mode refuses the client.
func (ac *accounts) isProtectedFrom(c *conn) bool {
	return ac.config.ProtectedMode && ac.defaultUser.Open() && c.remote != nil && !c.remote.IsLoopback()
}

// admitSecure starts to serve a client whose handshake is complete.
func (s *Server) admitSecure(c *conn) {
	if s.acl.isProtectedFrom(c) {
		s.stats.RejectedConnections++
		c.out.Error(protectedModeText)
		c.flags |= closeAfter
		return
	}
	s.acl.logInByCertificate(c)
	s.receive(c) // the client may have sent commands already
}
