package measure

// The kernel records the time of a periodic interrupt on each CPU. Unlike a sleeping thread, an interrupt does not wait for a busy
// CPU, and does not make the scheduler switch threads.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	tick        = time.Millisecond
	sampleBytes = 16 // a perf_event_header and the time
)

// WatchHost records pauses of over a millisecond until stop is called, which must happen within limit. It needs root.
func WatchHost(limit time.Duration) (stop func() (Pauses, error)) {
	var cpus unix.CPUSet
	var now unix.Timespec
	err := errors.Join(unix.SchedGetaffinity(0, &cpus), unix.ClockGettime(unix.CLOCK_MONOTONIC, &now))
	boot := time.Now().Add(-time.Duration(now.Nano()))
	var buffers [][]byte
	for cpu := 0; err == nil && len(buffers) < cpus.Count(); cpu++ {
		if cpus.IsSet(cpu) {
			var buffer []byte
			if buffer, err = sampleClock(cpu, int(limit/tick)); err == nil {
				buffers = append(buffers, buffer)
			}
		}
	}
	return func() (Pauses, error) {
		var all []Pause
		for _, buffer := range buffers {
			const dataHead = 1024 // its offset in perf_event_mmap_page
			found, readErr := gaps(buffer[os.Getpagesize():][:binary.NativeEndian.Uint64(buffer[dataHead:])], boot)
			all, err = append(all, found...), errors.Join(err, readErr, unix.Munmap(buffer))
		}
		return merge(all), err
	}
}

// sampleClock returns a perf buffer, which the kernel fills until it is full or unmapped.
func sampleClock(cpu, samples int) ([]byte, error) {
	fd, err := unix.PerfEventOpen(&unix.PerfEventAttr{Type: unix.PERF_TYPE_SOFTWARE, Config: unix.PERF_COUNT_SW_CPU_CLOCK,
		Size: unix.PERF_ATTR_SIZE_VER3, Sample: uint64(tick), Sample_type: unix.PERF_SAMPLE_TIME,
		Bits: unix.PerfBitUseClockID, Clockid: unix.CLOCK_MONOTONIC}, -1, cpu, -1, unix.PERF_FLAG_FD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("perf_event_open", err)
	}
	defer unix.Close(fd)
	page := os.Getpagesize()
	buffer, err := unix.Mmap(fd, 0, page+page<<bits.Len(uint(samples*sampleBytes/page)), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	return buffer, os.NewSyscallError("mmap", err)
}

// gaps returns the times for which a sample was overdue.
func gaps(records []byte, boot time.Time) (found []Pause, err error) {
	for due := (time.Time{}); len(records) > 0; records = records[sampleBytes:] {
		if kind := binary.NativeEndian.Uint32(records); kind != unix.PERF_RECORD_SAMPLE {
			return nil, fmt.Errorf("the kernel dropped samples (perf record type %d)", kind)
		}
		at := boot.Add(time.Duration(binary.NativeEndian.Uint64(records[8:])))
		if !due.IsZero() && at.Sub(due) > tick {
			found = append(found, Pause{due, at})
		}
		due = at.Add(tick)
	}
	return found, nil
}
