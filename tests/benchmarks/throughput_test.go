package benchmarks

// The benchmarks whose load comes from evald bench.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
)

const typeWorkloads = "hget,hset,lindex,rpush,sismember,sadd,zscore,zadd,xrange,xadd,getbit,setbit,geodist,geosearch,geoadd,pfcount,pfadd"

var releases = []string{"redis88", "valkey91", "previous"}

// rateTable begins a table for rates.
func rateTable(labels string, names []string) measure.Table {
	return measure.NewTable(labels, names, measure.Higher("req/s"), measure.Plain("p99 ms"), measure.Plain("p50 ms"), measure.Lower("CPU us"))
}

func rates(s bench.Stats) []float64 { return []float64{s.PerSecond, s.P99 / 1000, s.P50 / 1000, s.CPU} }

// compareWorkloads prints a row for each built-in workload, without a pipeline and with one of 16.
func compareWorkloads(t *testing.T, c measure.Config, servers []*measure.Server, rounds, requests int, workloads string) {
	table := rateTable("workload | pipeline | persistence", measure.Names(t, releases...))
	for workload := range strings.SplitSeq(workloads, ",") {
		for _, depth := range []int{1, 16} {
			if !measure.Selected(workload, depth, c) {
				continue
			}
			for _, s := range generate(t, measure.Addrs(servers), "--warmup", "--clients", 50, "--pipeline", depth, "--script", workload,
				"--rounds", measure.Rounds(rounds), "--requests", measure.Scaled(requests)).Summary {
				table.Row(single(s.Servers, rates), s.Workload, depth, c)
			}
		}
	}
}

func throughput(t *testing.T) {
	for _, c := range []measure.Config{{}, {Fsync: "always"}} {
		scope(t, func(t *testing.T) {
			servers := c.StartAll(t, releases...)
			compareWorkloads(t, c, servers, 11, 50_000, "lock_release,sliding_window,leaderboard_page,recipes,get,set,two_writes")
			table := rateTable("mix | persistence", measure.Names(t, releases...))
			for _, mix := range []string{"sessions", "pages", "queue", "feeds"} {
				if measure.Selected("mix "+mix, c) {
					table.Row(single(runMix(t, measure.Addrs(servers), mix).Servers, rates), mix, c)
				}
			}
		})
	}
}

func runMix(t *testing.T, addrs []string, mix string) bench.Summary {
	return generateMix(t, addrs, mix, "--warmup", "--clients", 50, "--rounds", measure.Rounds(11), "--requests", measure.Scaled(50_000),
		"--teardown=flush.lua")
}

// generateMix adds the flags in a file of bench/mixes, which name their scripts relative to that directory.
func generateMix(t *testing.T, addrs []string, mix string, flags ...any) (summary bench.Summary) {
	scope(t, func(t *testing.T) {
		t.Chdir(measure.Root + "/bench/mixes")
		text, err := os.ReadFile(mix + ".mix")
		must(t, err)
		for line := range strings.Lines(string(text)) {
			if line[0] != '#' {
				flags = append(flags, strings.TrimSpace(line))
			}
		}
		summary = generate(t, addrs, flags...).Summary[0]
	})
	return summary
}

func types(t *testing.T) {
	compareWorkloads(t, measure.Config{}, measure.Config{}.StartAll(t, releases...), 5, 40_000, typeWorkloads)
}

func patterns(t *testing.T) {
	var functions []string
	for _, l := range scripts.Libraries() {
		for _, f := range l.Functions {
			if measure.Selected(f.Name) {
				functions = append(functions, f.Name)
			}
		}
	}
	if len(functions) == 0 {
		t.Fatal("ROWS matches no function")
	}
	report := generate(t, measure.Addrs(measure.Config{}.StartAll(t, releases...)), "--warmup", "--pattern", strings.Join(functions, ","),
		"--rounds", measure.Rounds(5), "--requests", measure.Scaled(20_000), "--keyspace", measure.Scaled(100_000))
	table := measure.NewTable("function", measure.Names(t, releases...), measure.Lower("us"), measure.Higher("req/s"))
	for _, s := range report.Summary {
		table.Row(single(s.Servers, func(s bench.Stats) []float64 { return []float64{s.ServerTime, s.PerSecond} }), s.Workload)
	}
	for i, speedup := range report.Speedups {
		fmt.Printf("\nGeometric mean of the server time, to %s: %.2fx\n", measure.Names(t, releases...)[i+1], speedup.ServerTime)
	}
}

