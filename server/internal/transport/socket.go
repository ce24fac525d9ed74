package transport

// Sockets that the loop polls. A system call costs more than a short command, so their reads and writes can also go in batches.

import (
	"net"

	"github.com/evald/evald/server/internal/stats"
	"github.com/evald/evald/server/poll"
)

// ReadSize is the size of the buffer that Read needs.
const ReadSize = 64 << 10

// ShareSize is the size of each socket's buffer in a batch of reads. The remainder of a longer pipeline is read later.
const ShareSize = ReadSize / 2

// Sockets has what the sockets of one loop share.
type Sockets struct {
	Kernel     Kernel
	Stats      *stats.Counters
	Post       func(func()) // runs a function on the loop. Any goroutine may call it
	Resized    func(fd int) // says that ReadAhead or Draining of an Offloaded socket has changed by itself
	Handshakes Handshakes

	threads   threads
	sealed    []byte // TLS records on their way to a socket
	queued    []*Socket
	transfers []poll.Transfer // of the same sockets
	taken     []int
}

// A SocketClient is told what the poller cannot know about a TLS socket. The loop runs its methods.
type SocketClient interface {
	// Secured reports the end of the handshake. After an error the socket must be closed.
	Secured(err error)
	// Readable asks for a call of Read.
	Readable()
	// Writable asks for a call of Send.
	Writable()
}

// A Socket is a Transport on a non-blocking descriptor.
type Socket struct {
	fd      int
	set     *Sockets
	secure  *secure // nil: no TLS
	gone    bool    // the poller no longer knows it
	limited bool    // by LimitUnsent
	offload offload
}

// New returns the socket of a descriptor. The caller adds that to the poller.
func (k *Sockets) New(fd int) *Socket { return &Socket{fd: fd, set: k} }

// FD returns the descriptor, or -1 if s is nil or closed.
func (s *Socket) FD() int {
	if s == nil {
		return -1
	}
	return s.fd
}

// Read receives once. It returns 0 without an error when the client has gone, and an error for which WouldBlock is true if nothing
// has come. With TLS, buf must have ReadSize bytes.
func (s *Socket) Read(buf []byte) (n int, err error) {
	switch {
	case s.Offloaded():
		n, err = s.offload.read(buf)
		s.set.Stats.BytesIn += uint64(max(n, 0)) // the read counts for its thread
		return n, err
	case s.secure != nil:
		n, err = s.readSecure(buf)
	default:
		n, err = s.set.Kernel.Read(s.fd, buf)
	}
	s.set.Stats.CountRead(n)
	return n, err
}

// Batchable reports whether the socket may be read or written in a batch: no thread has it, and TLS has nothing queued.
func (s *Socket) Batchable() bool {
	t := s.secure
	return !s.Offloaded() && (t == nil || t.handshake == nil && len(t.in)+len(t.out) == 0)
}

// BeginRead is the first half of Read for a Batchable socket. It returns a transfer for Kernel.Receive. buf needs ShareSize bytes.
func (s *Socket) BeginRead(buf []byte) poll.Transfer {
	if s.secure != nil {
		buf = cipherSpace(buf)
	}
	return poll.Transfer{FD: s.fd, Buf: buf}
}

// EndRead takes the finished transfer and the same buffer, and returns what Read would.
func (s *Socket) EndRead(t *poll.Transfer, buf []byte) (n int, err error) {
	if n, err = t.N, t.Err; s.secure != nil {
		s.secure.received(t)
		n, err = s.decrypt(buf)
	}
	s.set.Stats.CountRead(n)
	return n, err
}

// maxUnsent keeps a fast link busy between two turns of the loop. Bytes that wait for their acknowledgement do not count.
const maxUnsent = 256 << 10

// LimitUnsent makes the kernel refuse output while maxUnsent bytes wait for the client to read. By default it takes about 4 MB, which no
// limit on clients' memory counts. s may be nil.
func (s *Socket) LimitUnsent() {
	if s != nil && !s.gone && !s.limited {
		s.limited = true
		s.set.Kernel.LimitUnsent(s.fd, maxUnsent)
	}
}

