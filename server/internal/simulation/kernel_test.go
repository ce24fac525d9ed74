package simulation

// The sockets of one server.

import (
	"io"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/evald/evald/server/internal/transport"
	"github.com/evald/evald/server/poll"
	"github.com/evald/evald/tests/testutil/testwait"
)

const (
	listener = 0 // the descriptor
	// turnTime is the least time that a turn of the loop takes. Virtual time does not advance while code runs, so a loop that
	// polls would never see it pass.
	turnTime = 20 * time.Microsecond
)

// kernel implements transport.Kernel. The network's mutex guards it.
type kernel struct {
	*process
	batches bool      // as with io_uring
	sockets []*socket // by descriptor
	wake    chan struct{}
	timer   *time.Timer
}

type socket struct {
	*endpoint
	watched, input, room bool
	handles              int // the descriptor and its duplicates
}

func newKernel(p *process) *kernel {
	return &kernel{process: p, batches: p.world.batches, sockets: make([]*socket, 1), wake: make(chan struct{}, 1),
		timer: time.NewTimer(testwait.Virtual(time.Hour))}
}

func (k *kernel) lock() (unlock func()) {
	k.world.net.mu.Lock()
	return k.world.net.mu.Unlock
}

func (k *kernel) Name() string { return "simulation" }
func (k *kernel) Many() bool   { return k.batches }
func (k *kernel) Close()       {}

func (k *kernel) Add(fd int) error {
	defer k.lock()()
	k.sockets[fd].watched, k.sockets[fd].input = true, true
	return nil
}

func (k *kernel) Set(fd int, read, write bool) {
	defer k.lock()()
	s := k.sockets[fd]
	if !s.watched {
		panic("the poller does not know the socket")
	}
	s.input, s.room = read, write
}

func (k *kernel) Remove(fd int) {
	defer k.lock()()
	k.sockets[fd].watched = false
}

func (k *kernel) Wake() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// ready also returns for how long the loop must yet stall.
func (k *kernel) ready(events []poll.Event) (_ []poll.Event, stall time.Duration) {
	defer k.lock()()
	if len(k.backlog) > 0 {
		events = append(events, poll.Event{FD: listener, Readable: true})
	}
	for fd, s := range k.sockets {
		if s == nil || !s.watched {
			continue
		}
		broken := s.reset || s.closed
		ev := poll.Event{FD: fd, Readable: broken || s.input && s.readable(), Writable: broken || s.room && s.writable()}
		if ev.Readable || ev.Writable {
			events = append(events, ev)
		}
	}
	return events, time.Until(k.stalledUntil)
}

func (k *kernel) block(events []poll.Event, most time.Duration) {
	if events, _ = k.ready(events); len(events) == 0 && most > 0 {
		k.timer.Reset(most)
		select {
		case <-k.wake:
		case <-k.timer.C:
		}
	}
}

func (k *kernel) Wait(dst []poll.Event, timeout int) (events []poll.Event, _ error) {
	k.block(dst, time.Duration(timeout)*time.Millisecond)
	for stall := turnTime; stall > 0; events, stall = k.ready(dst) {
		sleep(stall)
		select {
		case <-k.wake:
		default:
		}
	}
	return events, nil
}

func (k *kernel) Rest(least, more int64) {
	sleep(time.Duration(least))
	k.block(nil, time.Duration(more))
	k.Wake() // the real one does not consume a wake-up
}

func (k *kernel) Accept(fd, _ int) (transport.Accepted, error) {
	defer k.lock()()
	if fd != listener || len(k.backlog) == 0 {
		return transport.Accepted{}, syscall.EAGAIN
	}
	e := k.backlog[0]
	k.backlog, e.notify = k.backlog[1:], k.Wake
	if fd = 1 + slices.Index(k.sockets[1:], nil); fd == 0 { // the lowest free number, as in Unix
		fd, k.sockets = len(k.sockets), append(k.sockets, nil)
	}
	k.sockets[fd] = &socket{endpoint: e, handles: 1}
	return transport.Accepted{FD: fd, IP: net.IPv4(127, 0, 0, 1), Addr: e.remote.String(), LocalAddr: e.local.String()}, nil
}

func (k *kernel) Read(fd int, b []byte) (int, error) {
	defer k.lock()()
	n, err := k.sockets[fd].read(b)
	if err == io.EOF {
		err = nil
	}
	return n, err
}

func (k *kernel) Write(fd int, b []byte) (int, error) {
	defer k.lock()()
	return k.sockets[fd].write(b)
}

func (k *kernel) Receive(ts []poll.Transfer) {
	for i, t := range ts {
		ts[i].N, ts[i].Err = k.Read(t.FD, t.Buf)
	}
}

func (k *kernel) Send(ts []poll.Transfer) {
	for i, t := range ts {
		ts[i].N, ts[i].Err = k.Write(t.FD, t.Buf)
	}
}

func (*kernel) LimitUnsent(int, int) {}

func (k *kernel) CloseSocket(fd int) {
	defer k.lock()()
	k.sockets[fd].notify = nil
	k.sockets[fd].release()
	k.sockets[fd] = nil
}

func (s *socket) release() {
	if s.handles--; s.handles == 0 {
		s.end(segment{fin: true})
	}
}

func (k *kernel) Dup(fd int) (net.Conn, error) {
	defer k.lock()()
	s := k.sockets[fd]
	s.handles++
	return duplicate{s.endpoint, sync.OnceFunc(func() {
		defer k.lock()()
		s.release()
	})}, nil
}

type duplicate struct {
	*endpoint
	release func()
}

func (d duplicate) Close() error {
	d.release()
	return nil
}
