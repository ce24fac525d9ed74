// Tests that a copy of a running server is whole, or fails.
package migrate

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
	"github.com/evald/evald/tests/testutil/testwait"
)

const accounts, balance = 5000, 1000

// transfer opens accounts with a hash tag, and moves money between them until the test ends.
func transfer(t *testing.T, addr, tag string) {
	const move = "local n = redis.call('INCR', KEYS[1]) " +
		"for i = n * 20, n * 20 + 19 do redis.call('DECRBY', ARGV[1] .. i * 7919 % 5000, 7) redis.call('INCRBY', ARGV[1] .. i % 5000, 7) end"
	admin := proctest.Dial(t, addr)
	admin.Do("EVAL", "for i = 0, 4999 do redis.call('SET', KEYS[1] .. i, 1000) end", "1", "account"+tag)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	c := proctest.DialClient(t, addr)
	running.Go(func() {
		for err := error(nil); err == nil; {
			_, err = c.Do("EVAL", move, "1", "moves"+tag, "account"+tag)
		}
	})
	admin.Await("1", "EXISTS", "moves"+tag)
}

// accountsIn returns the number of accounts in a file, and their sum.
func accountsIn(t *testing.T, path string) (n, sum int) {
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for r := rdb.NewFileReader(f); ; {
		e, err := r.Next()
		if err == io.EOF {
			return n, sum
		} else if err != nil {
			t.Fatal(err)
		}
		if text, _ := rdb.DecodeString(e.Payload); strings.HasPrefix(string(e.Key), "account") {
			value, _ := strconv.Atoi(string(text.String))
			n, sum = n+1, sum+value
		}
	}
}

func TestCopiesAreSnapshots(t *testing.T) {
	bin := proctest.Build(t)
	check := func(t *testing.T, addr string, banks int) {
		file, target := filepath.Join(t.TempDir(), "out.rdb"), startEvald(t, bin)
		succeed(t, bin, "import", "--from", addr, "--to", target.Addr)
		for _, from := range []string{addr, target.Addr} {
			succeed(t, bin, "export", "--addr", from, "--rdb", file, "--replace")
			if n, sum := accountsIn(t, file); n != banks*accounts || sum != n*balance {
				t.Errorf("imported: %t; %d accounts sum to %d, want %d", from != addr, n, sum, banks*accounts*balance)
			}
		}
	}
	one := func(name string, start func(*testing.T) string) {
		t.Run(name, func(t *testing.T) {
			addr := start(t)
			transfer(t, addr, "")
			check(t, addr, 1)
		})
	}
	one("memory", func(t *testing.T) string { return proctest.Start(t, bin) })
	one("store", func(t *testing.T) string { return proctest.StartNode(t, bin).Addr })
	for _, peer := range redistest.Peers {
		one(peer.Name, func(t *testing.T) string { return peer.Start(t, "--repl-diskless-sync-delay", "0") })
	}
	t.Run("raft", func(t *testing.T) {
		c := proctest.StartCluster(t, bin, 3)
		leader := c.Leader(t)
		follower := c.Addrs[(leader+1)%3]
		transfer(t, c.Addrs[leader], "")
		check(t, c.Addrs[leader], 1)
		check(t, follower, 1)
		c.DialLeader(t).Do("ACL SETUSER copier on >p +psync +replconf +info")
		proctest.Eventually(t, func() error { _, err := proctest.Do(follower, "AUTH", "copier", "p"); return err })
		check(t, "redis://copier:p@"+follower, 1)
	})
	t.Run("shards", func(t *testing.T) {
		s := proctest.StartShards(t, bin, 2, 1)
		transfer(t, s.Addr(0, 0), "{b}")
		transfer(t, s.Addr(1, 0), "{a}")
		check(t, s.Addr(1, 0), 2)
	})
}

// failsAndKeeps runs an export over an existing file.
func failsAndKeeps(t *testing.T, bin, want string, args ...string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "out.rdb")
	if err := os.WriteFile(file, []byte("yesterday"), 0o600); err != nil {
		t.Error(err)
	}
	if _, err := proctest.TryTool(bin, "", "!"+want, append([]string{"export", "--replace", "--rdb", file}, args...)...); err != nil {
		t.Error(err)
	}
	left, _ := os.ReadDir(filepath.Dir(file))
	if text, _ := os.ReadFile(file); string(text) != "yesterday" || len(left) != 1 {
		t.Errorf("a failed export has left %v, and %.20q in the file", left, text)
	}
}

