package replica

import (
	"testing"
	"time"

	"github.com/evald/evald/cluster"
)

func TestStallNamesItsCauses(t *testing.T) {
	for cause, fault := range map[cluster.Cause]func(*testNode){
		cluster.DiskStalled: func(n *testNode) { n.stalled = true },
		cluster.DiskFull:    func(n *testNode) { n.full, n.space.low = true, true },
		cluster.Unreachable: func(n *testNode) { n.cut = true },
	} {
		c := newTestCluster(t, 3)
		leader := c.elect()
		c.pass(electionTicks)
		first, second := c.node(leader.id%3+1), c.node((leader.id+1)%3+1)
		first.stalled = true
		fault(second)
		leader.turn(1, "x")
		c.pass(int(3 * time.Second / tickEvery))
		for _, n := range []*testNode{leader, first} {
			v := n.view(time.Time{})
			got := [...]cluster.Cause{v.Node(leader.id).Awaited, v.Node(first.id).Awaited, v.Node(second.id).Awaited}
			if want := [...]cluster.Cause{0, cluster.DiskStalled, cause}; got != want || v.Uncommitted < cluster.StallTime {
				t.Errorf("node %d shows a write of %v with the causes %d, want 3s and %d", n.id, v.Uncommitted, got, want)
			}
		}
		first.stalled = false
		c.pass(2 * heartbeatTicks)
		if v := first.view(time.Time{}); v.Uncommitted != 0 || v.Node(second.id).Awaited != 0 {
			t.Errorf("after the commit, a follower shows a write of %v, want none", v.Uncommitted)
		}
	}
}

func TestPauseIsNoDiskStall(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	n.stalled = true
	n.turn(1, "x")
	c.run()
	c.now += int64(2 * stallTime)
	if c.pass(1); n.transferring.to != 0 || n.stall.logged {
		t.Error("the leader blames its disk for the time in which it did not run")
	}
}

func TestFollowersKnowThatTheLeaderRefusesWrites(t *testing.T) {
	c := newTestCluster(t, 3)
	follower := c.node(c.elect().id%3 + 1)
	for _, low := range []bool{true, false} {
		for _, n := range c.nodes {
			n.space.low = low
		}
		if c.pass(4 * heartbeatTicks); follower.view(time.Time{}).LeaderRefuses != low {
			t.Errorf("LeaderRefuses = %v, want %v", !low, low)
		}
	}
}
