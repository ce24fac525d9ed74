package transport

// The loop's side of a socket that an I/O thread serves. It behaves like the socket itself: Wait reports it while it is ready, Read returns
// what has arrived, and Send takes what fits. So scheduling, the reply gate and the limits do not depend on io-threads.
//
//	        Read <--- input  <--- reports ---+
//	loop                                     thread <---> kernel
//	        Send ---------------> orders  ---+
//
// The two sides share only the queues. Each direction has a window: the thread reads at most inputWindow ahead of Read, and Send runs at
// most outputWindow ahead of the kernel.

import (
	"cmp"
	"net"
	"slices"
	"syscall"
)

// smallInput is the largest buffer that a socket keeps for its next input.
const smallInput = 1 << 10

type offload struct {
	thread *threadHandle // nil: the loop polls the socket itself
	served *served       // belongs to the thread

	input  []byte // not yet read. It lies in a batch of reports, or in own
	index  []byte // of the commands in input, if that is the whole of one read
	own    []byte
	credit int // bytes that were read, and that the thread has not been told of
	unsent int

	borrowed               bool // input lies in a batch
	paused, ended, stalled bool // as the thread has reported
	wantsInput, wantsRoom  bool
	progressed             bool // unsent has fallen since the loop began to wait for room
	listed                 bool // in threads.ready

	returning *returningConn // after Release
}

// Offload gives the socket to the I/O thread that has the fewest, and reports whether there is one. A TLS handshake must be over.
func (s *Socket) Offload() bool {
	if !s.set.Threaded() {
		return false
	}
	t := slices.MinFunc(s.set.threads.all, func(a, b *threadHandle) int { return cmp.Compare(a.stats.Clients, b.stats.Clients) })
	far := &served{socket: Socket{fd: s.fd, set: &t.sockets, secure: s.secure}, thread: t.thread, owner: s}
	if s.secure != nil {
		s.set.Kernel.Remove(s.fd)
		s.secure.client = far
	}
	s.offload = offload{thread: t, served: far, wantsInput: true}
	t.stats.Clients++
	t.order(far, orderServe, 0, nil)
	return true
}

// Offloaded reports whether an I/O thread serves the socket. Then Read and Send make no system call. s may be nil.
func (s *Socket) Offloaded() bool { return s != nil && s.offload.thread != nil }

// ReadAhead returns the memory of the input that a thread has read for the loop. s may be nil.
func (s *Socket) ReadAhead() int {
	if s == nil {
		return 0
	}
	return cap(s.offload.own)
}

// Refilling reports whether Read has nothing only because the thread had filled its window. Wait returns when that changes.
func (s *Socket) Refilling() bool { return s.offload.paused && len(s.offload.input) == 0 }

// InFlight returns the bytes of output that a thread has not yet passed to the kernel, and that Close could lose. It is 0 after Unwatch.
// s may be nil.
func (s *Socket) InFlight() int {
	if s == nil || s.gone {
		return 0
	}
	return s.offload.unsent
}

// Draining reports whether the socket's output waits for a thread, and not for the client. s may be nil.
func (s *Socket) Draining() bool {
	return s.Offloaded() && !s.gone && !s.offload.stalled && (s.offload.unsent > 0 || s.offload.wantsRoom)
}

// Index copies the resp.AppendIndex for the last Read to buf, as far as it fits. It is empty if no thread has parsed that input.
func (s *Socket) Index(buf []byte) []byte { return buf[:copy(buf, s.offload.index)] }

// apply takes a report of the thread.
func (s *Socket) apply(m message[Socket], data []byte) {
	o := &s.offload
	if s.gone && o.returning == nil {
		return
	}
	if s.Refilling() {
		s.set.threads.changed = true
	}
	switch m.kind {
	case reportInput:
		o.thread.stats.Reads++
		s.addInput(data[:m.n], data[m.n:])
	case reportPaused:
		o.paused = m.n != 0
		o.shrink()
		s.resized()
	case reportEnded:
		o.ended = true
	case reportSent:
		o.unsent -= int(m.n)
		o.progressed = true
	case reportStalled:
		o.stalled = m.n != 0
		s.resized()
	case reportReleased:
		o.returning.arrive(o)
	}
	s.list()
}

func (s *Socket) addInput(input, index []byte) {
	o := &s.offload
	if len(o.input) == 0 {
		o.input, o.index, o.borrowed = input, index, true
		s.set.threads.borrowers = append(s.set.threads.borrowers, s)
		return
	}
	if o.borrowed || len(o.input)+len(input) > cap(o.input) {
		s.moveInput(len(input))
	}
	o.input, o.index = append(o.input, input...), nil
}

// keepInput ends the loan of a batch.
func (s *Socket) keepInput() {
	switch o := &s.offload; {
	case len(o.input) == 0:
		o.input, o.index = nil, nil
	case o.borrowed:
		s.moveInput(len(o.index))
		o.index = append(o.input[len(o.input):], o.index...)
	}
}