func TestTruncatedSnapshot(t *testing.T) {
	bin := proctest.Build(t)
	for _, source := range []*server{startEvald(t, bin), startRedis(t)} {
		many(source)
		proxy, target := tcpproxy.Start(t, source.Addr, tcpproxy.Options{}), startEvald(t, bin)
		proxy.CutRepliesOnce(500_000)
		failsAndKeeps(t, bin, "receive the snapshot", "--addr", proxy.Addr)
		proxy.CutRepliesOnce(500_000)
		refused(t, bin, []string{"receive the snapshot", "nothing was written"}, "import", "--from", proxy.Addr, "--to", target.Addr)
	}
}

// A snapshot has such a value in evald's own format, which the type's C module cannot load.
func TestExportOfAValueThatCannotBeSaved(t *testing.T) {
	bin := proctest.Build(t)
	source := startEvald(t, bin)
	source.Do("FUNCTION LOAD", `#!lua name=broken
		local module = redis.register_module{name = 'broken'}
		local Broken = module.type{name = 'broken-01', rdb = {version = 1,
			save = function() error('no') end, load = function() end}}
		module.command{syntax = 'BROKEN.NEW key', callback = function(key) Broken.create(key):map(1):set('a', 'b') end}`)
	source.Do("BROKEN.NEW k")
	for _, flags := range []string{"", "--scan", "--for redis --skip-unsupported"} {
		failsAndKeeps(t, bin, "save callback", append(strings.Fields(flags), "--addr", source.Addr)...)
	}
}

// A connection can survive a failover, and then only the tool notices it.
func TestScanThroughAFailover(t *testing.T) {
	bin := proctest.Build(t)
	c := proctest.StartCluster(t, bin, 3)
	many(&server{c.DialLeader(t)})
	for _, step := range []struct {
		line      string
		offset    int // of the node that is asked, from the leader
		failovers []int
	}{
		{"export", 0, []int{1}}, {"export", 1, []int{2}}, {"export", 0, []int{1, 0}}, {"export", 1, []int{2, 0}},
		{"import --scan --single-pass --to " + startEvald(t, bin).Addr + " --from", 1, []int{1}},
		{"cli --scan --addr", 1, []int{2}},
		{"migrate --check --to " + startEvald(t, bin).Addr + " --from", 0, []int{1}},
	} {
		c.AwaitWhole(t)
		leader := c.Leader(t)
		var scans atomic.Int32
		proxy := tcpproxy.Start(t, c.Addrs[(leader+step.offset)%3], tcpproxy.Options{BeforeRequest: func(chunk []byte) {
			if !strings.Contains(string(chunk), "\r\nSCAN\r\n") || scans.Add(1) != 3 {
				return
			}
			for _, to := range step.failovers {
				testwait.For(t, "the failover", func() bool {
					c.Do((leader+to)%3, "CLUSTER", "FAILOVER")
					role, _ := c.Do((leader+to)%3, "INFO", "replication")
					return strings.Contains(role, "role:master")
				})
			}
		}})
		want := "changed its leader"
		if step.offset > 0 { // a follower closes a connection that has asked for the leader's INFO
			want += "|closed the connection"
		}
		if step.line == "export" {
			failsAndKeeps(t, bin, want, "--scan", "--addr", proxy.Addr)
		} else {
			proctest.Tool(t, bin, "!"+want, append(strings.Fields(step.line), proxy.Addr)...)
		}
	}
}

func TestScanKeepsIdleTimes(t *testing.T) {
	bin := proctest.Build(t)
	for _, source := range []*server{startEvald(t, bin), connect(t, proctest.StartNode(t, bin).Addr),
		connect(t, redistest.Redis88.Start(t, "--repl-diskless-sync-delay", "0"))} {
		keys := []string{"string", "hash", "list", "set", "zset", "stream"}
		source.script("SET string v;HSET hash f v;RPUSH list v;SADD set v;ZADD zset 1 v;XADD stream * f v")
		for _, key := range keys {
			source.Do("RESTORE", key, "0", source.Do("DUMP", key).Text, "REPLACE", "IDLETIME", "10000")
		}
		source.Do("ACL SETUSER managed on >p ~* +@all -psync")
		for _, c := range [][2]string{
			{"export --scan --rdb " + t.TempDir() + "/f --addr ", `^\S+ 6 keys.*by SCAN`},
			{"import --to " + startEvald(t, bin).Addr + " --from redis://managed:p@", "(?s)copying by SCAN.*NOPERM.*6 keys written"},
			{"cli --bigkeys --addr ", "Sampled 6 keys"},
			{"migrate --to " + startEvald(t, bin).Addr + " --force --from ", "verified 6 keys"},
		} {
			proctest.Tool(t, bin, c[1], strings.Fields(c[0]+source.Addr)...)
			for _, key := range keys {
				if idle := source.Int("OBJECT IDLETIME", key); idle < 9000 {
					t.Fatalf("after %s, the %s has been idle for %d s, want 10000", c[0], key, idle)
				}
			}
		}
	}
}

