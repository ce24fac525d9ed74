package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testwait"
)

const (
	noCluster       = "-ERR This instance has cluster support disabled"
	readOnlyReplica = "-READONLY You can't write against a read only replica."
)

func newClusterInMode(t *testing.T, name, value string) *fakeCluster {
	c := newFakeCluster(t, 3, func(o *Options) {
		o.Config[name], o.Config["notify-keyspace-events"], o.Config["cluster-election-timeout"] = value, "Egx", "60000"
	})
	tool := c.dial(0)
	tool.do("HELLO 2 RAFT") // or the first election could close it
	tool.until("OK", "SET foo bar")
	c.agree()
	return c
}

// StackExchange.Redis routes by redis_mode and CLUSTER NODES. GLIDE's standalone client needs role:master.
func TestStandaloneMode(t *testing.T) {
	c := newClusterInMode(t, "cluster-client-mode", "standalone")
	for node := range 2 {
		w := c.dial(node)
		for range 2 { // the second time, a follower proxies the connection
			w.replies("INFO", `redis_mode:standalone.*role:master\\r\\nconnected_slaves:0.*cluster_enabled:0`)
			if got := w.do("INFO replication"); strings.Contains(got, `\nslave`) || strings.Contains(got, "master_host") {
				t.Errorf("node %d names a primary or a replica: %s", node, got)
			}
			w.replies("HELLO", `"mode" "standalone" "role" "master"`)
			w.replies("ROLE", `^\["master" \d+ \[\]\]$`)
			w.expect("CLUSTER NODES", noCluster)
			w.expect("READONLY", noCluster)
			w.expect("MSET a 1 b 2", "OK")
			w.expect("WAIT 1 0", "0")
			w.expect("WAITAOF 1 1 0", "[1 0]")
			w.expect(`EVAL "#!lua flags=no-cluster\nreturn 1" 0`, "1")
		}
	}
}

func TestToolsSeeRaftInEveryMode(t *testing.T) {
	for _, mode := range []string{modeStandalone, modeSentinel, modeCluster} {
		w := newClusterInMode(t, "cluster-client-mode", mode).dial(1)
		w.replies("HELLO", `"client-mode" "`+mode)
		w.replies("HELLO 2 RAFT", `"mode" "cluster" "role" "replica"`)
		for range 2 {
			w.replies("INFO", `redis_mode:cluster.*role:slave.*cluster_enabled:1`)
			w.replies("CLUSTER NODES", "myself,slave")
			w.expect("MSET a 1 b 2", "OK")
		}
	}
}

func TestSentinelMode(t *testing.T) {
	c := newClusterInMode(t, "cluster-client-mode", "sentinel")
	writer, reader := c.dial(0), c.dial(2)
	writer.expect("MSET a 1 b 2", "OK")
	writer.expect("WAIT 2 0", "2")
	reader.until(`["1" "2"]`, "MGET a b")
	reader.replies("INFO", `redis_mode:standalone.*role:slave.*relayed_clients:0`)
	c.depose()
	writer.untilContains("slave", "ROLE", 1) // it stays connected while no Sentinel could name another leader
	c.elect(1)
	writer.ended()
	reader.expect("GET a", `"1"`)

	for _, write := range []string{"SET a 2", `EVAL "return redis.pcall('SET', 'a', 2)" 0`} {
		misled := c.dial(0)
		misled.starts(write, readOnlyReplica)
		misled.ended()
	}
}

func TestSentinelModeServesNoStaleReads(t *testing.T) {
	c := newFakeCluster(t, 3, func(o *Options) { o.Config["cluster-client-mode"] = modeSentinel })
	c.cut(1, true)
	w := c.dial(1)
	w.untilContains("leader:nobody", "INFO replication", 1)
	w.expect("GET foo", clusterDown)
	w.ended()
}

// Lettuce reads CLUSTER NODES on another connection than it sends commands on, and leaves a former leader only after MOVED.
func TestClusterClientsWaitForMoved(t *testing.T) {
	for name, value := range map[string]string{"cluster-client-mode": modeCluster, "cluster-redirect": "always"} {
		c := newClusterInMode(t, name, value)
		w, other := c.dial(0), c.dial(0)
		c.depose()
		w.untilContains("slave", "ROLE", 1)
		w.send("GET foo")
		other.untilContains("cmd=get ", "CLIENT LIST", 1)
		c.elect(1)
		if got := c.names(w.read()); got != "-MOVED 12182 ADDR1" {
			t.Errorf("%s %s: GET during a failover = %s", name, value, got)
		}
	}
}

