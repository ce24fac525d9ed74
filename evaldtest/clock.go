package evaldtest

import (
	"math"
	"sync/atomic"
	"time"
)

// clock is the server's clock. It goes on as the system's does, unless it stands still, and Advance moves it.
type clock struct {
	began  time.Time // when the system's clock was read, zero if this clock stands still
	origin int64     // us since 1970 at the start
	moved  atomic.Int64
}

// start sets the clock. The zero time stands for that of the system.
func (c *clock) start(at time.Time) {
	if at.IsZero() {
		at = time.Now()
		c.began = at
	}
	c.origin = at.UnixMicro()
}

// now returns the time in us since 1970.
func (c *clock) now() int64 {
	now := c.origin + c.moved.Load()
	if !c.began.IsZero() {
		now += time.Since(c.began).Microseconds()
	}
	return now
}

// Advance moves the server's clock ahead. When it returns, everything has happened that the time brings: TIME has
// gone on, keys have expired, and clients whose blocking commands have timed out got their replies. Time never runs back.
// The clock stops at each timer, cron time and watched expiry on its way, up to 100,000 times, so that callbacks run at
// their own time. Advance(0) lets stream consumers catch up.
//
// As in Redis, a key lives on in the millisecond in which its time to live is over. A clock that goes on by itself leaves that
// millisecond behind. One that stands still does so only if d is longer than the time to live.
func (s *Server) Advance(d time.Duration) {
	if !s.clock.began.IsZero() {
		d += time.Millisecond
	}
	left := max(0, d.Microseconds())
	move := func(us int64) {
		s.clock.moved.Add(us)
		left -= us
		// The turn of the first call may have read the clock before. The next turn reads it, and ends before the third call.
		for range 3 {
			s.run.Do(func() {})
		}
	}
	s.ask(func() {
		end := s.clock.now() + left
		for range maxStops {
			next := s.run.NextCallback() * 1000
			if next == 0 || next > end {
				if left == 0 {
					break
				}
				next = math.MaxInt64 // the end of a pause may release jobs
			}
			move(min(max(0, next-s.clock.now()), left))
		}
		move(left)
	})
}

// maxStops keeps Advance from following a timer for ever that sets itself without a delay.
const maxStops = 100_000

// Now returns the time on the server's clock.
func (s *Server) Now() time.Time { return time.UnixMicro(s.clock.now()) }
