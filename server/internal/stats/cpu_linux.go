package stats

import "golang.org/x/sys/unix"

// CPUClocks returns the id of the calling thread, and the ns of CPU time that it and the process have used. All are 0 if unknown.
func CPUClocks() (id int, thread, process int64) {
	var t, p unix.Timespec
	id = unix.Gettid()
	if unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) != nil || unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &p) != nil {
		return 0, 0, 0
	}
	return id, t.Nano(), p.Nano()
}
