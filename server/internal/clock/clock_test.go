package clock

import (
	"testing"
	"time"
)

// TestClock moves the wall clock and the monotonic clock by themselves: the server's time must go on at every step, at most a tenth faster
// or slower than the monotonic clock, and come back to the wall clock.
func TestClock(t *testing.T) {
	const start = int64(1e18)
	for name, set := range map[string]struct {
		by   time.Duration // how the wall clock is set
		leap bool          // it is followed at once
		meet time.Duration // the server's time is the wall clock's again
	}{
		"not at all": {0, false, 0}, "back by an hour": {-time.Hour, false, 10 * time.Hour}, "back by a second": {-time.Second, false, 10 * time.Second},
		"forward by a second": {time.Second, false, 10 * time.Second}, "forward by an hour": {time.Hour, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			wall, steady := start, int64(0)
			c := New(nil)
			c.read, c.steady = func() (int64, int64) { return wall, steady }, 0
			c.Tick(0)
			if c.Nanos != wall {
				t.Fatalf("the first reading gives %d, not %d", c.Nanos, wall)
			}
			began := c.UptimeNanos
			wall += int64(set.by)
			if set.leap {
				c.Tick(0)
			}
			for met := time.Duration(-1); ; {
				pass := 900 * time.Microsecond
				if left := set.meet - time.Duration(steady); left > 10*time.Second {
					pass = time.Second
				}
				wall, steady = wall+int64(pass), steady+int64(pass)
				before := c.Nanos
				c.Tick(0)
				if gone := c.Nanos - before; gone < int64(pass)*9/10 || gone > int64(pass)*11/10 {
					t.Fatalf("after %v the time went on by %d ns in %v", time.Duration(steady), gone, pass)
				}
				if c.UptimeNanos-began != steady {
					t.Fatalf("uptime went on by %d ns in %d", c.UptimeNanos-began, steady)
				}
				if c.Nanos == wall && met < 0 {
					met = time.Duration(steady)
				}
				if steady > int64(set.meet+2*time.Second) {
					if met < set.meet-time.Second || met > set.meet+time.Second {
						t.Fatalf("the clocks met after %v, want %v", met, set.meet)
					}
					return
				}
			}
		})
	}
}

// TestClockInCluster: a follower takes the leader's time at once, and then stays near it without ever running back. When it
// leads, its own wall clock hardly counts.
func TestClockInCluster(t *testing.T) {
	const start, second = int64(1e18), int64(time.Second)
	wall, steady := start+3600*second, int64(0)
	c := New(nil)
	c.read, c.steady = func() (int64, int64) { return wall, steady }, 0
	pass := func(by int64) int64 {
		wall, steady = wall+by, steady+by
		before := c.Nanos
		c.Tick(0)
		return c.Nanos - before
	}
	pass(0)
	if !c.Hear(start) || c.Nanos != start {
		t.Fatalf("the leader's time is not taken: off by %v", time.Duration(c.Nanos-start))
	}
	if gone := pass(second); gone != second {
		t.Errorf("%d ns went by in a second", gone)
	}
	if c.Hear(start + second/2) {
		t.Error("the clock was set back again")
	}
	for range 6 {
		if gone := pass(second); gone < second*9/10 {
			t.Errorf("%d ns went by in a second", gone)
		}
	}
	if want := start + second/2 + 6*second; c.Nanos != want {
		t.Errorf("off the leader's time by %v", time.Duration(c.Nanos-want))
	}
	c.Hear(c.Nanos + second)
	if gone := pass(0); gone != second {
		t.Errorf("behind the leader's time by %v", time.Duration(second-gone))
	}
	c.Lead()
	for range 100 {
		if gone := pass(second); gone != second+second/2000 {
			t.Fatalf("%d ns went by in a second, and the wall clock is ahead", gone)
		}
	}
	wall -= 2 * 3600 * second
	if gone := pass(second); gone != second-second/2000 {
		t.Fatalf("%d ns went by in a second, and the wall clock is behind", gone)
	}
}
