package clock

// Server time among shards. Slots move only between shards whose times agree, so the other shards follow the time of shard 0
// instead of their wall clocks.

import "time"

// guideSlew takes the place of slew on shard 0. It is half as fast, so that the other shards can close a gap to it even while
// it corrects its own time.
const guideSlew = 2 * slew

// A Guide is a shard's time at one instant, with what is needed to predict it.
type Guide struct {
	Time      int64 // ns since 1970
	Remaining int64 // ns that the shard has yet to gain, or to lose if negative
}

// After predicts the Guide d later.
func (g Guide) After(d time.Duration) Guide {
	gain := clamp(g.Remaining, int64(d)/guideSlew)
	return Guide{g.Time + int64(d) + gain, g.Remaining - gain}
}

// shard is the part of a Clock that belongs to a sharded cluster.
type shard struct {
	// Sharded says that other shards may follow this clock.
	Sharded bool
	// Unobserved says that the shard is vacant (engine.Ownership.Vacant). It has no TTLs then, and may jump forward to its guide.
	Unobserved bool

	guide *Guide // as of the newest tick
	lag   int64  // ns by which a new shard starts behind the wall clock
}

// Guide returns the present time for other shards to follow.
func (c *Clock) Guide() Guide {
	return Guide{c.Nanos, c.goal(c.Nanos) - c.Nanos}.After(time.Duration(c.Since()))
}

// SetGuide takes the present time of shard 0. With nil, the clock follows wall clocks. Read g before the call, so that a pause
// in between cannot put the guide ahead.
func (c *Clock) SetGuide(g *Guide) {
	if c.guide = nil; g != nil {
		c.guide = &Guide{g.Time - c.Since(), g.Remaining}
	}
}

// StartFrom lets a new shard begin at the present time of shard 0, if that is behind. From its wall clock it would take the shard
// hours to slow down that far, and no slot could move to it meanwhile. It must be called before any client is served.
func (c *Clock) StartFrom(g Guide, ks Keyspace) {
	c.measure()
	if c.lag = max(0, c.wall-g.Time); c.lag > 0 {
		c.set(g.Time)
		ks.SetClock(c.Micros)
	}
}

func (c *Clock) followGuide(now, passed int64) int64 {
	*c.guide = c.guide.After(time.Duration(passed))
	ahead := c.guide.Time - now
	if c.Unobserved && ahead > 0 {
		return ahead
	}
	return clamp(ahead, passed/slew)
}
