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

	"github.com/evald/evald/internal/testutil/testseed"
	"github.com/evald/evald/internal/testutil/testtier"
)

var (
	simSeeds = flag.Int("seeds", 600, "simulate so many runs")
	simSeed  = flag.Uint64("seed", 0, "simulate only the run of this seed, and print its trace")
	simBug   = flag.String("bug", "", "plant this bug, by its words in sim_plant_test.go")
)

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
func TestSimulate(t *testing.T) {
	testtier.Slow(t)
	withoutChance(t)
	if *simSeed != 0 {
		p := bug(*simBug).plan(*simSeed)
		p.traced = true
		w := simulate(p)
		fmt.Fprintln(os.Stdout, strings.Join(w.trace, "\n"))
		if len(w.failed) > 0 {
			t.Fatal(w.failed)
		}
		return
	}
	end := testseed.First() + uint64(*simSeeds)
	var next, runs atomic.Uint64
	began := time.Now()
	var all sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		all.Go(func() {
			for !t.Failed() {
				seed := testseed.First() + next.Add(1)
				if seed > end {
					return
				}
				if w := simulate(bug(*simBug).plan(seed)); len(w.failed) > 0 {
					t.Errorf("seed %d: %s\nrun it again with -args -seed %d", seed, w.failed[0], seed)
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
	for seed := uint64(1); seed <= 20; seed++ {
		a, b := simulate(plan{seed: seed, traced: true}), simulate(plan{seed: seed, traced: true})
		for i := range max(len(a.trace), len(b.trace)) {
			if i >= len(a.trace) || i >= len(b.trace) || a.trace[i] != b.trace[i] {
				t.Fatalf("seed %d: two runs differ from line %d on:\n%q\n%q", seed, i, a.trace[i:min(i+3, len(a.trace))], b.trace[i:min(i+3, len(b.trace))])
			}
		}
	}
}