// durability compares appendfsync no with a Redis that has no append-only file.
func durability(t *testing.T) {
	rounds, seconds, names := measure.Rounds(5), measure.Time(2*time.Second).Seconds(), measure.Names(t, "redis88")
	table := rateTable("appendfsync | workload | clients", names)
	for _, c := range []measure.Config{{Fsync: "always"}, {Fsync: "everysec"}, {Fsync: "no", Redis: []string{"--appendonly", "no"}}} {
		scope(t, func(t *testing.T) {
			addrs := measure.Addrs(c.StartAll(t, "redis88"))
			for _, workload := range []string{"set", "lock_release", "sliding_window", "leaderboard_page"} {
				for _, clients := range []int{1, 50, 500} {
					if !measure.Selected(c, workload, clients) {
						continue
					}
					run := func(requests, rounds int) []bench.Stats {
						return generate(t, addrs, "--script", workload, "--clients", clients, "--requests", requests, "--rounds", rounds).Summary[0].Servers
					}
					var trial measure.Sample // a round has the requests that the slowest server answers in its time
					for _, s := range run(20*clients+500, 1) {
						trial = append(trial, s.PerSecond)
					}
					table.Row(single(run(max(20*clients, int(trial.Quantile(0)*seconds)), rounds), rates), c, workload, clients)
				}
			}
		})
	}
	const label = "GET of one client beside 50 that SET"
	section(t, func(t *testing.T) {
		results := measure.Alternate(rounds, measure.Config{Fsync: "always"}.StartAll(t, "redis88"), func(s *measure.Server, _ int) []float64 {
			writers := proctest.Command(measure.Evald(t), "bench", "--script=set", "--clients=50", "--addr", s.Addr, "--requests", "1000000000")
			must(t, writers.Start())
			defer writers.Wait()
			defer writers.Process.Signal(os.Interrupt)
			get := func(requests int) bench.Stats {
				return generate(t, []string{s.Addr}, "--script", "get", "--clients", 1, "--requests", requests).Summary[0].Servers[0]
			}
			get(500) // until the writers run
			return rates(get(max(1, int(1000*seconds))))
		})
		table.Row(results, "always", label, 1)
	}, "always", label)
}

// callIDs measures the steady state with 50 clients: each call of a session releases an id, and other ids expire as fast as they come.
func callIDs(t *testing.T) {
	const session = "@~0123456789abcdefghij%{seq:1000..9999}.%{now:us}"               // so many that none has two calls in flight
	const id = "%{seq:10000000..99999999}%{uniform:100000000000000..900000000000000}" // 24 bytes with the round
	rounds, kinds := measure.Rounds(5), []string{"sessions", "other ids", "no ids"}
	table := measure.NewTable("function | pipeline", kinds, measure.Higher("calls/s"))
	for _, call := range []string{"seq_block 1 s:%{uniform:10000} 1", "rl_gcra 1 r:%{uniform:10000} 100000 1 60000 1"} {
		for _, load := range []struct{ depth, requests int }{{1, measure.Scaled(40_000)}, {16, measure.Scaled(120_000)}} {
			name, args, _ := strings.Cut(call, " ")
			section(t, func(t *testing.T) {
				s := measure.Config{Fsync: "always", Parameters: map[string]string{"enable-debug-command": "yes"}}.Start(t, "evald")
				rate := func(id string) []float64 {
					start := time.Now()
					generate(t, []string{s.Addr}, "--command", "FCALL "+name+id+" "+args, "--pipeline", load.depth, "--requests", load.requests)
					return []float64{float64(load.requests) / time.Since(start).Seconds()}
				}
				rate("@a" + id)
				table.Row(measure.Alternate(rounds, kinds, func(kind string, round int) []float64 {
					switch kind {
					case "sessions":
						return rate(session)
					case "no ids":
						return rate("")
					}
					later := time.Now().Add(time.Duration(round+1) * 310 * time.Second) // the ids of the last round expire
					s.Do("DEBUG CLOCK", fmt.Sprint(later.UnixMicro()))
					return rate("@" + string(rune('b'+round)) + id)
				}), name, load.depth)
				if s.Number("call_ids_replayed")+s.Number("call_ids_refused") > 0 || s.Number("call_ids_released") == 0 {
					t.Error("not every call has stored an id")
				}
			}, name, load.depth)
		}
	}
}

