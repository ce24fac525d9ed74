package mesh

// The leaders of the other shards sample the time of shard 0, on a goroutine of their mesh.

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/evald/evald/internal/base/clock"
	"github.com/evald/evald/internal/base/redial"
	"github.com/evald/evald/internal/shard/topo"
)

const (
	clockInterval = 2 * time.Second
	maxRoundTrip  = 20 * time.Millisecond // a sample can be wrong by half of it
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
	start      atomic.Pointer[reading] // from the answer that enrolled this shard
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
			continue
		}
		c, err := m.Dial(m.ctx, 0, 0, controlService)
		if err != nil {
			continue
		}
		for m.leads() && m.sampleClock(c) {
			sleep(m.ctx, clockInterval)
		}
		c.Close()
	}
}

func (m *Mesh) sampleClock(c net.Conn) bool {
	var a answer
	start := time.Now()
	if m.ctx.Err() != nil || exchange(m.ctx, c, Request{Clock: true}, &a) != nil || a.Retry {
		return false
	}
	if trip := time.Since(start); trip <= maxRoundTrip {
		m.clock.first.Store(&reading{clock.Guide{Time: a.Time, Remaining: a.Remaining}, start.Add(trip / 2)})
	}
	return true
}
