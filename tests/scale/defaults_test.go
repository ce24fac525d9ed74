package scale

import (
	"crypto/sha1"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
)

var large = flag.Bool("large", false, "run the cases that take gigabytes and minutes")

// noise returns bytes that do not compress.
func noise(n int) string {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(b)
	return string(b)
}

// A target is a server, or the leader of a cluster, with the default configuration.
type target struct {
	conn
	bin string
}

func (c target) tool(args ...string) { proctest.Tool(c.TB, c.bin, "", args...) }

// reimport replaces the data with its own export.
func (c target) reimport() {
	file := filepath.Join(c.TB.TempDir(), "all.rdb")
	c.tool("export", "--rdb", file, "--addr", c.Addr)
	c.Do("FLUSHALL")
	c.tool("import", "--to", c.Addr, file)
}

const (
	deleteAll = "for _,k in ipairs(redis.call('keys','cache:*')) do redis.call('del',k) end"
	sumOfK    = "return redis.sha1hex(redis.call('GET', 'k'))"
)

func sum(s string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(s))) }

// longValue returns a job that stores one value of 400 MB with a command. The Lua expression reads it.
func longValue(command, read string) func(c target) (script, want string) {
	return func(c target) (string, string) {
		value := noise(400 << 20)
		c.Do(command, value)
		return "return " + read + ":sub(-99)", value[len(value)-99:]
	}
}

// accepted are jobs that Redis does by default. Each returns a script that reads the result, and its reply.
var accepted = []struct {
	name  string
	quick bool
	run   func(c target) (script, want string)
}{
	{"setbit", true, func(c target) (string, string) {
		c.Do("SETBIT k 600000000 1")
		return "return redis.call('GETBIT', 'k', 600000000)", "1"
	}},
	{"long-script", true, func(c target) (string, string) {
		var b strings.Builder
		for i := range 40_000 {
			fmt.Fprintf(&b, "redis.call('HSET', 'k', 'f%d', 'v%d')\n", i, i)
		}
		c.Do("EVAL", b.String(), "0")
		return "return redis.call('HGET', 'k', 'f39999')", "v39999"
	}},
	{"last-bit", false, func(c target) (string, string) {
		c.Do("EVAL", "redis.call('SETBIT', 'k', '4294967295', 1)", "0")
		return "return redis.call('GETBIT', 'k', '4294967295')", "1"
	}},
	{"set-copy-restore", false, func(c target) (string, string) {
		value := noise(100 << 20)
		c.Do("SET a", value)
		c.Do("COPY a b")
		c.Do("RESTORE c 0", c.Do("DUMP b").Text)
		c.Do("EVAL", "redis.call('COPY', 'c', 'k')", "0")
		return sumOfK, sum(value)
	}},
	{"longest-string", false, func(c target) (string, string) {
		value := noise(512 << 20)
		c.Do("SET k", value)
		return "return redis.call('GETRANGE', 'k', -99, -1)", value[len(value)-99:]
	}},
	{"long-hash-value", false, longValue("HSET k f", "redis.call('HGET', 'k', 'f')")},
	{"long-list-element", false, longValue("RPUSH k", "redis.call('LINDEX', 'k', 0)")},
	{"long-stream-value", false, longValue("XADD k 1-1 f", "redis.call('XRANGE', 'k', '-', '+')[1][2][2]")},
	{"expire", false, func(c target) (string, string) {
		c.Do("EVAL", "for i = 1, 70 do redis.call('SET', i, ARGV[1]) end", "0", noise(1<<20))
		if n := c.logged("EVAL", "for i = 1, 70 do redis.call('EXPIREAT', i, 9999999999) end", "0"); n > 8192 {
			c.TB.Errorf("%v bytes logged", n)
		}
		return "return redis.call('EXPIRETIME', 70)", "9999999999"
	}},
	{"import-list", false, func(c target) (string, string) {
		c.Do("EVAL", "for i = 1, 15000 do redis.call('RPUSH', 'k', ARGV[1]) end", "0", noise(10_500))
		c.reimport()
		return "return redis.call('LLEN', 'k')", "15000"
	}},
	{"import-zset", false, func(c target) (string, string) {
		c.Do("EVAL", "for i = 1, 1.5e6 do redis.call('ZADD', 'k', i, 'a-member-with-a-long-name:' .. i) end", "0")
		c.reimport()
		return "return redis.call('ZCARD', 'k')", "1500000"
	}},
	{"delete-million", false, func(c target) (string, string) {
		c.Do("EVAL", "for i = 1, 1e6 do redis.call('SET', 'cache:' .. i, i) end", "0")
		c.Do("EVAL", deleteAll, "0")
		c.Do("SET last 1") // a follower that has applied nothing is empty, too
		return "return redis.call('DBSIZE') .. ' ' .. redis.call('EXISTS', 'last')", "1 1"
	}},
}

