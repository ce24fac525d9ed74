package benchmarks

import (
	"bytes"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

func live(t *testing.T) {
	section(t, idleQueries, "idle queries")
	measure.Header("subscribers | appendfsync | writes/s | messages/s | p50 | p99 | p99.9 | p99 of a write | server CPU")
	for _, subscribers := range []int{1, measure.Scaled(1000)} {
		for _, policy := range []string{"everysec", "always"} {
			section(t, func(t *testing.T) { liveLatency(t, subscribers, policy) }, subscribers, policy)
		}
	}
}

func boardKeys(i int) []string {
	return []string{fmt.Sprintf("lb:{%d}", i), fmt.Sprintf("lb:{%d}:info", i)}
}

// idleQueries compares the CPU time of unrelated writes with that of a server without subscribers, and of the peers.
func idleQueries(t *testing.T) {
	s, queries := measure.Config{}.Start(t, "evald"), measure.Scaled(10_000)
	subscriber := proctest.Dial(t, s.Addr)
	for i := range queries {
		subscriber.Do("SUBSCRIBE", reply.LiveChannel("lb_top", boardKeys(i), []string{"10"}))
		subscriber.Receive()
	}
	servers := append([]*measure.Server{s}, measure.Config{}.StartAll(t)...)
	table := measure.NewTable("command", append([]string{"idle queries", "none"}, measure.Names(t)[1:]...), measure.Lower("us").Paired())
	// The second command is the worst case: its keys begin like those of the queries.
	for _, r := range []struct {
		line  string
		calls int // in a round
	}{{"SET key:# value", 50_000}, {"SET lb:{x#} value", 50_000}, {"FCALL rl_fixed 1 rl:# 1000000 3600000 1", 5000}} {
		load := newPipeline(1, 500, measure.Scaled(r.calls), numbered(r.line, 0))
		for _, s := range servers {
			load.run(s) // creates the keys
		}
		table.Row(measure.Rotate(measure.Rounds(201), servers, func(s *measure.Server, _ int) []float64 {
			return []float64{load.cost(s)}
		}), r.line)
	}
	if int(s.Number("live_queries")) != queries || int(s.Number("live_runs")) != queries {
		t.Errorf("%s queries have run %s times", s.Info("live_queries"), s.Info("live_runs"))
	}
	fmt.Printf("\nAn idle query takes %d bytes.\n", int(s.Number("live_memory_bytes"))/queries)
}

type delivery struct {
	write int
	at    time.Duration
}

// listen records the best score of each message, until that is last.
func listen(t *testing.T, c net.Conn, began time.Time, last int, ready *sync.WaitGroup) (got []delivery) {
	c.SetDeadline(time.Now().Add(measure.Time(10*time.Second) + time.Minute))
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

// liveLatency writes 10,000 scores a second. Each is the new best one and equals the write's number, so a message shows which writes it
// includes. Every write counts for every subscriber: from its reply to the first message that includes it.
func liveLatency(t *testing.T, subscribers int, policy string) {
	const interval = 100 * time.Microsecond
	s, writes, began := measure.Config{Fsync: policy}.Start(t, "evald"), int(measure.Time(10*time.Second)/interval), time.Now()
	submit := func(b []byte, n int) []byte {
		return respclient.AppendCommand(b, "FCALL", "lb_submit", "2", "lb:{0}", "lb:{0}:info", fmt.Sprint("player", n%10_000), strconv.Itoa(n))
	}
	s.Do("FCALL lb_create 2 lb:{0} lb:{0}:info")
	s.Do("FCALL lb_submit 2 lb:{0} lb:{0}:info player0 0")
	writer := proctest.Dial(t, s.Addr).Conn
	var ready, done sync.WaitGroup
	got := make([][]delivery, subscribers)
	for i := range got {
		c := proctest.Dial(t, s.Addr).Conn
		ready.Add(1)
		done.Go(func() { got[i] = listen(t, c, began, writes, &ready) })
	}
	ready.Wait()

	sent, committed, first := make([]time.Duration, writes+1), make([]time.Duration, 1, writes+1), time.Since(began)
	var replied atomic.Bool
	cpu := s.CPU()
	done.Go(func() {
		defer replied.Store(true)
		err := readReplies(writer, make([]byte, 64<<10), func(n int) bool {
			for at := time.Since(began); n > 0; n-- {
				committed = append(committed, at)
			}
			return len(committed) <= writes
		})
		if err != nil {
			t.Error(err)
		}
	})
	tick := time.NewTicker(testwait.Workload(500 * time.Microsecond))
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
	measure.Row(subscribers, policy, float64(writes)/seconds, float64(messages)/seconds, delays.at(0.5), delays.at(0.99), delays.at(0.999),
		replies.at(0.99), fmt.Sprintf("%.0f%%", 100*(s.CPU()-cpu).Seconds()/seconds))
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
