package server

import (
	"testing"

	"github.com/evald/evald/cluster"
)

// TestPublishReachesEveryNode: a message gets to the subscribers of all nodes, after the commit of its unit.
func TestPublishReachesEveryNode(t *testing.T) {
	c := newFakeCluster(t, 3, func(o *Options) { o.Config["cluster-redirect"] = "always" })
	leader, follower := c.dial(0), c.dial(1)
	leader.until("OK", "SET k v")
	var subscribers []*wire
	for i := range 3 {
		w := c.dial(i)
		w.do("SUBSCRIBE news")
		subscribers = append(subscribers, w)
		links := c.dial(i)
		links.untilContains(`"to"`, "CLUSTER LINKS", 2)
	}
	hear := func(want string) {
		t.Helper()
		for i, w := range subscribers {
			if got := w.read(); got != `["message" "news" "`+want+`"]` {
				t.Errorf("node %d: %s", i, got)
			}
		}
	}
	leader.do("PUBLISH news a")
	hear("a")
	follower.do("PUBLISH news b")
	hear("b")
	leader.do("MULTI")
	leader.do("SET k w")
	leader.do("PUBLISH news c")
	c.hold()
	c.waits(leader, "EXEC")
	c.release()
	leader.read()
	follower.do("PUBLISH news d")
	hear("c")
	hear("d")
}

// TestFollowerAsksLeader: what all nodes share can be changed at any of them, with the client's rights.
func TestFollowerAsksLeader(t *testing.T) {
	c := newFakeCluster(t, 2, func(o *Options) {
		o.Config["cluster-redirect"] = "always"
		o.Config["user"] = "ann on >pw ~* &* +@all -acl|deluser"
	})
	c.dial(0).until("OK", "SET k v")
	c.script(`
		1: CONFIG SET slowlog-max-len 77 => OK
		0: CONFIG GET slowlog-max-len => ["slowlog-max-len" "77"]
		1: CONFIG SET slowlog-max-len x => -ERR CONFIG SET failed (possibly related to argument 'slowlog-max-len') - argument couldn't be parsed into an integer
		0: CONFIG SET maxclients 200 => OK
		1: CONFIG SET maxclients 100 => OK
		1: CONFIG GET maxclients => ["maxclients" "100"]
		0: CONFIG GET maxclients => ["maxclients" "200"]
		1: ACL SETUSER bob on nopass => OK
		0: ACL USERS => ["ann" "bob" "default"]
		1: SCRIPT LOAD "return 1" => "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"
		0: SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db => [1]
		1a: AUTH ann pw => OK
		1a: ACL DELUSER bob => -NOPERM User ann has no permissions to run the 'acl|deluser' command
		1: ACL DELUSER bob nobody => 1
		1: CLUSTER MEET x y => -ERR Invalid TCP base port specified: y
		1: CLUSTER MEET 127.0.0.1 9999 => OK
		1: CLUSTER FORGET 0000000000000002000000000000000000000000 => OK
		1: CLUSTER FORGET 0000000000000001000000000000000000000000 => -ERR this node is the leader: transfer leadership first with CLUSTER FAILOVER
		1: MULTI => OK
		1: CLUSTER MEET 127.0.0.1 9999 => QUEUED
		1: EXEC => [-ERR CLUSTER|MEET is not allowed in transactions and scripts]
	`)
	var got []cluster.Change
	c.change(func() { got = c.nodes[0].changes })
	if len(got) != 2 || got[0].Add.Port != 9999 || got[1].Remove != 2 {
		t.Errorf("the cluster was asked for %v", got)
	}
}
