package transport

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/evald/evald/server/poll"
)

// secure is the TLS layer of a polled connection, between its socket and its buffers. It belongs to the loop, or to its I/O thread.
//
// crypto/tls expects a net.Conn that blocks. This one never does: Read returns the bytes that the loop has already received, and Write
// queues records for the loop to send. When the input runs out, crypto/tls gets a temporary error, keeps the incomplete record, and
// continues at the next call. The loop can therefore poll and batch TLS sockets like plain ones. Only the handshake, which costs as
// much as hundreds of commands, runs on its own goroutine (handshake.go).
type secure struct {
	tls       *tls.Conn
	in        []byte     // received, and not yet read by tls
	out       []byte     // records that the socket has not taken yet
	ended     bool       // the socket has nothing more to read
	handshake *handshake // nil: it is over
	client    SocketClient

	socket   net.Conn   // of a connection that the loop has given away. Then the methods do wait
	flushing sync.Mutex // then guards out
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
		if err := t.flush(); err != nil {
			return 0, err
		}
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

// release returns the connection for other goroutines to use, which may wait for the socket.
func (t *secure) release(socket net.Conn) net.Conn {
	t.socket = socket
	return released{t.tls, t}
}

// released is a TLS connection that may have records left from its time on the loop.
type released struct {
	*tls.Conn
	layer *secure
}

func (r released) Write(p []byte) (int, error) {
	if len(p) == 0 { // crypto/tls would not call its connection
		return 0, r.layer.flush()
	}
	return r.Conn.Write(p)
}

// flush sends those records.
func (t *secure) flush() (err error) {
	t.flushing.Lock()
	defer t.flushing.Unlock()
	if len(t.out) > 0 {
		_, err = t.socket.Write(t.out)
		t.out = nil
	}
	return err
}

// Secure reports whether the socket speaks TLS. s may be nil.
func (s *Socket) Secure() bool { return s != nil && s.secure != nil }

// Secured reports whether its handshake is over, too. s may be nil.
func (s *Socket) Secured() bool { return s.Secure() && s.secure.handshake == nil }

// State returns the result of the handshake.
func (s *Socket) State() tls.ConnectionState { return s.secure.tls.ConnectionState() }

// readSecure receives once, and decrypts into buf.
func (s *Socket) readSecure(buf []byte) (int, error) {
	t := s.secure
	if t.handshake != nil {
		return 0, s.receiveHandshake(buf)
	}
	if len(t.in) == 0 { // otherwise the handshake has left some input
		read := poll.Transfer{Buf: cipherSpace(buf)}
		read.N, read.Err = s.set.Kernel.Read(s.fd, read.Buf)
		t.received(&read)
	}
	return s.decrypt(buf)
}

// cipherSpace returns the part of buf that may receive records which are then decrypted into buf. The plaintext is at most one record
// longer than the input consumed so far, because crypto/tls may hold an incomplete one. So it fits, and never overwrites unread input.
func cipherSpace(buf []byte) []byte { return buf[maxRecord:] }

// received takes the result of a read from the socket.
func (t *secure) received(read *poll.Transfer) {
	t.ended = t.ended || read.N <= 0 && !WouldBlock(read.Err)
	t.in = read.Buf[:max(read.N, 0)]
}

// decrypt decrypts all complete records into buf: the poller would not report bytes that stayed in crypto/tls. Its results are those of
// a read from a plain socket.
func (s *Socket) decrypt(buf []byte) (int, error) {
	t := s.secure
	var err error
	total := 0
	for err == nil && total < len(buf) {
		var n int
		n, err = t.tls.Read(buf[total:])
		total += n
	}
	t.in = nil
	if len(t.out) > 0 { // crypto/tls has answered by itself, as to a key update
		s.set.Post(t.client.Writable)
	}
	switch {
	case len(t.out) > 2*sealedSpace: // a client asks for such answers and never reads them
		return 0, nil
	case err == errNothingYet:
		if total == 0 {
			return 0, syscall.EAGAIN
		}
	case total > 0:
		s.set.Post(t.client.Readable) // reports the error once the commands before it have run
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

// sendSecure encrypts b and sends it. It returns how much of b is encrypted. Records that did not fit into the socket wait in out.
func (s *Socket) sendSecure(b []byte) (taken int, err error) {
	t := s.secure
	for t.handshake == nil && (len(t.out) > 0 || taken < len(b)) {
		records := t.out
		if len(records) == 0 {
			part := b[taken:min(len(b), taken+sealSize)]
			if records, err = t.seal(s.set.sealed[:0], part); err != nil {
				return taken, err
			}
			s.set.sealed = records
			taken += len(part)
		}
		t.out = nil
		n, err := s.set.Kernel.Write(s.fd, records)
		if err != nil && !WouldBlock(err) {
			return taken, err
		}
		if n < len(records) {
			t.keep(records[max(n, 0):])
			break
		}
	}
	return taken, nil
}

// endSecure sends the close_notify alert, if the socket takes it at once.
func (s *Socket) endSecure() {
	t := s.secure
	t.tls.CloseWrite() // fails if the handshake did, and then there is an alert to be sent already
	if len(t.out) > 0 {
		s.set.Kernel.Write(s.fd, t.out)
	}
}
