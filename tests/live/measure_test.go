// Package live runs the guide to live queries, and measures them: make bench-live. The model test is in package server.
package live

import (
	"bytes"
	"flag"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/wire/reply"
)

var (
	binary   = flag.String("binary", "", "the executable to measure")
	baseline = flag.String("baseline", "", "an executable without live queries, to compare with")
	rounds   = flag.Int("rounds", 201, "rounds of each comparison")
	duration = flag.Duration("duration", 10*time.Second, "of each measurement of latency")
)

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, bin string, args ...string) string {
	if *binary == "" {
		t.Skip("a benchmark: make bench-live")
	}
	p, err := proctest.Run(bin, args...)
	must(t, err)
	t.Cleanup(p.Kill)
	must(t, p.Ready(time.Minute))
	return p.Addr
}

func dial(t *testing.T, addr string) net.Conn {
	c, err := net.Dial("tcp", addr)
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func info(t *testing.T, addr string) reply.Info {
	text, err := proctest.Do(addr, "INFO")
	must(t, err)
	return reply.ParseInfo(text)
}

// readReplies calls got with the number of replies in each read, until it returns false.
func readReplies(t *testing.T, c net.Conn, got func(n int) bool) {
	var counter reply.Counter
	for buf, kept := make([]byte, 1<<16), 0; ; {
		n, err := c.Read(buf[kept:])
		used, replies, _ := counter.Feed(buf[:kept+n])
		if kept = copy(buf, buf[used:kept+n]); err != nil || counter.Errors > 0 {
			t.Error(err, counter.FirstError)
			return
		}
		if !got(replies) {
			return
		}
	}
}

// sendAll sends batches of depth commands, and waits for the replies of each.
func sendAll(t *testing.T, c net.Conn, batches [][]byte, depth int) {
	for _, batch := range batches {
		c.Write(batch)
		left := depth
		readReplies(t, c, func(n int) bool { left -= n; return left > 0 })
		if t.Failed() {
			t.FailNow()
		}
	}
}

func cpuSeconds(t *testing.T, addr string) float64 {
	text, err := proctest.Do(addr, "INFO", "cpu")
	must(t, err)
	cpu := reply.ParseInfo(text)
	return cpu.Float("used_cpu_sys") + cpu.Float("used_cpu_user")
}

func boardKeys(i int) []string {
	return []string{fmt.Sprintf("lb:{%d}", i), fmt.Sprintf("lb:{%d}:info", i)}
}

// TestCost compares the CPU time of unrelated writes on servers that take turns.
func TestCost(t *testing.T) {
	const depth, queries = 500, 10_000
	names := []string{"no subscribers", "10,000 idle queries"}
	addrs := []string{start(t, *binary, "--in-memory"), start(t, *binary, "--in-memory")}
	if *baseline != "" {
		names, addrs = append(names, "baseline"), append(addrs, start(t, *baseline, "--in-memory"))
	}
	subscriber := dial(t, addrs[1])
	for i := range queries {
		subscriber.Write(respclient.AppendCommand(nil, "SUBSCRIBE", reply.LiveChannel("lb_top", boardKeys(i), []string{"10"})))
		left := 2
		readReplies(t, subscriber, func(n int) bool { left -= n; return left > 0 })
	}
	fmt.Printf("| command | server | CPU ns per command, median | against no subscribers, median of rounds |\n|---|---|---|---|\n")
	// The second command is the worst case: its keys begin like those of the queries.
	for _, line := range []string{"SET key:# value", "SET lb:{x#} value", "FCALL rl_fixed 1 rl:# 1000000 3600000 1"} {
		batches := make([][]byte, 100)
		for i := range len(batches) * depth {
			batches[i/depth] = respclient.AppendCommand(batches[i/depth], strings.Fields(strings.Replace(line, "#", strconv.Itoa(i%50_000), 1))...)
		}
		if strings.HasPrefix(line, "FCALL") {
			batches = batches[:10]
		}
		times, ratios := make([][]float64, len(addrs)), make([][]float64, len(addrs))
		for round := range *rounds + 1 {
			for k := range addrs {
				i := (k + round) % len(addrs)
				c, before := dial(t, addrs[i]), cpuSeconds(t, addrs[i])
				sendAll(t, c, batches, depth)
				times[i] = append(times[i], 1e9*(cpuSeconds(t, addrs[i])-before)/float64(len(batches)*depth))
				c.Close()
			}
			for i := range addrs {
				ratios[i] = append(ratios[i], times[i][round]/times[0][round])
			}
		}
		median := func(list []float64) float64 { return slices.Sorted(slices.Values(list[1:]))[*rounds/2] } // the first creates the keys
		for i, name := range names {
			fmt.Printf("| %s | %s | %.0f | %+.1f%% |\n", strings.Join(strings.Fields(line)[:2], " "), name, median(times[i]),
				100*(median(ratios[i])-1))
		}
	}
	after := info(t, addrs[1])
	if after.Int("live_queries") != queries || after.Int("live_runs") != queries {
		t.Errorf("%s queries have run %s times", after["live_queries"], after["live_runs"])
	}
	fmt.Printf("\nAn idle query takes %d bytes.\n\n", after.Int("live_memory_bytes")/queries)
}

// TestLatency writes 10,000 scores a second. Each is the new best one and equals the write's number, so a message shows which writes it
// includes. Every write counts for every subscriber: from its reply to the first message that includes it.
func TestLatency(t *testing.T) {
	fmt.Printf("| subscribers | appendfsync | writes/s | messages/s | p50 | p99 | p99.9 | p99 of a write | server CPU |\n%s|\n",
		strings.Repeat("|---", 9))
	for _, subscribers := range []int{1, 1000} {
		for _, policy := range []string{"everysec", "always"} {
			t.Run(fmt.Sprint(subscribers, policy), func(t *testing.T) { measureLatency(t, subscribers, policy) })
		}
	}
}

type delivery struct {
	write int
	at    time.Duration
}

// listen records the best score of each message, until that is last.
func listen(t *testing.T, c net.Conn, began time.Time, last int, ready *sync.WaitGroup) (got []delivery) {
	c.SetDeadline(time.Now().Add(*duration + time.Minute))
	c.Write(respclient.AppendCommand(nil, "SUBSCRIBE", reply.LiveChannel("lb_top", boardKeys(0), []string{"10"})))
	subscribed := sync.OnceFunc(ready.Done)
	defer subscribed()
	for buf, kept := make([]byte, 8<<10), 0; len(got) == 0 || got[len(got)-1].write < last; {
		n, err := c.Read(buf[kept:])
		if err != nil {
			t.Error(err)
			break
		}
		rest, at := buf[:kept+n], time.Since(began)
		for {
			message, after, whole := bytes.Cut(rest, []byte("}\r\n"))
			if !whole {
				break
			}
			_, value, _ := bytes.Cut(message, []byte(`{"value":`)) // [total,1,"member","score",...
			write, _ := strconv.Atoi(string(bytes.SplitN(value, []byte(`"`), 5)[3]))
			got, rest = append(got, delivery{write, at}), after
			subscribed()
		}
		kept = copy(buf, rest)
	}
	return got
}

func measureLatency(t *testing.T, subscribers int, policy string) {
	const interval = 100 * time.Microsecond
	addr, writes, began := start(t, *binary, "--dir", t.TempDir(), "--set", "appendfsync="+policy), int(*duration/interval), time.Now()
	submit := func(b []byte, n int) []byte {
		return respclient.AppendCommand(b, "FCALL", "lb_submit", "2", "lb:{0}", "lb:{0}:info", fmt.Sprint("player", n%10_000), strconv.Itoa(n))
	}
	writer := dial(t, addr)
	sendAll(t, writer, [][]byte{respclient.AppendCommand(nil, "FCALL", "lb_create", "2", "lb:{0}", "lb:{0}:info"), submit(nil, 0)}, 1)
	var ready, done sync.WaitGroup
	got := make([][]delivery, subscribers)
	for i := range got {
		c := dial(t, addr)
		ready.Add(1)
		done.Go(func() { got[i] = listen(t, c, began, writes, &ready) })
	}
	ready.Wait()

	sent, committed, first := make([]time.Duration, writes+1), make([]time.Duration, 1, writes+1), time.Since(began)
	var replied atomic.Bool
	cpu := cpuSeconds(t, addr)
	done.Go(func() {
		defer replied.Store(true)
		readReplies(t, writer, func(n int) bool {
			for at := time.Since(began); n > 0; n-- {
				committed = append(committed, at)
			}
			return len(committed) <= writes
		})
	})
	tick := time.NewTicker(500 * time.Microsecond)
	defer tick.Stop()
	for n, b := 1, []byte(nil); n <= writes && !replied.Load(); <-tick.C {
		for now := time.Since(began); n <= writes && first+time.Duration(n)*interval <= now; n++ {
			b, sent[n] = submit(b, n), now
		}
		writer.Write(b)
		b = b[:0]
	}
	if done.Wait(); t.Failed() {
		return
	}

	var delays, replies histogram
	messages := 0
	for _, list := range got {
		messages += len(list)
		for i := 1; i < len(list); i++ {
			for n := list[i-1].write + 1; n <= list[i].write; n++ {
				delays.add(list[i].at - committed[n])
			}
		}
	}
	for n := 1; n <= writes; n++ {
		replies.add(committed[n] - sent[n])
	}
	seconds := (committed[writes] - first).Seconds()
	fmt.Printf("| %d | %s | %.0f | %.0f | %s | %s | %s | %s | %.0f%% |\n", subscribers, policy, float64(writes)/seconds,
		float64(messages)/seconds, delays.at(0.5), delays.at(0.99), delays.at(0.999), replies.at(0.99), 100*(cpuSeconds(t, addr)-cpu)/seconds)
}

// histogram counts durations in steps of 0.1 ms.
type histogram struct {
	counts [100_000]int
	total  int
}

func (h *histogram) add(d time.Duration) {
	h.counts[min(max(0, int(d/(100*time.Microsecond))), len(h.counts)-1)]++
	h.total++
}

func (h *histogram) at(share float64) string {
	i := 0
	for seen := h.counts[0]; float64(seen) < share*float64(h.total); seen += h.counts[i] {
		i++
	}
	return fmt.Sprintf("%.1f ms", float64(i+1)/10)
}
