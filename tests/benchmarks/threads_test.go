package benchmarks

// What io-threads gains for scripts that are called without a pipeline.

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
)

// A threaded is a server, or the leader of a Raft group, with one setting of io-threads.
type threaded struct {
	*measure.Server
	threads    int
	parameters map[string]string
	follower   string // its address
}

// A threadLoad is a row of the benchmark.
type threadLoad struct {
	script string // a key of threadScripts
	route  string // TCP, TLS or follower
	depth  int
}

// Each call finds its key, and writes it.
var threadScripts = map[string]struct{ recipe, prefix, args string }{
	"lock":         {"lock_acquire", "l", "token 9000000"},
	"lock of 4 KB": {"lock_acquire", "x", strings.Repeat("t", 4096) + " 9000000"},
	"token bucket": {"token_bucket", "b", "1000000 100"},
}

func ioThreads(t *testing.T) {
	settings := slices.Compact([]int{1, 2, max(2, min(8, runtime.NumCPU()/2))}) // the load generator gets the other half of the CPUs
	measure.Header("servers | keys | script | route | pipeline | server | io-threads | loop us | process us | calls/s | p99 ms")
	for _, topology := range []string{"alone", "Raft"} {
		for i, keys := range []int{measure.Scaled(10_000), measure.Scaled(5_000_000)} {
			loads := []threadLoad{{"lock", "TCP", 1}, {"lock", "TLS", 1}, {"token bucket", "TCP", 1}, {"token bucket", "TLS", 1}}
			if topology == "Raft" {
				loads = append(loads, threadLoad{"lock", "follower", 1})
			} else if i == 0 {
				loads = append(loads, threadLoad{"lock of 4 KB", "TCP", 1}, threadLoad{"lock", "TCP", 16}, threadLoad{"token bucket", "TCP", 16})
			}
			label := func(l threadLoad) []any { return []any{topology, keys, l.script, l.route, l.depth} }
			if loads = slices.DeleteFunc(loads, func(l threadLoad) bool { return !measure.Selected(label(l)...) }); len(loads) == 0 {
				continue
			}
			scope(t, func(t *testing.T) {
				servers, each := startThreaded(t, topology, settings), max(1, keys/2)
				for _, s := range servers {
					fill(s.Server, 0, each-1, `redis.call('SET', 'l' .. i, 'token', 'PX', 9000000)
						redis.call('HSET', 'b' .. i, 'tokens', 1000000, 'at', 1700000000000) redis.call('PEXPIRE', 'b' .. i, 9000000)`)
				}
				for _, l := range loads {
					l.compare(t, servers, each, label(l))
				}
			})
		}
	}
}

// startThreaded starts each program with each setting. Only evald has Raft groups, and the previous release runs once.
func startThreaded(t *testing.T, topology string, settings []int) (all []threaded) {
	ca := certtest.New(t)
	for _, program := range measure.Programs(releases...) {
		p := measure.Find(t, program)
		for _, n := range settings {
			configure := func() measure.Config {
				c := measure.Config{Fsync: "everysec", Parameters: ca.Parameters(), Redis: []string{"--auto-aof-rewrite-percentage", "0"}}
				c.Parameters["io-threads"], c.Parameters["tls-port"], c.Parameters["tls-auth-clients"] = strconv.Itoa(n), proctest.FreePort(t), "no"
				if p.Evald {
					c.Parameters["http-port"], c.Parameters["http-pprof"] = proctest.FreePort(t), "yes"
				}
				return c
			}
			switch {
			case topology == "Raft" && program == "evald":
				all = append(all, startThreadedGroup(t, p, n, []measure.Config{configure(), configure(), configure()}))
			case topology != "Raft" && (program != "previous" || n == 1):
				c := configure()
				all = append(all, threaded{Server: c.Start(t, program), threads: n, parameters: c.Parameters})
			}
		}
	}
	return all
}

func startThreadedGroup(t *testing.T, p measure.Program, threads int, nodes []measure.Config) threaded {
	group := proctest.NewCluster(t, p.Path, len(nodes), "--set", "cluster-election-timeout=3000") // the nodes compete for the CPUs
	for i, c := range nodes {
		c.Fsync = "always"
		group.Start(t, i, c.Args(t, p)...)
	}
	group.AwaitWhole(t)
	i := group.Leader(t)
	return threaded{measure.Connect(t, p, group.Addrs[i]), threads, nodes[i].Parameters, group.Addrs[(i+1)%len(nodes)]}
}