func TestFollowersPublishEachEventOnce(t *testing.T) {
	for _, mode := range []string{modeAuto, modeStandalone, modeSentinel, modeCluster} {
		c := newClusterInMode(t, "cluster-client-mode", mode)
		leader, listener := c.dial(0), c.dial(1)
		leader.do("HELLO 2 RAFT")
		testwait.For(t, "the links", func() bool { return strings.Count(leader.do("CLUSTER LINKS"), `"to"`) == 2 })
		listener.do("SUBSCRIBE __keyevent@0__:del")
		listener.do("SUBSCRIBE __keyevent@0__:expired")
		leader.do("DEL foo")
		c.agree()
		leader.do("SET short v PX 1")
		listener.reads(`["message" "__keyevent@0__:del" "foo"]`, `["message" "__keyevent@0__:expired" "short"]`)
	}
}

func TestClientModeChangesAtRunTime(t *testing.T) {
	c := newClusterInMode(t, "cluster-redirect", "never")
	leader, follower := c.dial(0), c.dial(1)
	leader.expect("CONFIG SET cluster-client-mode cluster", "OK")
	follower.untilContains("client-mode", "HELLO", 1)
	follower.starts("GET foo", "-MOVED")
	leader.expect("CONFIG SET cluster-client-mode standalone cluster-redirect always", "OK")
	follower.until(`"bar"`, "GET foo")
}

func TestPromotionClosesClients(t *testing.T) {
	for _, mode := range []string{modeSentinel, modeCluster} {
		c := newClusterInMode(t, "cluster-client-mode", mode)
		dotnet, other := c.dial(1), c.dial(1)
		dotnet.expect("CLIENT SETINFO lib-name SE.Redis", "OK")
		other.expect("PING", "PONG")
		c.elect(1)
		if dotnet.ended(); mode == modeSentinel {
			other.ended()
		} else {
			other.expect("SET foo baz", "OK")
		}
	}
}

// rueidis follows +switch-master at once. If ROLE fails or says slave, it turns to the next Sentinel.
func TestWinnerKeepsTheClientsThatSentinelsSend(t *testing.T) {
	c := newClusterInMode(t, "cluster-client-mode", modeSentinel)
	reader := c.dial(1)
	reader.starts("ROLE", `["slave"`)
	c.change(func() { c.nodes[1].behind = true })
	c.dial(0).expect("SET foo unapplied", "OK")
	c.elect(1)
	sentinel := newWire(t, dialNet(t, fmt.Sprint("127.0.0.1:", c.nodes[1].port+sentinelOffset)))
	sentinel.untilContains(fmt.Sprint(c.nodes[1].port), "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", 1)
	sent := c.dial(1)
	sent.starts("ROLE", `["master"`)
	sent.send("APPEND foo !")
	c.change(func() { c.nodes[1].behind = false })
	sent.reads("10")
	reader.ended()
	sent.expect("PING", "PONG")
}

// Jedis believes whichever Sentinel it has reconnected to. Redisson tries the next one after an error, but not after a null.
func TestStartingNodeNamesNoMaster(t *testing.T) {
	c := newClusterInMode(t, "cluster-client-mode", modeCluster)
	node := c.nodes[1]
	c.cut(1, true)
	c.restart(1)
	w := c.dial(1)
	w.until("PONG", "PING")
	sentinel := newWire(t, dialNet(t, fmt.Sprint("127.0.0.1:", node.port+sentinelOffset)))
	sentinel.starts("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "-IDONTKNOW")
	w.expect("CLUSTER NODES", clusterDown)
	w.expect("CLUSTER SLOTS", clusterDown)
	c.cut(1, false)
	w.starts("GET foo", "-MOVED")
	sentinel.replies("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", fmt.Sprint(c.nodes[0].port))
}

// Redisson sends WAIT behind each script of a lock.
func TestPlannedFailoverAnswersWait(t *testing.T) {
	c := newClusterInMode(t, "cluster-client-mode", modeCluster)
	w, admin := c.dial(0), c.dial(0)
	c.change(func() { c.nodes[2].stalls = true })
	w.expect("INCR n", "1")
	w.send("WAIT 2 0")
	admin.blocked()
	admin.send("CLUSTER FAILOVER")
	c.dial(0).untilContains("failover-in-progress", "INFO replication", 1)
	c.change(func() { c.nodes[2].stalls = false })
	w.reads("2")
	admin.reads("OK")
}
