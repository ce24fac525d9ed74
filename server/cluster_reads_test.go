package server

import (
	"fmt"
	"testing"
	"time"
)

// TestReadsNeedLease: without a lease, replies to reads wait until the others have confirmed that this node leads.
func TestReadsNeedLease(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	a, b := c.dial(0), c.dial(0)
	a.until("OK", "SET k v")
	c.hold()
	if got := a.do("GET k"); got != `"v"` {
		t.Fatal(got)
	}
	c.change(func() { c.nodes[0].noLease = true })
	c.waits(a, "GET k")
	c.waits(a, "GET k")
	b.expect("PING", "PONG") // it shows no data, and must answer while commits stall
	c.waits(b, "EXISTS k")
	b.send("PING")
	c.release()
	if got := a.read() + a.read() + b.read() + b.read(); got != `"v""v"1PONG` {
		t.Fatal(got)
	}
	c.change(func() { c.nodes[0].noLease = false })
	a.until("OK", "CONFIG SET cluster-reads quorum")
	c.hold()
	c.waits(a, "GET k")
	c.release()
	if got := a.read(); got != `"v"` {
		t.Fatal(got)
	}
}

// A reply needs one confirmation. The release of the reply before it must not make it wait for another.
func TestPipelinedRepliesAreConfirmedOnce(t *testing.T) {
	c := newFakeCluster(t, 3, func(o *Options) { o.Config["cluster-reads"] = "quorum" })
	w := c.dial(0)
	w.until("OK", "SET n 0")
	c.hold()
	turns := []uint64{c.waits(w, "INCR n"), c.waits(w, "INCR n")}
	for i, want := range []string{"1", "2"} {
		c.commitThrough(turns[i])
		if got := w.read(); got != want {
			t.Fatalf("reply = %s, want %s", got, want)
		}
	}
}

// TestFollowerReads: after READONLY a follower answers by itself, unless it has not heard the leader for too long.
func TestFollowerReads(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	c.dial(0).until("OK", "SET k v")
	w := c.dial(1)
	w.do("READONLY")
	w.until(`"v"`, "GET k")
	if got := c.names(w.do("CLUSTER MYID")); got != `"ID1"` {
		t.Fatal("the connection was relayed to ", got)
	}
	c.change(func() { c.nodes[1].silence = 1001 * time.Millisecond })
	if got := c.names(w.do("GET k")); got != "-MOVED 7629 ADDR0" {
		t.Fatal(got)
	}
	w.do("CONFIG SET replica-max-lag 2000")
	w.until(`"v"`, "GET k")
}

// TestQuorumReads: with cluster-reads quorum a follower shows everything that was committed when the command came.
func TestQuorumReads(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	leader, follower := c.dial(0), c.dial(1)
	leader.until("OK", "CONFIG SET cluster-reads quorum")
	follower.do("READONLY")
	follower.until(`["cluster-reads" "quorum"]`, "CONFIG GET cluster-reads")
	for i := range 20 {
		c.change(func() { c.nodes[1].behind = true })
		leader.do(fmt.Sprint("SET k ", i))
		for range 3 {
			follower.send("GET k")
		}
		follower.send("EVAL \"return redis.call('get', 'k')\" 0")
		follower.send("MULTI")
		follower.send("GET k")
		follower.send("EXEC")
		c.dial(1).do("PING") // the follower has read the commands
		c.change(func() { c.nodes[1].behind = false })
		want := fmt.Sprintf(`"%d"`, i)
		for _, want := range []string{want, want, want, want, "OK", "QUEUED", "[" + want + "]"} {
			if got := follower.read(); got != want {
				t.Fatalf("got %s, want %s", got, want)
			}
		}
	}
	if got := c.names(follower.do("CLUSTER MYID")); got != `"ID1"` {
		t.Fatal("the connection was relayed to ", got)
	}
	c.depose()
	if got := follower.do("GET k"); got != "-CLUSTERDOWN The cluster is down" {
		t.Fatal(got)
	}
}

// TestParkedRead: a read that has waited for a leader is answered by the node that it waited on, which has no lease yet.
func TestParkedRead(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	c.dial(0).until("OK", "SET k v")
	c.agree()
	w := c.dial(1)
	c.depose()
	w.do("PING")
	w.send("GET k")
	for parked := false; !parked; {
		c.running(1).Do(func() { parked = len(c.running(1).router.parked) == 1 })
	}
	c.change(func() { c.nodes[1].noLease = true })
	c.elect(1)
	if got := w.read(); got != `"v"` {
		t.Error(got)
	}
}

// The hold of a write must not hide that the read before it, in the same turn, needs a confirmation.
func TestReadBeforeAWriteIsConfirmed(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w, other := c.dial(0), c.dial(0)
	w.until("OK", "SET k v")
	c.hold()
	c.change(func() { c.nodes[0].noLease = true })
	c.proposes(w, func() { w.sendRaw("GET k\r\nSET other v\r\n") })
	w.silent(other)
	c.release()
	if got := w.read() + w.read(); got != `"v"OK` {
		t.Errorf(`replies = %s, want "v"OK`, got)
	}
}
