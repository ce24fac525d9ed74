package replication

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/redistest"
)

var (
	measure  = flag.Bool("measure", false, "measure lag, cutover pauses and CPU cost")
	previous = flag.String("previous", "", "with -measure: an evald `binary` without replication, to compare with")
)

const writeRate = 30_000

func sets(from, to int) (list [][]string) {
	for i := from; i < to; i++ {
		list = append(list, []string{"SET", "key:" + strconv.Itoa(i%100_000), "0123456789abcdef0123456789abcdef"})
	}
	return list
}

// load writes at writeRate, and publishes the time of each pipeline. stop returns the rate that it has reached.
func load(n *node) (stop func() float64) {
	c, began, sent := proctest.DialClient(n.t, n.Addr), time.Now(), 0
	end := repeat(n.t, time.Millisecond, func() {
		due := int(time.Since(began).Seconds() * writeRate)
		list := append(sets(sent, due), []string{"PUBLISH", "clock", fmt.Sprint(time.Now().UnixMicro())})
		for _, args := range list {
			c.Send(args...)
		}
		c.Flush() // a cutover may close the connection
		for range list {
			c.Receive()
		}
		sent = due
	})
	return func() float64 { end(); return float64(sent) / time.Since(began).Seconds() }
}

// lagP99 is the time in ms from sending a write to the primary until a subscriber of the replica learns of it.
func lagP99(replica *node) float64 {
	c := connect(replica.t, replica.Addr)
	defer c.Close()
	c.Do("SUBSCRIBE clock")
	var lags []float64
	for began := time.Now(); time.Since(began) < 2*time.Second; {
		sent, _ := strconv.ParseInt(c.Receive().Elems[2].Text, 10, 64)
		lags = append(lags, float64(time.Now().UnixMicro()-sent)/1000)
	}
	slices.Sort(lags)
	return lags[len(lags)*99/100]
}

// cutoverPause is the longest time in ms between two acknowledged writes of a client that knows both servers.
func cutoverPause(from, to *node) float64 {
	c, next, last := proctest.DialClient(from.t, from.Addr), proctest.DialClient(to.t, to.Addr), time.Now()
	addr := from.Addr
	var longest time.Duration
	stop := repeat(from.t, time.Millisecond, func() {
		if _, err := c.Do("SET", "moved", addr); err == nil {
			longest, last = max(longest, time.Since(last)), time.Now()
		} else {
			c, addr = next, to.Addr
		}
	})
	mustMigrate(from.t, from.Addr, to.Addr, "--cutover", "--no-verify")
	proctest.Await(to.t, "a write", func() bool { return to.Try("GET moved") == to.Addr })
	stop()
	return longest.Seconds() * 1000
}

// cpuPerSet is in ns.
func cpuPerSet(n *node, pipelines int) float64 {
	cpu := func() float64 {
		user, _ := strconv.ParseFloat(n.Info("used_cpu_user"), 64)
		sys, _ := strconv.ParseFloat(n.Info("used_cpu_sys"), 64)
		return user + sys
	}
	before := cpu()
	for i := range pipelines {
		n.pipeline(sets(64*i, 64*i+64))
	}
	return (cpu() - before) * 1e9 / float64(64*pipelines)
}

func TestMeasure(t *testing.T) {
	if !*measure {
		t.Skip("a measurement: make bench-replication")
	}
	results := map[string][]float64{}
	add := func(name string, v float64) { results[name] = append(results[name], v) }
	old, own, alone := startPeer(t, redistest.Redis88), startEvald(t), startEvald(t)
	memory := map[string]*node{"unused": connect(t, proctest.Start(t, evald(t)))}
	if *previous != "" {
		memory["previous binary"] = connect(t, proctest.Start(t, *previous))
	}
	mustMigrate(t, old.Addr, own.Addr)
	move := func(name string, from, to *node) {
		stop := load(from)
		add(name+": lag p99, ms (target: 100)", lagP99(to))
		add(name+": writes/s", stop())
		defer load(from)()
		add(name+": cutover pause, ms (target: 200)", cutoverPause(from, to))
	}
	for range 5 {
		move("Redis to evald", old, own)
		add("CPU ns per durable SET: with a replica", cpuPerSet(own, 2000))
		add("CPU ns per durable SET: unused", cpuPerSet(alone, 2000))
		move("evald to Redis", own, old)
		for name, n := range memory {
			add("CPU ns per SET in memory: "+name, cpuPerSet(n, 8000))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(results)) {
		v := slices.Sorted(slices.Values(results[name]))
		fmt.Printf("%-50s median %8.1f  (%.1f to %.1f)\n", name, v[len(v)/2], v[0], v[len(v)-1])
	}
}
