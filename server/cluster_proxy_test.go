package server

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/certtest"
)

// TestRelay: to a client that knows no cluster, a follower is as good as the leader.
func TestRelay(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	c.dial(0).until("OK", "ACL SETUSER ann on >pw ~a* +@all -flushall")
	c.script(`
		0: ACL SETUSER bob on >pw ~* +@all => OK
		1: CLIENT SETNAME here => OK
		1: SELECT 3 => OK
		1: PING => PONG
		1: SET k v => OK
		1: MGET k x => ["v" (nil)]
		1: CLIENT GETNAME => "here"
		1: MULTI => OK
		1: INCR n => QUEUED
		1: INCR m => QUEUED
		1: EXEC => [1 1]
		0: GET k => (nil)
		0: SELECT 3 => OK
		0: GET k => "v"
		1: CLUSTER MYID => "ID1"
	`)
	w := c.dial(1)
	w.do("HELLO 3")
	if got := w.do("HGETALL none"); got != "{}" {
		t.Errorf("the protocol is not passed on: %s", got)
	}
	w = c.dial(2) // a pipeline, sent at once
	for _, line := range []string{"PING", "SET p 1", "INCR p", "PING", "INCR p"} {
		w.send(line)
	}
	got := ""
	for range 5 {
		got += w.read() + " "
	}
	if got != "PONG OK 2 PONG 3 " {
		t.Error(got)
	}
}

// TestRelayedRights: a relayed client has the rights of its user at the leader, and counts as one on another machine only if it is.
func TestRelayedRights(t *testing.T) {
	c := newFakeCluster(t, 2, func(o *Options) { o.Config["user"] = "ann on >pw ~a* &* +@all -flushall" })
	c.dial(0).until("OK", "SET b 1")
	c.script(`
		1: AUTH ann pw => OK
		1: SET a 1 => OK
		1: GET b => -NOPERM No permissions to access a key
		1: ACL WHOAMI => "ann"
		1b: AUTH ann pw => OK
		1b: FLUSHALL => -NOPERM User ann has no permissions to run the 'flushall' command
	`)
	if list := c.dial(0).do("CLIENT LIST"); !strings.Contains(list, "user=ann") {
		t.Error(list)
	}
}

// TestRelayEnds: a client whose state cannot move is closed when the leader changes, and a new connection reaches the new leader.
func TestRelayEnds(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w := c.dial(1)
	w.until("OK", "SET k 1")
	w.until("OK", "WATCH k")
	c.elect(2)
	if got, err := w.next(); err == nil {
		t.Fatalf("got %s", got)
	}
	c.dial(1).until("OK", "SET k 2")
	c.dial(2).until("OK", "SET k 3")
	if got := c.dial(2).do("CLIENT LIST"); strings.Count(got, "cmd=set") != 2 {
		t.Errorf("one client is relayed and one is not: %s", got)
	}
}

// TestRelayTriggersOff: the new leader would fire triggers, so a former leader closes the client instead of relaying it.
func TestRelayTriggersOff(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	w := c.dial(0)
	w.until("OK", "SET k 1")
	w.until("OK", "CLIENT TRIGGERS OFF")
	c.agree()
	c.elect(1)
	c.dial(1).until("OK", "SET k 2")
	w.send("SET k 3")
	if got, err := w.next(); err == nil {
		t.Fatalf("got %s", got)
	}
}

// TestRelayToItself: a node that was about to relay a client to a dead leader serves it when it leads itself.
func TestRelayToItself(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	c.dial(0).until("OK", "SET k 1")
	c.agree()
	c.change(func() { c.nodes[0].accept = nil })
	w := c.dial(1)
	w.send("INCR k")
	for c.running(1).member.relays.Len() == 0 {
		c.dial(1).do("PING")
	}
	c.elect(1)
	if got := w.read(); got != "2" {
		t.Error(got)
	}
}

// TestRelayTLS: a follower relays clients that speak TLS, and tells those that know clusters the ports for TLS.
func TestRelayTLS(t *testing.T) {
	a := certtest.New(t)
	c := newFakeCluster(t, 2, func(o *Options) { maps.Copy(o.Config, a.Parameters()) })
	const distance = 1 // the port for TLS must be as far from the other on every node
	for i, n := range c.nodes {
		if got := c.dial(i).do(fmt.Sprintf("CONFIG SET tls-port %d", n.port+distance)); got != "OK" {
			t.Fatalf("CONFIG SET tls-port on node %d = %s, want OK", i, got)
		}
	}
	follower := fmt.Sprintf("127.0.0.1:%d", c.nodes[1].port+distance)
	leader := fmt.Sprintf("127.0.0.1:%d", c.nodes[0].port+distance)
	w := dialTLS(t, follower, a.Client("client"))
	big := strings.Repeat("x", 300_000)
	for _, line := range []string{"PING", "SET k " + big, "GET k", "CLUSTER SLOTS"} { // sent at once
		w.send(line)
	}
	for _, want := range []string{"PONG", "OK", strconv.Quote(big)} {
		if got := w.read(); got != want {
			t.Fatalf("%.100s, want %.100s", got, want)
		}
	}
	if got := w.read(); !strings.Contains(got, fmt.Sprintf(`["127.0.0.1" %d `, c.nodes[0].port+distance)) {
		t.Errorf("through the relay: %s", got)
	}
	w.conn.Close()
	w = dialTLS(t, follower, a.Client("client"))
	w.do("READONLY")
	if got := w.do("SET k v"); !strings.HasPrefix(got, "-MOVED ") || !strings.HasSuffix(got, " "+leader) {
		t.Errorf("%s, want MOVED to %s", got, leader)
	}
}
