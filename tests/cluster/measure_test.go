package cluster

import (
	"context"
	"flag"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/redistest"
)

// The measurements need a quiet machine, so they run only with -args -measure: `make bench-cluster`.

var (
	measure  = flag.Bool("measure", false, "measure throughput and failovers")
	failures = flag.Int("failures", 50, "how often the leader is killed while -measure runs")
)

const (
	clients  = 50
	roundFor = 2 * time.Second
	rounds   = 3
)

// lockScript takes a lock, and the next call releases it.
const lockScript = `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end
return redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', 10000)`

const windowScript = `local t = redis.call('TIME') local now = t[1] * 1000000 + t[2]
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - 1000000)
if redis.call('ZCARD', KEYS[1]) >= 100 then return 0 end
redis.call('ZADD', KEYS[1], now, now .. ARGV[1]) redis.call('PEXPIRE', KEYS[1], 1000) return 1`

// TestThroughput compares three nodes with one, and with a Redis whose replica must have each write: WAIT 1 follows it.
func TestThroughput(t *testing.T) {
	if !*measure {
		t.Skip("measures only with -args -measure")
	}
	bin := proctest.Build(t)
	c := proctest.StartCluster(t, bin, 3)
	single, err := proctest.Run(bin, "--dir", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(single.Kill)
	if err := single.Ready(20 * time.Second); err != nil {
		t.Fatal(err)
	}
	targets := []struct{ name, addr, follow string }{{"three nodes", c.Addrs[c.Leader(t)], ""}, {"one node", single.Addr, ""}}
	if _, err := exec.LookPath("redis-server"); err == nil {
		always := []string{"--appendonly", "yes", "--appendfsync", "always", "--dir"}
		redis := redistest.Start(t, append(always, t.TempDir())...)
		host, port, _ := net.SplitHostPort(redis)
		redistest.Start(t, append(always, t.TempDir(), "--replicaof", host, port)...)
		targets = append(targets, struct{ name, addr, follow string }{"redis and WAIT 1", redis, "WAIT 1 0"})
	}
	for _, w := range []struct {
		name    string
		command func(client string) []string
	}{
		{"SET", func(k string) []string { return []string{"SET", k, "value"} }},
		{"lock and release", func(k string) []string { return []string{"EVAL", lockScript, "1", "lock:" + k, k} }},
		{"sliding window", func(k string) []string { return []string{"EVAL", windowScript, "1", "window:" + k, k} }},
	} {
		perSecond := make([][]float64, len(targets))
		for range rounds {
			for i, target := range targets {
				perSecond[i] = append(perSecond[i], load(t, target.addr, target.follow, w.command))
			}
		}
		for i, target := range targets {
			slices.Sort(perSecond[i])
			t.Logf("%-17s %-17s %8.0f a second, three nodes have %.2fx of it", w.name, target.name, perSecond[i][rounds/2],
				perSecond[0][rounds/2]/perSecond[i][rounds/2])
		}
	}
}

// load runs a command by all clients for a round, and returns how many replies came in a second. After each, a client runs
// follow, if any, in the same packet.
func load(t *testing.T, addr, follow string, command func(client string) []string) float64 {
	var done sync.WaitGroup
	replies := make([]int, clients)
	start := time.Now()
	for i := range clients {
		done.Go(func() {
			c, err := respclient.Dial(t.Context(), addr)
			if err != nil {
				t.Error(err)
				return
			}
			defer c.Close()
			args := command("client" + string(rune('A'+i)))
			for time.Since(start) < roundFor {
				c.Send(args...)
				if follow != "" {
					c.Send(strings.Fields(follow)...)
				}
				if err := c.Flush(); err != nil {
					t.Error(err)
					return
				}
				if _, err := c.Receive(); err != nil {
					t.Error(err)
					return
				}
				if follow != "" {
					if _, err := c.Receive(); err != nil {
						t.Error(err)
						return
					}
				}
				replies[i]++
			}
		})
	}
	done.Wait()
	sum := 0
	for _, n := range replies {
		sum += n
	}
	return float64(sum) / time.Since(start).Seconds()
}

// TestFailovers kills the leader again and again, and measures how long it takes until another node acknowledges a write.
func TestFailovers(t *testing.T) {
	if !*measure {
		t.Skip("measures only with -args -measure")
	}
	c := proctest.StartCluster(t, proctest.Build(t), 3)
	var took []time.Duration
	for range *failures {
		leader := c.Leader(t)
		took = append(took, failover(t, c, leader))
		c.Start(t, leader)
		c.AwaitWhole(t)
	}
	slices.Sort(took)
	t.Logf("%d times the leader was killed. First write elsewhere: median %v, 99th percentile %v, longest %v", len(took),
		took[len(took)/2].Round(time.Millisecond), took[len(took)*99/100].Round(time.Millisecond), took[len(took)-1].Round(time.Millisecond))
}

// failover kills the leader, and returns how long it takes until another node acknowledges a write.
func failover(t *testing.T, c *proctest.Cluster, leader int) time.Duration {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	killed := time.Now()
	c.Nodes[leader].Kill()
	for i := range c.Addrs {
		if i != leader {
			go writeUntil(ctx, c.Addrs[i], cancel)
		}
	}
	<-ctx.Done()
	return time.Since(killed)
}

// writeUntil tries to write until ctx ends, and calls acknowledged when a write was.
func writeUntil(ctx context.Context, addr string, acknowledged func()) {
	for ctx.Err() == nil {
		c, err := respclient.Dial(ctx, addr)
		if err != nil {
			continue
		}
		release := context.AfterFunc(ctx, func() { c.Close() })
		if v, err := c.Do("SET", "k", "v"); err == nil && v.String() == "OK" {
			acknowledged()
		}
		release()
		c.Close()
		select {
		case <-ctx.Done():
		case <-time.After(2 * time.Millisecond):
		}
	}
}