// profile makes default.pgo, by which go build optimizes the server. It merges CPU profiles of the pattern library, the scripts and the
// commands of every type in memory, and of writes and application scripts that go to disk.
func profile(t *testing.T) {
	dir, args := t.TempDir(), []string{"tool", "pprof", "-proto"}
	start := func(c measure.Config) *measure.Server {
		path := filepath.Join(dir, strconv.Itoa(len(args)))
		c.Evald, args = append(c.Evald, "--cpuprofile", path), append(args, path)
		return c.Start(t, "evald")
	}
	record := func(c measure.Config, requests int, flags ...any) {
		s := start(c)
		generate(t, []string{s.Addr}, append(flags, "--rounds", measure.Rounds(2), "--requests", measure.Scaled(requests))...)
		s.Stop()
	}
	record(measure.Config{}, 10_000, "--pattern", "all", "--keyspace", measure.Scaled(10_000))
	record(measure.Config{}, 300_000, "--pipeline", 16)
	record(measure.Config{}, 100_000, "--pipeline", 16, "--script", typeWorkloads)
	modules := measure.Config{Fsync: "everysec", Evald: []string{"--set", "bf-initial-size=1000000"}}
	record(modules, 400_000, "--pipeline", 32, "--keyspace", 1_000_000, "--command=R.SETBIT bitmap %{uniform} 1",
		"--command=BF.ADD filter %{uniform}", "--command=BF.EXISTS filter %{uniform}", "--command=TS.ADD series * 1 ON_DUPLICATE LAST",
		"--command=ARSET array %{uniform} value", "--command=ARGET array %{uniform}")
	sketches := start(modules)
	for _, create := range []string{"CMS.INITBYDIM counts 20000 7", "TOPK.RESERVE top 50 2000 7 0.9", "TDIGEST.CREATE digest",
		"CF.RESERVE cuckoo 200000"} {
		sketches.Do(create)
	}
	generate(t, []string{sketches.Addr}, "--pipeline", 32, "--keyspace", 100_000, "--rounds", measure.Rounds(2), "--requests",
		measure.Scaled(400_000), "--command=CMS.INCRBY counts %{uniform} 1", "--command=TOPK.ADD top %{uniform}",
		"--command=TDIGEST.ADD digest %{uniform}", "--command=CF.ADDNX cuckoo %{uniform}", "--command=CMS.QUERY counts %{uniform} a b c",
		"--command=CMS.INFO counts", "--command=TOPK.QUERY top %{uniform}")
	sketches.Stop()
	ports := measure.Config{Fsync: "everysec"}
	for _, name := range []string{"tairstring", "tairzset"} {
		ports.Evald = append(ports.Evald, "--set", "loadmodule="+measure.Root+"/examples/modules/"+name+".lua")
	}
	record(ports, 400_000, "--pipeline", 32, "--keyspace", 10_000, "--command=EXSET s:%{uniform} 1 EX 100", "--command=EXGET s:%{uniform}",
		"--command=EXZADD z %{uniform}#1 m%{uniform}", "--command=EXZRANK z m%{uniform}", "--command=EXZRANGE z 50 59 WITHSCORES")
	record(measure.Config{}, 100_000, "--pipeline", 1)
	record(measure.Config{Fsync: "always"}, 100_000, "--pipeline", 16)
	s := start(measure.Config{Fsync: "everysec"})
	for _, a := range allApplications() {
		a.compare(t, []*measure.Server{s})
	}
	s.Stop()
	measure.Run(t, "go", slices.Insert(args, 3, "-output", dir+"/merged")...)
	measure.Run(t, "mv", dir+"/merged", measure.Root+"/default.pgo")
}
