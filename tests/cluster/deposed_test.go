package cluster

import (
	"flag"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/wire/reply"
)

var deposedKeys = flag.Int("deposed-keys", 10_000, "keys with which TestDeposedLeader runs")

func info(c *proctest.Cluster, i int) reply.Info {
	text, _ := c.Do(i, "INFO")
	return reply.ParseInfo(text)
}

// A leader loses its quorum with a write in flight. It keeps its keyspace and its idle clients, unless that write was a flush.
func TestDeposedLeader(t *testing.T) {
	c := proctest.StartCluster(t, proctest.Build(t), 3, "--set", "enable-debug-command=yes")
	fill := c.DialLeader(t)
	for from := 0; from < *deposedKeys; from += 10_000 {
		const script = `for i = ARGV[1], ARGV[1] + 9999 do redis.call('SET', 'key:' .. i, i) end redis.call('HSET', 'h', ARGV[1], 1)`
		fill.Do("EVAL", script, "0", fmt.Sprint(from))
	}
	for _, round := range []struct{ counter, command string }{
		{"keyspace_repairs", "SET key:1 lost"},
		{"keyspace_repairs", "SET large " + strings.Repeat("x", 20<<20)}, // several entries
		{"keyspace_repairs", "EVAL for\ni=1,200000\ndo\nredis.call('SET','{x}'..i,1)end 0"},
		{"keyspace_reloads", "FLUSHDB"},
	} {
		for attempt := 1; !deposeDuring(t, c, round.command, round.counter); attempt++ {
			if attempt == 10 {
				t.Fatalf("%.12q: the leader always stepped down before it ran the write", round.command)
			}
		}
		proctest.Await(t, "the digests are equal", func() bool {
			digests := map[string]bool{}
			for _, addr := range c.Addrs {
				conn := proctest.DialClient(t, addr)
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

// deposeDuring pauses the followers, sends a write to the leader, and checks that the counter grows by one. It returns false if
// the leader stepped down first and refused the write, as it can on a busy machine. Nothing is then left to discard.
func deposeDuring(t *testing.T, c *proctest.Cluster, command, counter string) bool {
	c.AwaitWhole(t)
	old := c.Leader(t)
	idle, writer, before := proctest.DialClient(t, c.Addrs[old]), proctest.DialClient(t, c.Addrs[old]), info(c, old).Int(counter)
	signal := func(s syscall.Signal) {
		c.Nodes[(old+1)%3].Signal(s)
		c.Nodes[(old+2)%3].Signal(s)
	}
	signal(syscall.SIGSTOP)
	v, err := writer.Do(strings.Split(command, " ")...)
	if err == nil {
		t.Fatalf("a write without a quorum has replied %v", v)
	}
	if strings.HasPrefix(err.Error(), "CLUSTERDOWN") {
		signal(syscall.SIGCONT)
		return false
	}
	began := time.Now()
	_, err = idle.Do("PING")
	if repairs := counter == "keyspace_repairs"; repairs && err != nil {
		t.Errorf("an idle client of the deposed leader gets %v", err)
	} else if repairs {
		t.Logf("%d keys, %.12q: the deposed leader serves again after %v", *deposedKeys, command, time.Since(began))
	}
	signal(syscall.SIGCONT)
	proctest.Await(t, counter+" has grown", func() bool { return info(c, old).Int(counter) == before+1 })
	return true
}
