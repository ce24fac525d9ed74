package transport

// An I/O thread: a goroutine with its own poller, which reads, decrypts, parses, encrypts and writes for some sockets. It uses the same
// Socket code as the loop does without threads. That goroutine runs everything in this file. offload.go has the loop's side.

import (
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/evald/evald/server/poll"
	"github.com/evald/evald/server/resp"
)

// The loop's orders to a thread. Those before orderSend depend on no earlier order of the other kinds, and overtake them. So a short reply
// does not wait behind other clients' large ones, as in the loop's scheduler.
const (
	orderServe   messageKind = iota
	orderCredit              // the loop has read n bytes of input
	orderReply               // data is short output for a socket that has none in flight
	orderSend                // data is any output
	orderConfirm             // the loop waits for the reportSent of earlier output
	orderRelease             // stop serving the socket, and answer with reportReleased
	orderClose
	orderSettle // answer on thread.settled when the earlier orders are reported
	orderStop   // of the thread
)

// A thread's reports to the loop.
const (
	reportInput   messageKind = iota // data has n bytes of input, and then their resp.AppendIndex
	reportPaused                     // n is 1 if the thread has stopped reading at inputWindow, and 0 if it has caught up again
	reportEnded                      // no more input follows
	reportSent                       // the kernel has n more bytes of output, or they were dropped after an error
	reportStalled                    // n is 1 if the socket is full or broken, and 0 if it takes output again
	reportReleased
)

const (
	// inputWindow is how far a thread reads ahead of the loop, for each socket. Its last read may add ReadSize.
	inputWindow = 64 << 10
	// outputWindow is how far Send runs ahead of the kernel, for each socket.
	outputWindow = 1 << 20
	// maxOrdered is how much output may wait for a thread when the loop continues. No limit on clients' memory counts it.
	maxOrdered = 2 << 20
	// maxReports is how many batches may wait for a loop that is busy. No limit on clients' memory counts them yet.
	maxReports = 16
	// fullRead is a read after which the socket probably has more.
	fullRead = 12 << 10
	// groupSize is how many sockets are read with one system call.
	groupSize = 16
)

type thread struct {
	orders  queue[served]
	reports queue[Socket]
	sleeper sleeper
	resume  chan struct{} // ends the wait at maxReports
	settled chan struct{}
	done    chan struct{}
	offered atomic.Int64 // bytes of output that the kernel has taken or refused
	busy    atomic.Int64 // ns outside of the poller
	_       cacheLine

	sockets  Sockets
	byFD     []*served
	buf      []byte           // a share for each socket of a group
	sending  []output         // of the batch in sockets
	later    []*batch[served] // their orders that overtake are done
	posted   []func()
	stopping bool
}

// served is a thread's side of a socket.
type served struct {
	socket Socket
	thread *thread
	owner  *Socket // the loop's side. The thread only names it in reports

	ahead   int         // bytes of input for which the loop has given no credit
	backlog net.Buffers // output for which the socket had no room
	owed    int         // bytes of output that are not yet reported as sent

	paused, ended, stalled bool // as reported
	broken                 bool // a write has failed
	queued                 bool // in thread.sending
	input, room            bool // what the poller watches. With neither, it does not know the socket
}

type output struct {
	to   *served
	data []byte
}

func (t *thread) run() {
	defer close(t.done)
	var events []poll.Event
	for start := time.Now(); !t.stopping; {
		events = t.wait(events[:0])
		began := time.Since(start)
		for group := range slices.Chunk(events, groupSize) {
			t.serve(group)
			t.reports.publish() // the loop can begin while the next group is read
		}
		t.takeOrders()
		for i := 0; i < len(t.posted); i++ {
			t.posted[i]()
		}
		t.posted = nil
		t.reports.publish()
		t.busy.Add(int64(time.Since(start) - began))
	}
}

func (t *thread) wait(events []poll.Event) []poll.Event {
	for t.reports.length >= maxReports && t.reports.waiting() {
		if t.hasOrders() {
			return events
		}
		<-t.resume
	}
	timeout := 0
	if !t.hasOrders() {
		t.sleeper.asleep.Store(true)
		defer t.sleeper.asleep.Store(false)
		if !t.orders.waiting() {
			timeout = -1
		}
	}
	events, err := t.sockets.Kernel.Wait(events, timeout)
	if err != nil {
		panic(fmt.Sprint("transport: I/O thread: ", err))
	}
	return events
}

