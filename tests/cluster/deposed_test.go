package cluster

import (
	"flag"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/proctest"
)

var deposedKeys = flag.Int("deposed-keys", 10_000, "keys with which TestDeposedLeader runs")

func info(c *proctest.Cluster, i int) reply.Info {
	text, _ := c.Do(i, "INFO")
	return reply.ParseInfo(text)
}

// A leader loses its quorum with a write in flight. It keeps its keyspace and its idle clients, unless that write was a flush.
// server/internal/simulation covers small writes.
func TestDeposedLeader(t *testing.T) {
	const script = `for i = ARGV[1], ARGV[1] + 9999 do redis.call('SET', 'key:' .. i, i) end redis.call('HSET', 'h', ARGV[1], 1)`
	for i, round := range []struct{ counter, command string }{
		{"keyspace_repairs", "SET large " + strings.Repeat("x", 20<<20)}, // several entries
		{"keyspace_repairs", "EVAL for\ni=1,200000\ndo\nredis.call('SET','{x}'..i,1)end 0"},
		{"keyspace_reloads", "FLUSHDB"},
	} {
		t.Run(fmt.Sprint(i, "_", round.counter), func(t *testing.T) {
			c := startWithPatientLeader(t)
			fill := c.Dial(t, patient)
			for from := 0; from < *deposedKeys; from += 10_000 {
				fill.Do("EVAL", script, "0", fmt.Sprint(from))
			}
			deposeDuring(t, c, round.command, round.counter)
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
		})
	}
}

// patient is the node that remains the leader for a minute after it has lost its quorum.
const patient = 2

func startWithPatientLeader(t *testing.T) *proctest.Cluster {
	c := proctest.StartCluster(t, proctest.Build(t), 3, "--set", "enable-debug-command=yes")
	c.Nodes[patient].Kill()
	c.Start(t, patient, "--set", "cluster-election-timeout=60000")
	c.AwaitWhole(t)
	proctest.Await(t, "the leadership transfer", func() bool {
		c.Do(patient, "CLUSTER", "FAILOVER")
		return c.Leader(t) == patient
	})
	return c
}

// deposeDuring pauses the followers, sends a write to the leader, and checks that the counter grows by one. The command after the write
// shortens the leader's election timeout, so the leader cannot step down before it has run the write.
func deposeDuring(t *testing.T, c *proctest.Cluster, command, counter string) {
	c.AwaitWhole(t)
	const old = patient
	idle, writer, before := proctest.DialClient(t, c.Addrs[old]), c.Dial(t, old), info(c, old).Int(counter)
	signal := func(s syscall.Signal) {
		c.Nodes[(old+1)%3].Signal(s)
		c.Nodes[(old+2)%3].Signal(s)
	}
	signal(syscall.SIGSTOP)
	writer.SendAll(strings.Split(command, " "), strings.Fields("CONFIG SET cluster-election-timeout 500"))
	v, err := writer.Next()
	if err == nil {
		t.Fatalf("a write without a quorum has replied %q, want a closed connection", v.Text)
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
}
