//go:build linux

package poll

import (
	"fmt"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Poller waits for sockets with epoll, level-triggered. It belongs to the loop. Only Wake may be called
// from any goroutine.
type Poller struct {
	fd      int
	wakeFD  int   // an eventfd
	ring    *ring // nil: each transfer is a system call
	events  [256]unix.EpollEvent
	cadence cadence
}

// New returns a poller that watches nothing yet. uring allows it to use io_uring, if the system does too.
func New(uring bool) (*Poller, error) {
	p := &Poller{cadence: cadence{start: time.Now()}}
	var err error
	if p.fd, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return nil, fmt.Errorf("create epoll: %w", err)
	}
	if p.wakeFD, err = unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC); err != nil {
		unix.Close(p.fd)
		return nil, fmt.Errorf("create eventfd: %w", err)
	}
	if uring {
		p.ring = newRing()
	}
	return p, p.Add(p.wakeFD)
}

// Name returns the system's interfaces that are used, as INFO shows them.
func (p *Poller) Name() string {
	if p.ring != nil {
		return "epoll+io_uring"
	}
	return "epoll"
}

// Close frees the poller's own descriptors. The watched sockets stay open.
func (p *Poller) Close() {
	if p.ring != nil {
		p.ring.close()
	}
	unix.Close(p.wakeFD)
	unix.Close(p.fd)
}

// Add watches fd for reading.
func (p *Poller) Add(fd int) error {
	ev := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)}
	if err := unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, fd, &ev); err != nil {
		return fmt.Errorf("watch socket: %w", err)
	}
	return nil
}

// Set changes what fd is watched for.
func (p *Poller) Set(fd int, read, write bool) {
	ev := unix.EpollEvent{Fd: int32(fd)}
	if read {
		ev.Events |= unix.EPOLLIN
	}
	if write {
		ev.Events |= unix.EPOLLOUT
	}
	if err := unix.EpollCtl(p.fd, unix.EPOLL_CTL_MOD, fd, &ev); err != nil {
		panic(fmt.Sprintf("poll: epoll_ctl of a watched socket: %v", err))
	}
}

// Remove stops watching fd, which is still open.
func (p *Poller) Remove(fd int) {
	unix.EpollCtl(p.fd, unix.EPOLL_CTL_DEL, fd, nil)
}

// Wait appends the descriptors that are ready to dst. It waits up to timeout ms, or for ever if timeout is negative, and may return
// early without any. Under load something is always ready, so it then first checks with a system call that Go's scheduler does not see.
func (p *Poller) Wait(dst []Event, timeout int) ([]Event, error) {
	n := 0
	if timeout == 0 || p.cadence.busy || !p.cadence.holds {
		n = p.peek()
	}
	if n == 0 && timeout != 0 {
		var err error
		if n, err = p.block(timeout); err != nil {
			if err == unix.EINTR {
				return dst, nil
			}
			return dst, fmt.Errorf("wait for sockets: %w", err)
		}
	}
	for _, ev := range p.events[:n] {
		if int(ev.Fd) == p.wakeFD {
			var buf [8]byte
			unix.Read(p.wakeFD, buf[:])
			continue
		}
		const broken = unix.EPOLLERR | unix.EPOLLHUP
		dst = append(dst, Event{
			FD:       int(ev.Fd),
			Readable: ev.Events&(unix.EPOLLIN|broken) != 0,
			Writable: ev.Events&(unix.EPOLLOUT|broken) != 0,
		})
	}
	return dst, nil
}

// peek fills events without waiting.
func (p *Poller) peek() int {
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(p.fd),
		uintptr(unsafe.Pointer(&p.events[0])), uintptr(len(p.events)), 0, 0, 0)
	if errno != 0 {
		return 0
	}
	return int(n)
}

// Rest sleeps for at least some ns, and then until something is ready, for at most some more. It does not tell Go's scheduler, which
// might take longer to come back. A signal ends either part early.
func (p *Poller) Rest(least, more int64) {
	fd := unix.PollFd{Fd: int32(p.fd), Events: unix.POLLIN}
	if least > 0 {
		sleep(nil, 0, least)
	}
	sleep(&fd, 1, more)
}

func sleep(fds *unix.PollFd, n uintptr, ns int64) {
	ts := unix.NsecToTimespec(ns)
	syscall.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(fds)), n, uintptr(unsafe.Pointer(&ts)), 0, 0, 0)
}

// Wake makes a Wait return.
func (p *Poller) Wake() {
	one := [8]byte{1}
	unix.Write(p.wakeFD, one[:])
}

// Many reports whether one system call can make many transfers.
func (p *Poller) Many() bool { return p.ring != nil }

// receive and send make transfers through the ring. They return how many of them are done.
func (p *Poller) receive(ts []Transfer) int { return p.batch(opReceive, ts) }
func (p *Poller) send(ts []Transfer) int    { return p.batch(opSend, ts) }

func (p *Poller) batch(op uint8, ts []Transfer) (done int) {
	for p.ring != nil && len(ts)-done > 1 { // a single one is cheaper without
		n := p.ring.run(op, ts[done:min(done+ringSize, len(ts))])
		if n == 0 {
			break
		}
		done += n
	}
	return done
}

// Read reads from a non-blocking socket. The call never waits, so the scheduler need not know of it.
func Read(fd int, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(unix.SYS_READ, uintptr(fd),
		uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// Write writes to a non-blocking socket.
func Write(fd int, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(unix.SYS_WRITE, uintptr(fd),
		uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// Accept accepts a connection as a non-blocking socket.
func Accept(fd int) (int, unix.Sockaddr, error) {
	return unix.Accept4(fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
}

// SetKeepAlive makes the system probe an idle connection after the given seconds.
func SetKeepAlive(fd, seconds int) {
	unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
	unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, seconds)
	unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, max(1, seconds/3))
	unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPCNT, 3)
}
