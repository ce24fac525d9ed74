// Package stopwatch measures durations at a third of the cost of the system's monotonic clock. The server reads it after every command,
// and so after every redis.call. Server time and uptime (package clock) do not use it.
//
// It follows the monotonic clock, and reads that at least every 0.1 ms. In between it extrapolates by the processor's cycle counter, at a
// rate that is slightly too low. So a correction moves it forward, and it never goes back. If it finds itself ahead all the same, because
// the counter has jumped or a rate has changed, it measures the rate anew and uses only the clock meanwhile.
package stopwatch

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	trusted     = int64(100 * time.Microsecond) // how far it extrapolates
	calibration = int64(100 * time.Millisecond) // over which it measures the rate
	margin      = 0.999                         // covers the error of that, and the usual corrections by NTP
	prompt      = 10_000                        // cycles; a slower reading of the clock was interrupted
)

// New returns a function that gives the ns since now. Any goroutine may call it. A simulated one reads only Go's clock, which
// testing/synctest replaces.
func New(simulated bool) func() int64 {
	start := time.Now()
	clock := func() int64 { return int64(time.Since(start)) }
	if simulated || !hasCycles() {
		return clock
	}
	s := &stopwatch{clock: clock, cycles: cycles}
	return func() int64 { return s.now(cycles()) }
}

type stopwatch struct {
	clock, cycles func() int64
	line          atomic.Pointer[line] // nil while the rate is measured

	mu    sync.Mutex
	first reading // of the measurement; zero if it has not begun
	floor int64   // the most that an abandoned line may have given
}

// A reading of the clock lies between two of the counter.
type reading struct{ before, nanos, after int64 }

func (r reading) interrupted() bool { return uint64(r.after-r.before) > prompt }

// A line maps cycles to ns.
type line struct {
	rate         float64 // ns per cycle
	origin, span int64   // cycles; span is the length of trusted

	offset  atomic.Int64 // ns; it only grows
	checked atomic.Int64 // cycles at the latest reading of the clock
}

func (l *line) at(cycles int64) int64 {
	return l.offset.Load() + int64(float64(cycles-l.origin)*l.rate)
}

// now returns the time, given the counter that the caller has just read.
func (s *stopwatch) now(cycles int64) int64 {
	if l := s.line.Load(); l != nil && uint64(cycles-l.checked.Load()) < uint64(l.span) {
		return l.at(cycles)
	}
	return s.check()
}

func (s *stopwatch) check() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := reading{s.cycles(), s.clock(), s.cycles()}
	switch l := s.line.Load(); {
	case l == nil:
		s.calibrate(r)
	case r.before < l.checked.Load() || l.at(r.before) > r.nanos:
		s.line.Store(nil)
		s.first, s.floor = reading{}, l.at(l.checked.Load()+l.span)
	case !r.interrupted():
		l.offset.Add(max(0, r.nanos-l.at(r.after)))
		l.checked.Store(r.after)
		return l.at(r.after)
	}
	return max(r.nanos, s.floor)
}

func (s *stopwatch) calibrate(r reading) {
	switch elapsed := r.nanos - s.first.nanos; {
	case r.interrupted():
	case s.first == reading{} || r.before <= s.first.after:
		s.first = r
	case elapsed >= calibration:
		l := &line{rate: margin * float64(elapsed) / float64(r.after-s.first.before), origin: r.after}
		l.span = int64(float64(trusted) / l.rate)
		l.offset.Store(r.nanos)
		l.checked.Store(r.after)
		s.line.Store(l)
	}
}