// serve handles a group of events.
func (t *thread) serve(events []poll.Event) {
	var group [groupSize]*served
	transfers := t.sockets.transfers[:0]
	share := func(i int) []byte { return t.buf[i*ShareSize:][:ShareSize] }
	for _, ev := range events {
		s := t.byFD[ev.FD]
		if ev.Writable && s.room {
			s.Writable()
		}
		switch {
		case !ev.Readable || !s.input:
		case s.socket.Batchable():
			group[len(transfers)] = s
			transfers = append(transfers, s.socket.BeginRead(share(len(transfers))))
		default:
			s.Readable()
		}
	}
	t.sockets.Kernel.Receive(transfers)
	unfinished := group[:0]
	for i, s := range group[:len(transfers)] {
		if n, err := s.socket.EndRead(&transfers[i], share(i)); s.received(share(i), n, err) || !s.mayRead() {
			unfinished = append(unfinished, s)
		}
	}
	t.sockets.transfers = transfers[:0]
	for _, s := range unfinished {
		s.Readable()
	}
}

func (s *served) mayRead() bool { return !s.ended && s.ahead < inputWindow }

// Readable implements SocketClient. It reads until the socket is empty or the window is full.
func (s *served) Readable() {
	if s.socket.gone {
		return
	}
	for s.mayRead() {
		buf := s.thread.buf[:ReadSize]
		if !s.socket.Secure() { // TLS needs room for all the records that it receives
			buf = buf[:inputWindow-s.ahead]
		}
		if n, err := s.socket.Read(buf); !s.received(buf, n, err) {
			break
		}
	}
	s.change(&s.paused, !s.ended && !s.mayRead(), reportPaused)
	s.watch()
}

// received reports the result of a read into buf, and returns whether another read is worthwhile.
func (s *served) received(buf []byte, n int, err error) bool {
	switch {
	case n > 0:
		s.ahead += n
		s.thread.reports.add(s.owner, reportInput, n, resp.AppendIndex(buf[:n:max(n, ShareSize)]))
		s.thread.reports.urgent = true
	case !WouldBlock(err):
		s.change(&s.ended, true, reportEnded)
	}
	return n >= fullRead
}

// change sets a state, and reports it if it is new.
func (s *served) change(state *bool, to bool, kind messageKind) {
	if *state == to {
		return
	}
	*state = to
	n := 0
	if to {
		n = 1
	}
	s.thread.reports.add(s.owner, kind, n, nil)
	s.thread.reports.urgent = true
}

// watch updates the poller. A socket that waits for nothing is removed, because the poller would report a hang-up for ever.
func (s *served) watch() {
	kernel, fd := s.thread.sockets.Kernel, s.socket.fd
	input, room := s.mayRead(), s.stalled && !s.broken
	switch {
	case input == s.input && room == s.room:
	case !input && !room:
		kernel.Remove(fd)
	case !s.input && !s.room && kernel.Add(fd) != nil:
		s.change(&s.ended, true, reportEnded)
		s.fail()
		s.wrote()
		return
	default:
		kernel.Set(fd, input, room)
	}
	s.input, s.room = input, room
}

// takeOrders carries out all orders that overtake, and the others until they have written a batch's worth.
func (t *thread) takeOrders() {
	for b := t.orders.take(); b != nil; b = b.next {
		t.obeyBatch(b, true)
		t.later = append(t.later, b)
	}
	for written := 0; len(t.later) > 0 && written < batchBytes; {
		b := t.later[0]
		written += t.obeyBatch(b, false)
		t.offered.Add(int64(len(b.data)))
		t.orders.recycle(b)
		t.later = slices.Delete(t.later, 0, 1)
	}
}

// obeyBatch carries out the orders that overtake, or the others. It returns the size of their output.
func (t *thread) obeyBatch(b *batch[served], overtaking bool) (size int) {
	data := b.data
	for _, m := range b.messages {
		if (m.kind < orderSend) == overtaking {
			if m.to != nil && m.to.queued {
				t.sendQueued()
			}
			t.obey(m, data[:m.size])
			size += int(m.size)
		}
		data = data[m.size:]
	}
	t.sendQueued()
	return size
}

