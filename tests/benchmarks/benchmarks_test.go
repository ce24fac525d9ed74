// Package benchmarks runs one benchmark by its name: make bench NAME=tls. docs/internals/bench-method.md describes the options.
package benchmarks

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
)

// make benchmarks prints the name and the comment of each line.
var benchmarks = map[string]func(*testing.T){
	"applications": applications,                            // CPU time of scripts that are shaped like those of job queues and rate limiters
	"archive":      in("archive", "TestMeasure"),            // lag of the archive, throughput with and without it, and speed of a restore
	"beside":       beside,                                  // latency beside slow scripts
	"blocking":     blocking,                                // CPU time of a module's blocking pop with 1,000 waiters, against BZPOPMIN
	"call-ids":     callIDs,                                 // throughput of bundled write functions with and without call ids
	"cluster":      cluster,                                 // three nodes against one and against Redis; failovers; a stalled disk
	"console":      in("console", "TestCost"),               // what an open page of the console costs the server; needs chromium
	"copy":         copyAndRestore,                          // CPU time of COPY and RESTORE of a million elements
	"disk-bytes":   in("sweep", "TestDiskBytes"),            // bytes written to disk by a script that updates a million session hashes
	"durability":   durability,                              // writes and scripts under always, everysec and no, with 1 to 500 clients
	"growth":       growth,                                  // CPU time of 2,000 and 20,000 libraries, scripts, users and subscriptions
	"import":       importKeys,                              // import of a million small keys
	"instructions": instructions,                            // instructions per request against the previous release; needs valgrind
	"io-threads":   ioThreads,                               // scripts without a pipeline, with and without I/O threads; needs taskset
	"json":         documents,                               // CPU time, memory and WAL bytes of JSON documents: MODULE=libjson.so
	"latency":      latency,                                 // tail latency, CPU time and memory at ordinary load; needs Node
	"links":        in("chaos", "Storm|BulkLoad|LossyLink"), // 10,000 new clients; bulk loads and a snapshot on slow and lossy links
	"live":         live,                                    // latency of live queries, and what idle ones cost other writes
	"loops":        in("loops", "TestSpeed"),                // Lua loops, compiled and interpreted, and in luajit if it is installed
	"lua":          lua,                                     // Lua alone against EVAL on Redis, and gopher-lua's VM
	"memory":       memory,                                  // memory of four shapes of data, in memory and on disk
	"messages":     messages,                                // PUBLISH on each route, against the previous release
	"modules":      bundledModules,                          // CPU time, disk bytes and memory of the bundled modules: MODULE=a directory
	"overwrites":   in("sweep", "TestOverwrites"),           // rate, disk bytes and longest wait when 2 million keys are overwritten
	"patterns":     patterns,                                // server time per call of every function of the pattern library
	"ports":        ports,                                   // CPU time and memory of the example ports against C: MODULE=a directory
	"profile":      profile,                                 // regenerates default.pgo
	"queries":      queries,                                 // vector and text queries: needs a python3 with numpy, hnswlib and redis-py
	"raft-scripts": applicationsOnRaft,                      // the Raft leader's CPU time for the application scripts, against the previous release
	"recovery":     startup,                                 // start with 1M and 10M keys on disk, against Redis loading its RDB file
	"replication":  replication,                             // lag, cutover pauses and CPU cost of replication from and to Redis
	"rest":         rest,                                    // CPU time of a call over HTTP, against an empty handler plus RESP
	"scaling":      in("sweep", "Test(Tool)?Scaling"),       // growth of CPU time from N to 10N, for every command and tool
	"scheduler":    scheduler,                               // GET latency under the loads that the scheduler's rules exist for
	"search":       search,                                  // selective queries at two sizes, and writes without an index
	"shapes":       shapes,                                  // memory per key of sessions, jobs, and each type just above its encoding limits
	"shards":       in("shards", "TestMeasureShards"),       // speed and freeze time of slot moves, and two shards against two servers
	"sweep":        in("sweep", "TestSweep"),                // CPU time of every data command
	"throughput":   throughput,                              // scripts, GET, SET and application mixes; the default
	"tls":          overTLS,                                 // GET and SET over TLS; needs openssl
	"triggers":     triggers,                                // speed of triggers and timers against FCALL, and memory of timers
	"types":        types,                                   // throughput of a read and a write of every type
	"upkeep":       upkeep,                                  // cost of deadlines and conversions of module values
	"vector-sets":  vectorSets,                              // CPU time, recall and memory of vector sets
	"waits":        waits,                                   // the longest wait of a lock beside bulk commands, growth, expiry and backups

	"steady-rate":     steadyRate,     // the highest rate at which the load of steady-state has a p99 of 5 ms
	"steady-state":    steadyState,    // latency, peak RSS and garbage collection of a full cache of 1 GB
	"steady-timeline": steadyTimeline, // latency of that cache over ten minutes, with the peers' AOF rewrites
}

func TestBenchmark(t *testing.T) {
	if measure.Name() == "" {
		t.Skip("the benchmarks: make bench")
	}
	run := benchmarks[measure.Name()]
	if run == nil {
		t.Fatalf("there is no benchmark %q: make benchmarks lists them", measure.Name())
	}
	load, _ := os.ReadFile("/proc/loadavg")
	fmt.Printf("%s\nLoad average: %.4s\n", measure.Caption(t), load)
	run(t)
}

// in returns a benchmark that shares the fixtures of another package in tests/, and is therefore among its tests.
func in(pkg, tests string) func(*testing.T) {
	return func(t *testing.T) {
		goTest(t, "tests/"+pkg, tests, append(measure.Options(), "-measure", measure.Name(), "-binary", measure.Evald(t))...)
	}
}

func goTest(t *testing.T, pkg, tests string, flags ...string) {
	show(t, "go", slices.Concat([]string{"test", "-C", measure.Root + "/" + pkg, "-v", "-vet=off", "-timeout=0", "-run", tests}, flags)...)
}

// show runs a program that prints its own results.
func show(t *testing.T, program string, args ...string) {
	cmd := proctest.Command(program, args...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	must(t, cmd.Run())
}

// lua measures the VM in its own package, without a server around it.
func lua(t *testing.T) {
	goTest(t, "scripting/lua", "TestLuaBench", "-pgo="+measure.Root+"/default.pgo", "-bench-gopher",
		"-bench-rounds", strconv.Itoa(measure.Rounds(21)))
}

// queries runs in Python, like the libraries that it compares with.
func queries(t *testing.T) {
	programs := measure.Programs("previous")
	if len(programs) != 2 || !measure.Find(t, programs[1]).Evald {
		t.Fatal("the text queries are compared with one other evald: set PEERS to previous or to its path")
	}
	show(t, "python3", "../documents/query_cost.py", measure.Evald(t), measure.Find(t, programs[1]).Path)
}

func must(t testing.TB, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

// section runs a part of a benchmark if -rows selects its label. The servers that it starts end with it.
func section(t *testing.T, run func(t *testing.T), label ...any) {
	if measure.Selected(label...) {
		scope(t, run)
	}
}

// scope ends the servers that run starts. A failure ends the benchmark.
func scope(t *testing.T, run func(t *testing.T)) {
	if !t.Run("servers", run) {
		t.FailNow()
	}
}
