package benchmarks

import (
	"cmp"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
)

// lockScript takes a lock, and the next call releases it.
const lockScript = `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end
return redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', 10000)`

const windowScript = `local t = redis.call('TIME') local now = t[1] * 1000000 + t[2]
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - 1000000)
if redis.call('ZCARD', KEYS[1]) >= 100 then return 0 end
redis.call('ZADD', KEYS[1], now, now .. ARGV[1]) redis.call('PEXPIRE', KEYS[1], 1000) return 1`

func cluster(t *testing.T) {
	section(t, clusterThroughput, "throughput")
	section(t, in("cluster", "TestFailovers"), "failovers")
	section(t, in("cluster", "TestStalledDisk"), "stalled disk")
}

// clusterThroughput compares three nodes with one, and with a Redis whose replica must have each write: WAIT 1 follows it.
func clusterThroughput(t *testing.T) {
	group, durable := proctest.StartCluster(t, measure.Evald(t), 3, proctest.DefaultTimeouts), measure.Config{Fsync: "always"}
	servers := append([]*measure.Server{measure.Connect(t, measure.Find(t, "evald"), group.Addrs[group.Leader(t)])},
		durable.StartAll(t, "redis88")...)
	for i, program := range measure.Programs("redis88") {
		if primary := servers[i+1]; !primary.Evald {
			host, port, _ := net.SplitHostPort(primary.Addr)
			durable.Start(t, program).Do("REPLICAOF", host, port)
			primary.Do("SET replicated 1")
			primary.Do("WAIT 1 0")
		}
	}
	names := append([]string{"three nodes", "one node"}, measure.Names(t, "redis88")[1:]...)
	table := measure.NewTable("workload", names, measure.Higher("req/s"))
	for _, w := range []struct {
		name    string
		command func(client string) []string
	}{
		{"SET", func(k string) []string { return []string{"SET", k, "value"} }},
		{"lock and release", func(k string) []string { return []string{"EVAL", lockScript, "1", "lock:" + k, k} }},
		{"sliding window", func(k string) []string { return []string{"EVAL", windowScript, "1", "window:" + k, k} }},
	} {
		table.Row(measure.Alternate(measure.Rounds(3), servers, func(s *measure.Server, _ int) []float64 {
			return []float64{replicatedRate(t, s, w.command)}
		}), w.name)
	}
}

// replicatedRate runs a command by 50 clients for a round, and returns the replies per second. WAIT is in the command's packet.
func replicatedRate(t *testing.T, s *measure.Server, command func(client string) []string) float64 {
	var done sync.WaitGroup
	var replies atomic.Int64
	start := time.Now()
	for i := range 50 {
		c, args := client(t, s.Addr), command("client"+string(rune('A'+i)))
		done.Go(func() {
			defer c.Close()
			for time.Since(start) < measure.Time(2*time.Second) {
				if c.Send(args...); !s.Evald {
					c.Send("WAIT", "1", "0")
				}
				err := cmp.Or(c.Flush(), c.Discard())
				if err == nil && !s.Evald {
					err = c.Discard()
				}
				if err != nil {
					t.Error(err)
					return
				}
				replies.Add(1)
			}
		})
	}
	done.Wait()
	return float64(replies.Load()) / time.Since(start).Seconds()
}

// growth measures the CPU time of defining many objects of each kind: on the leader, on a follower, and when that
// follower restarts. Ten times the objects should take at most ten times as long.
func growth(t *testing.T) {
	measure.Header("kind | objects | leader s | follower s | restart s")
	for _, kind := range []string{
		"libraries|FUNCTION|LOAD|#!lua name=l$\nredis.register_function('f$', function() end)",
		"commands|FUNCTION|LOAD|#!lua name=l$\nredis.register_command{name='c.$', callback=function() end}",
		"scripts|SCRIPT|LOAD|return $", "users|ACL|SETUSER|u$|on|>pw|~$:*|+@read",
		"channels|SUBSCRIBE|c$", "patterns|PSUBSCRIBE|c$:*", "watches|WATCH|k$",
	} {
		name, template, _ := strings.Cut(kind, "|")
		for _, n := range []int{measure.Scaled(2000), measure.Scaled(20_000)} {
			section(t, func(t *testing.T) {
				c := proctest.StartCluster(t, measure.Evald(t), 3, proctest.DefaultTimeouts)
				node := func(i int) *measure.Server { return measure.Connect(t, measure.Program{}, c.Addrs[i]) }
				i := (c.Leader(t) + 1) % 3
				leader, follower := node((i+2)%3), node(i)
				load := newPipeline(1, 100, n, func(k int) []string { return strings.Split(strings.ReplaceAll(template, "$", strconv.Itoa(k)), "|") })
				onFollower := follower.CPU()
				onLeader := load.cost(leader) * float64(load.calls()) / 1e6
				c.AwaitWhole(t)
				onFollower = follower.CPU() - onFollower
				c.Nodes[i].Kill()
				c.Start(t, i)
				must(t, c.Nodes[i].Ready(time.Minute))
				follower = node(i)
				follower.Do("DBSIZE") // waits until the node has caught up
				measure.Row(name, load.calls(), onLeader, onFollower.Seconds(), follower.CPU().Seconds())
			}, name, n)
		}
	}
}