func TestDefaults(t *testing.T) {
	bin := proctest.Build(t)
	for _, job := range accepted {
		if !job.quick && !*large {
			continue
		}
		t.Run("single/"+job.name, func(t *testing.T) {
			p := proctest.StartNode(t, bin)
			script, want := job.run(target{dial(t, p.Addr), bin})
			p.StartTimeout = 2 * time.Minute
			p.Restart()
			dial(t, p.Addr).Want(want, "EVAL", script, "0")
		})
		if *large {
			t.Run("cluster/"+job.name, func(t *testing.T) { inCluster(t, bin, job.run) })
		}
	}
}

func inCluster(t *testing.T, bin string, run func(target) (script, want string)) {
	cluster := proctest.StartCluster(t, bin, 3, proctest.DefaultTimeouts)
	leader := cluster.Leader(t)
	c := dial(t, cluster.Addrs[leader])
	term := func() string {
		_, rest, _ := strings.Cut(c.Do("CLUSTER INFO").Text, "cluster_current_epoch:")
		return strings.Fields(rest)[0]
	}
	before := term()
	script, want := run(target{c, bin})
	c.Do("SET done 1")
	c.Do("DEL done")
	c.Want("2", "WAIT 2 60000")
	for _, addr := range cluster.Addrs {
		node := dial(t, addr)
		node.Do("READONLY")
		got := node.Try("EVAL_RO", script, "0")
		for i := 0; i < 600 && got != want; i++ { // a follower may still be applying the log
			c.Do("BLPOP nothing 0.1")
			got = node.Try("EVAL_RO", script, "0")
		}
		if got != want {
			t.Errorf("%s on %s: got %q, want %q", script, addr, got, want)
		}
	}
	if after := term(); after != before {
		t.Errorf("an election: term %s, then %s", before, after)
	}
}

func TestLimits(t *testing.T) {
	bin := proctest.Build(t)
	addr := proctest.Start(t, bin)
	c := target{dial(t, addr), bin}
	c.Do("EVAL", "for i = 1, 50000 do redis.call('SET', 'cache:' .. i, i) end", "0")
	c.Do("CONFIG SET script-max-memory 10mb lua-max-script-size 1000")
	c.Want("ERR ...lua-max-script-size...", "EVAL", strings.Repeat(" ", 1001), "0")
	c.Want("ERR ...script-max-memory...", "EVAL", "redis.call('DEL', 'cache:1') return string.rep('x', 2e7)", "0")
	c.Want("50000", "DBSIZE")
	c.Do("EVAL", deleteAll, "0") // fits only without the undo records

	file := filepath.Join(t.TempDir(), "all.rdb")
	c.Do("MSET a 1 b 2 large", noise(2<<20))
	c.tool("export", "--rdb", file, "--addr", addr)
	c.Do("FLUSHALL")
	for _, parameter := range []string{"max-unit-bytes", "proto-max-bulk-len"} {
		c.Do("CONFIG SET", parameter, "1mb")
		out, err := proctest.Command(bin, "import", "--to", addr, file).CombinedOutput()
		if err == nil || !strings.Contains(string(out), parameter) {
			t.Errorf("import over %s: %v: %s", parameter, err, out)
		}
		c.Want("0", "DBSIZE")
		c.Do("CONFIG SET", parameter, "9mb")
	}
}
