package mesh

// The leaders of the other shards sample the time of shard 0, on a goroutine of their mesh.

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/redial"
)

const (
	clockInterval = 2 * time.Second
	// maxDelay is how much longer than the link's round trip a sample may take. It is wrong by up to half of that, and by half the
	// difference between the delays of the link's two directions.
	maxDelay = 20 * time.Millisecond
	// How long a reading is used. The server renews its own ten times a second, unless it is loading or stalled.
	ownLifetime, sampleLifetime = time.Second, time.Minute
)

// A reading is a shard's time at an instant of this machine's monotonic clock.
type reading struct {
	clock.Guide
	at time.Time
}

// now predicts the shard's present time. It returns nil if the reading is missing or older than lifetime.
func (r *reading) now(lifetime time.Duration) *clock.Guide {
	if r == nil {
		return nil
	}
	age := time.Since(r.at)
	if age > lifetime {
		return nil
	}
	return new(r.After(age))
}

// times are the newest readings of this shard and of shard 0.
type times struct {
	own, first atomic.Pointer[reading]
	asking     atomic.Pointer[time.Time] // since when this process has been a leader that wants samples; nil: it is none
	start      atomic.Pointer[reading]   // from the answer that enrolled this shard
}

func (t *times) enrolled(a answer) {
	if a.Time != 0 {
		t.start.Store(&reading{clock.Guide{Time: a.Time, Remaining: a.Remaining}, time.Now()})
	}
}

// StartTime returns the time of shard 0 to the first server of a process that has just enrolled its shard, and otherwise nil.
func (m *Mesh) StartTime() *clock.Guide { return m.clock.start.Swap(nil).now(time.Hour) }

// Clock reads the server's clock, on the loop's goroutine. It returns the time of shard 0, or nil if there is none to follow.
func (m *Mesh) Clock(c *clock.Clock) *clock.Guide {
	own := c.Guide()
	m.clock.own.Store(&reading{own, time.Now()})
	return m.clock.first.Load().now(sampleLifetime)
}

// TimeOffset returns how far this shard's time is ahead of shard 0's, if this process compares them. follows is false if it has tried for
// several intervals, and has no sample.
func (m *Mesh) TimeOffset() (offset time.Duration, follows bool) {
	since, own, first := m.clock.asking.Load(), m.clock.own.Load().now(sampleLifetime), m.clock.first.Load().now(sampleLifetime)
	if since != nil && own != nil && first != nil {
		return time.Duration(own.Time - first.Time), true
	}
	return 0, since == nil || time.Since(*since) < 5*clockInterval
}

func (m *Mesh) tellTime() answer {
	g := m.clock.own.Load().now(ownLifetime)
	if g == nil {
		return answer{Retry: true}
	}
	return answer{Time: g.Time, Remaining: g.Remaining}
}

func (m *Mesh) leads() (yes bool) {
	m.Read(func(t *topo.Table) { yes = t.Leads() })
	return yes
}

// followClock samples the time of shard 0 while this process leads.
func (m *Mesh) followClock() {
	for retry := redial.Backoff(0); retry.Wait(m.ctx); {
		if !m.leads() {
			m.clock.asking.Store(nil)
			continue
		}
		m.clock.asking.CompareAndSwap(nil, new(time.Now()))
		c, err := m.Dial(m.ctx, 0, 0, controlService)
		if err != nil {
			m.clock.asking.Store(nil) // an unreachable shard is reported as that
			continue
		}
		for m.leads() && m.sampleClock(c) {
			ctxtime.Sleep(m.ctx, clockInterval)
		}
		c.Close()
	}
}

func (m *Mesh) sampleClock(c net.Conn) bool {
	var a answer
	start := time.Now()
	if m.ctx.Err() != nil || m.exchange(m.ctx, c, Request{Clock: true}, &a) != nil || a.Retry {
		return false
	}
	limit := maxDelay
	if link, ok := c.(interface{ RoundTrip() time.Duration }); ok {
		limit += link.RoundTrip() * 9 / 8 // a long route also has more jitter
	}
	if trip := time.Since(start); trip <= limit {
		m.clock.first.Store(&reading{clock.Guide{Time: a.Time, Remaining: a.Remaining}, start.Add(trip / 2)})
	}
	return true
}
