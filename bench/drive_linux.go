package bench

// This file drives all connections from one goroutine with epoll, so that the generator costs a server on
// the same machine as little as possible. It allocates nothing between the first request and the last reply.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/evald/evald/internal/wire/reply"
)

// conn is one connection of the epoll loop.
type conn struct {
	fd int
	batch
	unsent  []byte // rest of the batch that the socket has not taken yet
	polling bool   // epoll waits for room to send
	counter reply.Counter
	kept    []byte // beginning of a reply's line, cut off by the last read
}

// loop is one round.
type loop struct {
	d     *driver
	ep    int
	conns []*conn
	open  int    // connections with replies to come
	in    []byte // shared by all connections: it stays in the processor's cache

	idle  chan int      // free connections, oldest first; a closed loop bypasses it after the start
	timer int           // timerfd: epoll's own timeout has only millisecond resolution
	armed time.Duration // when the timer fires
	last  time.Duration // when the server last made progress, or had nothing to do
}

func (d *driver) run(ctx context.Context) error {
	socks, err := d.dial(ctx)
	if err != nil {
		return err
	}
	defer closeAll(socks)
	if _, ok := socks[0].(syscall.Conn); !ok {
		closeAll(socks)
		start, before := time.Now(), cpuTime(unix.CLOCK_PROCESS_CPUTIME_ID)
		err := d.runGoroutines(ctx) // TLS and the router for shards wait for their sockets themselves
		used := cpuTime(unix.CLOCK_PROCESS_CPUTIME_ID) - before
		d.busy = min(1, float64(used)/float64(time.Since(start))/float64(runtime.GOMAXPROCS(0))) // other threads' clocks lag by a tick
		return err
	}
	ep, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return fmt.Errorf("epoll_create: %w", err)
	}
	defer unix.Close(ep)
	l := &loop{d: d, ep: ep, in: make([]byte, readBuffer), idle: make(chan int, len(socks))}
	if l.timer, err = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC); err != nil {
		return fmt.Errorf("timerfd_create: %w", err)
	}
	defer unix.Close(l.timer)
	tick := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: -1} // edge-triggered, so it needs no read
	if err := unix.EpollCtl(ep, unix.EPOLL_CTL_ADD, l.timer, &tick); err != nil {
		return fmt.Errorf("epoll_ctl: %w", err)
	}
	for i, s := range socks {
		if err := l.add(i, s); err != nil {
			return err
		}
	}
	defer func() {
		for _, c := range l.conns {
			unix.Close(c.fd)
		}
	}()
	// The thread's own processor time tells how busy this generator was.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	d.start = time.Now()
	before := cpuTime(unix.CLOCK_THREAD_CPUTIME_ID)
	if err := l.run(ctx); err != nil {
		return err
	}
	used := cpuTime(unix.CLOCK_THREAD_CPUTIME_ID) - before
	d.elapsed = time.Since(d.start)
	d.busy = float64(used) / float64(max(d.elapsed, d.due(d.requests)))
	for _, c := range l.conns {
		d.count(&c.counter)
	}
	return d.check()
}

// add takes a connection over from package net. It uses a duplicate of the descriptor, which Go's own
// poller does not watch.
func (l *loop) add(i int, s net.Conn) error {
	raw, err := s.(syscall.Conn).SyscallConn()
	if err != nil {
		return fmt.Errorf("socket: %w", err)
	}
	fd := -1
	var dupErr error
	if err := raw.Control(func(orig uintptr) { fd, dupErr = unix.FcntlInt(orig, unix.F_DUPFD_CLOEXEC, 0) }); err != nil {
		return fmt.Errorf("socket: %w", err)
	}
	if dupErr != nil {
		return fmt.Errorf("dup: %w", dupErr)
	}
	c := &conn{fd: fd, batch: l.d.newBatch(i), kept: make([]byte, 0, readBuffer)}
	c.counter = l.d.newCounter(&c.batch)
	l.conns = append(l.conns, c)
	l.idle <- i
	event := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(i)}
	if err := unix.EpollCtl(l.ep, unix.EPOLL_CTL_ADD, fd, &event); err != nil {
		return fmt.Errorf("epoll_ctl: %w", err)
	}
	return nil
}

// cpuTime reads the CPU clock of this thread or process. getrusage lags by up to a scheduler tick, which can exceed a short round.
func cpuTime(clock int32) time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(clock, &t); err != nil {
		return 0
	}
	return time.Duration(t.Nano())
}

