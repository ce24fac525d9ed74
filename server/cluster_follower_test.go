package server

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// agree waits until all nodes have the same data, and checks each one's keyspace.
func (c *fakeCluster) agree() {
	c.t.Helper()
	for range testwait.Polls() {
		digests := make([][32]byte, len(c.nodes))
		equal := true
		for i := range c.nodes {
			s, loaded := c.running(i), false
			equal = s.Do(func() {
				if loaded = !s.env.Loading; !loaded {
					return
				}
				if faults := s.ks.Check(); len(faults) > 0 {
					c.t.Errorf("node %d: %v", i, faults)
				}
				digests[i] = s.ks.Digest()
			}) && loaded && equal && digests[i] == digests[0]
		}
		if equal {
			return
		}
	}
	c.t.Fatal("the nodes have different data")
}

// running returns the server of node i. It is another one after a reload.
func (c *fakeCluster) running(i int) *Server {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[i].server
}

// ended waits until the server closes the connection.
func (w *wire) ended() {
	w.t.Helper()
	if got, err := w.next(); err != io.EOF {
		w.t.Errorf("got %q and %v, want the end of the connection", got, err)
	}
}

// TestFollow gives the lead from node to node. Each has everything that was written before: data of every type, scripts,
// libraries, commands of libraries, users and parameters.
func TestFollow(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w := c.dial(0)
	w.until("OK", "SET k v")
	w.expect("HSET h a 1 b 2", "2")
	w.expect("RPUSH l a b c", "3")
	w.expect("ZADD z 1 a 2 b", "2")
	w.expect("SADD s a b", "2")
	w.expect("XADD x 1-1 f v", `"1-1"`)
	w.expect("SELECT 1", "OK")
	w.expect("SET other 1", "OK")
	w.expect("SWAPDB 0 1", "OK")
	w.expect("SWAPDB 0 1", "OK")
	w.expect("SCRIPT LOAD 'return 7'", `"59b6ab2fbe0ee4b25733de0f62e6cda4899ef8e9"`)
	w.args("FUNCTION", "LOAD", "#!lua name=base\nredis.register_function('f', function() return 1 end)")
	w.args("FUNCTION", "LOAD", "#!lua name=more\nredis.register_function('g', function() return 2 end)")
	w.expect("ACL SETUSER ann on >pw ~* +@all", "OK")
	w.expect("ACL SETUSER bob on >pw ~* +@all", "OK")
	w.expect("CONFIG SET slowlog-max-len 99 maxmemory-samples 7", "OK")
	w.expect("CONFIG REWRITE", "OK")
	c.agree()

	c.elect(1)
	w = c.dial(1)
	w.until("OK", "SELECT 0")
	w.until(`"v"`, "GET k")
	w.expect("EVALSHA 59b6ab2fbe0ee4b25733de0f62e6cda4899ef8e9 0", "7")
	w.expect("FCALL g 0", "2")
	w.expect("AUTH bob pw", "OK")
	w.expect("CONFIG GET slowlog-max-len", `["slowlog-max-len" "99"]`)
	// The function f moves from one library to another: no order of the two rows alone is right.
	w.args("FUNCTION", "LOAD", "REPLACE", "#!lua name=base\nredis.register_function('h', function() return 3 end)")
	w.args("FUNCTION", "LOAD", "REPLACE", "#!lua name=more\nredis.register_function('f', function() return 4 end)")
	w.expect("ACL DELUSER ann", "1")
	w.expect("CONFIG SET slowlog-max-len 128", "OK")
	w.expect("CONFIG REWRITE", "OK")
	w.expect("FLUSHALL", "OK")
	w.expect("SET k new", "OK")
	c.agree()

	c.elect(2)
	w = c.dial(2)
	w.until(`"new"`, "GET k")
	w.expect("FCALL f 0", "4")
	w.expect("FCALL h 0", "3")
	w.expect("FCALL g 0", "-ERR Function not found")
	w.expect("ACL GETUSER ann", "(nil)")
	w.expect("CONFIG GET slowlog-max-len", `["slowlog-max-len" "128"]`)
	w.expect("CONFIG GET maxmemory-samples", `["maxmemory-samples" "7"]`)
	w.expect("SCRIPT FLUSH", "OK")
	w.expect("FUNCTION FLUSH", "OK")
	c.agree()

	c.elect(0)
	w = c.dial(0)
	w.until(`"new"`, "GET k")
	w.expect("SCRIPT EXISTS 59b6ab2fbe0ee4b25733de0f62e6cda4899ef8e9", "[0]")
	w.expect("FUNCTION LIST", "[]")
	w.expect("INCR n", "1")
	c.agree()
}

