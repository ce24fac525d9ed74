// Package tcpconn dials connections that fail when the other machine goes silent, instead of waiting for TCP's retransmission backoff.
//
// It serves links to Redis-compatible servers, whose protocol has no heartbeat. Silence is judged by TCP's acknowledgements, which the
// other machine's kernel sends even while the server is idle, busy or not reading. So a slow reply is never mistaken for a fault.
// TCP_USER_TIMEOUT does not suffice, because it also ends a connection whose receiver is merely slow to read.
//
// Only Linux reports the state of retransmissions. Elsewhere keepalives cover connections that have no unacknowledged data.
package tcpconn

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// LinkSilence is the limit for links between servers. It lets TCP's fourth retransmission arrive, about 3 s after the loss.
	// The fifth would take 3 s more, and a new connection is faster.
	LinkSilence = 4 * time.Second
	// ToolSilence is the limit for command-line tools, which do not reconnect and so should outlast a brief fault.
	ToolSilence = 10 * time.Second

	// resolveTime is what a dial may take beyond the limit of silence, for a slow DNS server.
	resolveTime = 20 * time.Second
)

// Dial connects to a TCP address or a Unix socket, with TLS unless config is nil. A TCP connection fails, also while it is being
// established, once the other machine has acknowledged nothing for silence. ctx bounds only the dial and the TLS handshake.
func Dial(ctx context.Context, network, address string, config *tls.Config, silence time.Duration) (net.Conn, error) {
	d := net.Dialer{Timeout: silence + resolveTime, KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: time.Second, Interval: time.Second, Count: int(silence / time.Second)}}
	if network != "unix" {
		d.Control = func(_, _ string, raw syscall.RawConn) error {
			return raw.Control(func(fd uintptr) { setUserTimeout(int(fd), silence) })
		}
	}
	c, err := d.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if tcp, ok := c.(*net.TCPConn); ok {
		if c, err = watch(tcp, silence); err != nil {
			tcp.Close()
			return nil, err
		}
	}
	if config == nil {
		return c, nil
	}
	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(address)
	}
	secure := tls.Client(c, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return secure, nil
}

// Abort closes a connection of Dial and discards its unsent bytes, so that an abandoned request cannot arrive later.
func Abort(c net.Conn) {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	if watched, ok := c.(*conn); ok {
		_ = watched.tcp.SetLinger(0) // fails only if it is closed already
	}
	c.Close()
}

// Readable reports, without waiting, whether the socket of a connection has unread bytes or has ended. It returns false for a
// connection without a socket.
func Readable(c net.Conn) (readable bool) {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { readable = hasInput(fd) }) // fails only if it is closed
	}
	return readable
}

// conn is a TCP connection that a timer checks for silence.
type conn struct {
	net.Conn // tcp, without the methods that would bypass Read and Write
	tcp      *net.TCPConn
	raw      syscall.RawConn
	limit    time.Duration
	silent   atomic.Bool
}

func watch(tcp *net.TCPConn, limit time.Duration) (net.Conn, error) {
	raw, err := tcp.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { setUserTimeout(int(fd), 0) })
	}
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: tcp, tcp: tcp, raw: raw, limit: limit}
	c.check()
	return c, nil
}

// check repeats until the connection is closed.
func (c *conn) check() {
	silent := false
	if c.raw.Control(func(fd uintptr) { silent = Silent(int(fd), c.limit) }) != nil {
		return
	}
	if silent {
		c.silent.Store(true)
		Abort(c)
		return
	}
	time.AfterFunc(c.limit/16, c.check)
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.tcp.Read(p)
	return n, c.explain(err)
}

func (c *conn) Write(p []byte) (int, error) {
	n, err := c.tcp.Write(p)
	return n, c.explain(err)
}

func (c *conn) explain(err error) error {
	if op, ok := err.(*net.OpError); ok && c.silent.Load() {
		op.Err = fmt.Errorf("%s is unreachable: no packet from it for %v", c.RemoteAddr(), c.limit)
	}
	return err
}

// Close discards the unsent bytes if the other machine is missing them already.
func (c *conn) Close() error {
	lost := false
	if c.raw.Control(func(fd uintptr) { lost = Silent(int(fd), 0) }) == nil && lost {
		_ = c.tcp.SetLinger(0)
	}
	return c.tcp.Close()
}

// SyscallConn implements syscall.Conn.
func (c *conn) SyscallConn() (syscall.RawConn, error) { return c.raw, nil }
