package cluster

import (
	"net"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// steadyLeader prevents elections on a busy machine.
const steadyLeader = "cluster-election-timeout=10000"

// probes are commands by which drivers find out what a server is, each with the parts of the reply that they rely on.
var probes = [][2]string{
	{"HELLO 3", `\bmode\W+\w+\W+role\W+\w+`},
	{"INFO server", `redis_mode:\w+`},
	{"INFO replication", `\n(role:\w+|master_host|slave0:ip|connected_slaves:0)`},
	{"INFO cluster", `cluster_enabled:\d`},
	{"ROLE", `master|slave`},
	{"CLUSTER NODES", `myself,\w+|support disabled`},
	{"CLUSTER INFO", `cluster_slots_assigned:\d+|support disabled`},
	{"CLUSTER SLOTS", `\b16383\b|support disabled`},
	{"SENTINEL MASTERS", `unknown command`},
	{"CONFIG GET slave-read-only", `yes`},
	{"CLIENT MAINT_NOTIFICATIONS on moving-endpoint-type internal-ip", `ERR unknown subcommand`},
	{"PUBSUB SHARDNUMSUB 0", `0`},
	{"ECHO tracer", `tracer`},
	{"SUBSCRIBE __Booksleeve_MasterChanged", `subscribe`},
	{"INFO", `\n(connected_clients|master_repl_offset):`},
	{"READONLY", `OK|support disabled`},
	{"SET foo bar", `OK|MOVED \d+|READONLY`},
	{"STRLEN absent", `^0|MOVED \d+`},
	{"EXISTS a b", `^0|CROSSSLOT`},
	{"PUBLISH channel message", `^0`},
	{"WAIT 0 1", `ERR WAIT cannot be used with replica`},
}

// startRedisAs returns the servers that a Raft leader and a follower must resemble.
func startRedisAs(t *testing.T, mode string) [2]string {
	if mode == "standalone" {
		addr := redistest.Start(t)
		return [2]string{addr, addr}
	}
	var addrs, busPorts [2]string
	for i := range addrs {
		args := []string{"--repl-diskless-sync-delay", "0"}
		if busPorts[i] = proctest.FreePort(t); mode == "cluster" {
			args = append(args, "--cluster-enabled", "yes", "--cluster-port", busPorts[i])
		}
		addrs[i] = redistest.Start(t, args...)
	}
	primary, replica := proctest.Dial(t, addrs[0]), proctest.Dial(t, addrs[1])
	if host, port, _ := net.SplitHostPort(addrs[0]); mode == "sentinel" {
		replica.Do("REPLICAOF", host, port)
	} else {
		primary.Do("CLUSTER ADDSLOTSRANGE 0 16383")
		replica.Do("CLUSTER MEET", host, port, busPorts[0])
		replica.AwaitMatch("^OK", "CLUSTER REPLICATE", primary.Do("CLUSTER MYID").Text)
		primary.AwaitMatch("cluster_state:ok", "CLUSTER INFO")
		replica.AwaitMatch("cluster_state:ok", "CLUSTER INFO")
	}
	replica.AwaitMatch("master_link_status:up", "INFO replication")
	return addrs
}

func TestModesResembleRedis(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"standalone", "sentinel", "cluster"} {
		t.Run(mode, func(t *testing.T) {
			redis, bin := startRedisAs(t, mode), proctest.Build(t)
			c := proctest.StartCluster(t, bin, 3, "--set", steadyLeader)
			first := c.Leader(t)
			c.Dial(t, first).Do("CONFIG SET replica-max-lag 60000 cluster-client-mode", mode)
			for i := range c.Addrs {
				c.Dial(t, i).AwaitMatch("client-mode", "HELLO")
			}
			leader, follower := c.Addrs[(first+1)%3], c.Addrs[first]
			proctest.Tool(t, bin, "", "cluster", "failover", "--addr", follower, leader)
			for _, addr := range []string{follower, leader} {
				tool := proctest.Dial(t, addr)
				tool.Do("HELLO 2 RAFT")
				tool.AwaitMatch("^OK", "SET foo bar")
			}
			proctest.Tool(t, bin, leader+" +leads", "cluster", "status", "--addr", follower)
			for i, addr := range []string{leader, follower} {
				for _, probe := range probes {
					ask := func(addr string) string {
						return strings.Join(regexp.MustCompile(probe[1]).FindAllString(proctest.Dial(t, addr).Try(probe[0]), -1), " ")
					}
					if got, want := ask(addr), ask(redis[i]); got != want || want == "" && probe[0] != "WAIT 0 1" {
						t.Errorf("%s on the %s has %q, and Redis %q", probe[0], []string{"leader", "follower"}[i], got, want)
					}
				}
			}
		})
	}
}

func TestStoppingLeaderRedirectsItsClients(t *testing.T) {
	c := proctest.StartCluster(t, proctest.Build(t), 3, "--set", steadyLeader, "--set", "cluster-client-mode=cluster")
	leader := c.Leader(t)
	client := c.Dial(t, leader)
	client.Send("BLPOP queue 0")
	c.Dial(t, leader).AwaitMatch("blocked_clients:1", "INFO clients")
	c.Nodes[leader].Signal(syscall.SIGTERM)
	if got := proctest.Text(client.Receive()); !strings.Contains(got, "MOVED") {
		t.Errorf("BLPOP = %s, want MOVED", got)
	}
	c.Nodes[leader].AwaitExit(t, "Stopped")
}

func TestSoleVoterLeadsAtOnce(t *testing.T) {
	c := proctest.StartCluster(t, proctest.Build(t), 2)
	c.Nodes[1].Kill()
	c.Start(t, 1, "--set", "cluster-vote=no")
	proctest.Await(t, "the second node to give up its vote", func() bool { // a leader that loses its quorum closes connections
		state, _ := c.Do(0, "INFO", "replication")
		return strings.Contains(state, "voter=0")
	})
	c.Nodes[1].AwaitLog(t, "Ready to accept connections")
	c.Dial(t, 0).AwaitMatch("^OK", "SET k v")
	c.Nodes[0].Signal(syscall.SIGTERM)
	c.Nodes[0].AwaitExit(t, "Stopped")
	c.Start(t, 0, "--set", "cluster-election-timeout=60000")
	client := proctest.DialWhenUp(t, c.Addrs[0])
	client.AwaitMatch("^OK", "SET k w")
	if up := client.Number("uptime_in_seconds"); up >= 59 {
		t.Errorf("the first write succeeded after %v s", up)
	}
}

// A write that waits during the handover must not be proxied by a process that is about to end.
func TestStoppingLeaderAnswersEveryWriteThatRan(t *testing.T) {
	c := proctest.StartCluster(t, proctest.Build(t), 3, "--set", steadyLeader)
	leader := c.Leader(t)
	other := c.Dial(t, (leader+1)%3)
	var acknowledged atomic.Int64
	var writers sync.WaitGroup
	for range 20 {
		client := proctest.DialClient(t, c.Addrs[leader])
		writers.Go(func() {
			for _, err := client.Do("INCR", "n"); err == nil; _, err = client.Do("INCR", "n") {
				acknowledged.Add(1)
			}
		})
	}
	proctest.Await(t, "some writes", func() bool { return acknowledged.Load() > 100 })
	c.Nodes[leader].Signal(syscall.SIGTERM)
	writers.Wait()
	c.Nodes[leader].AwaitExit(t, "Stopped")
	if ran := other.Int("INCRBY n 0"); int64(ran) != acknowledged.Load() {
		t.Errorf("%d writes have run, and %d were acknowledged", ran, acknowledged.Load())
	}
}
