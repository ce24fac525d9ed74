package benchmarks

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
)

// A countedLoad is a row of the benchmark. It comes from one client, in pipelines of countedDepth.
type countedLoad struct {
	name     string
	requests int // of the shorter run
	send     func(t *testing.T, p measure.Program, addr string, requests int)
}

const countedDepth = 16

func countedLoads() (loads []countedLoad) {
	flags := func(requests int) []any {
		return []any{"--requests", requests, "--clients", 1, "--pipeline", countedDepth, "--keep"}
	}
	for _, name := range []string{"recipe_lock_release", "recipe_sliding_window", "recipe_leaderboard_page", "get", "set"} {
		loads = append(loads, countedLoad{name, 8000, func(t *testing.T, _ measure.Program, addr string, requests int) {
			generate(t, []string{addr}, append(flags(requests), "--script", name, "--keyspace", 2000)...)
		}})
	}
	return append(loads,
		countedCalls("empty command", emptyModule, "EMPTY.CREATE value", "EMPTY.READ value"),
		countedCalls("BF.EXISTS", "", "BF.RESERVE bf 0.01 1000000 ; BF.MADD bf item:#*1000", "BF.EXISTS bf item:{1000}"),
		countedCalls("BF.ADD", "", "BF.RESERVE bf 0.01 1000000", "BF.ADD bf item:#"),
		countedCalls("CMS.INCRBY", "", "CMS.INITBYDIM cms 20000 7", "CMS.INCRBY cms item:# 1"),
		countedCalls("FCALL", gettingLibrary, "SET text 1", "FCALL get 1 text"),
		countedLoad{"mix queue", 1600, func(t *testing.T, _ measure.Program, addr string, requests int) {
			generateMix(t, []string{addr}, "queue", flags(requests)...)
		}})
}

const gettingLibrary = `#!lua name=getting
redis.register_function('get', function(keys) return redis.call('GET', keys[1]) end)`

// countedCalls returns the load of a line in the notation of testdata/modules.txt. library may be empty.
func countedCalls(name, library, setUp, line string) countedLoad {
	return countedLoad{name, 8000, func(t *testing.T, p measure.Program, addr string, requests int) {
		s := measure.Connect(t, p, addr)
		if library != "" {
			s.Do("FUNCTION LOAD", library)
		}
		parseCalls(setUp).pipeline(0, 1, 1).send(s)
		parseCalls(line).pipeline(0, requests, countedDepth).send(s)
	}}
}

// instructions counts the user-space instructions of a request under Valgrind. On an idle machine, the count varies far less
// than a timing. It fails if a workload takes 3% more than on a peer.
func instructions(t *testing.T) {
	names := measure.Names(t, "previous")
	table := measure.NewTable("workload | persistence", names, measure.Lower("instructions"))
	for _, c := range []measure.Config{{}, {Fsync: "everysec"}} {
		for _, load := range countedLoads() {
			workload, few, many := load.name, measure.Scaled(load.requests), measure.Scaled(5*load.requests)
			if !measure.Selected(workload, c) {
				continue
			}
			var perRequest []map[string]float64 // of each program, by function
			results := single(measure.Programs("previous"), func(program string) []float64 {
				p := measure.Find(t, program) // the difference of two runs leaves out the start and the shutdown
				long, short := countInstructions(t, p, c, load, many), countInstructions(t, p, c, load, few)
				added, total := subtract(long, short), 0.0
				for function := range added {
					added[function] /= float64(many - few)
					total += added[function]
				}
				if total <= 0 {
					t.Fatalf("%s, %v, %s: the shorter run took more instructions, in %s", workload, c, program, largest(subtract(short, long)))
				}
				perRequest = append(perRequest, added)
				return []float64{total}
			})
			table.Row(results, workload, c)
			for i, r := range results {
				if results[0][0].Median() > 1.03*r[0].Median() {
					t.Errorf("%s, %v: over 3%% more instructions than %s; a request takes more in %s", workload, c, names[i],
						largest(subtract(perRequest[0], perRequest[i])))
				}
			}
		}
	}
}

// subtract returns the counts of a less those of b, for the functions of both.
func subtract(a, b map[string]float64) map[string]float64 {
	difference := maps.Clone(a)
	for function, n := range b {
		difference[function] -= n
	}
	return difference
}

// largest lists the functions with the highest counts. The compiler's inlining can move a count between a function and its caller.
func largest(counts map[string]float64) string {
	functions := slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Compare(counts[b], counts[a]) })
	var list strings.Builder
	for _, function := range functions[:min(10, len(functions))] {
		fmt.Fprintf(&list, "\n%+8.0f %s", counts[function], function)
	}
	return list.String()
}

// countInstructions returns the count of each function, from a server's start to its end. The garbage collector is off, because the
// number of its cycles would vary.
// Valgrind runs one thread at a time. Without fair scheduling, a thread that spins in Go's runtime can starve the one that it waits for,
// and add billions of instructions.
func countInstructions(t *testing.T, p measure.Program, c measure.Config, load countedLoad, requests int) map[string]float64 {
	addr, dir := proctest.FreeAddr(t), t.TempDir()
	stop := launch(t, addr, "env", append([]string{"GOGC=off", "GODEBUG=asyncpreemptoff=1", "valgrind", "-q", "--tool=cachegrind",
		"--fair-sched=try", "--cache-sim=no", "--cachegrind-out-file=" + dir + "/counts",
		p.Path, "serve", "--addr", addr, "--dir", dir + "/data"}, c.Args(t, p)...)...)
	load.send(t, p, addr, requests)
	stop()
	counts, err := os.ReadFile(dir + "/counts")
	must(t, err)
	function, byFunction := "", map[string]float64{}
	for line := range strings.Lines(string(counts)) {
		var number, n float64
		if name, ok := strings.CutPrefix(line, "fn="); ok {
			function = strings.TrimSpace(name)
		} else if _, err := fmt.Sscan(line, &number, &n); err == nil { // a line of source, and its instructions
			byFunction[function] += n
		}
	}
	return byFunction
}
