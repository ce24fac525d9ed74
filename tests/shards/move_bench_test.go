package shards

import (
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// Subtests stop their servers, so that they do not disturb each other.
func TestMeasureShards(t *testing.T) {
	measure.Only(t, "shards")
	t.Run("move", measureMove)
	t.Run("freeze", func(t *testing.T) { measureFreeze(startMovePair(t, measure.Evald(t), 1)) })
	t.Run("freeze with Raft", func(t *testing.T) { measureFreeze(startMovePair(t, measure.Evald(t), 3, proctest.DefaultTimeouts)) })
	t.Run("throughput", measureThroughput)
}

// fill writes n keys of 100 bytes to the slots from first to last.
func (p movePair) fill(addr string, n int, first, last uint16) {
	c, value := proctest.DialClient(p.t, addr), strings.Repeat("v", 100)
	for i := 0; n > 0; n -= 1000 {
		for sent := 0; sent < 1000; i++ {
			key := "key:" + strconv.Itoa(i)
			if slot := engine.Slot([]byte(key)); first <= slot && slot <= last {
				c.Send("SET", key, value)
				sent++
			}
		}
		_ = c.Flush()
		for range 1000 {
			if err := c.Discard(); err != nil {
				p.t.Fatal(err)
			}
		}
	}
}

// measureMove moves 512 slots with half of the keys there and back, including the purge. evald syncs every commit; Redis has no persistence.
func measureMove(t *testing.T) {
	keys := measure.Scaled(100_000)
	p := startMovePair(t, measure.Evald(t), 1)
	var addrs, ids [2]string
	redis := func(i int, line string) string {
		text, err := proctest.Do(addrs[i], strings.Fields(line)...)
		if err != nil {
			t.Fatal(line, err)
		}
		return text
	}
	var bus string
	for i := range addrs {
		bus = proctest.FreePort(t)
		addrs[i] = redistest.Redis88.Start(t, "--cluster-enabled", "yes", "--cluster-port", bus, "--dir", t.TempDir())
		ids[i] = redis(i, "CLUSTER MYID")
		redis(i, fmt.Sprint("CLUSTER ADDSLOTSRANGE ", 8192*i, 8192*i+8191))
	}
	redis(0, "CLUSTER MEET "+strings.Replace(addrs[1], ":", " ", 1)+" "+bus)
	for i := range addrs {
		proctest.Await(t, "Redis Cluster", func() bool { return strings.Contains(redis(i, "CLUSTER INFO"), "state:ok") })
	}
	p.fill(addrs[0], keys, 0, 1023)
	p.fill(p.Addr(0, 0), keys, 0, 1023)
	var ours, theirs measure.Sample
	for round := range measure.Rounds(3) {
		from, start := round%2, time.Now()
		n := float64(p.move(from, "0 511", "success")["keys_total"].Integer())
		ours, start = append(ours, n/time.Since(start).Seconds()), time.Now()
		out, err := exec.Command(redistest.Redis88.Path(t, "redis-cli"), "--cluster", "reshard", addrs[0], "--cluster-from", ids[from],
			"--cluster-to", ids[1-from], "--cluster-slots", "512", "--cluster-yes").CombinedOutput()
		theirs = append(theirs, n/time.Since(start).Seconds())
		if err != nil {
			t.Fatalf("%v: %s", err, out[max(0, len(out)-500):])
		}
		p.want(0, "DBSIZE", "^"+redis(0, "DBSIZE")+"$")
	}
	measure.NewTable("move", []string{"evald", "Redis"}, measure.Higher("keys/s")).Row([]measure.Result{{ours}, {theirs}}, "512 slots")
}

// measureFreeze moves 256 slots 100 times while four clients write to one of them.
func measureFreeze(p movePair) {
	p.AwaitSpread(p.t)
	p.fill(p.LeaderAddr(p.t, 0), measure.Scaled(50_000), 0, 8191)
	var stop, killing atomic.Bool
	var slowest atomic.Int64
	var writers sync.WaitGroup
	defer func() { stop.Store(true); writers.Wait() }()
	for range 4 {
		writers.Go(func() {
			for w := (&moveWriter{movePair: p, killing: &killing}); !stop.Load(); {
				start := time.Now()
				if _, err := w.call([]string{"INCR", "n{b}"}); err != nil {
					p.t.Error(err)
					return
				}
				for took, old := int64(time.Since(start)), int64(0); took > old && !slowest.CompareAndSwap(old, took); {
					old = slowest.Load()
				}
			}
		})
	}
	var frozen, waited measure.Sample
	for round := range measure.Rounds(100) {
		frozen = append(frozen, float64(p.move(round%2, "3200 3455", "success")["freeze_us"].Integer())/1e3)
		waited = append(waited, float64(slowest.Swap(0))/1e6)
	}
	measure.Header("nodes per shard | freeze p50 ms | p99 ms | slowest call of a move with its redirect, p50 ms | p99 ms")
	measure.Row(len(p.Addrs), frozen.Median(), frozen.Quantile(0.99), waited.Median(), waited.Quantile(0.99))
}

// measureThroughput runs in memory with deep pipelines, where routing weighs most.
func measureThroughput(t *testing.T) {
	p := startMovePair(t, measure.Evald(t), 1, "--in-memory")
	pairs := [][]string{{p.Addr(0, 0), p.Addr(1, 0)}, {proctest.Start(t, measure.Evald(t)), proctest.Start(t, measure.Evald(t))}}
	table := measure.NewTable("command", []string{"two shards", "two servers"}, measure.Higher("req/s").Paired())
	for _, line := range []string{"SET # value", "GET #", "EVAL return(redis.call('GET',KEYS[1])) 1 #"} {
		table.Row(measure.Alternate(measure.Rounds(7), pairs, func(addrs []string, _ int) []float64 {
			return []float64{p.rate(line, addrs...)}
		}), strings.Fields(line)[0])
	}
}

// rate returns the calls per second of eight clients per server, with pipelines of 16.
func (p movePair) rate(line string, addrs ...string) float64 {
	const pipeline = 16
	duration := measure.Time(400 * time.Millisecond)
	var calls atomic.Int64
	var clients sync.WaitGroup
	start := time.Now()
	for i := range 16 {
		c, args := proctest.DialClient(p.t, addrs[i%2]), strings.Fields(line)
		key, tag := slices.Index(args, "#"), []string{"key:{b}:", "key:{a}:"}[i%2]
		clients.Go(func() {
			defer c.Close()
			for n := i * 1000; time.Since(start) < duration; n += pipeline {
				for j := range pipeline {
					args[key] = tag + strconv.Itoa((n+j)%50_000)
					c.Send(args...)
				}
				err := c.Flush()
				for j := 0; j < pipeline && err == nil; j++ {
					err = c.Discard()
				}
				if err != nil {
					p.t.Error(err)
					return
				}
				calls.Add(pipeline)
			}
		})
	}
	clients.Wait()
	return float64(calls.Load()) / time.Since(start).Seconds()
}