func (l *loop) run(ctx context.Context) error {
	events := make([]unix.EpollEvent, 256)
	for {
		if err := l.dispatch(); err != nil {
			return err
		}
		now := time.Since(l.d.start)
		if l.open == 0 && l.d.exhausted(now) {
			return nil
		}
		n, err := epollWait(l.ep, events, 100)
		if err != nil && err != unix.EINTR {
			return fmt.Errorf("epoll_wait: %w", err)
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if silent := n == 0 || n == 1 && events[0].Fd < 0; silent && l.open > 0 && now-l.last > l.d.timeout {
			return errStalled
		}
		for _, e := range events[:n] {
			i := int(e.Fd)
			if i < 0 {
				continue // the timer
			}
			c := l.conns[i]
			if e.Events&unix.EPOLLOUT != 0 {
				if err := l.send(i, c); err != nil {
					return err
				}
			}
			if e.Events&^unix.EPOLLOUT != 0 {
				if l.last, err = l.receive(i, c); err != nil {
					return err
				}
			}
		}
	}
}

// dispatch sends due requests on idle connections, and sets the timer if one stays idle.
func (l *loop) dispatch() error {
	for len(l.idle) > 0 {
		now, due := time.Since(l.d.start), l.d.due(l.d.issued)
		if l.d.exhausted(now) || due > now && due == l.armed {
			break
		}
		if due > now {
			l.armed = due
			spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(due - now))}
			return os.NewSyscallError("timerfd_settime", unix.TimerfdSettime(l.timer, 0, &spec, nil))
		}
		i := <-l.idle
		if err := l.next(i, l.conns[i], now); err != nil {
			return err
		}
	}
	return nil
}

// next starts a connection's next batch, if there is one.
func (l *loop) next(i int, c *conn, now time.Duration) error {
	c.unsent = l.d.issue(&c.batch, now)
	if c.unsent == nil {
		return nil
	}
	if l.open == 0 {
		l.last = now
	}
	l.open++
	return l.send(i, c)
}

// send writes as much as the socket takes. If something is left, epoll waits for room.
func (l *loop) send(i int, c *conn) error {
	for len(c.unsent) > 0 {
		n, err := write(c.fd, c.unsent)
		if err == unix.EINTR {
			continue
		}
		if err == unix.EAGAIN {
			break
		}
		if err != nil {
			return fmt.Errorf("write: %w", err)
		}
		c.unsent = c.unsent[n:]
	}
	if full := len(c.unsent) > 0; full != c.polling {
		c.polling = full
		event := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(i)}
		if full {
			event.Events |= unix.EPOLLOUT
		}
		if err := unix.EpollCtl(l.ep, unix.EPOLL_CTL_MOD, c.fd, &event); err != nil {
			return fmt.Errorf("epoll_ctl: %w", err)
		}
	}
	return nil
}

// receive reads once, counts the replies and starts the next batch when this one is complete.
func (l *loop) receive(i int, c *conn) (now time.Duration, err error) {
	kept := copy(l.in, c.kept)
	n, err := read(c.fd, l.in[kept:])
	now = time.Since(l.d.start)
	switch {
	case err == unix.EAGAIN || err == unix.EINTR:
		return now, nil
	case err != nil:
		return now, fmt.Errorf("read: %w", err)
	case n == 0:
		return now, errors.New("the server closed the connection")
	}
	used, replies, err := c.counter.Feed(l.in[:kept+n])
	if err != nil {
		return now, err
	}
	if used == 0 && kept+n == len(l.in) {
		return now, fmt.Errorf("line of more than %d bytes in a reply", len(l.in))
	}
	c.kept = append(c.kept[:0], l.in[used:kept+n]...)
	if replies > c.waiting {
		return now, errTooMany
	}
	if replies == 0 {
		return now, nil
	}
	l.d.complete(&c.batch, replies, now)
	if c.waiting > 0 {
		return now, nil
	}
	l.open--
	if l.d.openLoop() {
		l.idle <- i
		return now, nil
	}
	return now, l.next(i, c, now)
}

// sleep waits in the kernel, because Go's timers can be a millisecond late. A signal ends it early.
func sleep(d time.Duration) {
	ts := unix.NsecToTimespec(int64(d))
	_ = unix.Nanosleep(&ts, nil)
}
