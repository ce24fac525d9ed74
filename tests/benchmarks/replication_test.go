package benchmarks

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

func replicatedSet(i int) []string {
	return []string{"SET", "key:" + strconv.Itoa(i%100_000), "0123456789abcdef0123456789abcdef"}
}

// everyMillisecond runs step in the background until stop is called.
func everyMillisecond(t testing.TB, step func()) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var done sync.WaitGroup
	done.Go(func() {
		for tick := time.Tick(testwait.Workload(time.Millisecond)); ctx.Err() == nil; <-tick {
			step()
		}
	})
	return func() { cancel(); done.Wait() }
}

// writeSteadily writes 30,000 keys a second, and publishes the time of each pipeline. stop returns the rate that it has reached.
func writeSteadily(s *measure.Server) (stop func() float64) {
	c, began, sent := client(s.TB, s.Addr), time.Now(), 0
	end := everyMillisecond(s.TB, func() {
		due := int(time.Since(began).Seconds() * float64(measure.Scaled(30_000)))
		for i := sent; i < due; i++ {
			c.Send(replicatedSet(i)...)
		}
		c.Send("PUBLISH", "clock", fmt.Sprint(time.Now().UnixMicro()))
		c.Flush() // a cutover may close the connection
		for range due - sent + 1 {
			c.Receive()
		}
		sent = due
	})
	return func() float64 { end(); return float64(sent) / time.Since(began).Seconds() }
}

// lagP99 is the time in ms from sending a write to the primary until a subscriber of the replica learns of it.
func lagP99(replica *measure.Server) float64 {
	c := proctest.Dial(replica.TB, replica.Addr)
	defer c.Close()
	c.Do("SUBSCRIBE clock")
	var lags measure.Sample
	for began := time.Now(); time.Since(began) < measure.Time(2*time.Second); {
		sent, _ := strconv.ParseInt(c.Receive().Elems[2].Text, 10, 64)
		lags = append(lags, measure.Millis(time.Since(time.UnixMicro(sent))))
	}
	return lags.Quantile(0.99)
}

// cutoverPause is the longest time in ms between two acknowledged writes of a client that knows both servers.
func cutoverPause(t *testing.T, from, to *measure.Server) float64 {
	c, next, addr, last := client(t, from.Addr), client(t, to.Addr), from.Addr, time.Now()
	var longest time.Duration
	stop := everyMillisecond(t, func() {
		if _, err := c.Do("SET", "moved", addr); err == nil {
			longest, last = max(longest, time.Since(last)), time.Now()
		} else {
			c, addr = next, to.Addr
		}
	})
	measure.Run(t, measure.Evald(t), "migrate", "--from", from.Addr, "--to", to.Addr, "--cutover", "--no-verify")
	proctest.Await(t, "a write", func() bool { return to.Try("GET moved") == to.Addr })
	stop()
	return measure.Millis(longest)
}

// replication moves a load from Redis to evald and back. Peers, such as a build without replication, run the last table.
func replication(t *testing.T) {
	durable := measure.Config{Fsync: "always"}
	redis := measure.Config{Redis: strings.Fields("--repl-diskless-sync-delay 0 --repl-backlog-size 256mb --hz 50")}.Start(t, "redis88")
	own, alone := durable.Start(t, "evald"), durable.Start(t, "evald")
	measure.Run(t, measure.Evald(t), "migrate", "--from", redis.Addr, "--to", own.Addr)
	move := func(r *measure.Result, from, to *measure.Server) {
		stop := writeSteadily(from)
		lag, rate := lagP99(to), stop()
		defer writeSteadily(from)()
		r.Add(rate, lag, cutoverPause(t, from, to))
	}
	var there, back, withReplica, without measure.Result
	sets := newPipeline(1, 64, measure.Scaled(128_000), replicatedSet)
	for range measure.Rounds(5) {
		move(&there, redis, own)
		withReplica.Add(sets.cost(own))
		without.Add(sets.cost(alone))
		move(&back, own, redis)
	}
	measure.Header("direction | writes/s | lag p99 ms | write pause at cutover, ms")
	measure.Row("Redis to evald", there[0].Median(), there[1].Spread(), there[2].Spread())
	measure.Row("evald to Redis", back[0].Median(), back[1].Spread(), back[2].Spread())
	table := measure.NewTable("command", []string{"a replica", "none"}, measure.Lower("us"))
	table.Row([]measure.Result{withReplica, without}, "durable SET")
	sets = newPipeline(1, 64, measure.Scaled(512_000), replicatedSet)
	costTable(t).Row(measure.Alternate(measure.Rounds(5), measure.Config{}.StartAll(t), func(s *measure.Server, _ int) []float64 {
		return []float64{sets.cost(s)}
	}), "SET in memory")
}
