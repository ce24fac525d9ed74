// Package clock keeps the server's time. The loop reads the system clocks once per iteration, and every subsystem uses that
// reading. Only the loop's goroutine may use a Clock.
package clock

import "time"

// Clock derives the server's two times from the system's clocks.
//
// Nanos is the time that clients see in expiries, TIME and stream IDs. It follows the wall clock, but it
// never runs back and never stalls, even if the wall clock is set.
//
// In a cluster Nanos is the cluster's time. A follower takes it from the rows of the leader, and goes on from there when it
// leads itself. So the time to live of a lock does not depend on which node leads.
//
// Uptime counts whatever lasts: time-outs, CLIENT PAUSE, idle times and housekeeping. Only the monotonic
// Clock moves it.
type Clock struct {
	read   func() (wall, steady int64) // ns since 1970, and ns of a clock that nobody can set
	Step   int64                       // ns by which DEBUG CLOCK STEP has set the wall clock
	steady int64                       // newest reading

	Nanos       int64 // ns since 1970
	UptimeNanos int64 // ns since the start plus a second, so that 0 can mean never

	Micros, Millis int64 // Nanos in us and ms
	Uptime         int64 // UptimeNanos in ms

	// Guide, if set, is how many ns the time of the other shards is ahead of the wall clock. Nanos then approaches that time.
	Guide *int64
	// Unobserved says that the shard has no slots, so that no time to live suffers from a fast slew.
	Unobserved bool

	shared bool  // Nanos is the cluster's time
	leader int64 // what to add to steady for the leader's time; 0: unknown, or this node leads
}

const (
	// slew limits how fast Nanos approaches the wall clock: by a tenth of the time that passes. A time to
	// live is therefore at most about a tenth longer or shorter than asked for.
	slew = 10
	// leap is how many ns the wall clock must be ahead for Nanos to jump to it. The machine has slept then,
	// or its clock was wrong until now.
	leap = int64(time.Minute)
	// sharedSlew takes the place of slew in a cluster, whose clocks may differ: a node that begins to lead brings another wall
	// clock. Nothing leaps then.
	sharedSlew = 2000
	// guideNoise is how many ns a Guide may be off.
	guideNoise = int64(5 * time.Millisecond)
)

// New returns a clock that follows the system's clocks. If test is not nil, it takes the place of both.
func New(test func() int64) Clock {
	c := Clock{UptimeNanos: int64(time.Second)}
	c.Follow(test)
	return c
}

// Follow makes the clock go on from its present time. It follows the system's clocks from now on, or test,
// which returns us since 1970.
func (c *Clock) Follow(test func() int64) {
	start := time.Now()
	c.leader = 0
	c.read, c.Step = func() (wall, steady int64) {
		now := time.Now()
		return now.UnixNano(), int64(now.Sub(start))
	}, 0
	if test != nil {
		c.read = func() (wall, steady int64) {
			ns := test() * 1000
			return ns, ns
		}
	}
	_, c.steady = c.read()
}

// Set stops the clock at an instant, in ns since 1970, which is not before the present one. The next tick
// moves uptime ahead by the same time.
func (c *Clock) Set(unix int64) {
	c.read = func() (int64, int64) { return unix, unix }
	c.steady, c.Step, c.leader = c.Nanos, 0, 0
}

// Hear takes the leader's time, in ns since 1970, which has just come. It returns true if it has set the clock back. That
// happens only at the first time: this node began with the time of its own wall clock.
func (c *Clock) Hear(unix int64) (back bool) {
	if !c.shared && c.Nanos > unix {
		c.Nanos, back = unix, true
	}
	c.shared, c.leader = true, unix-c.steady
	return back
}

// Lead makes the clock go on from its present time, which is the cluster's from now on.
func (c *Clock) Lead() { c.shared, c.leader = true, 0 }

// Tick reads the system's clocks. Nanos is then at least notBefore, in ns since 1970.
func (c *Clock) Tick(notBefore int64) {
	wall, steady := c.read()
	passed := max(0, steady-c.steady)
	c.steady = steady
	c.UptimeNanos += passed
	c.Nanos = max(c.Nanos, notBefore) + passed
	ahead, least, most := wall+c.Step-c.Nanos, -passed/slew, passed/slew
	if c.Guide != nil {
		ahead = wall + *c.Guide - c.Nanos
	}
	switch {
	case c.leader != 0:
		ahead = c.leader + steady - c.Nanos
		most = max(most, ahead)
	case c.Unobserved && c.Guide != nil:
		least, most = -passed/2, max(most, ahead)
	case c.shared && c.Guide != nil && ahead < -guideNoise: // slowing down ends no time to live early
	case c.shared:
		least, most = -passed/sharedSlew, passed/sharedSlew
	case ahead > leap:
		most = ahead
	}
	c.Nanos += min(max(ahead, least), most)
	c.Micros, c.Millis, c.Uptime = c.Nanos/1e3, c.Nanos/1e6, c.UptimeNanos/1e6
}

// Since returns the ns that have passed since the last tick.
func (c *Clock) Since() int64 {
	_, steady := c.read()
	return max(0, steady-c.steady)
}

// Now returns the uptime in ns, from a fresh reading.
func (c *Clock) Now() int64 { return c.UptimeNanos + c.Since() }

// Limiter limits how often something happens.
type Limiter struct{ next int64 }

// Due reports whether it may happen now. If so, it may not happen again before interval has passed.
func (a *Limiter) Due(now, interval int64) bool {
	if now < a.next {
		return false
	}
	a.next = now + interval
	return true
}
