package proctest

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/testwait"
)

// Cluster is a cluster of real processes on the loopback interface. Each has a data directory of its own.
type Cluster struct {
	Addrs []string   // of the nodes, for clients
	Nodes []*Process // nil: never started
	dir   string
	bin   string
	args  []string
	env   []string
}

// DefaultTimeouts, among the arguments of a new cluster, leaves the election timeout and replica-max-lag at evald's defaults. It is for
// benchmarks, and for tests of these timeouts or of how clients get through a failover. Such a test must expect an election at any time.
const DefaultTimeouts = "(default timeouts)"

// longTimeouts let all other clusters keep their leader and serve reads while a busy machine stalls a node. As environment variables they
// yield to a test's own flags, and releases without these parameters ignore them.
func longTimeouts() []string {
	return []string{"EVALD_CLUSTER_ELECTION_TIMEOUT=3000", "EVALD_REPLICA_MAX_LAG=3000"}
}

// NewCluster chooses the addresses of a cluster, and starts no node. args are further arguments of every `evald serve`. The
// processes that run when the test ends are killed.
func NewCluster(tb testing.TB, bin string, size int, args ...string) *Cluster {
	tb.Helper()
	c := &Cluster{Nodes: make([]*Process, size), dir: tb.TempDir(), bin: bin, args: args, env: longTimeouts()}
	if i := slices.Index(args, DefaultTimeouts); i >= 0 {
		c.args, c.env = slices.Concat(args[:i], args[i+1:]), nil
	}
	for range size {
		c.Addrs = append(c.Addrs, loopback(FreeNodePorts(tb, 2))) // the second is for tls-port
	}
	tb.Cleanup(func() {
		for i, p := range c.Nodes {
			if p == nil {
				continue
			}
			p.Kill()
			if log := p.Log(); strings.Contains(log, "panic") || tb.Failed() {
				tb.Errorf("the log of node %d, %s:\n%s", i, c.Addrs[i], log)
			}
		}
	})
	return c
}

// StartCluster starts all nodes of a new cluster, and returns when each of them follows or leads.
func StartCluster(tb testing.TB, bin string, size int, args ...string) *Cluster {
	tb.Helper()
	c := NewCluster(tb, bin, size, args...)
	for i := range size {
		c.Start(tb, i)
	}
	c.AwaitWhole(tb)
	return c
}

// Dir returns the data directory of a node.
func (c *Cluster) Dir(i int) string { return filepath.Join(c.dir, strconv.Itoa(i)) }

// Start starts a node, for the first time or again. It does not wait for it.
func (c *Cluster) Start(tb testing.TB, i int, args ...string) {
	tb.Helper()
	all := []string{"--cluster", strings.Join(c.Addrs, ","), "--dir", c.Dir(i), "--set", "sentinel-port=0"}
	p, err := runWith(c.env, c.bin, c.Addrs[i], slices.Concat(all, c.args, args))
	if err != nil {
		tb.Fatal(err)
	}
	c.Nodes[i] = p
}

// AwaitWhole waits until a leader has heard that every node has a vote and has everything, and every node serves clients.
func (c *Cluster) AwaitWhole(tb testing.TB) {
	tb.Helper()
	c.await(tb, func(state string) bool { return strings.Count(state, " follows, and has everything") == len(c.Addrs)-1 })
	for i, p := range c.Nodes {
		if err := p.Ready(testwait.Timeout); err != nil {
			tb.Fatal(err)
		}
		// After a restart, the leader's report may still be about the node's previous process.
		Await(tb, c.Addrs[i]+" to hear the leader", func() bool {
			state, err := c.Do(i, "INFO", "replication")
			return err == nil && !strings.Contains(state, "leader:nobody")
		})
	}
}

// Leader waits until a node leads, and returns its number.
func (c *Cluster) Leader(tb testing.TB) int {
	tb.Helper()
	return c.await(tb, func(string) bool { return true })
}

// Dial opens a new connection to a node.
func (c *Cluster) Dial(tb testing.TB, i int) *Conn {
	tb.Helper()
	return Dial(tb, c.Addrs[i])
}

// DialLeader waits until a node is the leader, and opens a new connection to it.
func (c *Cluster) DialLeader(tb testing.TB) *Conn {
	tb.Helper()
	return c.Dial(tb, c.Leader(tb))
}

// await waits until INFO replication of a leader fits, and returns the leader's number.
func (c *Cluster) await(tb testing.TB, fits func(state string) bool) int {
	tb.Helper()
	last := make([]string, len(c.Addrs))
	for range testwait.Polls() {
		for i := range c.Addrs {
			state, err := c.doWithin(testwait.Workload(probeTime), i, "INFO", "replication")
			if last[i] = state; err != nil {
				last[i] = err.Error()
			}
			if strings.Contains(state, "role:master") && strings.Contains(state, "leader:"+c.Addrs[i]+"\r\n") && fits(state) {
				return i
			}
		}
	}
	tb.Fatalf("the cluster does not get ready:\n%s", strings.Join(last, "\n"))
	return -1
}

// probeTime is how long a poll waits for one node, which the test may have suspended, before it asks the next.
const probeTime = 5 * time.Second

// Do runs a command on a node, on a connection of its own, and returns the reply as text.
func (c *Cluster) Do(i int, args ...string) (string, error) {
	return c.doWithin(testwait.Timeout, i, args...)
}

func (c *Cluster) doWithin(limit time.Duration, i int, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	conn, err := respclient.Dial(ctx, c.Addrs[i])
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	v, err := conn.Do(args...)
	if err != nil {
		return "", fmt.Errorf("%s: %w", c.Addrs[i], err)
	}
	return v.String(), nil
}

// Want ends the test unless Do succeeds with exactly this reply.
func (c *Cluster) Want(tb testing.TB, i int, want string, args ...string) {
	tb.Helper()
	if got, err := c.Do(i, args...); err != nil || got != want {
		tb.Fatalf("node %d: %.60q = %q, %v; want %q", i, args, got, err, want)
	}
}