// TestLoseLead: a node that has lost the lead with everything committed goes on as a follower. Blocked clients go on, too.
func TestLoseLead(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w, blocked, waits := c.dial(0), c.dial(0), c.dial(0)
	w.until("OK", "SET k v")
	id := waits.do("CLIENT ID")
	waits.send("WAIT 9 0")
	blocked.send("BLPOP list 0")
	w.until("1", "EVAL \"return redis.call('incr', 'n')\" 0")
	before := c.running(0)
	c.hold()
	c.waits(w, "SET k late")
	before.Do(func() { // the loop learns of both at once
		c.release()
		c.elect(1)
	})
	if got := w.read(); got != "OK" {
		t.Errorf("the reply to a write that was committed: %q", got)
	}
	next := c.dial(1)
	next.until("OK", "SET k w")
	next.until("1", "RPUSH list x") // the blocked client goes on waiting at the new leader
	if got := blocked.read(); got != `["list" "x"]` {
		t.Errorf("the blocked client got %q", got)
	}
	next.until("1", "CLIENT UNBLOCK "+id)
	if got := waits.read(); got != "2" {
		t.Errorf("the client in WAIT got %q", got)
	}
	c.agree()
	if c.running(0) != before {
		t.Error("the keyspace was loaded again")
	}
	w.expect("PING", "PONG")
	c.elect(0)
	w.until("OK", "SET k x")
	c.agree()
	w.expect("CLUSTER FAILOVER", "OK") // its client waits while the lead is lost
}

// TestReload: what a leader wrote and no majority has is gone, no client got a reply to it, and the node goes on with a
// keyspace loaded anew.
func TestReload(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w := c.dial(0)
	w.until("OK", "SET k v")
	w.expect("CONFIG SET maxmemory 1234mb slowlog-max-len 77", "OK")
	before := c.running(0)
	c.hold()
	c.waits(w, "SET k lost")
	c.elect(1)
	w.ended()
	c.release()
	next := c.dial(1)
	next.until(`"v"`, "GET k")
	next.expect("SET other v", "OK")
	c.agree()
	if c.running(0) == before {
		t.Error("the keyspace was not loaded again")
	}
	c.dial(0).expect("CONFIG GET maxmemory", `["maxmemory" "1293942784"]`)
	if text := c.nodes[0].log.String(); !strings.Contains(text, "reloading the keyspace") {
		t.Errorf("the log does not say why:\n%s", text)
	}
}

// TestEndBeforeReload: a server that must load its keyspace again and is asked to end at the same time ends.
func TestEndBeforeReload(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w := c.dial(0)
	w.until("OK", "SET k v")
	c.hold()
	c.waits(w, "SET k lost")
	s, l := c.running(0), &c.nodes[0].log
	l.mu.Lock()
	l.heard = func(line string) {
		if strings.Contains(line, "reloading the keyspace") {
			s.stop("the test")
		}
	}
	l.mu.Unlock()
	c.elect(1)
	err := <-c.nodes[0].ended
	if c.nodes[0].ended <- err; err != nil {
		t.Error(err)
	}
}

// TestFollowerKeepsExpired: only the leader deletes what has expired. The fake store fails the test if another node commits.
func TestFollowerKeepsExpired(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	w := c.dial(0)
	w.until("OK", "SET k v PX 100000")
	c.agree()
	s := c.running(1)
	s.Do(func() { s.clock.Set(s.clock.Nanos + int64(time.Hour)) })
	s.Do(func() {
		if s.clock.Millis < s.ks.NextExpire() {
			t.Error("the key has not expired")
		}
		s.ownUnit(func() {
			if s.ks.DB(0).Exists([]byte("k")) {
				t.Error("the expired key can be seen")
			}
		})
	})
	c.agree()
}