// Redis lets a second replica share a snapshot that it is still writing to its disk.
func TestSnapshotHasEarlierWrites(t *testing.T) {
	bin, source := proctest.Build(t), startRedis(t, "--repl-diskless-sync", "no", "--rdb-key-save-delay", "1000000")
	source.Do("MSET account1 1 account2 1")
	replica := connect(t, source.Addr)
	replica.Do("REPLCONF capa eof")
	replica.Do("PSYNC ? -1")
	source.Do("CONFIG SET rdb-key-save-delay 0")
	source.Do("SET account3 1")
	file := filepath.Join(t.TempDir(), "out.rdb")
	succeed(t, bin, "export", "--addr", source.Addr, "--rdb", file)
	if n, _ := accountsIn(t, file); n != 3 {
		t.Errorf("the export has %d keys, want 3", n)
	}
}

func TestSlotMovesBetweenSnapshots(t *testing.T) {
	bin := proctest.Build(t)
	var nodes []*server
	for i, ranges := range []string{"0 8191", "8192 16383"} {
		bus := proctest.FreePort(t)
		n := connect(t, redistest.Redis88.Start(t, "--cluster-enabled", "yes", "--cluster-port", bus, "--repl-diskless-sync-delay", "0"))
		n.Do("CLUSTER SET-CONFIG-EPOCH", strconv.Itoa(i+1))
		n.Do("CLUSTER ADDSLOTSRANGE " + ranges)
		for _, other := range nodes {
			other.Do("CLUSTER MEET "+strings.Replace(n.Addr, ":", " ", 1), bus)
		}
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		n.AwaitMatch("cluster_state:ok", "CLUSTER INFO")
	}
	const key, slot = "account{a}", "15495"
	nodes[1].Do("SET", key, "1")
	move := func(from, to *server) {
		host, port, _ := net.SplitHostPort(to.Addr)
		id := to.Do("CLUSTER MYID").Text
		to.Do("CLUSTER SETSLOT", slot, "IMPORTING", from.Do("CLUSTER MYID").Text)
		from.Do("CLUSTER SETSLOT", slot, "MIGRATING", id)
		from.Do("MIGRATE", host, port, key, "0", "60000")
		to.Do("CLUSTER SETSLOT", slot, "NODE", id)
		from.Do("CLUSTER SETSLOT", slot, "NODE", id)
	}
	file := filepath.Join(t.TempDir(), "out.rdb")
	succeeds(t, bin, []string{" 1 keys"}, "export", "--addr", nodes[0].Addr, "--rdb", file)

	// The key is away during one snapshot and back for the other, so both or neither have it, and the slots end as they began.
	for _, n := range nodes {
		n.Do("CONFIG SET repl-diskless-sync-delay 1000")
	}
	var exporting sync.WaitGroup
	defer exporting.Wait()
	exporting.Go(func() { failsAndKeeps(t, bin, "slots are moving", "--addr", nodes[0].Addr) })
	if nodes[0].Addr > nodes[1].Addr { // the order of the snapshots
		nodes[0], nodes[1] = nodes[1], nodes[0]
	}
	nodes[0].Await("...connected_slaves:1...", "INFO replication")
	home, away := nodes[0], nodes[1]
	if home.Int("DBSIZE") == 0 {
		home, away = away, home
	}
	move(home, away)
	nodes[0].Do("CONFIG SET repl-diskless-sync-delay 0")
	nodes[1].Await("...connected_slaves:1...", "INFO replication")
	move(away, home)
	nodes[1].Do("CONFIG SET repl-diskless-sync-delay 0")
}

func TestSentinelGetsNoDeadReplica(t *testing.T) {
	bin := proctest.Build(t)
	for _, peer := range redistest.Peers {
		source := connect(t, peer.Start(t, "--repl-diskless-sync-delay", "1000"))
		conf := filepath.Join(t.TempDir(), "sentinel.conf")
		if err := os.WriteFile(conf, []byte("sentinel monitor m "+strings.Replace(source.Addr, ":", " ", 1)+" 1\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		sentinel := connect(t, peer.Start(t, conf, "--sentinel"))
		sentinel.Want("OK", "SENTINEL DEBUG INFO-PERIOD 100")
		source.Await("[__sentinel__:hello]", "PUBSUB CHANNELS")
		var recording sync.WaitGroup
		recording.Go(func() { proctest.Command(bin, "record", "--addr", source.Addr, "--for", "1ms", t.TempDir()).Run() })
		sentinel.AwaitMatch("connected_slaves:1", "SENTINEL INFO-CACHE m") // it has read an INFO that lists the recorder
		source.Do("CONFIG SET repl-diskless-sync-delay 0")
		recording.Wait()
		sentinel.Want("[]", "SENTINEL REPLICAS m")
	}
}
