package shards

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// redisCluster starts two primaries with uneven slots, and a node without any. The first has the key b, the second a.
func (t toolTest) redisCluster() (nodes []*proctest.Conn) {
	for i, ranges := range []string{"0 4000 9000 9999", "4001 8999 10000 16383", ""} {
		bus := proctest.FreePort(t)
		addr := redistest.Redis88.Start(t, "--cluster-enabled", "yes", "--cluster-port", bus, "--repl-diskless-sync-delay", "0")
		n := proctest.DialWhenUp(t, addr)
		n.WantMatch("OK", fmt.Sprint("CLUSTER SET-CONFIG-EPOCH ", i+1))
		if ranges != "" {
			n.WantMatch("OK", "CLUSTER ADDSLOTSRANGE "+ranges)
		}
		for _, other := range nodes {
			other.WantMatch("OK", "CLUSTER MEET "+strings.Replace(n.Addr, ":", " ", 1), bus)
		}
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		n.AwaitMatch("cluster_state:ok", "CLUSTER INFO")
	}
	return nodes
}

func (t toolTest) migrate() {
	nodes, s, single := t.redisCluster(), t.start(2), proctest.Start(t, t.bin)
	source, last := t.fill(nodes[0].Addr), s.DialShard(t, 1, 0)
	migrate := "migrate --from " + nodes[2].Addr + " --to " + last.Addr
	t.run("!--shards 2", "migrate --from "+nodes[0].Addr+" --to "+single)
	t.run("!single server: migrate to an unsharded", "migrate --from "+single+" --to "+t.addr)
	t.run("!drain the others", "migrate --from "+t.addr+" --to "+single)
	t.run("!no live way back", migrate+" --back")
	nodes[0].WantMatch("lib", "FUNCTION LOAD", returning(1))
	t.run("!other libraries", migrate)
	nodes[1].WantMatch("lib", "FUNCTION LOAD", returning(1))
	nodes[1].WantMatch("OK", "ACL SETUSER app on >secret")
	t.run("preflight passed", migrate+" --check")
	last.WantMatch("shard_slots:8192", "INFO")
	t.run("all 2 shards are in sync", migrate)
	t.run("!finish the migration first", "cluster rebalance @")

	for _, change := range [][]string{{"DELETE", "lib"}, {"LOAD", returning(2)}} {
		nodes[0].WantMatch("OK|lib", "FUNCTION", change...)
		last.AwaitMatch(map[string]string{"DELETE": `^\[\]$`, "LOAD": "return 2"}[change[0]], "FUNCTION LIST WITHCODE")
		nodes[1].WantMatch("OK|lib", "FUNCTION", change...) // the catalog was faster than this link
	}
	t.run("all 2 shards are in sync", migrate+" --no-verify")

	id := nodes[1].Do("CLUSTER MYID").Text
	nodes[0].WantMatch("OK", "CLUSTER SETSLOT 1 MIGRATING", id)
	t.run("!is resharding", migrate+" --cutover")
	for _, i := range []int{1, 0, 2} {
		nodes[i].WantMatch("OK", "CLUSTER SETSLOT 1 NODE", id)
	}
	t.run("!has been resharded", migrate+" --cutover")
	t.run("all 2 shards are in sync", migrate+" --replace")

	nodes[2].WantMatch("OK", "ACL SETUSER default -config|set")
	t.run("!NOPERM", migrate+" --cutover --no-verify")
	nodes[2].WantMatch("OK", "ACL SETUSER default +@all")
	nodes[0].WantMatch("OK", "SET b 0")
	last.WantMatch("READONLY", "SET a 0")
	var waiting []*proctest.Conn
	for i, args := range [][]string{{"XREAD", "BLOCK", "0", "STREAMS", "{b}x", "$"}, {"BLPOP", "{a}q", "0"}, {"SUBSCRIBE", "news"}} {
		c := proctest.DialWhenUp(t, nodes[i].Addr)
		c.SendAll(args)
		nodes[i].AwaitMatch("flags=[bP] ", "CLIENT LIST")
		waiting = append(waiting, c)
	}
	waiting[2].Receive()
	t.cutOver(source, migrate)
	for i, c := range waiting {
		if list := nodes[i].Do("CLIENT LIST").Text; regexp.MustCompile("flags=[bP] ").MatchString(list) {
			t.Fatalf("a client still waits on %s:\n%s", c.Addr, list)
		}
	}
	nodes[2].WantMatch(` 1\d{9}`, "CONFIG GET min-replicas-to-write")
	t.run("!has fenced the source", migrate+" --replace")
	t.run("^2\n.*app", "cli @", "FCALL f 1 a", "ACL USERS")
	t.run("done", "cluster rebalance @")
	t.run("cutover complete", migrate+" --cutover")
	t.run("Sampled 1002 keys", "cli @ --bigkeys")
	t.start(2)
	t.run("!another target", "migrate --cutover --from "+nodes[0].Addr+" --to "+t.addr)
}

