package replica

import (
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

var simBug = flag.String("bug", "", "plant this bug, by its words in sim_plant_test.go")

// withoutChance makes the library's random waits the same in every run, until the test ends.
func withoutChance(t *testing.T) {
	before := rand.Reader
	rand.Reader = shortestWait{}
	gc := debug.SetGCPercent(800) // a run makes much garbage and keeps little
	t.Cleanup(func() { rand.Reader = before; debug.SetGCPercent(gc) })
}

// plan says what is simulated.
type plan struct {
	seed    uint64
	bug     bug               // planted
	often   func(*simCluster) // a fault that happens more often than others
	varied  bool              // some runs have slow links, and some nodes other election timeouts
	healthy bool              // no process is paused
	traced  bool
}

func simulate(p plan) (w *world) {
	w = newWorld(p)
	defer func() {
		if p := recover(); p != nil {
			w.violation("panic: %v\n%s", p, debug.Stack())
		}
	}()
	newSimCluster(w).run()
	return w
}

// TestSimulate runs simulated clusters, one for each seed, and checks that they keep their promises.
// With -seeds 1, it prints the trace of the run.
func TestSimulate(t *testing.T) {
	testtier.Slow(t)
	withoutChance(t)
	first, count := testseed.FirstOr(1), testseed.Count[uint64](600)
	if count == 1 {
		p := bug(*simBug).plan(first)
		p.traced = true
		w := simulate(p)
		fmt.Fprintln(os.Stdout, strings.Join(w.trace, "\n"))
		if len(w.failed) > 0 {
			t.Fatal(w.failed)
		}
		return
	}
	var next, runs atomic.Uint64
	began := time.Now()
	var all sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		all.Go(func() {
			for !t.Failed() {
				i := next.Add(1) - 1
				if i >= count {
					return
				}
				seed := first + i
				if w := simulate(bug(*simBug).plan(seed)); len(w.failed) > 0 {
					t.Errorf("seed %d: %s\nfor its trace: go test ./cluster/replica -v -run 'TestSimulate$' -args -seed %d -seeds 1 -bug %q",
						seed, w.failed[0], seed, *simBug)
				}
				runs.Add(1)
			}
		})
	}
	all.Wait()
	t.Logf("%d runs in %v", runs.Load(), time.Since(began))
}

// TestSameSeedSameRun makes sure that a failure can be repeated.
func TestSameSeedSameRun(t *testing.T) {
	withoutChance(t)
	for seed := range testseed.RangeFrom(1, uint64(20)) {
		a, b := simulate(plan{seed: seed, traced: true}), simulate(plan{seed: seed, traced: true})
		for i := range max(len(a.trace), len(b.trace)) {
			if i >= len(a.trace) || i >= len(b.trace) || a.trace[i] != b.trace[i] {
				t.Fatalf("seed %d: two runs differ from line %d on:\n%q\n%q", seed, i, a.trace[i:min(i+3, len(a.trace))], b.trace[i:min(i+3, len(b.trace))])
			}
		}
	}
}