// Send implements Transport.
func (s *Socket) Send(b []byte) (taken int, err error) {
	if s.Offloaded() {
		taken = s.offload.send(b)
		s.set.Stats.BytesOut += uint64(taken) // the write counts for its thread
		return taken, nil
	}
	if s.secure != nil {
		taken, err = s.sendSecure(b)
	} else if taken, err = s.set.Kernel.Write(s.fd, b); WouldBlock(err) {
		taken, err = 0, nil
	}
	s.set.Stats.CountWrite(taken)
	return taken, err
}

// Queue adds output to the batch that SendQueued sends. It returns false if Send must take it: the socket is not Batchable, or the
// batch has enough to encrypt.
func (k *Sockets) Queue(s *Socket, out []byte) bool {
	if !s.Batchable() {
		return false
	}
	if len(k.queued) == 0 {
		k.sealed, k.taken = k.sealed[:0], k.taken[:0]
	}
	plain := len(out)
	if s.secure != nil {
		if len(k.sealed)+plain > sealSize {
			return false
		}
		records, err := s.secure.seal(k.sealed, out)
		if err != nil { // crypto/tls repeats it to Send
			return false
		}
		out, k.sealed = records[len(k.sealed):], records
	}
	k.queued, k.taken = append(k.queued, s), append(k.taken, plain)
	k.transfers = append(k.transfers, poll.Transfer{FD: s.fd, Buf: out})
	return true
}

// SendQueued sends the batch, and returns how much each socket has taken, in the order of Queue. The next Send of a socket reports its
// error, if it has one.
func (k *Sockets) SendQueued() (taken []int) {
	k.Kernel.Send(k.transfers)
	taken = k.taken[:len(k.queued)]
	for i, s := range k.queued {
		if t := &k.transfers[i]; s.secure != nil {
			s.secure.keep(t.Buf[max(t.N, 0):])
		} else {
			taken[i] = max(t.N, 0)
		}
		k.Stats.CountWrite(taken[i])
	}
	clear(k.queued)
	clear(k.transfers)
	k.queued, k.transfers = k.queued[:0], k.transfers[:0]
	return taken
}

// Blocked implements Transport.
func (s *Socket) Blocked() bool { return !s.Offloaded() && s.Unsent() > 0 }

// Unsent implements Transport. It returns the bytes that a thread has, or those of TLS records for which the socket had no room.
func (s *Socket) Unsent() int {
	if s.Offloaded() || !s.Secured() {
		return s.offload.unsent
	}
	return len(s.secure.out)
}

// Watch implements Transport.
func (s *Socket) Watch(input, room bool) {
	switch {
	case s.gone:
	case s.Offloaded():
		s.watchOffloaded(input, room)
	default:
		s.set.Kernel.Set(s.fd, input, room)
	}
}

// Unwatch removes the socket from the poller for good, and ends its handshake. The descriptor stays open.
func (s *Socket) Unwatch() {
	if s.gone {
		return
	}
	s.gone = true
	if s.Offloaded() {
		return
	}
	s.set.Kernel.Remove(s.fd)
	if s.secure != nil && s.secure.handshake != nil {
		s.set.Handshakes.abandon(s.secure.handshake)
	}
}

// Close implements Transport. The kernel delivers what it has in any case.
func (s *Socket) Close(bool) {
	s.Unwatch()
	switch {
	case s.Offloaded():
		s.offload.close()
	case s.Secured():
		s.endSecure()
		fallthrough
	default:
		s.set.Kernel.CloseSocket(s.fd)
	}
	s.fd = -1
}

// Release gives the connection to other goroutines, which may wait for it. conn is socket, or TLS on it. Its first Write, even an empty
// one, sends what is Unsent. The loop may then only Close s, which leaves the connection open.
func (s *Socket) Release() (socket, conn net.Conn, err error) {
	socket, err = s.set.Kernel.Dup(s.fd)
	switch {
	case err != nil:
		return nil, nil, err
	case s.Offloaded():
		s.offload.returning = &returningConn{Conn: socket, arrived: make(chan struct{})}
		return socket, s.offload.returning, nil
	case s.secure == nil:
		return socket, socket, nil
	}
	conn, s.secure = s.secure.release(socket), nil
	return socket, conn, nil
}
