package clock

// Server time in a Raft group. The leader's Clock runs like that of a single server. A follower's shows the group's estimate of
// the leader's time, and continues from that estimate when it is elected.

import "time"

// A Group carries time between the nodes of a Raft group. Times are in ns since 1970.
type Group interface {
	// Time estimates the leader's time. stored is the timestamp of the newest commit that the keyspace has. If known is false,
	// the node has not heard of any leader's time, and now comes from wall clocks.
	Time(stored int64) (now int64, known bool)
	// PublishTime takes this server's newest reading. now is 0 unless it leads. The result is the span of times that is neither
	// behind nor ahead of a majority of the wall clocks.
	PublishTime(now, wall int64) (earliest, latest int64)
}

// replica is the part of a Clock that belongs to a Raft group.
type replica struct {
	group   Group // nil: a single server
	leads   bool
	stopped bool  // by Set; the group no longer moves the clock
	known   bool  // a follower's Nanos has come from a leader
	waits   int64 // ns by which a follower's Nanos is ahead of the estimate

	earliest, latest int64 // the newest result of PublishTime, relative to the wall clock
}

// maxWait is how far a follower's time may be ahead of the estimate, and stall until that has caught up. Further ahead, it is
// set back: the group has continued without this node, from an earlier time.
const maxWait = int64(time.Second)

// Join makes the clock that of a follower.
func (c *Clock) Join(g Group) { c.group = g }

// SetLeads says whether this server leads its group. It may begin to only right after MayLead.
func (c *Clock) SetLeads(leads bool) {
	c.leads, c.known = leads, c.known || c.leads
	c.publish()
}

// Known reports whether the time is the group's, and not only this machine's.
func (c *Clock) Known() bool { return c.group == nil || c.leads || c.known }

// MayLead ticks, and reports whether an elected server can continue from its time. Clients of earlier leaders may have seen
// times up to window us after the keyspace's timestamp, so it must wait until those have passed.
//
// The group's estimate covers those times, except right after a start: a sole voter is elected at once, and what a non-voting
// replica reports may be much older than what the voter's previous process has shown.
func (c *Clock) MayLead(ks Keyspace, window int64) bool {
	c.Tick(ks)
	covered := c.known && c.UptimeNanos-firstUptime >= window*1000
	return c.group == nil || c.stopped || c.waits == 0 && (covered || c.Micros >= ks.Timestamp()+window)
}

func (c *Clock) followGroup(ks Keyspace) {
	// The estimate comes first. If the process pauses between the two readings, the pause is lost and not counted twice.
	now, known := c.group.Time(ks.Timestamp() * 1000)
	c.measure()
	c.set(c.Nanos + c.loan.micros*1000) // clients have seen it
	if !known && c.lag > 0 {
		now = max(now-c.lag, ks.Timestamp()*1000)
	}
	if c.waits = c.Nanos - now; c.waits <= 0 || c.waits > maxWait || !c.known {
		c.set(now)
		c.waits = 0
	}
	c.known = known
	ks.SetClock(c.Micros)
}

func (c *Clock) publish() {
	if c.group == nil {
		return
	}
	now := int64(0)
	if c.leads {
		now = c.Nanos
	}
	earliest, latest := c.group.PublishTime(now, c.wall)
	c.earliest, c.latest = earliest-c.wall, latest-c.wall
}
