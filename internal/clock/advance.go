package clock

// Server time between two ticks. It runs on the loop's goroutine.
//
// Scripts use the microseconds of TIME as a unique value, so the keyspace needs a new instant after each unit that has read it.
// Counting up would let time outrun the real clock under load, and end TTLs early. A tick would move uptime, by which the
// scheduler recognizes a slow command. So the keyspace borrows from the next tick, and never more than that tick will bring.

// loan is what Advance has given the keyspace since the last tick.
type loan struct {
	micros int64 // of server time
	nanos  int64 // of the monotonic clock, which cover them
}

// slowestMicro is how many ns a microsecond of server time takes while it is being slowed down, rounded up.
const slowestMicro = 1000*slew/(slew-1) + 1

// frozenAfter is the number of equal readings from which a clock counts as frozen by a test. That many readings of the system's
// clocks take several microseconds.
const frozenAfter = 500

// Advance moves the time of ks ahead by at least 1 us, and spins until that much has passed. A frozen clock leaves the time as it
// is. The Clock's own readings do not change.
func (c *Clock) Advance(ks Keyspace) {
	if c.stopped {
		return
	}
	micro := int64(slowestMicro)
	if c.waits > 0 {
		micro *= 2 // the leader's time must catch up with this follower's
	}
	since := c.spinUntil(c.loan.nanos + micro)
	if micros := (since - c.loan.nanos) / micro; micros > 0 {
		c.loan = loan{c.loan.micros + micros, c.loan.nanos + micros*micro}
		ks.BeginTurn(ks.NowMicros() + micros)
	}
}

// spinUntil returns the result of Since once that has reached nanos, or the clock has turned out to be frozen.
func (c *Clock) spinUntil(nanos int64) int64 {
	since := c.Since()
	for equal := 0; since < nanos && equal < frozenAfter; equal++ {
		if next := c.Since(); next > since {
			since, equal = next, 0
		}
	}
	return since
}