// compare prints a line for each server.
func (l threadLoad) compare(t *testing.T, servers []threaded, keys int, label []any) {
	length := measure.Time(2 * time.Second) // the kernel takes a while to spread new load over the cores
	shares := make([]float64, len(servers))
	connecting := map[int]cpuTime{} // by PID
	// These runs also warm up.
	for i, s := range servers {
		connecting[s.PID] = s.cpuTime(func() { l.run(t, s, keys, "--requests", threadClients()) })
		shares[i] = s.loopShare(t, connecting[s.PID], func(d time.Duration) { l.run(t, s, keys, "--duration", d) })
	}
	results := measure.Rotate(measure.Rounds(5), servers, func(s threaded, round int) []float64 {
		var r bench.Stats
		cpu := s.Cost(1, func() { r = l.run(t, s, keys, "--duration", length, "--seed", round+2) })
		cpu -= connecting[s.PID].process // mostly TLS handshakes
		return []float64{cpu / (r.PerSecond * length.Seconds()), r.PerSecond, r.P99 / 1000}
	})
	for i, r := range results {
		cpu := r[0].Median()
		measure.Row(append(label, servers[i].Name, servers[i].threads, shares[i]*cpu, cpu, r[1].Median(), r[2].Median())...)
	}
}

func threadClients() int { return 50 * max(2, runtime.NumCPU()) }

// A cpuTime is in microseconds. evald reports no main thread.
type cpuTime struct{ process, mainThread float64 }

func (s threaded) cpuTime(work func()) cpuTime {
	mainThread := func() float64 {
		cpu := s.Section("cpu")
		return 1e6 * (cpu.Float("used_cpu_sys_main_thread") + cpu.Float("used_cpu_user_main_thread"))
	}
	before := mainThread()
	process := s.Cost(1, work)
	return cpuTime{process, mainThread() - before}
}

// run confines the load generator to half of the CPUs. Otherwise the kernel often moves it to the core of the thread that wakes it.
func (l threadLoad) run(t *testing.T, s threaded, keys int, flags ...any) bench.Stats {
	script, addr := threadScripts[l.script], s.Addr
	switch l.route {
	case "TLS":
		addr, flags = "127.0.0.1:"+s.parameters["tls-port"], append(flags, "--tls", "--cacert", s.parameters["tls-ca-cert-file"])
	case "follower":
		addr = s.follower
	}
	pinned := []string{"taskset", "-c", fmt.Sprintf("%d-%d", runtime.NumCPU()/2, runtime.NumCPU()-1)}
	flags = append(flags, "--script", measure.Root+"/scripts/recipes/"+script.recipe+".lua", "--args", script.args,
		"--keys", script.prefix+"%{uniform}", "--keyspace", keys, "--clients", threadClients(), "--pipeline", l.depth)
	return generateUnder(t, pinned, []string{addr}, flags...).Summary[0].Servers[0]
}

// loopShare returns the share of the process's CPU time that goes to the thread which executes commands. evald's loop is a goroutine
// and changes threads, so its share comes from a CPU profile. The time for connecting is left out.
func (s threaded) loopShare(t *testing.T, connecting cpuTime, load func(time.Duration)) float64 {
	if !s.Evald {
		all := s.cpuTime(func() { load(measure.Time(time.Second)) })
		return min(1, (all.mainThread-connecting.mainThread)/(all.process-connecting.process))
	}
	length, path, done := max(time.Second, measure.Time(3*time.Second)), t.TempDir()+"/profile", make(chan error, 1)
	go func() {
		done <- download(fmt.Sprintf("http://127.0.0.1:%s/debug/pprof/profile?seconds=%.0f", s.parameters["http-port"], length.Seconds()), path)
	}()
	all := s.cpuTime(func() { load(length) })
	must(t, <-done)
	top := measure.Run(t, "go", "tool", "pprof", "-top", "-cum", path)
	match := regexp.MustCompile(`([\d.]+)% +\S+/server\.\(\*Server\)\.turns`).FindStringSubmatch(top)
	if match == nil {
		t.Fatalf("the profile does not show the loop:\n%.2000s", top)
	}
	percent, err := strconv.ParseFloat(match[1], 64)
	must(t, err)
	return min(1, percent/100*all.process/(all.process-connecting.process))
}

func download(url, path string) error {
	r, err := http.Get(url)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s %.200s %v", url, r.Status, body, err)
	}
	return os.WriteFile(path, body, 0o600)
}
