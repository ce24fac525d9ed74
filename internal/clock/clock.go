// Package clock keeps server time: the time that clients see in TIME, expiries and stream IDs. docs/operate/time.md has the guarantees.
//
// Locks depend on one rule: while a server or a Raft group runs, its time advances by the monotonic clock, at most 10% faster
// or slower. Wall clocks only decide the direction of that correction, and where time resumes after an outage.
package clock

import "time"

// A Clock derives server time and uptime from the system's clocks. The loop reads them once per iteration, and every subsystem
// uses that reading. Only the loop's goroutine may use a Clock.
//
// Uptime measures durations: timeouts, CLIENT PAUSE, idle times and housekeeping. Only the monotonic clock moves it.
type Clock struct {
	read   Source
	slept  func() int64 // ns that the machine has been suspended; nil for a simulated clock
	asleep int64        // newest result of slept
	steady int64        // newest monotonic reading
	wall   int64        // newest wall-clock reading, with Step
	loan   loan

	Step int64 // ns by which DEBUG CLOCK STEP has set the wall clock

	Nanos       int64 // server time in ns since 1970
	UptimeNanos int64 // ns since the start plus a second, so that 0 can mean never

	Micros, Millis int64 // Nanos in us and ms
	Uptime         int64 // UptimeNanos in ms

	replica
	shard
}

// A Source reads the wall clock, in ns since 1970, and a monotonic clock, in ns.
type Source func() (wall, steady int64)

// A Keyspace is the part of *engine.Keyspace that holds time, in us since 1970.
type Keyspace interface {
	NowMicros() int64
	Timestamp() int64
	BeginTurn(nowMicros int64)
	SetClock(nowMicros int64)
}

// slew bounds the correction of server time to 1/slew of the time that passes. A TTL then lasts at least 1/1.1 = 90.9% of its
// duration, which leaves 1% for the error of the monotonic clock.
const slew = 10

// firstUptime is UptimeNanos at the start.
const firstUptime = int64(time.Second)

// New returns a clock that follows the system's clocks. If test is not nil, it takes the place of both.
func New(test func() int64) Clock {
	c := Clock{UptimeNanos: firstUptime}
	c.Use(test)
	return c
}

// Simulated returns a clock that follows read.
func Simulated(read Source) Clock {
	c := Clock{UptimeNanos: firstUptime}
	c.use(read, nil)
	return c
}

// Use makes the clock follow the system's clocks, or test, which returns us since 1970. Server time jumps to the wall clock if
// that is ahead.
func (c *Clock) Use(test func() int64) {
	if test != nil {
		c.use(func() (wall, steady int64) {
			ns := test() * 1000
			return ns, ns
		}, nil)
		return
	}
	start := time.Now()
	c.use(func() (wall, steady int64) {
		now := time.Now()
		return now.UnixNano(), int64(now.Sub(start))
	}, suspended)
}

func (c *Clock) use(read Source, slept func() int64) {
	c.read, c.slept, c.Step, c.stopped, c.loan = read, slept, 0, false, loan{}
	c.wall, c.steady = read()
	c.set(max(c.Nanos, c.wall))
	if slept != nil {
		c.asleep = slept()
	}
}

// Set stops the clock at an instant, in ns since 1970, which is not before the present one. The next tick
// moves uptime ahead by the same time.
func (c *Clock) Set(unix int64) {
	c.read, c.slept = func() (int64, int64) { return unix, unix }, nil
	c.steady, c.Step, c.stopped = c.Nanos, 0, true
}

func (c *Clock) set(nanos int64) { c.Nanos, c.Micros, c.Millis = nanos, nanos/1e3, nanos/1e6 }

// Tick reads the system's clocks and gives ks the new time.
func (c *Clock) Tick(ks Keyspace) {
	if c.group != nil && !c.leads && !c.stopped {
		c.followGroup(ks)
	} else {
		passed := c.measure()
		now := max(c.Nanos, (ks.NowMicros()-c.loan.micros)*1000) + passed // a loaded keyspace may be ahead of the wall clock
		c.set(now + c.correction(now, passed))
		ks.BeginTurn(c.Micros)
	}
	c.loan = loan{}
	c.publish()
}

// measure takes a reading, and returns the real time since the previous one.
func (c *Clock) measure() (passed int64) {
	wall, steady := c.read()
	wall += c.Step
	passed = max(0, steady-c.steady)
	stepped := wall - c.wall - passed
	c.wall, c.steady = wall, steady
	c.UptimeNanos += passed
	c.Uptime = c.UptimeNanos / 1e6
	// The monotonic clock stops during a suspension, which therefore looks like a step of the wall clock. Only the kernel can
	// tell them apart, and asking it takes a system call.
	if stepped > int64(100*time.Millisecond) && c.slept != nil {
		before := c.asleep
		c.asleep = max(before, c.slept())
		passed += c.asleep - before
	}
	return passed
}

// correction returns by how much to adjust now, after passed ns.
func (c *Clock) correction(now, passed int64) int64 {
	switch {
	case c.stopped:
		return 0
	case c.guide != nil:
		return c.followGuide(now, passed)
	case c.Sharded:
		return clamp(c.goal(now)-now, passed/guideSlew)
	}
	return clamp(c.goal(now)-now, passed/slew)
}

// goal returns the time to approach: the wall clock, or in a Raft group the nearest time that no majority contradicts.
func (c *Clock) goal(now int64) int64 { return min(max(now, c.wall+c.earliest), c.wall+c.latest) }

func clamp(ns, limit int64) int64 { return min(max(ns, -limit), limit) }

// Offset returns how far server time is ahead of this machine's wall clock. It is negative if server time is behind.
func (c *Clock) Offset() time.Duration { return time.Duration(c.Nanos - c.wall) }

// Real reports whether the clock follows the system's clocks.
func (c *Clock) Real() bool { return c.slept != nil }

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
