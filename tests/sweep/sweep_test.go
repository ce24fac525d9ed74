// Package sweep compares the CPU time of every data command with that of Redis and Valkey: `make bench-sweep`.
package sweep

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"
)

var (
	binary    = flag.String("binary", "", "the evald to measure; without it, the benchmarks are skipped")
	only      = flag.String("cases", ".*", "a regular expression for the whole name of a case, or of its command")
	sizeNames = flag.String("sizes", "small,medium,large,own", "the sizes to measure")
	modes     = flag.String("modes", "memory,durable", "without persistence, and with appendfsync everysec")
	peers     = flag.String("peers", "redis88,valkey91", "also redis70, the path of another evald, or none; the first sorts the rows")
	duration  = flag.Duration("time", 20*time.Millisecond, "for each row and server; see timeFor")
	profile   = flag.String("profile", "", "write evald's CPU profile of the last mode to this file")
	sessions  = flag.Int("sessions", 1_000_000, "the number of hashes in TestDiskBytes")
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

func TestSweep(t *testing.T) {
	if *binary == "" {
		return
	}
	rows := chosenRows(t)
	var results []result
	var names []string
	for mode := range strings.SplitSeq(*modes, ",") {
		if mode != "memory" && mode != "durable" {
			t.Fatalf("unknown mode %q: want memory or durable", mode)
		}
		t.Run(mode, func(t *testing.T) {
			all := startAll(t, mode == "durable")
			names = names[:0]
			for _, s := range all {
				names = append(names, s.name)
			}
			for start := time.Now(); time.Since(start) < 2*time.Second; { // a new server has background work, and a cold heap
				measure(all, rows[0])
			}
			for _, r := range rows {
				results = append(results, result{r, mode, measure(all, r)})
			}
		})
	}
	if !t.Failed() && len(results) > 0 {
		report(names, results)
	}
}

func chosenRows(t *testing.T) []row {
	pattern, err := regexp.Compile("(?i)^(" + *only + ")$")
	if err != nil {
		t.Fatal(err)
	}
	wanted := strings.Split(*sizeNames, ",")
	rows, _ := parseCases(t, casesText)
	for _, name := range wanted {
		if !slices.ContainsFunc(rows, func(r row) bool { return r.size.name == name }) {
			t.Fatalf("unknown size %q: want small, medium, large or own", name)
		}
	}
	rows = slices.DeleteFunc(rows, func(r row) bool {
		return !slices.Contains(wanted, r.size.name) || !pattern.MatchString(r.name) && !pattern.MatchString(r.command())
	})
	if len(rows) == 0 {
		t.Fatalf("no case matches %q at the sizes %s", *only, *sizeNames)
	}
	return rows
}

// measure runs a row on each server in turn, with the same pipeline depth.
func measure(all []*subject, r row) []float64 {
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
	switch {
	case r.size.name == ownSize:
		return 30 * *duration
	case s.durable && s.evald && r.mayWrite():
		return 10 * *duration
	}
	return *duration
}

// run sends at least one batch, unless g is nil, and returns the number of calls.
func (s *subject) run(r row, g *generator, depth int, limit time.Duration) (calls int) {
	for start := time.Now(); g != nil && (calls == 0 || time.Since(start) < limit); {
		n, err := s.batch(r, g, depth)
		if err != nil {
			s.t.Fatalf("%s: %s, %s: %v", s.name, r.name, r.size.name, err)
		}
		calls += n
	}
	return calls
}

func report(names []string, results []result) {
	slices.SortStableFunc(results, func(a, b result) int { return cmp.Compare(a.rank(), b.rank()) })
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprint(w, "case\tsize\tmode\tevald us")
	for _, name := range names[1:] {
		fmt.Fprintf(w, "\t%s us\tspeed", name)
	}
	for _, r := range results {
		fmt.Fprintf(w, "\n%s\t%s\t%s\t%.2f", r.name, r.size.name, r.mode, r.costs[0])
		for peer := 1; peer < len(names); peer++ {
			if r.costs[peer] == 0 {
				fmt.Fprint(w, "\t-\t-")
			} else {
				fmt.Fprintf(w, "\t%.2f\t%.2fx", r.costs[peer], r.ratio(peer))
			}
		}
	}
	fmt.Fprint(w, "\n\nmode\tpeer\tsize\trows\tgeometric mean\trows below 0.8x\n")
	for mode := range strings.SplitSeq(*modes, ",") {
		for peer := 1; peer < len(names); peer++ {
			for size := range strings.SplitSeq(*sizeNames+",all", ",") {
				sum, n, below := 0.0, 0, 0
				for _, r := range results {
					if r.mode == mode && (size == "all" || r.size.name == size) && r.costs[peer] > 0 {
						sum, n = sum+math.Log(r.ratio(peer)), n+1
						if r.ratio(peer) < 0.8 {
							below++
						}
					}
				}
				if n > 0 {
					fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%.2fx\t%d\n", mode, names[peer], size, n, math.Exp(sum/float64(n)), below)
				}
			}
		}
	}
	w.Flush()
}

// TestDiskBytes counts the bytes that each server writes while a script updates session hashes, each three times on average.
func TestDiskBytes(t *testing.T) {
	if *binary == "" {
		return
	}
	rows, _ := parseCases(t, fmt.Sprintf("sessions keys=%d n=8 bytes=24: EVALSHA $script:session 1 $hash $m $e $r", *sessions))
	ours := 0.0
	for i, s := range startAll(t, true) {
		g := s.prepare(rows[0])
		cpu, before, calls := s.flush(), s.written(), 0
		for calls < 3**sessions {
			n, err := s.batch(rows[0], g, 256)
			if err != nil {
				t.Fatalf("%s: %v", s.name, err)
			}
			calls += n
		}
		cpu = s.flush() - cpu
		bytes := (s.written() - before) / float64(calls)
		fmt.Printf("%-9s %5.0f bytes and %.2f us of CPU time per call", s.name, bytes, cpu.Seconds()*1e6/float64(calls))
		if i == 0 {
			ours = bytes
		} else {
			fmt.Printf("; evald writes %.2f times as much", ours/bytes)
		}
		fmt.Println()
		s.do("FLUSHALL", "SYNC")
		s.flush()
	}
}

// written returns the bytes that the process, and the children that it has waited for, have sent to a disk.
func (s *subject) written() float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%.0f/io", s.info("server")["process_id"]))
	if err != nil {
		s.t.Fatal(err)
	}
	_, after, _ := strings.Cut(string(text), "\nwrite_bytes: ")
	n, _ := strconv.ParseFloat(strings.Fields(after + " 0")[0], 64)
	if n == 0 {
		s.t.Fatal("the kernel counts no writes to a disk: set TMPDIR to a directory on one")
	}
	return n
}
