package benchmarks

// Latency and memory of a full cache under an application's load.

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/tests/testutil/measure"
)

type steadyCase struct {
	name, fsync     string
	policy          string // "": no maxmemory
	raft, functions bool
	shift           float64 // factor for the sizes of the values after the fill; 0: none
}

var steadyCases = []steadyCase{
	{name: "unlimited", fsync: "everysec"},
	{name: "unlimited", fsync: "always"},
	{name: "evicting", fsync: "everysec", policy: "allkeys-lru"},
	{name: "evicting", fsync: "always", policy: "allkeys-lru"},
	{name: "Raft", fsync: "always", policy: "allkeys-lru", raft: true},
	{name: "functions", fsync: "everysec", policy: "volatile-lru", functions: true}, // a call on an evicted board would fail
	{name: "sizes up", fsync: "everysec", policy: "allkeys-lru", shift: 2.5},
	{name: "sizes down", fsync: "everysec", policy: "allkeys-lru", shift: 0.4},
}

func (c steadyCase) String() string { return c.name + ", " + c.fsync }

func steadyMaxMemoryMB() int { return measure.Scaled(1024) }

// provisionedMB is the rule of docs/operate/memory.md and the Helm chart, for scripts that use little memory.
func (c steadyCase) provisionedMB() float64 {
	mb := steadyMaxMemoryMB()
	mb += max(mb/5, 70)
	if c.raft {
		mb += 32
	}
	return float64(mb)
}

// The metrics of a round.
const (
	steadyP50 = iota
	steadyP99
	steadyP999
	steadyMax
	steadyLag
	steadyRewrites
	steadyPause
	steadySlow
	steadyUnexplained
	steadyCPU
	steadyHits
	steadyKeys
	steadyEvictions
	steadyUsed
	steadyUnused
	steadyPeak
	steadyFillPeak
	steadyCollections
	steadyMark
	steadyGap
	steadyMetrics
)

func steadyState(t *testing.T) {
	measure.Header("case | server | p50 ms | p99 ms | p99.9 ms | max ms | send lag p99 ms | " + controlColumns +
		" | CPU us | hits % | keys | evictions | used MB | " +
		"fragmentation MB | peak RSS MB | with fill MB | collections | mark ms | shortest gap ms | RSS / maxmemory | with fill | sizing rule")
	for _, c := range steadyCases {
		if !measure.Selected(c) {
			continue
		}
		programs := slices.DeleteFunc(measure.Programs("redis88", "valkey91", "previous"),
			func(p string) bool { return !measure.Find(t, p).Evald && c.raft })
		for i, r := range measure.Alternate(measure.Rounds(1), programs, func(program string, round int) (values []float64) {
			scope(t, func(t *testing.T) { values = c.round(t, program, uint64(round)) })
			return values
		}) {
			measure.Row(c.cells(measure.Find(t, programs[i]), r)...)
		}
	}
}

// cells has the medians of the rounds, but the highest of their peaks and controlColumns.
func (c steadyCase) cells(p measure.Program, r measure.Result) []any {
	cells := []any{c, p.Name}
	for metric, sample := range r {
		switch {
		case metric == steadyMax || metric == steadyPeak || metric == steadyFillPeak, metric >= steadyRewrites && metric <= steadyUnexplained:
			cells = append(cells, slices.Max(sample))
		case metric >= steadyCollections && !p.Evald, metric > steadyCollections && r[steadyCollections].Median() == 0:
			cells = append(cells, "-")
		default:
			cells = append(cells, sample.Median())
		}
	}
	if c.policy == "" {
		return append(cells, "-", "-", "-")
	}
	limit, peak, verdict := float64(steadyMaxMemoryMB()), slices.Max(r[steadyFillPeak]), "holds"
	if !p.Evald {
		verdict = "-"
	} else if peak > c.provisionedMB() {
		verdict = fmt.Sprintf("%.0f MB over", peak-c.provisionedMB())
	}
	return append(cells, slices.Max(r[steadyPeak])/limit, peak/limit, verdict)
}

// start returns the nodes, the leader first.
func (c steadyCase) start(t *testing.T, program string) []*measure.Server {
	config := measure.Config{Fsync: c.fsync}
	if c.policy != "" {
		config.Parameters = map[string]string{"maxmemory": fmt.Sprint(steadyMaxMemoryMB(), "mb"), "maxmemory-policy": c.policy}
	}
	t.Setenv("GODEBUG", "gctrace=1")
	if c.raft {
		return config.StartGroup(t, program)
	}
	s := config.Start(t, program)
	if !s.Evald {
		t.Cleanup(func() { s.Do("CONFIG SET appendonly no") }) // ends a rewrite, whose process would outlive the server
	}
	return []*measure.Server{s}
}

