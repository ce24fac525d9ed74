package move

// The simulated leaders run the server's real clock. Wall clocks are wrong and are stepped, leaders are down for a while, and
// whole shards have outages. The Raft simulator in package replica covers how time gets from one leader to the next.

import (
	"time"

	"github.com/evald/evald/internal/clock"
)

// simKeyspace implements clock.Keyspace.
type simKeyspace struct{ *state }

func (k simKeyspace) NowMicros() int64   { return k.time }
func (k simKeyspace) Timestamp() int64   { return k.time }
func (k simKeyspace) BeginTurn(us int64) { k.time = max(k.time, us) }
func (k simKeyspace) SetClock(us int64)  { k.time = us }

// simGroup implements clock.Group for a leader that has just been elected.
type simGroup struct {
	*node
	outage bool
}

func (g simGroup) Time(stored int64) (int64, bool) {
	s := &g.shards[g.number]
	switch wall := g.wall(); {
	case stored != 0 && (g.outage && g.bug == "outage ignored" || !g.outage && g.bug == "entry is now"):
		return stored, true
	case g.outage, g.bug == "wall clock at failover":
		return max(stored, wall), false
	}
	return max(stored, s.time+int64(g.now-g.delay(3*ms))), true
}

func (simGroup) PublishTime(_, wall int64) (int64, int64) { return wall, wall }

func (n *node) wall() int64 { return int64(time.Hour + n.now + n.shards[n.number].skew) }

func (n *node) startClock() {
	g := simGroup{n, n.shards[n.number].time == 0 || n.chance(10)}
	n.clock = clock.Simulated(func() (wall, steady int64) { return n.wall(), int64(n.now) })
	n.clock.Sharded = true
	n.clock.Join(g)
	n.clock.MayLead(simKeyspace{&n.live}, 0)
	n.clock.SetLeads(true)
	if !g.outage {
		if lost := time.Duration(n.shards[n.number].time + int64(n.now) - n.clock.Nanos); lost > time.Second {
			n.failf("failover: shard %d has lost %v", n.number, lost)
		}
		return
	}
	n.outage = n.now
	for _, told := range n.shards[n.number].told {
		if s := &n.shards[n.number]; n.clock.Micros < told {
			s.misdated = append(s.misdated, told)
		}
	}
	if behind := time.Duration(n.wall() - n.clock.Nanos); behind > time.Second {
		n.failf("outage: shard %d resumes %v behind its wall clock", n.number, behind)
	}
}

func (n *node) NowMicros() int64 {
	n.clock.Tick(simKeyspace{&n.live})
	return n.live.time
}

// followFirst samples the time of shard 0, as the mesh does.
func (n *node) followFirst() {
	n.NowMicros()
	n.clock.Unobserved = n.live.own.Vacant()
	if first := n.shards[0].leader; n.number != 0 && first != nil && (n.sampled == 0 || n.now-n.sampled > 2*time.Second) {
		g := first.clock.Guide()
		g.Time += int64(n.delay(3*ms) - 3*ms/2)
		n.clock.SetGuide(&g)
		n.sampled = n.now
	}
}

// checkTTL compares the server time between two operations on a slot with true time. A move may add the skew that it tolerates.
func (w *world) checkTTL(slot int, e entry) {
	gone, real := time.Duration(e.time-w.time[slot])*time.Microsecond, e.at-w.timeAt[slot]
	allowed := real*10/9 + w.slack[slot]
	if w.timeAt[slot] > w.outage && gone > allowed+ms {
		w.failf("a TTL of %v in slot %d has ended after %v", gone, slot, real)
	}
	if w.timeAt[slot] = e.at; e.at > w.releasedAt[slot] {
		w.slack[slot] = 0
	}
}

// receive gives the Machine a message. If that releases slots, their TTLs may lose the tolerated skew and the message's delay.
func (n *node) receive(p *packet) {
	before := n.live.own.Released
	n.m.Receive(p.from, &p.Message)
	if h := n.live.own.Released; h != nil && before == nil {
		for slot := range h.Slots.Each {
			n.releasedAt[slot] = n.now
			n.slack[slot] += min(maxSkew+time.Duration(n.NowMicros()-p.Echo)*time.Microsecond, maxLead)
		}
	}
}

// awaitClocks checks that the shards converge on true time once their wall clocks are right. A shard that still follows a
// sample of a former shard 0 may only be passing through the true time, so each must have taken a new one.
func (w *world) awaitClocks() {
	for start := w.now; w.err == nil; w.tick(false) {
		worst, sampled := time.Duration(0), true
		for i := range w.shards {
			if s := &w.shards[i]; !s.gone {
				worst, sampled = max(worst, s.leader.clock.Offset().Abs()), sampled && (i == 0 || s.leader.sampled > start)
			}
		}
		if worst < maxSkew/4 && sampled {
			return
		}
		if w.now > start+time.Minute {
			w.failf("no convergence: a shard's time is off by %v", worst)
		}
	}
}
