package cluster

import (
	"flag"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/reply"
	"github.com/evald/evald/internal/testutil/proctest"
)

var deposedKeys = flag.Int("deposed-keys", 10_000, "keys with which TestDeposedLeader runs")

func info(c *proctest.Cluster, i int) reply.Info {
	text, _ := c.Do(i, "INFO")
	return reply.ParseInfo(text)
}

func dial(t *testing.T, addr string) *respclient.Client {
	conn, err := respclient.Dial(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// A leader loses its quorum with a write in flight. It keeps its keyspace and its idle clients, unless that write was a flush.
func TestDeposedLeader(t *testing.T) {
	c := proctest.StartCluster(t, proctest.Build(t), 3, "--set", "enable-debug-command=yes")
	fill := dial(t, c.Addrs[c.Leader(t)])
	for from := 0; from < *deposedKeys; from += 10_000 {
		const script = `for i = ARGV[1], ARGV[1] + 9999 do redis.call('SET', 'key:' .. i, i) end redis.call('HSET', 'h', ARGV[1], 1)`
		if _, err := fill.Do("EVAL", script, "0", fmt.Sprint(from)); err != nil {
			t.Fatal(err)
		}
	}
	for _, round := range []struct{ counter, command string }{
		{"keyspace_repairs", "SET key:1 lost"},
		{"keyspace_repairs", "SET large " + strings.Repeat("x", 20<<20)}, // several entries
		{"keyspace_repairs", "EVAL for\ni=1,200000\ndo\nredis.call('SET','{x}'..i,1)end 0"},
		{"keyspace_reloads", "FLUSHDB"},
	} {
		c.AwaitWhole(t)
		old := c.Leader(t)
		idle, writer, before := dial(t, c.Addrs[old]), dial(t, c.Addrs[old]), info(c, old).Int(round.counter)
		signal := func(s syscall.Signal) {
			c.Nodes[(old+1)%3].Signal(s)
			c.Nodes[(old+2)%3].Signal(s)
		}
		signal(syscall.SIGSTOP)
		if v, err := writer.Do(strings.Split(round.command, " ")...); err == nil {
			t.Fatalf("a write without a quorum has replied %v", v)
		}
		began := time.Now()
		_, err := idle.Do("PING")
		if repairs := round.counter == "keyspace_repairs"; repairs && err != nil {
			t.Errorf("an idle client of the deposed leader gets %v", err)
		} else if repairs {
			t.Logf("%d keys, %.12q: the deposed leader serves again after %v", *deposedKeys, round.command, time.Since(began))
		}
		signal(syscall.SIGCONT)
		proctest.Await(t, round.counter+" has grown", func() bool { return info(c, old).Int(round.counter) == before+1 })
		proctest.Await(t, "the digests are equal", func() bool {
			digests := map[string]bool{}
			for _, addr := range c.Addrs {
				conn := dial(t, addr)
				v, err := conn.Do("DEBUG", "DIGEST")
				if conn.Close(); err != nil {
					return false
				}
				digests[v.String()] = true
			}
			return len(digests) == 1
		})
	}
}
