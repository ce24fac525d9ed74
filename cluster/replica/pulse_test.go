package replica

import (
	"testing"
	"time"

	"github.com/evald/evald/cluster"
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

func TestSilenceProvesNothingUntilThisNodeHasListened(t *testing.T) {
	c := newTestCluster(t, 3)
	leader := c.elect()
	want := func(when string, id uint64, unproven bool, maxLag time.Duration) {
		t.Helper()
		if n := leader.view(time.Time{}).Node(id); n.Alive || n.Unproven != unproven || n.Lag > maxLag {
			t.Errorf("%s: got %+v, want Unproven %v and a Lag of at most %v", when, n, unproven, maxLag)
		}
	}
	const second = int(time.Second / tickEvery)
	c.pass(10 * second)
	leader.changeCluster(cluster.Change{Add: cluster.Node{ID: 4, Host: "host", Port: 4}}, func(error) {})
	c.add(4, nil, nil).cut = true
	c.pass(2)
	want("a new node", 4, true, 2*tickEvery)
	c.pass(second)
	want("a second later", 4, false, time.Second+2*tickEvery)

	other := leader.id%3 + 1
	c.node(other).cut = true
	c.now += int64(3 * time.Second)
	leader.pulse(c.now, 4, 0)
	want("before the first tick after a pause", other, true, time.Minute)
	c.pass(2)
	want("after it", other, true, time.Minute)
	c.pass(second)
	want("a second later", other, false, time.Minute)
}
