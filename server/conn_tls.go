package server

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/evald/evald/server/poll"
)

// secure is the TLS of a connection that the poller watches. It stands between the socket and the connection's buffers.
//
// crypto/tls reads and writes by the methods of net.Conn, and wants to wait there. These methods never do: Read takes what
// the loop has received, Write leaves records for the loop to send. If there is nothing to read, crypto/tls gets a temporary
// error, keeps the part of the record that it has, and goes on with the next call. So the loop serves TLS as it serves plain
// sockets. Only the handshake, which takes a thousand times as long, runs on a goroutine of its own (conn_tls_handshake.go).
type secure struct {
	tls       *tls.Conn
	in        []byte     // received, and not yet read by tls
	out       []byte     // records that the socket has not taken yet
	ended     bool       // the socket has nothing more to read
	handshake *handshake // nil: it is over
	socket    net.Conn   // of a connection that the loop has given away. Then the methods do wait
}

// sealSize is how many bytes of output are encrypted before the socket must take them.
const sealSize = 64 << 10

// sealedSpace is the room for that many bytes in records, with some bytes of overhead each.
const sealedSpace = sealSize + sealSize/64

// maxRecord is the length of the longest record. crypto/tls may keep that much of a record that is not complete.
const maxRecord = 5 + 16<<10 + 256

// errNothingYet is what crypto/tls gets when everything received has been read.
var errNothingYet net.Error = nothingYet{}

type nothingYet struct{}

func (nothingYet) Error() string   { return "nothing received" }
func (nothingYet) Timeout() bool   { return true }
func (nothingYet) Temporary() bool { return true }

// Read implements net.Conn.
func (t *secure) Read(p []byte) (int, error) {
	for len(t.in) == 0 && t.handshake != nil {
		if !t.handshake.awaitInput() {
			return 0, net.ErrClosed
		}
	}
	switch {
	case len(t.in) > 0:
	case t.socket != nil:
		return t.socket.Read(p)
	case t.ended:
		return 0, io.EOF
	default:
		return 0, errNothingYet
	}
	n := copy(p, t.in)
	t.in = t.in[n:]
	return n, nil
}

// Write implements net.Conn.
func (t *secure) Write(p []byte) (int, error) {
	if t.socket != nil {
		return t.socket.Write(p)
	}
	t.out = append(t.out, p...)
	return len(p), nil
}

// Close implements net.Conn. The loop closes its sockets itself, and keeps the time limits.
func (t *secure) Close() error {
	if t.socket != nil {
		return t.socket.Close()
	}
	return nil
}

// SetWriteDeadline implements net.Conn. crypto/tls calls it before it says goodbye, for which it would take 5 seconds.
func (t *secure) SetWriteDeadline(_ time.Time) error {
	if t.socket != nil {
		return t.socket.SetWriteDeadline(time.Now().Add(goodbyeTime))
	}
	return nil
}

const goodbyeTime = 10 * time.Millisecond

// Nobody calls the other methods of net.Conn.

func (t *secure) LocalAddr() net.Addr           { return nil }
func (t *secure) RemoteAddr() net.Addr          { return nil }
func (t *secure) SetDeadline(_ time.Time) error { return nil }

// SetReadDeadline implements net.Conn. Only a read of a released connection waits.
func (t *secure) SetReadDeadline(at time.Time) error {
	if t.socket != nil {
		return t.socket.SetReadDeadline(at)
	}
	return nil
}

// release returns the connection for other goroutines to use, which may wait for the socket. The loop must not use it any
// more.
func (t *secure) release(socket net.Conn) net.Conn {
	t.socket = socket
	return t.tls
}

// established reports whether the loop may read and write.
func (t *secure) established() bool { return t != nil && t.handshake == nil }

// unsent returns how many bytes the socket has not taken yet.
func (t *secure) unsent() int {
	if !t.established() {
		return 0
	}
	return len(t.out)
}

// read receives once from c's socket. It returns 0 without an error when the client has gone.
func (s *Server) read(c *conn, buf []byte) (int, error) {
	if c.secure != nil {
		return s.tls.read(c, buf)
	}
	return poll.Read(c.fd, buf)
}

// read does the same by TLS. buf takes everything: nobody would tell the loop of bytes that crypto/tls kept.
func (e *encryption) read(c *conn, buf []byte) (int, error) {
	t := c.secure
	if t.handshake != nil {
		e.receiveHandshake(c)
		return 0, syscall.EAGAIN
	}
	if len(t.in) == 0 { // else the handshake has left something
		received := e.received[:readSize-maxRecord]
		n, err := poll.Read(c.fd, received)
		t.ended = t.ended || n <= 0 && !isAgain(err)
		t.in = received[:max(n, 0)]
	}
	var err error
	total := 0
	for err == nil && total < len(buf) {
		var n int
		n, err = t.tls.Read(buf[total:])
		total += n
	}
	t.in = nil
	if len(t.out) > 0 { // an answer of crypto/tls itself
		e.clients.wrote(c)
	}
	switch {
	case len(t.out) > 2*sealedSpace: // a client asks for such answers and never reads them
		return 0, nil
	case err == errNothingYet:
		if total == 0 {
			return 0, syscall.EAGAIN
		}
	case total > 0:
		e.inbox.post(func() { e.receive(c) }) // finds the end again, after what came before it
	}
	return total, nil
}

// send encrypts b and sends it. It returns how much of b is encrypted: the rest of that waits in c.secure.out.
func (e *encryption) send(c *conn, b []byte) (int, error) {
	t, taken := c.secure, 0
	if t.handshake != nil {
		return 0, nil
	}
	for {
		lent := false
		if len(t.out) == 0 {
			if taken == len(b) {
				return taken, nil
			}
			part := b[taken:min(len(b), taken+sealSize)]
			t.out, lent = e.sealed[:0], true
			if _, err := t.tls.Write(part); err != nil {
				t.out = nil
				return taken, err
			}
			e.sealed = t.out[:0]
			taken += len(part)
		}
		n, err := poll.Write(c.fd, t.out)
		if err != nil && !isAgain(err) {
			t.out = nil
			return taken, err
		}
		if t.out = t.out[max(n, 0):]; len(t.out) == 0 {
			t.out = nil
			continue
		}
		if lent {
			t.out = bytes.Clone(t.out)
		}
		return taken, nil
	}
}

// isAgain reports whether a socket has nothing to read, or no room, at the moment.
func isAgain(err error) bool { return err == syscall.EAGAIN || err == syscall.EINTR }

// endSecure says goodbye, as far as the socket takes it at once.
func (c *conn) endSecure() {
	t := c.secure
	if t.handshake != nil {
		return // its goroutine may have the connection
	}
	t.tls.CloseWrite() // fails if the handshake did, and then there is an alert to be sent already
	if len(t.out) > 0 {
		poll.Write(c.fd, t.out)
	}
}
