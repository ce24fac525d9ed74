package replica

import (
	"strings"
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

// The leader samples its commit index once a second. The test begins at each tick of that second.
func TestStaleness(t *testing.T) {
	for offset := range int(time.Second / tickEvery) {
		testStaleness(t, offset)
	}
}

func testStaleness(t *testing.T, offset int) {
	c := newTestCluster(t, 3)
	n := c.elect()
	c.pass(offset)
	f, turn := c.node(n.id%3+1), uint64(0)
	// after writes for 5 s, and returns the lag as the follower and the leader see it.
	after := func() (stale, behind time.Duration) {
		for range 100 {
			turn++
			n.turn(turn, "x")
			c.run() // else the first write would be a tick younger than 5 s
			c.pass(1)
			f.setLastApplied(f.readable)
		}
		return f.view(time.Time{}).Stale, n.view(time.Time{}).Node(f.id).Behind
	}
	f.setFull(true)
	n.turn(1, "x")
	turn++
	c.run()
	f.attach() // a restart
	f.setHasKeyspace(true)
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

func TestLeaderTakesWhatAMajorityHasRoomFor(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	a, b := c.node(n.id%3+1), c.node((n.id+1)%3+1)
	// refusal returns what the leader's server is told. Its own disk has no limit.
	refusal := func() (growth, removals int64, err error) {
		c.pass(2 * heartbeatTicks)
		s := &Store{n: &Node{measured: roomyTables{}}}
		s.n.majorityGrowth.Store(n.majorityGrowth())
		growth, removals = s.Room()
		return growth, removals, s.WriteError()
	}
	for _, tt := range []struct {
		a, b, want int64
		cutB       bool
	}{{a: 100, b: 200, want: 200}, {a: 100, b: 0, want: 100}, {a: 0, b: 0, want: 0}, {a: 0, b: 300, want: 300}, {b: 300, cutB: true}} {
		a.space.growth, a.space.low = tt.a, tt.a == 0
		b.space.growth, b.space.low = tt.b, tt.b == 0
		if b.cut = tt.cutB; b.cut {
			c.pass(int(time.Second / tickEvery))
		}
		growth, removals, err := refusal()
		if growth != tt.want || removals != unlimited || (err != nil) != (tt.want == 0) {
			t.Errorf("%+v: room for %d bytes of data and %d of removals, error %v", tt, growth, removals, err)
		}
	}
}

func TestWritesCountAgainstTheFollowersRoom(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	for _, f := range c.nodes {
		f.space.growth = 1000
	}
	c.pass(2 * heartbeatTicks)
	n.turn(1, strings.Repeat("x", 600))
	for _, when := range []string{"before", "after"} {
		if got := n.majorityGrowth(); got < 300 || got > 400 {
			t.Errorf("%s 600 of 1000 bytes are proposed, the followers have room for %d", when, got)
		}
		c.run()
	}
}

func TestFollowerThatNeedsASnapshotHasNoRoom(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	behind, full := c.node(n.id%3+1), c.node((n.id+1)%3+1)
	behind.space.growth, full.space.low = 1000, true
	c.pass(2 * heartbeatTicks)
	behind.cut = true
	for turn := range uint64(3) {
		n.turn(turn+1, "x")
		c.run()
	}
	if err := n.log.Compact(n.applied); err != nil {
		t.Fatal(err)
	}
	if got := n.majorityGrowth(); got != 0 {
		t.Errorf("a majority has room for %d bytes, want 0: one follower is full, and the other cannot take entries", got)
	}
}

type roomyTables struct{ measuredTables }

func (roomyTables) Room() (growth, removals int64) { return unlimited, unlimited }

func TestThrottledLeaderHoldsEntriesBack(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	large := strings.Repeat("x", throttledBytes/2+1)
	commits := func(turn uint64) bool {
		n.turn(turn, large)
		c.run()
		return n.lead.durable == turn
	}
	n.space.throttled = true
	for turn := range uint64(4) {
		if !commits(turn + 1) {
			t.Fatalf("turn %d waits although the tables have all before it", turn+1)
		}
	}
	n.stalled = true // the followers commit, and the leader's tables get nothing
	if !commits(5) || !commits(6) {
		t.Fatal("a turn waits although the log is less than throttledBytes ahead of the tables")
	}
	if commits(7) {
		t.Fatal("a turn commits although the log is more than throttledBytes ahead of the tables")
	}
	n.space.throttled = false
	if c.run(); n.lead.durable != 7 {
		t.Fatalf("turn %d is durable after throttling has ended, want 7", n.lead.durable)
	}
	n.space.throttled = true
	if commits(8) {
		t.Fatal("a turn commits although throttling has begun again")
	}
	n.stalled = false
	n.write(c)
	if c.run(); n.lead.durable != 8 || n.space.bytes != 0 {
		t.Errorf("after the tables have caught up, turn %d is durable and %d bytes are unapplied; want 8 and 0", n.lead.durable, n.space.bytes)
	}
}
