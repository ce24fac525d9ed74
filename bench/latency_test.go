package bench

import (
	"context"
	"io"
	"math"
	"net"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidwall/resp"
)

// dialSimulated connects to servers in memory. Each calls service for its n-th GET or SET, and refuses other commands.
func dialSimulated(service func(addr, command string, n int)) func(context.Context, string) (net.Conn, error) {
	counts := map[string]int{}
	return func(_ context.Context, addr string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			for r := resp.NewReader(server); ; {
				v, _, err := r.ReadValue()
				if err != nil {
					return
				}
				reply := "-NOPERM no\r\n"
				if command := v.Array()[0].String(); command == "GET" || command == "SET" {
					counts[addr]++
					service(addr, command, counts[addr])
					reply = "+OK\r\n"
				}
				io.WriteString(server, reply)
			}
		}()
		return client, nil
	}
}

func near(got, want float64) bool { return math.Abs(got-want) <= want/500 }

// Only the third of five rounds is slow, so no median shows it. The warm-up is slower still, and must not count.
func TestSummaryCoversAllRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := dialSimulated(func(addr, command string, n int) {
			switch {
			case n == 1:
				time.Sleep(9 * time.Second)
			case addr == "a" && command == "SET" && n > 300 && n <= 400:
				time.Sleep(2 * time.Second)
			default:
				time.Sleep(time.Millisecond)
			}
		})
		r, err := Run(t.Context(), Options{Addrs: []string{"a", "b"}, Dial: dial, Clients: 1, Requests: 100, Warmup: true, Keep: true,
			Calls: []Call{{Args: []string{"GET", "k"}}, {Args: []string{"SET", "k", "v"}}}})
		if err != nil {
			t.Fatal(err)
		}
		s := r.Summary[0]
		for name, c := range map[string]struct {
			got  Stats
			tail float64
		}{"a": {s.Servers[0], 2e6}, "b": {s.Servers[1], 1e3}, "GET": {s.Calls[0].Servers[0], 1e3}, "SET": {s.Calls[1].Servers[0], 2e6}} {
			if !near(c.got.P50, 1e3) || !near(c.got.P99, c.tail) || !near(c.got.P999, c.tail) || !near(c.got.Max, c.tail) {
				t.Errorf("%s = %+v, want a p50 of 1000 us and a tail of %v us", name, c.got, c.tail)
			}
		}
		if curve := s.Percentiles[0]; len(curve) != 26 || !near(curve[25].Latency, 2e6) {
			t.Errorf("percentiles = %v, want 26 for 500 requests, up to 2 s", curve)
		}
		if m := r.Medians(s, 0); !near(m.Max, 1e3) || s.Servers[0].PerSecond != 1000 {
			t.Errorf("medians = %+v, throughput = %v; want those of a fast round", m, s.Servers[0].PerSecond)
		}
		for server, want := range []string{`(?s)\n +1\.000 +0\.500000 .*\n +2000\.\d+ +1\.000000 +500 `, `\n +1\.000 +1\.000000 +500 `} {
			if got := s.Distribution(server); !regexp.MustCompile(want).MatchString(got) {
				t.Errorf("distribution of server %d:\n%s\nwant %s", server, got, want)
			}
		}
		for _, round := range r.Results {
			if round.Detail.hists != nil {
				t.Fatalf("round %d keeps its histograms", round.Round)
			}
		}
	})
}

// roundOf returns a round in which every request has the latency s.P50.
func roundOf(server, round int, s Stats) Result {
	h := newHistogram(3)
	record(h, time.Duration(s.P50*1e3), 100)
	return Result{Workload: "get", Server: server, Round: round, Requests: 100, Stats: s.withLatency(h), Detail: &Detail{hists: histograms{h}}}
}

// summarise completes a report of one workload.
func summarise(r *Report) {
	merged := make([]histograms, len(r.Addrs))
	for _, round := range r.Results {
		merged[round.Server].merge(round)
	}
	r.addSummary(Summary{Workload: r.Results[0].Workload}, merged)
	r.addSpeedups()
}

func TestChangesCoverAllRequests(t *testing.T) {
	var rounds [2][]Result
	var merged [2]histograms
	for side, latencies := range [][]float64{{10, 10, 10}, {10, 5000, 10}} {
		for i, us := range latencies {
			r := roundOf(side, i+1, Stats{P50: us, ServerTime: 1})
			merged[side].merge(r)
			rounds[side] = append(rounds[side], r)
		}
	}
	if c := changes(rounds[0], rounds[1], merged, 0.1)[0]; !near(c.P99[0], 10) || !near(c.P99[1], 5000) || !near(c.Max[1], 5000) {
		t.Errorf("p99 = %v, max = %v; want 10 and 5000", c.P99, c.Max)
	}
}

func TestWorkloadIsChosenOnce(t *testing.T) {
	if loads, err := choose([]string{"get", "set", "get"}); err != nil || len(loads) != 2 {
		t.Errorf("got %d workloads, %v; want 2", len(loads), err)
	}
}