// moveInput moves the input to the start of own, with room for more bytes behind it.
func (s *Socket) moveInput(more int) {
	o := &s.offload
	size, old := len(o.input)+more, o.own
	if size > cap(old) {
		o.own = newBuffer(max(size, 2*cap(old)))
		s.resized()
	}
	o.input, o.borrowed = append(o.own, o.input...), false
	if size > cap(old) {
		freeBuffer(old)
	}
}

// dropInput frees the buffer for input.
func (o *offload) dropInput() {
	freeBuffer(o.own)
	o.input, o.index, o.own = nil, nil, nil
}

func (s *Socket) resized() {
	if !s.gone {
		s.set.Resized(s.fd)
	}
}

// atEnd reports whether Read may say that the input has ended. The loop then closes the socket, so this waits while the kernel still
// takes output: a client may close its sending side, and then read the replies.
func (o *offload) atEnd() bool { return o.ended && (o.stalled || o.unsent == 0 && !o.wantsRoom) }

func (o *offload) readable() bool { return o.wantsInput && (len(o.input) > 0 || o.atEnd()) }
func (o *offload) writable() bool { return o.wantsRoom && (o.unsent == 0 || o.progressed && o.stalled) }
func (s *Socket) isReady() bool   { return !s.gone && (s.offload.readable() || s.offload.writable()) }

// list makes Wait look at a socket that has become ready.
func (s *Socket) list() {
	if !s.offload.listed && s.isReady() {
		s.offload.listed = true
		s.set.threads.ready = append(s.set.threads.ready, s)
	}
}

func (o *offload) read(buf []byte) (int, error) {
	if len(o.input) == 0 && !o.atEnd() {
		return 0, syscall.EAGAIN
	}
	n := copy(buf, o.input)
	if o.input = o.input[n:]; len(o.input) > 0 {
		o.index = nil
	}
	o.shrink()
	o.credit += n
	if o.credit >= inputWindow/4 {
		o.thread.order(o.served, orderCredit, o.credit, nil)
		o.credit = 0
	}
	return n, nil
}

// shrink frees a large buffer that is empty, unless more input is on its way.
func (o *offload) shrink() {
	if cap(o.own) > smallInput && len(o.input) == 0 && !o.paused {
		o.dropInput()
	}
}

func (o *offload) send(b []byte) (taken int) {
	if o.stalled && o.unsent > 0 {
		return 0
	}
	taken = min(len(b), outputWindow-o.unsent)
	kind := orderSend
	if o.unsent == 0 && taken <= smallOutput {
		kind = orderReply
	}
	for part := range slices.Chunk(b[:taken], batchBytes) {
		o.thread.order(o.served, kind, 0, part)
		o.thread.stats.Writes++
	}
	o.unsent += taken
	o.thread.ordered += int64(taken)
	return taken
}

func (s *Socket) watchOffloaded(input, room bool) {
	o := &s.offload
	if room && o.unsent > 0 {
		o.thread.order(o.served, orderConfirm, 0, nil)
	}
	o.progressed = o.progressed && room && o.wantsRoom
	o.wantsInput, o.wantsRoom = input, room
	s.list()
}

func (o *offload) close() {
	o.thread.stats.Clients--
	if o.returning != nil {
		o.thread.order(o.served, orderRelease, 0, nil)
		return
	}
	o.thread.order(o.served, orderClose, 0, nil)
	o.dropInput()
}

// A returningConn is what Release returns for the socket of a thread. The loop does not wait until the thread has let go of it: the first
// Read or Write does. One goroutine may read while another writes.
type returningConn struct {
	net.Conn // the socket
	arrived  chan struct{}

	conn   net.Conn    // the socket, or TLS on it
	input  []byte      // that the loop has not read
	output net.Buffers // that the thread has not sent
}

// arrive takes over what is left of a socket.
func (r *returningConn) arrive(o *offload) {
	r.conn, r.input, r.output = r.Conn, slices.Clone(o.input), o.served.backlog
	if t := o.served.socket.secure; t != nil {
		r.conn = t.release(r.Conn)
	}
	o.dropInput()
	close(r.arrived)
}

func (r *returningConn) Read(p []byte) (int, error) {
	<-r.arrived
	if len(r.input) == 0 {
		r.input = nil
		return r.conn.Read(p)
	}
	n := copy(p, r.input)
	r.input = r.input[n:]
	return n, nil
}

func (r *returningConn) Write(p []byte) (int, error) {
	<-r.arrived
	if len(r.output) > 0 {
		if _, err := r.output.WriteTo(r.conn); err != nil {
			return 0, err
		}
		r.output = nil
	}
	return r.conn.Write(p)
}

func (r *returningConn) Close() error {
	<-r.arrived
	return r.conn.Close()
}
