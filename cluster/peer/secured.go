package peer

import (
	"bufio"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
)

// secured is an authenticated, encrypted connection. It adds two things that Raft messages need and tls.Conn lacks:
// a write that never blocks, and a test for buffered input. One goroutine may read while another writes.
type secured struct {
	net.Conn               // the TCP connection, for addresses, deadlines and Close
	version  byte          // of the protocol
	keys     *keyring      // of the secret that both ends have proved
	stream   *tls.Conn     // over socket
	reader   *bufio.Reader // of stream
	socket   socket
	sealed   []byte          // ciphertext taken from socket,
	rest     []byte          // and the part that is still to be written
	raw      syscall.RawConn // nil if the connection has no descriptor
	session  *session        // nil: none
}

// socket is the connection as the encryption sees it. After the handshake, it only collects what is written.
type socket struct {
	net.Conn
	reader  *bufio.Reader // nil during the handshake
	polling bool          // Read must not block

	mu  sync.Mutex // TLS also writes from Read, to send alerts
	out []byte
}

func (s *socket) Read(p []byte) (int, error) {
	switch {
	case s.reader == nil:
		return s.Conn.Read(p)
	case s.polling && s.reader.Buffered() == 0:
		return 0, os.ErrDeadlineExceeded // a tls.Conn stays usable after a read timeout
	}
	return s.reader.Read(p)
}

func (s *socket) Write(p []byte) (int, error) {
	if s.reader == nil {
		return s.Conn.Write(p)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out = append(s.out, p...)
	return len(p), nil
}

// writeSize is how much plaintext goes into one write to the socket.
const writeSize = 256 << 10

func newSecured(nc net.Conn) *secured {
	c := &secured{Conn: nc, socket: socket{Conn: nc}}
	if tcp := c.tcp(); tcp != nil {
		c.raw, _ = tcp.SyscallConn()
	}
	return c
}

// tcp returns the socket, or nil if there is none.
func (c *secured) tcp() (tcp *net.TCPConn) {
	if o, ok := c.Conn.(*owned); ok {
		tcp, _ = o.Conn.(*net.TCPConn)
	}
	return tcp
}

// Close closes the connection. What was written is still delivered, unless the other node ends the session first.
func (c *secured) Close() error {
	if c.session != nil {
		c.session.remove(c)
	}
	return c.Conn.Close()
}

// disown keeps the connection open beyond the context that owns it. It returns false if that has ended already.
func (c *secured) disown() bool {
	o, ok := c.Conn.(*owned)
	return !ok || o.release()
}

func (c *secured) idle() bool { return len(c.rest) == 0 }

// CloseWrite tells the other node that nothing more will be written.
func (c *secured) CloseWrite() error {
	if tcp := c.tcp(); tcp != nil {
		return tcp.CloseWrite()
	}
	return c.Close()
}

// Abort is Close, but discards what has not been delivered yet.
func (c *secured) Abort() {
	c.reset()
	_ = c.Close()
}

func (c *secured) reset() {
	c.resetOnClose(true)
	_ = c.Conn.Close()
}

// resetOnClose sets whether closing the socket resets the connection, instead of delivering what was written.
func (c *secured) resetOnClose(on bool) {
	linger := -1
	if on {
		linger = 0
	}
	if tcp := c.tcp(); tcp != nil {
		_ = tcp.SetLinger(linger) // fails if it is closed already
	}
}

func (c *secured) Write(p []byte) (int, error) {
	if err := c.flush(); err != nil {
		return 0, err
	}
	for chunk := range slices.Chunk(p, writeSize) {
		if err := c.seal(chunk); err != nil {
			return 0, err
		}
		if err := c.flush(); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// writeNow writes p as far as the socket takes it without waiting. The rest follows with flush or the next Write. all tells that
// there is none.
func (c *secured) writeNow(p []byte) (all bool, err error) {
	if err := c.seal(p); err != nil || c.raw == nil {
		return false, err
	}
	failed := c.raw.Write(func(fd uintptr) bool {
		var n int
		if n, err = syscall.Write(int(fd), c.rest); n > 0 {
			c.rest = c.rest[n:]
		}
		return true
	})
	if err == syscall.EAGAIN || err == syscall.EINTR {
		err = nil
	}
	return len(c.rest) == 0, errors.Join(err, failed)
}

// flush writes what is sealed.
func (c *secured) flush() error {
	if len(c.rest) == 0 {
		return nil
	}
	_, err := c.Conn.Write(c.rest)
	c.rest = nil
	return err
}

// seal encrypts p into rest, which must be empty.
func (c *secured) seal(p []byte) error {
	_, err := c.stream.Write(p)
	c.socket.mu.Lock()
	defer c.socket.mu.Unlock()
	c.sealed, c.socket.out = c.socket.out, c.sealed[:0]
	c.rest = c.sealed
	return err
}

func (c *secured) Read(p []byte) (int, error) { return c.reader.Read(p) }

// more reports whether the next Read can return data without a system call.
func (c *secured) more() bool {
	c.socket.polling = true
	_, err := c.reader.Peek(1) // a real error recurs in the next Read
	c.socket.polling = false
	return err == nil
}