// TestClusterTime: a lock lives on at the next leader as long as it would have at the old one, whatever the clocks say.
func TestClusterTime(t *testing.T) {
	wrong := []time.Duration{0, time.Hour, -time.Hour}
	c := newFakeCluster(t, 3, func(o *Options) {
		by := wrong[0]
		wrong = wrong[1:]
		start := time.Now()
		o.Clock = func() int64 { return start.Add(by + time.Since(start)).UnixMicro() }
	})
	w := c.dial(0)
	w.until("OK", "SET early v")
	c.agree() // from here on, rows are as new as they come
	w.expect("SET lock owner PX 60000", "OK")
	for i := range c.nodes {
		c.agree()
		c.elect(i)
		w = c.dial(i)
		w.until("OK", "SET other v")
		left := number(t, w.do("PTTL lock"))
		if left > 60_000 || left < 30_000 {
			t.Errorf("node %d: the lock has %d ms to live", i, left)
		}
	}
}

// number reads an integer reply.
func number(t *testing.T, reply string) (n int) {
	for _, d := range reply {
		if d < '0' || d > '9' {
			t.Fatalf("%q is no number", reply)
		}
		n = 10*n + int(d-'0')
	}
	return n
}

// TestFollowerTellsClients: clients of a follower that watch, track, listen or wait for a key hear of what the leader has done.
func TestFollowerTellsClients(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	w := c.dial(0)
	w.until("OK", "SET k v")
	w.expect("XADD x 1-1 f v", `"1-1"`)
	w.expect("RPUSH l a", "1")
	c.agree()
	reader := func(lines ...string) *wire {
		r := c.dial(1)
		r.expect("READONLY", "OK")
		for _, line := range lines {
			r.do(line)
		}
		return r
	}
	tracks := reader("HELLO 3", "CLIENT TRACKING on", "GET k")
	watches := reader("WATCH l", "MULTI", "LLEN l")
	calm := reader("WATCH k2", "MULTI", "EXISTS k2")
	blocked := reader()
	blocked.send("XREAD BLOCK 0 STREAMS x $")
	events := reader("CONFIG SET notify-keyspace-events KA", "SUBSCRIBE __keyspace@0__:l")
	w.expect("EVAL \"redis.call('set','k','w') redis.call('del','l') return redis.call('xadd','x','2-1','f','w')\" 0", `"2-1"`)
	if got := blocked.read(); got != `[["x" [["2-1" ["f" "w"]]]]]` {
		t.Errorf("the blocked client got %s", got)
	}
	if got := tracks.read(); !strings.Contains(got, `"invalidate" ["k"]`) {
		t.Errorf("the tracking client got %s", got)
	}
	if got := events.read(); got != `["message" "__keyspace@0__:l" "del"]` {
		t.Errorf("the client that listens to events got %s", got)
	}
	watches.expect("EXEC", "(nil array)")
	calm.expect("EXEC", "[0]")
}

// TestFollowerAboveLimit: a follower does not evict. It says so when it has less memory than the leader.
func TestFollowerAboveLimit(t *testing.T) {
	i := 0
	c := newFakeCluster(t, 2, func(o *Options) {
		if i++; i == 2 {
			o.Config["maxmemory"] = "100kb"
		}
	})
	w, follower := c.dial(0), c.dial(1)
	w.until("OK", "SET small v")
	c.agree()
	follower.untilContains(`above_maxmemory:0\r\n`, "INFO replication", 1)
	w.args("SET", "large", strings.Repeat("x", 200<<10))
	follower.untilContains(`above_maxmemory:1\r\n`, "INFO replication", 1)
	for !strings.Contains(c.nodes[1].log.String(), "exceeds this node's maxmemory") {
		follower.expect("PING", "PONG")
	}
	c.agree()
}

func TestElectedNodeDoesNotAskItself(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	failover, setting, other := c.dial(1), c.dial(1), c.dial(1)
	setting.do("CLUSTER SLOTS") // it is no longer proxied
	c.change(func() { c.early = true })
	c.elect(1)
	for range testwait.Polls() {
		s, elected := c.running(1), false
		if s.Do(func() { elected = s.member.view.Leader == s.member.view.Self }); elected {
			break
		}
	}
	if got := failover.do("CLUSTER FAILOVER"); !strings.Contains(got, "CLUSTERDOWN") {
		t.Errorf("CLUSTER FAILOVER = %s, want CLUSTERDOWN", got)
	}
	setting.send("CONFIG SET maxmemory 1gb")
	setting.silent(other)
	if n := other.infoNumber("total_connections_received"); n > 10 {
		t.Errorf("the node has accepted %d connections", n)
	}
	c.change(func() { c.early = false })
	if got := setting.read(); !strings.Contains(got, "OK") {
		t.Errorf("CONFIG SET = %s once the node serves, want OK", got)
	}
}
