package cluster

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
)

func TestPriorityAndNonVotingReplica(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	c := proctest.NewCluster(t, bin, 4)
	const replica = 0 // it bootstraps the cluster, or else joins it
	for i, setting := range []string{"cluster-vote=no", "replica-priority=0", "replica-priority=100", "replica-priority=10"} {
		c.Start(t, i, "--set", setting)
	}
	placed := func(leader int) func() bool {
		return func() bool {
			state, _ := c.Do(leader, "INFO", "replication")
			return strings.Contains(state, "role:master") && strings.Count(state, "voter=1") == 2 && strings.Count(state, "voter=0") == 1 &&
				strings.Contains(state, c.Addrs[replica]+" follows without a vote")
		}
	}
	proctest.Await(t, "the preferred node leads", placed(3))
	c.Want(t, 2, "OK", "CONFIG", "SET", "replica-priority", "5")
	proctest.Await(t, "the new priority applies", placed(2))

	proctest.Tool(t, bin, "!has no vote", "cluster", "failover", "--addr", c.Addrs[2], c.Addrs[replica])

	c.Nodes[replica].Kill()
	if err := os.RemoveAll(c.Dir(replica)); err != nil {
		t.Fatal(err)
	}
	c.Want(t, 2, "OK", "SET", "k", "v")
	c.Start(t, replica, "--set", "cluster-vote=no")
	if err := c.Nodes[replica].Ready(time.Minute); err != nil {
		t.Fatal(err)
	}
	proctest.Await(t, "the replica has replaced its former self", placed(2))
	proctest.Await(t, "the replica serves reads", func() bool {
		conn := proctest.DialClient(t, c.Addrs[replica])
		defer conn.Close()
		_, _ = conn.Do("READONLY")
		v, _ := conn.Do("GET", "k")
		return v.String() == "v" && info(c, replica).Int("relayed_clients") == 0
	})

	for _, node := range c.Nodes {
		node.Kill()
	}
	restored := t.TempDir() + "/restored"
	proctest.Tool(t, bin, "", "cluster", "recover", "--from", c.Dir(replica), "--dir", restored)
}

// While one node loads its data, no other may stop.
func TestCanStop(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	c := proctest.StartCluster(t, bin, 3)
	leader := c.Leader(t)
	slow, other := (leader+1)%3, (leader+2)%3
	run := func(args ...string) (string, bool) {
		out, err := proctest.Command(bin, append([]string{"cluster", args[0], "--addr", c.Addrs[leader]}, args[1:]...)...).CombinedOutput()
		return string(out), err == nil
	}
	if out, ok := run("can-stop", "--timeout", "20s", c.Addrs[other]); !ok {
		t.Fatal(out)
	}
	if out, ok := run("can-stop", "127.0.0.1:1"); ok || !strings.Contains(out, "no such node") {
		t.Error(out)
	}
	const slowToLoad = "#!lua name=slow\nlocal n = 0 for i = 1, 5e5 do n = n + #(i .. '') end redis.register_function('f', function() end)"
	for i := range 40 { // each stays far below the time limit of a load
		name := fmt.Sprint("lib", i)
		library := strings.NewReplacer("name=slow", "name="+name, "'f'", "'"+name+"'").Replace(slowToLoad)
		c.Want(t, leader, name, "FUNCTION", "LOAD", library)
	}
	c.Nodes[slow].Kill()
	if out, ok := run("can-stop", "--timeout", "0s", c.Addrs[other]); ok || !strings.Contains(out, c.Addrs[slow]) {
		t.Errorf("a second node may stop: %s", out)
	}
	if out, ok := run("can-stop", "--timeout", "1m", c.Addrs[slow]); !ok { // the other follower may still be loading the libraries
		t.Errorf("the node that is down may not stop: %s", out)
	}
	c.Start(t, slow)
	proctest.Await(t, "the leader to hear of the load", func() bool {
		state, _ := c.Do(leader, "INFO", "replication")
		return strings.Contains(state, c.Addrs[slow]+" loads its data")
	})
	if out, ok := run("status", "--check"); ok && !strings.Contains(c.Nodes[slow].Log(), readyLine) {
		t.Errorf("the check passes while a node is loading: %s", out)
	}
	if out, ok := run("can-stop", "--timeout", "1m", c.Addrs[other]); !ok {
		t.Fatal(out)
	}
	c.Want(t, slow, "PONG", "PING")
}
