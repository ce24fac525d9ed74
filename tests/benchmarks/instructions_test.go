package benchmarks

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/evald/evald/internal/testutil/measure"
	"github.com/evald/evald/internal/testutil/proctest"
)

// instructions counts the user-space instructions of a request under Valgrind. On an idle machine, the count varies far less
// than a timing. It fails if a workload takes 3% more than on a peer.
func instructions(t *testing.T) {
	few, many, names := measure.Scaled(8000), measure.Scaled(40_000), measure.Names(t, "previous")
	table := measure.NewTable("workload | persistence", names, measure.Lower("instructions"))
	for _, c := range []measure.Config{{}, {Fsync: "everysec"}} {
		for _, workload := range []string{"recipe_lock_release", "recipe_sliding_window", "recipe_leaderboard_page", "get", "set"} {
			if !measure.Selected(workload, c) {
				continue
			}
			var hottest []string
			results := single(measure.Programs("previous"), func(program string) []float64 {
				p := measure.Find(t, program) // the difference of two runs leaves out the start and the shutdown
				long, short := countInstructions(t, p, c, workload, many), countInstructions(t, p, c, workload, few)
				if long.total <= short.total {
					t.Fatalf("%s, %v, %s: the shorter run took more instructions, most of them in %s", workload, c, program, short.hottest)
				}
				hottest = append(hottest, long.hottest)
				return []float64{(long.total - short.total) / float64(many-few)}
			})
			table.Row(results, workload, c)
			for i, r := range results {
				if results[0][0].Median() > 1.03*r[0].Median() {
					t.Errorf("%s, %v: over 3%% more instructions than %s; most are in %s", workload, c, names[i], hottest[0])
				}
			}
		}
	}
}

type instructionCount struct {
	total   float64
	hottest string // the function with the most
}

// countInstructions covers a server from its start to its end. The garbage collector is off, because the number of its cycles would vary.
// Valgrind runs one thread at a time. Without fair scheduling, a thread that spins in Go's runtime can starve the one that it waits for,
// and add billions of instructions.
func countInstructions(t *testing.T, p measure.Program, c measure.Config, workload string, requests int) (count instructionCount) {
	addr, dir := proctest.FreeAddr(t), t.TempDir()
	stop := launch(t, addr, "env", append([]string{"GOGC=off", "GODEBUG=asyncpreemptoff=1", "valgrind", "-q", "--tool=cachegrind",
		"--fair-sched=try", "--cache-sim=no", "--cachegrind-out-file=" + dir + "/counts",
		p.Path, "serve", "--addr", addr, "--dir", dir + "/data"}, c.Args(t, p)...)...)
	generate(t, []string{addr}, "--script", workload, "--requests", requests, "--keyspace", 2000, "--clients", 1, "--pipeline", 16, "--keep")
	stop()
	counts, err := os.ReadFile(dir + "/counts")
	must(t, err)
	function, byFunction := "", map[string]float64{}
	for line := range strings.Lines(string(counts)) {
		var number, n float64
		if name, ok := strings.CutPrefix(line, "fn="); ok {
			function = strings.TrimSpace(name)
		} else if _, err := fmt.Sscan(line, &number, &n); err == nil { // a line of source, and its instructions
			count.total += n
			if byFunction[function] += n; byFunction[function] > byFunction[count.hottest] {
				count.hottest = function
			}
		}
	}
	return count
}
