// Package latency measures tail latency, CPU time and memory at ordinary load, side by side with Redis: `make bench-latency`.
package latency

import (
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"math"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/internal/testutil/certtest"
)

var (
	binary   = flag.String("binary", "", "the evald to measure; without it the benchmarks are skipped")
	peers    = flag.String("peers", "redis88", "the servers to compare with: redis70, redis88, valkey91, or the path of another evald")
	rounds   = flag.Int("rounds", 5, "rounds per server")
	duration = flag.Duration("time", 5*time.Second, "the length of a round")
	only     = flag.String("rows", "", "a regular expression for the rows to measure")
)

const keyspace = 1_000_000

// A load is one row of the table.
type load struct {
	workload string // of evald bench, or one of custom
	rate     int
	fsync    string
	tls      bool
}

var loads = []load{
	{"rate_limit", 1000, "always", false},
	{"rate_limit", 20_000, "always", false},
	{"rate_limit", 1000, "everysec", false},
	{"rate_limit", 1000, "everysec", true},
	{"rate_limit", 20_000, "everysec", false},
	{"session_2kb", 5000, "everysec", false},
	{"lock_release", 10_000, "everysec", false},
	{"sliding_window", 5000, "everysec", false},
	{"leaderboard_page", 5000, "everysec", false},
}

var custom = map[string][]bench.Call{
	"rate_limit": {{Script: "local n = redis.call('INCR', KEYS[1]) redis.call('PEXPIRE', KEYS[1], ARGV[1]) return n",
		Args: []string{"1", "limit:%{uniform}", "3600000"}}},
	"session_2kb": {{Script: "return redis.call('SET', KEYS[1], ARGV[1], 'EX', 3600)",
		Args: []string{"1", "session:%{uniform:20000}", "%{random:2048}"}}},
}

func (l load) String() string {
	return fmt.Sprintf("%s, %d/s, %s%s", l.workload, l.rate, l.fsync, map[bool]string{true: ", TLS"}[l.tls])
}

// A sample is one round of one server. Times are in microseconds.
type sample struct {
	p50, p99, p999 float64
	cpu            float64 // per call
	peakMB         float64
}

// A pair is a plain round, and the following one with background work.
type pair struct{ plain, busy sample }

func TestLatency(t *testing.T) {
	needBinary(t)
	fmt.Println("| load | server | p50 us | p99 us | p99.9 us | CPU us | busy: p99 us | busy: p99.9 us | peak RSS MB |\n" +
		strings.Repeat("|---", 9) + "|")
	for _, fsync := range []string{"always", "everysec"} {
		chosen := slices.DeleteFunc(slices.Clone(loads), func(l load) bool {
			return l.fsync != fsync || !regexp.MustCompile(*only).MatchString(l.String())
		})
		if len(chosen) > 0 {
			t.Run(fsync, func(t *testing.T) { compare(t, chosen) })
		}
	}
}

// compare runs loads with one fsync policy. Only one server runs at a time, so its background work falls into its own rounds.
func compare(t *testing.T, loads []load) {
	ca := certtest.New(t)
	var servers []*subject
	for _, name := range names() {
		s := start(t, name, loads[0].fsync, ca)
		s.fill()
		s.signal(syscall.SIGSTOP)
		servers = append(servers, s)
	}
	for _, l := range loads {
		samples := make([][]pair, len(servers))
		for round := range *rounds {
			for i, s := range servers {
				seed, client := uint64(2*round+1), ca.Client("client")
				samples[i] = append(samples[i], pair{s.measure(l, seed, false, client), s.measure(l, seed+1, true, client)})
			}
		}
		label := l.String()
		for i, s := range servers {
			cells := []string{label, s.name}
			for column, of := range []func(pair) float64{
				func(p pair) float64 { return p.plain.p50 }, func(p pair) float64 { return p.plain.p99 },
				func(p pair) float64 { return p.plain.p999 }, func(p pair) float64 { return p.plain.cpu },
				func(p pair) float64 { return p.busy.p99 }, func(p pair) float64 { return p.busy.p999 },
				func(p pair) float64 { return max(p.plain.peakMB, p.busy.peakMB) },
			} {
				cells = append(cells, spread(samples[i], of, column > 0 && column < 6))
			}
			fmt.Println("| " + strings.Join(cells, " | ") + " |")
			label = ""
		}
	}
}

// spread formats the median of the rounds, and optionally their range.
func spread[T any](rounds []T, of func(T) float64, withRange bool) string {
	var values []float64
	for _, r := range rounds {
		values = append(values, of(r))
	}
	slices.Sort(values)
	number := func(v float64) string {
		if v < 10 {
			return fmt.Sprintf("%.1f", v)
		}
		return fmt.Sprint(int(math.Round(v)))
	}
	text := number(values[len(values)/2])
	if withRange {
		text += " (" + number(values[0]) + "-" + number(values[len(values)-1]) + ")"
	}
	return text
}

// measure runs one round. A busy round begins with the background work that a short round at a low rate would otherwise never see:
// a flush, a compaction and a garbage collection in evald, and a rewrite of the append-only file in Redis.
func (s *subject) measure(l load, seed uint64, busy bool, client *tls.Config) sample {
	s.signal(syscall.SIGCONT)
	defer s.signal(syscall.SIGSTOP)
	o := bench.Options{Addrs: []string{s.addr}, Clients: 20, Rates: []int{l.rate}, RandomArrivals: true, Duration: *duration, Seed: seed,
		Keyspace: keyspace, Calls: custom[l.workload], Keep: true}
	if o.Calls == nil {
		o.Workloads, o.Keyspace = []string{l.workload}, 0
	}
	if l.tls {
		o.Addrs[0] = s.tlsAddr
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return (&tls.Dialer{Config: client}).DialContext(ctx, "tcp", addr)
		}
	}
	type mark struct {
		calls int
		cpu   time.Duration
	}
	var first, last mark // the first follows the setup and the handshakes
	o.Progress = func(step string, done, total int) {
		if strings.HasPrefix(step, "fill ") || done == 0 {
			return
		}
		last = mark{done, s.cpu()}
		if first.calls == 0 {
			first = last
			s.resetPeak()
			if busy {
				s.startMaintenance()
			}
		}
	}
	before := s.maintenance()
	report, err := bench.Run(s.t.Context(), o)
	if err != nil {
		s.t.Fatal(err)
	}
	s.settle()
	for counter, n := range s.maintenance() {
		if busy && n == before[counter] && s.name == "evald" {
			s.t.Errorf("%v: %s has not risen in a busy round", l, counter)
		}
	}
	r := report.Results[0]
	return sample{r.P50, r.P99, r.P999, float64((last.cpu - first.cpu).Microseconds()) / float64(last.calls-first.calls), s.peakMB()}
}
