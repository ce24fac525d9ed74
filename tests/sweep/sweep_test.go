// Package sweep compares the CPU time of every data command with that of Redis and Valkey: make bench NAME=sweep.
package sweep

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/measure"
)

var profile = flag.String("profile", "", "write evald's CPU profile of the last mode to this file")

var (
	peers = []string{"redis88", "valkey91"}
	modes = []string{"memory", "durable"}
)

// A result has the microseconds per call of evald and of each peer. They are 0 if the peer lacks the command.
type result struct {
	row
	mode  string
	costs []float64
}

// ratio is the speed of evald relative to a peer, or 0.
func (r result) ratio(peer int) float64 { return r.costs[peer] / r.costs[0] }

// rank is the ratio to the first peer that has the command.
func (r result) rank() float64 {
	for peer := 1; peer < len(r.costs); peer++ {
		if r.costs[peer] > 0 {
			return r.ratio(peer)
		}
	}
	return math.Inf(1)
}

// TestSweep takes rows such as "hset, small, memory", which begin with the name of a case or of its command.
func TestSweep(t *testing.T) {
	measure.Only(t, "sweep")
	var results []result
	for _, mode := range modes {
		rows, _ := parseCases(t, casesText)
		rows = slices.DeleteFunc(rows, func(r row) bool {
			return !measure.Selected(r.name, r.size.name, mode) && !measure.Selected(r.command(), r.size.name, mode)
		})
		if len(rows) == 0 {
			continue
		}
		t.Run(mode, func(t *testing.T) {
			all := startAll(t, mode == "durable", peers...)
			for start := time.Now(); time.Since(start) < 2*time.Second; { // a new server has background work, and a cold heap
				costsOf(all, rows[0])
			}
			for _, r := range rows {
				results = append(results, result{r, mode, costsOf(all, r)})
			}
		})
	}
	if t.Failed() || len(results) == 0 {
		t.Fatal("no report: a case has failed, or ROWS matches none")
	}
	report(measure.Names(t, peers...), results)
}

// costsOf runs a row on each server in turn, with the same pipeline depth.
func costsOf(all []*subject, r row) []float64 {
	generators := make([]*generator, len(all))
	depth := 64
	for i, s := range all {
		g := s.prepare(r)
		if g == nil {
			continue
		}
		before := s.cpu()
		calls, _ := s.batch(r, g, 4)
		depth = min(depth, max(2, calls*int(2*time.Millisecond)/int(max(s.cpu()-before, 1))))
		generators[i] = g
	}
	costs, calls, before := make([]float64, len(all)), make([]int, len(all)), make([]time.Duration, len(all))
	for i, s := range all {
		s.run(r, generators[i], depth, 0) // buffers grow to their size
		s.flush()
	}
	for i, s := range all {
		before[i] = s.cpu()
	}
	const turns = 8 // the speed of a machine drifts
	for range turns {
		for i, s := range all {
			calls[i] += s.run(r, generators[i], depth, s.timeFor(r)/turns)
		}
	}
	used := make([]time.Duration, len(all))
	for i, s := range all {
		used[i] = s.cpu() - before[i]
	}
	for i, s := range all {
		if s.durable && r.mayWrite() {
			used[i] = max(used[i], s.flush()-before[i]-s.flushCost)
		}
		if calls[i] > 0 {
			costs[i] = used[i].Seconds() * 1e6 / float64(calls[i])
		}
	}
	return costs
}

// timeFor returns how long the server runs a row. evald's final flush would outweigh a short run of writes, and in service
// it comes only once per WAL file. So evald gets more time for them, and still flushes more often than it would.
func (s *subject) timeFor(r row) time.Duration {
	duration := measure.Time(20 * time.Millisecond)
	switch {
	case r.size.name == ownSize:
		return 30 * duration
	case s.durable && s.Evald && r.mayWrite():
		return 10 * duration
	}
	return duration
}

// run sends at least one batch, unless g is nil, and returns the number of calls.
func (s *subject) run(r row, g *generator, depth int, limit time.Duration) (calls int) {
	for start := time.Now(); g != nil && (calls == 0 || time.Since(start) < limit); {
		n, err := s.batch(r, g, depth)
		if err != nil {
			s.TB.Fatalf("%s: %s, %s: %v", s.Name, r.name, r.size.name, err)
		}
		calls += n
	}
	return calls
}

func report(names []string, results []result) {
	slices.SortStableFunc(results, func(a, b result) int { return cmp.Compare(a.rank(), b.rank()) })
	table := measure.NewTable("case | size | mode", names, measure.Lower("us"))
	for _, r := range results {
		costs := make([]measure.Result, len(names))
		for i, cost := range r.costs {
			if cost > 0 {
				costs[i].Add(cost)
			}
		}
		table.Row(costs, r.name, r.size.name, r.mode)
	}
	measure.Header("mode | peer | size | rows | geometric mean | rows below 0.8x")
	for _, mode := range modes {
		for peer := 1; peer < len(names); peer++ {
			for _, size := range []string{"small", "medium", "large", ownSize, "all"} {
				var ratios measure.Sample
				for _, r := range results {
					if r.mode == mode && (size == "all" || r.size.name == size) && r.costs[peer] > 0 {
						ratios = append(ratios, r.ratio(peer))
					}
				}
				if below := slices.DeleteFunc(slices.Clone(ratios), func(r float64) bool { return r >= 0.8 }); len(ratios) > 0 {
					measure.Row(mode, names[peer], size, len(ratios), measure.Ratio(ratios.GeometricMean()), len(below))
				}
			}
		}
	}
}

// TestDiskBytes counts the bytes that each server writes while a script updates session hashes, each three times on average.
func TestDiskBytes(t *testing.T) {
	measure.Only(t, "disk-bytes")
	sessions := measure.Scaled(1_000_000)
	rows, _ := parseCases(t, fmt.Sprintf("sessions keys=%d n=8 bytes=24: EVALSHA $script:session 1 $hash $m $e $r", sessions))
	table := measure.NewTable("sessions", measure.Names(t, peers...), measure.Lower("bytes per call"), measure.Lower("us"))
	table.Row(measure.Alternate(1, startAll(t, true, peers...), func(s *subject, _ int) []float64 {
		defer s.clear()
		g := s.prepare(rows[0])
		cpu, before, calls := s.flush(), s.written(), 0
		for calls < 3*sessions {
			calls += s.run(rows[0], g, 256, 0)
		}
		cpu = s.flush() - cpu
		return []float64{(s.written() - before) / float64(calls), measure.Micros(cpu) / float64(calls)}
	}), sessions)
}

// clear leaves a server without background work that would disturb the next one.
func (s *subject) clear() {
	s.do("FLUSHALL", "SYNC")
	s.flush()
}

// written returns the bytes that the process, and the children that it has waited for, have sent to a disk.
func (s *subject) written() float64 {
	n := s.Proc("io", "write_bytes")
	if n == 0 {
		s.TB.Fatal("the kernel counts no writes to a disk: set TMPDIR to a directory on one")
	}
	return n
}
