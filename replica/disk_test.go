package replica

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3"
)

func TestLeaderLowOnSpace(t *testing.T) {
	c := newTestCluster(t, 3)
	for _, n := range c.nodes {
		n.space.low = true
	}
	old := c.elect()
	c.pass(10 * electionTicks)
	if !old.mayRead(c.now) {
		t.Fatal("the leader gave up its lease although no node has space")
	}
	for id := range uint64(3) {
		next := c.node((old.id+id)%3 + 1)
		next.space.low = false
		c.pass(2 * electionTicks)
		if next.state != raft.StateLeader {
			t.Fatalf("only node %d has space, but node %d is the leader", next.id, next.leader)
		}
		next.space.low = true
	}
}

func TestStaleness(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	f, turn := c.node(n.id%3+1), uint64(0)
	// after writes for 5 s, and returns the lag as the follower and the leader see it.
	after := func() (stale, behind time.Duration) {
		for range 100 {
			turn++
			n.turn(turn, "x")
			c.pass(1)
			f.followed(f.readable)
		}
		return f.view(time.Time{}).Stale, n.view(time.Time{}).Node(f.id).Behind
	}
	f.setFull(true)
	n.turn(1, "x")
	turn++
	c.run()
	f.attach() // a restart
	f.setFit(true)
	if after(); !f.view(time.Time{}).Syncing {
		t.Error("a follower that has only had heartbeats counts as synced")
	}
	f.setFull(false)
	if stale, behind := after(); stale != 0 || behind != 0 || f.view(time.Time{}).Syncing {
		t.Errorf("a healthy follower: stale %v, behind %v", stale, behind)
	}
	f.setFull(true)
	if stale, behind := after(); stale < 4*time.Second || stale > 5*time.Second || behind != 4*time.Second {
		t.Errorf("after 5 s with a full disk: stale %v, behind %v", stale, behind)
	}
}
