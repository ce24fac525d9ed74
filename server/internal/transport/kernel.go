package transport

// The operating system's part in sockets.

import (
	"fmt"
	"net"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/evald/evald/server/poll"
)

// A Kernel has non-blocking sockets, and waits for them. The methods up to Send are those of poll.Poller. Simulations have their own.
type Kernel interface {
	Name() string
	Add(fd int) error
	Set(fd int, read, write bool)
	Remove(fd int)
	Wait(dst []poll.Event, timeout int) ([]poll.Event, error)
	Rest(least, more int64)
	Wake()
	Close()
	Many() bool
	Receive(ts []poll.Transfer)
	Send(ts []poll.Transfer)

	// Accept takes a connection from a listening socket. keepAlive is the idle time in seconds after which TCP probes it, or 0.
	Accept(listener, keepAlive int) (Accepted, error)
	Read(fd int, b []byte) (int, error)
	Write(fd int, b []byte) (int, error)
	// LimitUnsent sets TCP_NOTSENT_LOWAT, if the socket has that option.
	LimitUnsent(fd, bytes int)
	CloseSocket(fd int)
	// Dup returns a connection for the socket, which any goroutine may use. It stays open after CloseSocket.
	Dup(fd int) (net.Conn, error)
}

// Accepted is a new connection. That of a Unix socket has no addresses.
type Accepted struct {
	FD              int
	IP              net.IP // of the client
	Addr, LocalAddr string // host:port
}

// OpenKernel returns the real one. uring allows it to use io_uring.
func OpenKernel(uring bool) (Kernel, error) {
	p, err := poll.New(uring)
	if err != nil {
		return nil, err
	}
	return system{p}, nil
}

type system struct{ *poll.Poller }

func (system) Read(fd int, b []byte) (int, error)  { return poll.Read(fd, b) }
func (system) Write(fd int, b []byte) (int, error) { return poll.Write(fd, b) }
func (system) CloseSocket(fd int)                  { unix.Close(fd) }

func (system) LimitUnsent(fd, bytes int) {
	unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes)
}

func (system) Accept(listener, keepAlive int) (a Accepted, err error) {
	fd, sa, err := poll.Accept(listener)
	if err != nil {
		return a, err
	}
	a.FD = fd
	if a.IP, a.Addr = sockaddr(sa); a.IP == nil {
		return a, nil
	}
	unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	if keepAlive > 0 {
		poll.SetKeepAlive(fd, keepAlive)
	}
	if local, err := unix.Getsockname(fd); err == nil {
		_, a.LocalAddr = sockaddr(local)
	}
	return a, nil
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

func (system) Dup(fd int) (net.Conn, error) {
	own, err := unix.Dup(fd)
	if err != nil {
		return nil, fmt.Errorf("duplicate a socket: %w", err)
	}
	f := os.NewFile(uintptr(own), "client")
	defer f.Close()
	return net.FileConn(f)
}

// WouldBlock reports whether an error only says that a socket has nothing to read, or no room, at the moment.
func WouldBlock(err error) bool { return err == unix.EAGAIN || err == unix.EINTR }
