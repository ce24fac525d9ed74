package replica

import (
	"testing"
	"time"
)

// A follower that took the report of a pulse for its arrival would think that a frozen leader had only stepped down.
func TestSilenceCountsFromTheArrivalOfAPulse(t *testing.T) {
	const delay = 4 * tickEvery
	c := newTestCluster(t, 3)
	old := c.elect()
	old.cut = true
	c.pass(int(delay / tickEvery))
	died := c.now - int64(delay)
	for _, n := range c.nodes {
		n.pulse(c.now, old.id, delay)
	}
	for old.mayRead(c.now) || time.Duration(c.now-died) < 2*electionTicks*tickEvery {
		c.pass(1)
	}
	want := time.Duration(c.now - died).Truncate(2 * tickEvery)
	for _, n := range c.nodes {
		if n == old {
			continue
		}
		if v := n.view(time.Time{}); v.Leader == old.id || v.Node(old.id).Lag != want {
			t.Errorf("node %d follows %d, and has not heard %d for %v, want %v", n.id, v.Leader, old.id, v.Node(old.id).Lag, want)
		}
	}
}
