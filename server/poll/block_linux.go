package poll

// How the loop's goroutine waits in the kernel without keeping Go's runtime busy.
//
// A goroutine needs one of the runtime's GOMAXPROCS slots, a P, to run. It keeps its P during a system call. The runtime's monitor
// thread, sysmon, takes the P away from a goroutine that has not passed through the scheduler for 10 ms, and then polls about 60 times
// in quick succession. An event loop that only makes system calls triggers this continuously: sysmon wakes twice per request at 1,000
// requests a second, and the loop moves from thread to thread. The loop avoids that in one of two ways:
//
//	frequent events   it keeps its P, and passes through the scheduler at least once in 10 ms. sysmon wakes 100 times a second
//	rare events       it releases its P before it waits. sysmon sleeps meanwhile, and wakes twice per event
//
// make bench-latency measures the first at 1,000 calls a second, and the second in its idle row.

import (
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// longestHold is the longest wait with a P. Events that are further apart are cheaper without one.
	longestHold = 8 * time.Millisecond
	// yieldAfter is the least time between two passes through the scheduler. Each wakes another thread.
	yieldAfter = 6 * time.Millisecond
	// busyWait is a wait so short that the next events are probably ready before the loop asks.
	busyWait = 50 * time.Microsecond
	// holdFrom is the credit at which holding begins. It pays for the 60 polls that follow the change.
	holdFrom  = 32 * longestHold
	maxCredit = 2 * holdFrom
)

// A cadence tracks how frequent events are.
type cadence struct {
	start   time.Time
	credit  time.Duration // rises with each short wait, and falls with long ones
	holds   bool
	busy    bool          // the last wait was shorter than busyWait
	yielded time.Duration // since start
}

// count notes a wait, and whether an event has ended it.
func (c *cadence) count(waited time.Duration, event bool) {
	c.busy = waited < busyWait
	if event {
		waited -= longestHold
	}
	c.credit = min(max(c.credit-waited, 0), maxCredit)
	c.holds = c.credit >= holdFrom || c.holds && c.credit > 0
}

// block waits for events, up to timeout ms or for ever. It may return early without any.
func (p *Poller) block(timeout int) (n int, err error) {
	c := &p.cadence
	began := time.Since(c.start)
	if c.holds {
		if began-c.yielded > yieldAfter {
			runtime.Gosched()
			c.yielded = began
		}
		if most := int((c.yielded + longestHold - began).Milliseconds()) + 1; timeout < 0 || timeout > most {
			timeout = most
		}
		n, err = unix.EpollWait(p.fd, p.events[:], timeout)
	} else {
		n, err = waitWithoutP(p.fd, &p.events[0], len(p.events), timeout)
	}
	c.count(time.Since(c.start)-began, n > 0)
	return n, err
}

// waitWithoutP is epoll_wait. Nothing between its first and last call may grow the stack.
//
//go:nosplit
//go:norace
func waitWithoutP(fd int, events *unix.EpollEvent, size, timeout int) (int, error) {
	entersyscallblock()
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(fd), uintptr(unsafe.Pointer(events)), uintptr(size),
		uintptr(timeout), 0, 0)
	exitsyscall()
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// The runtime has no public form of these functions, but keeps their names and signatures for other modules: go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()
