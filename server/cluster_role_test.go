package server

import (
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testwait"
)

func TestRole(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	c.dial(0).until("OK", "SET k v")
	c.script(`
		0: ROLE => ["master" 1 [["127.0.0.1" "PORT1" "1"] ["127.0.0.1" "PORT2" "1"]]]
		1: ROLE => ["slave" "127.0.0.1" PORT0 "connected" 1]
		0: REPLICAOF NO ONE => OK
	`)
	leader, follower := c.names(c.dial(0).do("INFO replication")), c.names(c.dial(1).do("INFO replication"))
	for _, line := range []string{"role:master", "connected_slaves:2", "slave1:ip=127.0.0.1,port=PORT2,state=online,offset=1,lag=0",
		"leader:ADDR0", "leader_because:the test has elected node 0", "node1:ADDR1 follows, and has everything"} {
		if !strings.Contains(leader, line+`\r\n`) {
			t.Errorf("no line %s in %s", line, leader)
		}
	}
	for _, line := range []string{"role:slave", "master_host:127.0.0.1", "master_port:PORT0", "master_link_status:up", "node0:ADDR0 leads"} {
		if !strings.Contains(follower, line+`\r\n`) {
			t.Errorf("no line %s in %s", line, follower)
		}
	}
	c.depose()
	c.script(`1: ROLE => ["slave" "127.0.0.1" PORT0 "connect" 1]`)
	if got := c.dial(1).do("INFO replication"); !strings.Contains(got, `leader:nobody\r\n`) {
		t.Error(got)
	}
}

// TestWait: WAIT counts the replicas that have everything, and nobody before a majority has it.
func TestWait(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w := c.dial(0)
	w.until("OK", "SET k 1")
	if got := w.do("WAIT 2 0") + w.do("WAITAOF 1 2 0"); got != "2[1 2]" {
		t.Fatal(got)
	}
	c.change(func() { c.nodes[2].stalls = true })
	w.do("SET k 2")
	if got := w.do("WAIT 2 1") + w.do("WAITAOF 1 2 1"); got != "1[1 1]" {
		t.Fatal(got)
	}
	c.hold()
	c.waits(w, "SET k 3")
	w.send("WAIT 1 0")
	c.release()
	if got := w.read() + w.read(); got != "OK1" {
		t.Fatal(got)
	}
	w.send("WAIT 2 0")
	c.dial(0).until("1", "CLIENT UNBLOCK "+c.dial(0).blocked()) // it counts at the time-out
	if got := w.read(); got != "1" {
		t.Fatal(got)
	}
	w.send("WAIT 2 0")
	c.change(func() { c.nodes[2].stalls = false })
	if got := w.read(); got != "2" {
		t.Fatal(got)
	}
}

// blocked returns the id of a client that waits.
func (w *wire) blocked() string {
	w.t.Helper()
	for range testwait.Polls() {
		for _, line := range strings.Split(w.do("CLIENT LIST"), `\n`) {
			if strings.Contains(line, "flags=b") {
				id, _, _ := strings.Cut(line[strings.Index(line, "id=")+3:], " ")
				return id
			}
		}
	}
	w.t.Fatal("no client waits")
	return ""
}

func TestMinReplicas(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w := c.dial(0)
	w.until("OK", "CONFIG SET min-replicas-to-write 2")
	w.until("OK", "SET k v")
	c.cut(2, true)
	w.until("-NOREPLICAS Not enough good replicas to write.", "SET k v")
	c.cut(2, false)
	w.until("OK", "SET k v")
}

// TestJoiningNode asks a node that knows no members yet, not even itself.
func TestJoiningNode(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	c.change(func() { c.nodes[1].joins = true })
	w := c.dial(1)
	for _, line := range []string{"ROLE", "INFO everything", "CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES", "CLUSTER INFO", "CLUSTER MYID",
		"CLUSTER REPLICAS x", "SENTINEL MASTERS", "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"} {
		if got := w.do(line); strings.Contains(got, "internal error") {
			t.Errorf("%s: %s", line, got)
		}
	}
}
