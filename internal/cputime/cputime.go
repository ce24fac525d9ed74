// Package cputime measures the CPU time of a piece of work, for limits that a pause of the process must not trip.
package cputime

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// grain is how many ns at the start are measured by the wall clock. Most work ends by then, and needs no system call.
const grain = 250_000

// A Meter measures work that one goroutine does and checks often. Its methods take the time of a monotonic clock in ns.
//
// The kernel counts CPU time by thread, so the first check after grain locks the goroutine to its thread, until Suspend or
// Stop. All the time up to that check counts as grain, because it may contain a pause.
type Meter struct {
	began     int64
	used      int64 // before since
	since     int64 // by the thread's clock if locked, otherwise by the caller's
	locked    bool
	suspended int
}

// Start begins a measurement, and drops the previous one.
func (m *Meter) Start(now int64) {
	m.Stop()
	*m = Meter{began: now, since: now}
}

// Stop releases the thread. Only Start may follow.
func (m *Meter) Stop() {
	if m.locked {
		m.locked = false
		runtime.UnlockOSThread()
	}
}

// Used returns the ns of CPU time so far.
func (m *Meter) Used(now int64) int64 {
	switch {
	case m.suspended > 0:
		return m.used
	case m.locked:
		return m.used + threadTime() - m.since
	}
	return min(m.used+now-m.since, grain)
}

// Exceeds reports whether the work has used limit ns, which must be more than 0.25 ms.
func (m *Meter) Exceeds(now, limit int64) bool {
	if !m.locked && m.suspended == 0 && m.Used(now) == grain {
		m.used = grain
		m.lock()
	}
	return now-m.began >= limit && m.Used(now) >= limit
}

// Suspend stops counting until Resume, and releases the thread. Such pairs may nest.
func (m *Meter) Suspend(now int64) {
	m.used = m.Used(now)
	m.suspended++
	m.Stop()
}

// Resume ends Suspend.
func (m *Meter) Resume(now int64) {
	m.suspended--
	m.since = now
	if m.suspended == 0 && m.used >= grain {
		m.lock()
	}
}

func (m *Meter) lock() {
	runtime.LockOSThread()
	m.locked, m.since = true, threadTime()
}

// Of runs work, and returns the ns of CPU time that it has used.
func Of(work func()) int64 {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began := threadTime()
	work()
	return threadTime() - began
}

func threadTime() int64 {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		panic("cputime: the system has no clock for the CPU time of a thread: " + err.Error())
	}
	return t.Nano()
}
