package measure

// What the kernel knows about a process. These functions work only on Linux.

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// ProcessCPU is Server.CPU for any process and any goroutine. It causes the process no work.
func ProcessCPU(tb testing.TB, pid int) time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|2), &t); err != nil { // what clock_getcpuclockid returns
		tb.Errorf("CPU time of process %d: %v", pid, err)
	}
	return time.Duration(t.Nano())
}

// Proc returns a number from a file in /proc/PID, such as RssAnon of status, which is in kB.
func (s *Server) Proc(file, field string) (n float64) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", s.PID, file))
	if err == nil {
		_, value, _ := strings.Cut(string(text), "\n"+field+":")
		_, err = fmt.Sscan(value, &n)
	}
	if err != nil {
		s.TB.Fatalf("%s of %s: %v", field, s.Name, err)
	}
	return n
}

// PeakMB returns the largest RSS since the start or ResetPeak, with the pages of the executable.
func (s *Server) PeakMB() float64 { return s.Proc("status", "VmHWM") / 1024 }

// ResetPeak may be called from any goroutine.
func (s *Server) ResetPeak() {
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", s.PID), []byte("5"), 0); err != nil {
		s.TB.Error(err)
	}
}