// hasOrders reports whether takeOrders has work.
func (t *thread) hasOrders() bool { return len(t.later) > 0 || t.orders.waiting() }

func (t *thread) obey(m message[served], data []byte) {
	switch s := m.to; m.kind {
	case orderServe:
		for len(t.byFD) <= s.socket.fd {
			t.byFD = append(t.byFD, nil)
		}
		t.byFD[s.socket.fd] = s
		s.Writable() // a TLS handshake leaves records in both directions
		s.Readable()
	case orderReply, orderSend:
		t.send(s, data)
	case orderCredit:
		s.ahead -= int(m.n)
		if s.paused {
			s.Readable()
		}
	case orderConfirm:
		t.reports.urgent = true
	case orderRelease:
		s.socket.Unwatch()
		t.byFD[s.socket.fd] = nil
		t.sockets.Kernel.CloseSocket(s.socket.fd)
		t.reports.add(s.owner, reportReleased, 0, nil)
		t.reports.urgent = true
	case orderClose:
		t.byFD[s.socket.fd] = nil
		s.socket.Close(false)
		s.dropBacklog()
	case orderSettle:
		t.sendQueued()
		t.reports.publish()
		t.settled <- struct{}{}
	case orderStop:
		t.stopping = true
	}
}

// send writes data, or queues it until sendQueued.
func (t *thread) send(s *served, data []byte) {
	s.owed += len(data)
	switch {
	case s.broken:
		s.sent()
	case s.stalled:
		s.keep(data)
	case t.sockets.Queue(&s.socket, data):
		s.queued, t.sending = true, append(t.sending, output{s, data})
	default:
		t.sendQueued() // its records are in the buffer that write needs
		s.keep(s.write(data))
		s.wrote()
	}
}

func (t *thread) sendQueued() {
	for i, n := range t.sockets.SendQueued() {
		s, data := t.sending[i].to, t.sending[i].data
		s.queued = false
		s.keep(s.write(data[n:]))
		s.wrote()
	}
	clear(t.sending)
	t.sending = t.sending[:0]
}

// Writable implements SocketClient.
func (s *served) Writable() {
	if s.socket.gone {
		return
	}
	s.write(nil)
	for len(s.backlog) > 0 {
		first := s.backlog[0]
		if s.backlog[0] = s.write(first); s.backlog[0] != nil {
			break
		}
		freeBuffer(first)
		s.backlog = s.backlog[1:]
	}
	s.wrote()
}

// Secured implements SocketClient. A socket comes to its thread after the handshake.
func (s *served) Secured(error) {}

// write returns the part of data for which the socket has no room, or nil.
func (s *served) write(data []byte) (rest []byte) {
	if s.broken || len(data) == 0 && !s.socket.Blocked() {
		return nil
	}
	n, err := s.socket.Send(data)
	if err != nil {
		s.fail()
	} else if n < len(data) {
		return data[n:]
	}
	return nil
}

// keep adds a copy of data to the backlog. Separate copies leave less garbage than a buffer that grows.
func (s *served) keep(data []byte) {
	if len(data) > 0 {
		s.backlog = append(s.backlog, append(newBuffer(len(data)), data...))
	}
}

// wrote reports the result of the last writes.
func (s *served) wrote() {
	s.change(&s.stalled, s.broken || len(s.backlog) > 0 || s.socket.Blocked(), reportStalled)
	if s.broken || !s.stalled {
		s.dropBacklog()
		s.sent()
	}
	s.watch()
}

func (s *served) dropBacklog() {
	for _, b := range s.backlog {
		freeBuffer(b)
	}
	s.backlog = nil
}

// fail drops all further output. The input ends after the commands that the client has already sent, which must still run.
func (s *served) fail() {
	s.broken = true
	_ = unix.Shutdown(s.socket.fd, unix.SHUT_RD) // fails if the connection has ended anyway
}

// sent reports that no output is left. The loop normally learns of that with the next input, and is not woken for it.
func (s *served) sent() {
	q := &s.thread.reports
	q.add(s.owner, reportSent, s.owed, nil)
	q.urgent = q.urgent || s.ended || s.broken
	s.owed = 0
}