// cutOver interrupts a cutover under load after the fence, and completes it.
func (t toolTest) cutOver(source *redis.ClusterClient, migrate string) {
	if t.Failed() {
		t.FailNow()
	}
	var writers sync.WaitGroup
	var acknowledged [2]int
	for i, key := range []string{"a", "b"} {
		writers.Go(func() {
			for source.Incr(t.Context(), key).Err() == nil {
				acknowledged[i]++
			}
		})
	}
	t.run("OK", "cli @ ACL SETUSER default -replicaof +replicaof|evald-preflight")
	t.run("!cutover is incomplete", migrate+" --cutover --max-pause 10s")
	t.run("OK", "cli @ ACL SETUSER default +@all")
	t.run("OK", "cli @ REPLICAOF NO ONE")
	t.run("cutover complete", migrate+" --cutover")
	if err := source.Incr(t.Context(), "a").Err(); !strings.HasPrefix(fmt.Sprint(err), "NOREPLICAS") {
		t.Fatalf("the source is not fenced: %v", err)
	}
	writers.Wait()
	t.run(fmt.Sprintf("^%d\n%d\n$", acknowledged[0]+1, acknowledged[1]+1), "cli @", "INCR a", "INCR b")
}

// wayBack rebalances after a cutover from a single Redis. Then an evald follows one shard, and gets that shard's call ids.
func (t toolTest) wayBack() {
	s := proctest.StartShards(t, t.bin, 2, 1)
	t.addr = s.Addr(0, 0)
	old, first := proctest.DialWhenUp(t, redistest.Redis70.Start(t, "--repl-diskless-sync-delay", "0")), proctest.DialWhenUp(t, t.addr)
	t.run("done", "cluster rebalance @ --drain 1")
	old.WantMatch("OK", "MSET a 1 b 1")
	t.run("cutover complete", "migrate --cutover --from "+old.Addr+" --to "+t.addr)
	first.WantMatch("lib", "FUNCTION LOAD", "#!lua name=lib\nredis.register_function('add', function(k) return redis.call('INCR', k[1]) end)")
	for _, key := range []string{"a", "b"} {
		first.WantMatch("2", "FCALL add@"+key+" 1 "+key)
	}
	t.run("!is a replica of shard 0.*nothing was moved", "cluster rebalance @")
	old.WantMatch("2", "DBSIZE")
	t.run("done", "cluster rebalance @ --force")

	for shard := range 2 {
		replica := proctest.DialWhenUp(t, proctest.Start(t, t.bin))
		replica.WantMatch("OK", "REPLICAOF "+strings.Replace(s.Addr(shard, 0), ":", " ", 1))
		replica.AwaitMatch("link_carries_jobs:1", "INFO")
		replica.WantMatch("call_ids:1\r", "INFO")
	}
}