// prepare fills a server and warms it up.
func (c steadyCase) prepare(s *measure.Server, seed uint64) *steadyLoad {
	percent := 100
	if c.policy != "" {
		percent = 150 // the payloads alone exceed maxmemory, so every server evicts, whatever its layout
	}
	load := newSteadyLoad(c.functions, percent)
	load.fillCache(s)
	if c.shift != 0 {
		load.shift(s, c.shift)
	}
	load.fillCollections(s)
	awaitBackground(s)
	openLoop(s, load.calls(), min(measure.Time(time.Minute), 10*time.Second), seed)
	return load
}

func awaitBackground(s *measure.Server) {
	for busyInBackground(s) { // with gigabytes this outlasts proctest.Await
		s.Do("BLPOP nothing 0.1")
	}
}

func (c steadyCase) round(t *testing.T, program string, round uint64) []float64 {
	nodes, v := c.start(t, program), make([]float64, steadyMetrics)
	s, length := nodes[0], measure.Time(time.Minute)
	takePeak := func() (mb float64) {
		for _, node := range nodes {
			mb = max(mb, node.PeakMB())
			node.ResetPeak()
		}
		return mb
	}
	load := c.prepare(s, 2*round+1)

	fillPeak, evicted, logged := takePeak(), s.Number("evicted_keys"), len(s.Log())
	r := runControlled(s, loopOptions(load.calls(), length, 2*round+2))
	v[steadyCollections], v[steadyMark], v[steadyGap] = collections(s.Log(), logged)
	v[steadyPeak] = takePeak()
	v[steadyFillPeak] = max(fillPeak, v[steadyPeak])
	v[steadyP50], v[steadyP99], v[steadyP999], v[steadyMax] = r.P50/1e3, r.P99/1e3, r.P999/1e3, r.Max/1e3
	v[steadyLag], v[steadyCPU] = r.Lag/1e3, r.CPU
	v[steadyRewrites], v[steadyPause], v[steadySlow], v[steadyUnexplained] = r.rewrites, r.pauseMillis, r.slowSeconds, r.unexplained
	v[steadyUsed], v[steadyUnused] = s.Number("used_memory")/(1<<20), s.Number("allocator_frag_bytes")/(1<<20)
	v[steadyKeys], v[steadyEvictions] = float64(s.Int("DBSIZE")), s.Number("evicted_keys")-evicted
	v[steadyHits] = load.hitPercent(s)
	if c.policy != "" && v[steadyEvictions] == 0 {
		t.Fatalf("%v: %s evicted nothing while it was measured", c, s.Name)
	}
	return v
}

// openLoop sends Poisson arrivals.
func openLoop(s *measure.Server, calls []bench.Call, length time.Duration, seed uint64) bench.Result {
	return runLoop(s, loopOptions(calls, length, seed))
}

func loopOptions(calls []bench.Call, length time.Duration, seed uint64) bench.Options {
	return bench.Options{Clients: 32, Calls: calls, Keep: true, Rates: []int{measure.Rate(5000)}, RandomArrivals: true, Duration: length,
		Seed: seed << 32}
}

// runLoop collects no garbage in this process meanwhile. The generator allocates nothing for a request.
func runLoop(s *measure.Server, o bench.Options) bench.Result {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.GC()
	o.Addrs = []string{s.Addr}
	report, err := bench.Run(s.TB.Context(), o)
	must(s.TB, err)
	if unsent := report.Results[0].Unsent; unsent > 0 {
		fmt.Fprintf(os.Stderr, "%s is overloaded: %d calls were never sent\n", s.Name, unsent)
	}
	return report.Results[0]
}

var gcTrace = regexp.MustCompile(`gc \d+ @([\d.]+)s \d+%: [\d.]+\+([\d.]+)\+`)

// collections reads Go's gctrace in a log from an offset on. It returns the median length of a mark phase, and the shortest time from the
// end of one to the start of the next.
func collections(log string, from int) (count, markMillis, gapMillis float64) {
	var marks, gaps measure.Sample
	end := 0.0
	for _, m := range gcTrace.FindAllStringSubmatchIndex(log, -1) {
		seconds, _ := strconv.ParseFloat(log[m[2]:m[3]], 64)
		mark, _ := strconv.ParseFloat(log[m[4]:m[5]], 64)
		if m[0] >= from {
			marks, gaps = append(marks, mark), append(gaps, max(0, 1e3*seconds-end))
		}
		end = 1e3*seconds + mark
	}
	return float64(len(marks)), marks.Median(), gaps.Quantile(0)
}

func TestCollections(t *testing.T) {
	const before = "gc 1 @1.000s 2%: 0.1+900+0.1 ms clock\n"
	count, mark, gap := collections(before+"gc 2 @2.000s 2%: 0.1+20+0.1 ms clock\nready\ngc 3 @3.000s 2%: 0.1+20+0.1 ms clock\n", len(before))
	if count != 2 || mark != 20 || gap != 100 {
		t.Errorf("%v collections of %v ms, at least %v ms apart; want 2, 20 and 100", count, mark, gap)
	}
}
