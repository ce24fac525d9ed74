package handoff

import (
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A kernelAlarm is a timerfd. Postponing it takes one system call, and wakes no thread.
type kernelAlarm struct {
	fd   int
	file *os.File
}

func newAlarm(ring func()) alarm {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil { // no descriptor is free
		return newTimerAlarm(ring)
	}
	a := kernelAlarm{fd, os.NewFile(uintptr(fd), "timerfd")}
	go func() {
		for count := make([]byte, 8); ; {
			if _, err := a.file.Read(count); err != nil {
				return
			}
			go ring()
		}
	}()
	return a
}

func (a kernelAlarm) set(after time.Duration) {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(after))}
	syscall.RawSyscall6(unix.SYS_TIMERFD_SETTIME, uintptr(a.fd), 0, uintptr(unsafe.Pointer(&spec)), 0, 0, 0) // cannot fail or wait
}

func (a kernelAlarm) close() { a.file.Close() }
