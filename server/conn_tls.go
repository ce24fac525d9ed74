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

// secure is the TLS layer of a polled connection, between its socket and its buffers. It belongs to the loop.
//
// crypto/tls expects a net.Conn that blocks. This one never does: Read returns the bytes that the loop has already received, and Write
// queues records for the loop to send. When the input runs out, crypto/tls gets a temporary error, keeps the incomplete record, and
// continues at the next call. The loop can therefore poll and batch TLS sockets like plain ones. Only the handshake, which costs as
// much as hundreds of commands, runs on its own goroutine (conn_tls_handshake.go).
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

// SetWriteDeadline implements net.Conn. crypto/tls calls it before its close_notify alert, for which it would allow 5 seconds.
func (t *secure) SetWriteDeadline(_ time.Time) error {
	if t.socket != nil {
		return t.socket.SetWriteDeadline(time.Now().Add(goodbyeTime))
	}
	return nil
}

const goodbyeTime = 10 * time.Millisecond

// crypto/tls does not use the other methods of net.Conn.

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

// batchable reports whether the socket may be read or written in a batch: it is plain, or its TLS layer has nothing queued.
func (t *secure) batchable() bool { return t == nil || t.handshake == nil && len(t.in)+len(t.out) == 0 }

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

// read receives once from a TLS socket, and decrypts into buf, which must have readSize bytes.
func (e *encryption) read(c *conn, buf []byte) (int, error) {
	t := c.secure
	if t.handshake != nil {
		e.receiveHandshake(c, buf)
		return 0, syscall.EAGAIN
	}
	if len(t.in) == 0 { // otherwise the handshake has left some input
		read := poll.Transfer{Buf: cipherSpace(buf)}
		read.N, read.Err = poll.Read(c.fd, read.Buf)
		t.received(read)
	}
	return e.decrypt(c, buf)
}

// cipherSpace returns the part of buf that may receive records which are then decrypted into buf. The plaintext is at most one record
// longer than the input consumed so far, because crypto/tls may hold an incomplete one. So it fits, and never overwrites unread input.
func cipherSpace(buf []byte) []byte { return buf[maxRecord:] }

// received takes the result of a read from the socket.
func (t *secure) received(read poll.Transfer) {
	t.ended = t.ended || read.N <= 0 && !isAgain(read.Err)
	t.in = read.Buf[:max(read.N, 0)]
}

// decrypt decrypts all complete records into buf: the poller would not report bytes that stayed in crypto/tls. Its results are those of
// a read from a plain socket.
func (e *encryption) decrypt(c *conn, buf []byte) (int, error) {
	t := c.secure
	var err error
	total := 0
	for err == nil && total < len(buf) {
		var n int
		n, err = t.tls.Read(buf[total:])
		total += n
	}
	t.in = nil
	if len(t.out) > 0 { // crypto/tls has answered by itself, as to a key update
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
		e.inbox.post(func() { e.receive(c) }) // reports the error once the commands before it have run
	}
	return total, nil
}

// seal encrypts plain, and appends the records to dst. No earlier records may be waiting.
func (t *secure) seal(dst, plain []byte) ([]byte, error) {
	t.out = dst
	_, err := t.tls.Write(plain)
	dst, t.out = t.out, nil
	return dst, err
}

// keep queues records that the socket has not taken. They are copied, because all connections encrypt into one buffer.
func (t *secure) keep(records []byte) {
	if len(records) > 0 {
		t.out = bytes.Clone(records)
	}
}

// send encrypts b and sends it. It returns how much of b is encrypted. Records that did not fit into the socket wait in c.secure.out.
func (e *encryption) send(c *conn, b []byte) (taken int, err error) {
	t := c.secure
	for t.handshake == nil && (len(t.out) > 0 || taken < len(b)) {
		records := t.out
		if len(records) == 0 {
			part := b[taken:min(len(b), taken+sealSize)]
			if records, err = t.seal(e.sockets.sealed[:0], part); err != nil {
				return taken, err
			}
			e.sockets.sealed = records
			taken += len(part)
		}
		t.out = nil
		n, err := poll.Write(c.fd, records)
		if err != nil && !isAgain(err) {
			return taken, err
		}
		if n < len(records) {
			t.keep(records[max(n, 0):])
			break
		}
	}
	return taken, nil
}

// isAgain reports whether a socket has nothing to read, or no room, at the moment.
func isAgain(err error) bool { return err == syscall.EAGAIN || err == syscall.EINTR }

// endSecure sends the close_notify alert, if the socket takes it at once.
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
