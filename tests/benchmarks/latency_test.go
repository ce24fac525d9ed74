package benchmarks

// Tail latency, CPU time and memory at ordinary load.

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A latencyLoad is one row of the table.
type latencyLoad struct {
	workload string // of evald bench, or one of latencyScripts
	rate     int
	fsync    string
	tls      bool
}

var latencyLoads = []latencyLoad{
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

var latencyScripts = map[string][]bench.Call{
	"rate_limit": {{Script: "local n = redis.call('INCR', KEYS[1]) redis.call('PEXPIRE', KEYS[1], ARGV[1]) return n",
		Args: []string{"1", "limit:%{uniform}", "3600000"}}},
	"session_2kb": {{Script: "return redis.call('SET', KEYS[1], ARGV[1], 'EX', 3600)",
		Args: []string{"1", "session:%{uniform:20000}", "%{random:2048}"}}},
}

func (l latencyLoad) String() string {
	return fmt.Sprintf("%s, %d/s, %s%s", l.workload, l.rate, l.fsync, map[bool]string{true: ", TLS"}[l.tls])
}

func latency(t *testing.T) {
	measure.Header("load | server | p50 ms | p99 ms | p99.9 ms | CPU us | busy: p99 ms | busy: p99.9 ms | peak RSS MB")
	for _, fsync := range []string{"always", "everysec"} {
		chosen := slices.DeleteFunc(slices.Clone(latencyLoads), func(l latencyLoad) bool { return l.fsync != fsync || !measure.Selected(l) })
		if len(chosen) > 0 {
			scope(t, func(t *testing.T) { compareLatency(t, chosen) })
		}
	}
	table := measure.NewTable("a new server", measure.Names(t, "redis88"), measure.Lower("result"))
	row := func(label string, run func(*measure.Server) float64) {
		if measure.Selected(label) {
			table.Row(onFreshServers(t, 5, measure.Config{Fsync: "everysec"}, []string{"redis88"},
				func(s *measure.Server) []float64 { return []float64{run(s)} }), label)
		}
	}
	const window = 4 * time.Second
	// The first window includes the garbage collections by which a new server returns its startup memory.
	for _, after := range []time.Duration{time.Second, 5 * time.Second} {
		row(fmt.Sprintf("idle CPU time from %v to %v, ms per second", after, after+window), func(s *measure.Server) float64 {
			time.Sleep(testwait.Workload(after))
			before := measure.ProcessCPU(t, s.PID)
			time.Sleep(testwait.Workload(window))
			return measure.Millis(measure.ProcessCPU(t, s.PID)-before) / window.Seconds()
		})
	}
	jobs := strconv.Itoa(measure.Scaled(20_000))
	row("peak RSS for "+jobs+" BullMQ jobs, MB", func(s *measure.Server) float64 {
		_, port, _ := net.SplitHostPort(s.Addr)
		measure.Run(s.TB, "node", "../clients/jobs.mjs", port, jobs)
		return s.PeakMB()
	})
}

// A pausedServer runs only during its own rounds, so its background work falls into them.
type pausedServer struct {
	*measure.Server
	tlsAddr string
	tls     *tls.Config
}

// compareLatency runs loads with one fsync policy. Each plain round is followed by a busy one.
func compareLatency(t *testing.T, loads []latencyLoad) {
	ca := certtest.New(t)
	var servers []pausedServer
	for _, program := range measure.Programs("redis88") {
		c := measure.Config{Fsync: loads[0].fsync, Parameters: ca.Parameters(), Evald: []string{"--set", "enable-debug-command=yes"}}
		c.Parameters["tls-port"] = proctest.FreePort(t)
		s := pausedServer{c.Start(t, program), "127.0.0.1:" + c.Parameters["tls-port"], ca.Client("client")}
		if fill(s.Server, 0, measure.Scaled(1_000_000)-1, "redis.call('SET', 'limit:' .. i, 1, 'PX', 3600000)"); s.Evald {
			s.Do("SAVE")
		}
		s.settle()
		_ = syscall.Kill(s.PID, syscall.SIGSTOP)
		servers = append(servers, s)
	}
	for _, l := range loads {
		label := l.String()
		for i, r := range measure.Alternate(measure.Rounds(5), servers, func(s pausedServer, round int) []float64 {
			plain, cpu, peak := s.round(l, uint64(2*round+1), false)
			busy, _, busyPeak := s.round(l, uint64(2*round+2), true)
			return []float64{plain.P50 / 1e3, plain.P99 / 1e3, plain.P999 / 1e3, cpu, busy.P99 / 1e3, busy.P999 / 1e3, max(peak, busyPeak)}
		}) {
			measure.Row(label, servers[i].Name, r[0].Median(), r[1].Spread(), r[2].Spread(), r[3].Spread(), r[4].Spread(), r[5].Spread(),
				r[6].Median())
			label = ""
		}
	}
}

func (s pausedServer) settle() {
	proctest.Await(s.TB, "the background work", func() bool { return !busyInBackground(s.Server) })
}

func busyInBackground(s *measure.Server) bool {
	info := s.Section("persistence")
	return info.Int("aof_rewrite_in_progress")+info.Int("aof_rewrite_scheduled")+info.Int("store_compacting") > 0
}

// maintenance returns the counters of the background work, if this is the evald under measurement.
func (s pausedServer) maintenance() map[string]string {
	if s.Name != "evald" {
		return nil
	}
	info := s.Section("persistence")
	return map[string]string{"store_flushes": info["store_flushes"], "store_compactions": info["store_compactions"],
		"GC cycles": regexp.MustCompile(`cycles \d+`).FindString(s.Do("MEMORY MALLOC-STATS").Text)}
}

// round returns the CPU time per call in microseconds. A busy round begins with the background work that a short round at a low
// rate would otherwise never see: a flush, a compaction and a garbage collection in evald, and an AOF rewrite in Redis.
func (s pausedServer) round(l latencyLoad, seed uint64, busy bool) (stats bench.Stats, cpu, peakMB float64) {
	_ = syscall.Kill(s.PID, syscall.SIGCONT)
	defer syscall.Kill(s.PID, syscall.SIGSTOP)
	o := bench.Options{Addrs: []string{s.Addr}, Clients: 20, Rates: []int{l.rate}, RandomArrivals: true, Seed: seed, Keep: true,
		Duration: measure.Time(5 * time.Second), Keyspace: measure.Scaled(1_000_000), Calls: latencyScripts[l.workload]}
	if o.Calls == nil {
		o.Workloads, o.Keyspace = []string{l.workload}, 0
	}
	if l.tls {
		o.Addrs[0] = s.tlsAddr
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return (&tls.Dialer{Config: s.tls}).DialContext(ctx, "tcp", addr)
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
		last = mark{done, measure.ProcessCPU(s.TB, s.PID)}
		if first.calls == 0 {
			first = last
			s.ResetPeak()
			if busy && !s.Evald {
				_, _ = proctest.Do(s.Addr, "BGREWRITEAOF") // refused if one is already running
			} else if busy {
				if _, err := proctest.Do(s.Addr, "DEBUG", "MAINTENANCE"); err != nil { // releases up to 0.3.0 can only flush
					_, _ = proctest.Do(s.Addr, "BGSAVE")
				}
			}
		}
	}
	before := s.maintenance()
	report, err := bench.Run(s.TB.Context(), o)
	must(s.TB, err)
	s.settle()
	for counter, n := range s.maintenance() {
		if busy && n == before[counter] {
			s.TB.Errorf("%v: %s has not risen in a busy round", l, counter)
		}
	}
	return report.Results[0].Stats, measure.Micros(last.cpu-first.cpu) / float64(last.calls-first.calls), s.PeakMB()
}
