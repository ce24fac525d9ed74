package replica

// The limits of leases and read rounds, and what a leader may claim when it steps down.

import (
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/cluster"
)

// leaseHolder returns a cluster of three nodes and its leader, which holds a lease.
func leaseHolder(t *testing.T) (*testCluster, *testNode) {
	c := newTestCluster(t, 3)
	n := c.elect()
	c.pass(heartbeatTicks)
	wantLease(t, n.storeAt(c.now), true, "after a heartbeat")
	return c, n
}

func wantLease(t *testing.T, s *Store, want bool, when string) {
	t.Helper()
	if got := s.MayRead(); got != want {
		t.Fatalf("MayRead %s = %v, want %v", when, got, want)
	}
}

// shortestPromise is the least time for which a follower refuses other leaders, on a leader's clock that is a tenth slower.
const shortestPromise = (electionTicks - 1) * tickEvery * 9 / 10

// A paused leader gets no ticks and no messages, so only the clock can end its lease.
func TestLeaseEndsDuringAPause(t *testing.T) {
	c, n := leaseHolder(t)
	n.ask()
	c.run()
	wantLease(t, n.storeAt(c.now+int64(shortestPromise/2)), true, "after a short pause")
	wantLease(t, n.storeAt(c.now+int64(shortestPromise)), false, "when another node can be elected")
}

// A whole node, with its own clock, loses the lease before it notices that it is cut off.
func TestLeaseOfAnIsolatedNodeEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, 3)
		defer c.close()
		s := c.lead()
		<-time.After(time.Second)
		wantLease(t, s.Store, true, "before the cut")
		c.setCut(s.core.id, true)
		<-time.After(shortestPromise)
		wantLease(t, s.Store, false, "when another node can be elected")
	})
}

func TestLeaseCountsFromTheStartOfItsRound(t *testing.T) {
	c, n := leaseHolder(t)
	n.ask()
	c.now += int64(shortestPromise)
	c.run()
	wantLease(t, n.storeAt(c.now), false, "after a late answer")
}

func TestSteppingDownRevokesTheLease(t *testing.T) {
	c, n := leaseHolder(t)
	s := n.storeAt(c.now)
	n.stepDown()
	s.publish()
	wantLease(t, s, false, "after stepping down")
}

// The promises of the former members need not be those of a majority of the new ones.
func TestMembershipChangeRevokesTheLease(t *testing.T) {
	c, n := leaseHolder(t)
	n.changeCluster(cluster.Change{Add: cluster.Node{ID: 4, Host: "host", Port: 4}}, func(err error) {
		if err != nil {
			t.Error(err)
		}
	})
	c.run()
	wantLease(t, n.storeAt(c.now), false, "after the change")
	n.ask()
	c.run()
	wantLease(t, n.storeAt(c.now), false, "after a round that is no newer than the change")
	c.pass(heartbeatTicks)
	wantLease(t, n.storeAt(c.now), true, "after a later round")
}

// The Raft library refuses votes only while it knows a leader. The promise must outlast that knowledge.
func TestFollowerRefusesVotesDuringALease(t *testing.T) {
	for name, forget := range map[string]func(*testCluster, *testNode){
		"restart":          func(c *testCluster, n *testNode) { c.start(n, n.id) },
		"leader forgotten": func(_ *testCluster, n *testNode) { _ = n.raw.ForgetLeader() },
	} {
		c, leader := leaseHolder(t)
		n := c.node(leader.id%3 + 1)
		forget(c, n)
		n.step(c.now, &raftpb.Message{Type: raftpb.MsgVote.Enum(), From: new(n.id%3 + 1), To: new(n.id), Term: new(leader.term + 1),
			LogTerm: new(leader.term), Index: new(leader.commit)})
		c.run()
		if n.term != leader.lead.term {
			t.Errorf("%s: the follower's term after a request for its vote = %d, want %d", name, n.term, leader.lead.term)
		}
	}
}

func TestReadIsNotConfirmedByAnEarlierRound(t *testing.T) {
	c, n := leaseHolder(t)
	n.turn(1, "")
	first := n.ready().messages
	n.turn(2, "")
	n.ready() // the messages of the second round are lost
	for _, m := range first {
		c.node(m.GetTo()).step(c.now, m)
	}
	c.run()
	if n.lead.durable != 1 {
		t.Errorf("turn %d is confirmed, want 1", n.lead.durable)
	}
}

// Sync, and so a follower's backup, waits until every turn is durable.
func TestSteppingDownForgetsUnconfirmedReads(t *testing.T) {
	c, n := leaseHolder(t)
	n.cut = true
	n.turn(1, "")
	c.run()
	if clean, _ := n.stepDown(); !clean || n.lead.durable != 0 || n.lead.newest != 0 {
		t.Errorf("clean = %v, durable turn = %d, newest turn = %d; want true, 0, 0", clean, n.lead.durable, n.lead.newest)
	}
}

func TestSteppingDownWithAWriteInFlightIsNotClean(t *testing.T) {
	c, n := leaseHolder(t)
	n.cut = true
	n.turn(1, "uncommitted")
	c.run()
	if clean, _ := n.stepDown(); clean {
		t.Error("stepDown reports a clean keyspace, want one that needs a repair")
	}
}

// A majority confirms the round of a read, but the write that the read has seen is then overwritten.
func TestReadOfALostWriteIsNeverConfirmed(t *testing.T) {
	c, n := leaseHolder(t)
	followers := []*testNode{c.node(n.id%3 + 1), c.node((n.id+1)%3 + 1)}
	for _, f := range followers {
		f.setFull(true) // it answers heartbeats, and drops entries
	}
	n.turn(1, "lost")
	c.run()
	n.turn(2, "")
	c.run()
	n.cut = true
	for _, f := range followers {
		f.setFull(false)
	}
	c.pass(10 * electionTicks)
	n.cut = false
	c.pass(10 * electionTicks)
	if !n.lead.lost || n.lead.durable != 0 {
		t.Errorf("lost = %v and turn %d is durable, want true and 0", n.lead.lost, n.lead.durable)
	}
}

// A node is elected again before its server has noticed the other leader, whose write its keyspace lacks.
func TestServerOfAnEarlierTermDoesNotLead(t *testing.T) {
	c, n := leaseHolder(t)
	n.transfer(n.id%3+1, func(error) {})
	c.run()
	other := c.elect()
	other.turn(1, "missed")
	c.pass(heartbeatTicks)
	other.transfer(n.id, func(error) {})
	c.pass(2 * heartbeatTicks)
	if n.state != raft.StateLeader {
		t.Fatalf("the node's state is %v, want it to be the leader again", n.state)
	}
	wantLease(t, n.storeAt(c.now), false, "with the keyspace of an earlier term")
	_, applied := n.stepDown()
	if n.becomeLeader(applied) {
		t.Errorf("the server leads with the entries up to %d, want it to apply those up to %d first", applied, n.readable)
	}
}
