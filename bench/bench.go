// Package bench is a load generator for servers that speak the Redis protocol, and the report of what it
// measured. It uses nothing but the protocol. One server is measured, or several in turn.
package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
)

// Options say what to run. The zero value of a field stands for its default.
type Options struct {
	Addrs []string // one server, or several that take turns; host:port or path of a Unix socket
	// Dial opens a connection to one of Addrs, logged in if that is needed. nil stands for plain ones.
	Dial      func(ctx context.Context, addr string) (net.Conn, error)
	Workloads []string // names, default: the three scripts, get and set; "recipes" for those, "all" for every workload
	// Patterns names functions and areas of the pattern library to measure instead of Workloads; "all" for
	// every function. They have defaults of their own: they measure the server's time per call, and few
	// clients keep the server busy.
	Patterns []string
	EvalSHA  bool   // call the functions as scripts, by EVALSHA rather than FCALL
	Clients  int    // connections, default 50, for patterns 4
	Pipeline int    // requests sent at once per connection, default 1, for patterns 64
	Requests int    // requests per workload, round and server, default 100000, for patterns 20000
	Rounds   int    // default 1 for one server, 5 for several
	Warmup   bool   // run one round more, first and unmeasured
	Keep     bool   // leave keys and libraries on the servers
	Seed     uint64 // of the random keys, default 1
	Keyspace int    // keys, or members of the leaderboard, default 100000
	DataSize int    // bytes of a value, default 3
	// Timeout ends the run when a server sends nothing for that long, default 30s.
	Timeout time.Duration
	// Progress, if set, is called from time to time, from one goroutine. step names what runs, and done of
	// total requests are done. In a closed loop with a Duration, total is an estimate.
	Progress func(step string, done, total int)
	// Observe, if set, receives each measured latency, with the start of the round and the request's offset from it. Requests that are
	// recorded together share a call. Calls are not concurrent, and delay the generator.
	Observe func(round time.Time, offset, latency time.Duration)

	Calls []Call // a weighted mix to measure instead of Workloads; its keys stay on the servers
	// Replay, if set, has the requests in their order. Calls then only name the rows of the report, and the scripts to load.
	Replay    []Recorded
	Libraries []Library // loaded before the run, and restored after it
	// Setup is a Lua script that runs before each round. Teardown runs after the whole run, unless Keep is set.
	// ARGV holds Keyspace and DataSize.
	Setup, Teardown string
	// Rates selects an open loop: each workload runs at each of these requests per second, and latency counts from
	// a request's intended start.
	Rates []int
	// RandomArrivals spaces the requests of an open loop as independent clients would (a Poisson process), instead of evenly.
	RandomArrivals bool
	// Pace selects an open loop for Replay, at so many times its recorded speed: a request is due at Recorded.At / Pace.
	// Requests defaults to the length of Replay.
	Pace float64
	// Duration is the length of a round, and overrides Requests. Default: 10s with Rates and without Requests.
	Duration time.Duration
	// CountErrors reports error replies in Result.Errors. Otherwise they fail the run. Neither applies to Call.Errors.
	CountErrors bool
	// DialShard opens a connection to a node of the cluster that addr, one of Addrs, belongs to. nil stands for Dial.
	DialShard func(ctx context.Context, addr, node string) (net.Conn, error)
	// FreshRounds deletes the run's keys between rounds, provided that the database was empty on every server at the start.
	// Keys that another client may have written stay, with a warning.
	FreshRounds bool
	// Flush lets FreshRounds and Compare flush the database, including the keys that other clients have written since the start.
	Flush bool
	// OwnServer says that nothing else uses the server, so a flush covers all its databases.
	OwnServer bool
	// LoadData, if set, fills a server before each round, through connections of dial. The database must be empty at the start, and
	// the run's keys are deleted between the rounds and, unless Keep is set, after them.
	LoadData func(ctx context.Context, addr string, dial func(ctx context.Context, addr string) (net.Conn, error)) error

	evalds   []string                   // the addresses of the servers that are evald
	clusters map[string]*remote.Cluster // those of Addrs that are sharded
}

const maxRequests = 1_000_000_000

// requestsAt returns the number of requests in a round at a rate, which is 0 for a closed loop.
func (o *Options) requestsAt(rate int) int {
	if rate == 0 || o.Duration == 0 {
		return o.Requests
	}
	return max(1, int(math.Round(float64(rate)*o.Duration.Seconds())))
}

// ensureSchedule validates Rates, Pace and Duration. Requests becomes that of the largest round, which cleanup relies on.
func (o *Options) ensureSchedule() error {
	if o.Duration < 0 || o.Duration > 24*time.Hour {
		return fmt.Errorf("duration is %v, want 0 to 24h", o.Duration)
	}
	if o.RandomArrivals && len(o.Rates) == 0 {
		return errors.New("random arrivals need a rate")
	}
	if o.Pace != 0 {
		return o.ensurePace()
	}
	if len(o.Rates) > 0 && o.Duration == 0 && o.Requests == 0 {
		o.Duration = 10 * time.Second
	}
	o.Rates = slices.Compact(slices.Sorted(slices.Values(o.Rates)))
	for _, rate := range o.Rates {
		if rate < 1 || rate > maxRequests || o.requestsAt(rate) > maxRequests {
			return fmt.Errorf("rate is %d, want at least 1, and at most %d requests per round", rate, maxRequests)
		}
		o.Requests = o.requestsAt(rate)
	}
	return nil
}

// plan returns the workloads of a run.
func (o *Options) plan() ([]workload, error) {
	named := len(o.Workloads)+len(o.Patterns) > 0
	if len(o.Calls) > 0 {
		if named {
			return nil, errors.New("custom calls cannot be combined with built-in workloads or patterns")
		}
		load, err := customWorkload(*o)
		return []workload{load}, err
	}
	loads, err := choose(o.Workloads)
	if len(o.Patterns) > 0 {
		loads, err = choosePatterns(o.Patterns)
	}
	if o.Duration == 0 || len(o.Rates) > 0 {
		return loads, err
	}
	consumes := func(w workload) bool { return w.everyRound }
	if i := slices.IndexFunc(loads, consumes); i >= 0 && named {
		return nil, fmt.Errorf("%s needs a known number of requests to prepare its data: add --rate, or use --requests",
			loads[i].name)
	}
	return slices.DeleteFunc(loads, consumes), err
}

// EnsureDefaults fills in missing values and refuses impossible ones.
func (o *Options) EnsureDefaults() error {
	if err := o.ensureSchedule(); err != nil {
		return err
	}
	rounds := 1
	if len(o.Addrs) > 1 {
		rounds = 5
	}
	clients, pipeline, requests := 50, 1, 100_000
	if len(o.Patterns) > 0 {
		clients, pipeline, requests = 4, 64, 20_000
	}
	for _, f := range []struct {
		name  string
		value *int
		def   int
		max   int
	}{
		{"clients", &o.Clients, clients, 10_000},
		{"pipeline", &o.Pipeline, pipeline, 10_000},
		{"requests", &o.Requests, requests, maxRequests},
		{"rounds", &o.Rounds, rounds, 1000},
		{"keyspace", &o.Keyspace, 100_000, 1_000_000_000},
		{"data-size", &o.DataSize, 3, 64 << 20},
	} {
		if *f.value == 0 {
			*f.value = f.def
		}
		if *f.value < 1 || *f.value > f.max {
			return fmt.Errorf("%s is %d, want 1 to %d", f.name, *f.value, f.max)
		}
	}
	if o.Seed == 0 {
		o.Seed = 1
	}
	if o.Timeout == 0 {
		o.Timeout = 30 * time.Second
	}
	if o.Dial == nil {
		o.Dial = dialPlain
	}
	if len(o.Addrs) == 0 {
		return errors.New("no server to measure")
	}
	return nil
}

// Run measures every workload in rounds, on one server after the other. Set-up is outside the measured time.
func Run(ctx context.Context, o Options) (*Report, error) {
	if err := o.EnsureDefaults(); err != nil {
		return nil, err
	}
	loads, err := o.plan()
	if err != nil {
		return nil, err
	}
	if err := o.findShards(ctx, loads[0]); err != nil {
		return nil, err
	}
	found, servers := map[string]installed{}, make([]Server, len(o.Addrs))
	for i, addr := range o.Addrs {
		if found[addr], err = libraries(ctx, o, loads, addr); err != nil {
			return nil, err
		}
		if servers[i], err = describeServer(ctx, o, addr); err != nil {
			return nil, fmt.Errorf("%s on %s: %w", loads[0].name, addr, cmp.Or(ctx.Err(), err))
		}
		if servers[i].Product == "evald" {
			o.evalds = append(o.evalds, addr)
		}
	}
	report, err := runAll(ctx, o, loads)
	if err == nil {
		report.Servers = servers
		report.warnOfPersistence()
	}
	if o.Keep {
		return report, err
	}
	for _, addr := range o.Addrs {
		if cleaning := cleanUp(ctx, o, loads, addr, found[addr]); cleaning != nil && err == nil {
			err = fmt.Errorf("clean up %s: %w", addr, cleaning)
		}
	}
	return report, err
}

func runAll(ctx context.Context, o Options, loads []workload) (report *Report, err error) {
	report = newReport(o)
	report.describeLoad(o, loads)
	for _, lib := range o.Libraries {
		report.Libraries = append(report.Libraries, lib.Name)
	}
	rates, first := o.Rates, 0
	if len(rates) == 0 {
		rates = []int{0}
	}
	if o.Warmup {
		first = -1
	}
	fresh := o.FreshRounds && (o.Rounds-first)*len(rates) > 1
	if o.LoadData != nil {
		if err := o.onServers(ctx, setup.requireEmpty); err != nil {
			return nil, err
		}
		fresh = true
	}
	stale := fresh && o.onServers(ctx, setup.requireEmpty) != nil
	var data *resetter
	if fresh && !stale {
		if data, err = newResetter(ctx, o); err != nil {
			return nil, err
		}
		o.Dial = data.dial
		if o.LoadData != nil && !o.Keep {
			defer func() {
				if err = cmp.Or(err, data.reset(context.WithoutCancel(ctx))); data.left && report != nil {
					report.Warnings = append(report.Warnings, "keys that another client may have written were not deleted")
				}
			}()
		}
	}
	for _, load := range loads {
		for _, rate := range rates {
			merged := make([]histograms, len(o.Addrs))
			for round := first; round < o.Rounds; round++ {
				if fresh && !stale {
					if err := data.reset(ctx); err != nil {
						if !refused(err) {
							return nil, fmt.Errorf("delete keys between rounds: %w", err)
						}
						stale = true
					}
				}
				for i, addr := range o.Addrs {
					r, err := measure(ctx, o, load, addr, rate, round, round == first && rate == rates[0])
					if err != nil {
						return nil, fmt.Errorf("%s on %s: %w", load.name, addr, cmp.Or(ctx.Err(), err))
					}
					r.Server, r.Round = i, round+1
					if round >= 0 {
						merged[i].merge(r)
						report.Results = append(report.Results, r)
					}
				}
			}
			report.addSummary(Summary{Workload: load.name, Rate: rate}, merged)
		}
	}
	report.addSpeedups()
	if stale {
		report.Warnings = append(report.Warnings, "later rounds ran on the data of earlier ones: use an empty database that may be flushed")
	} else if fresh && data.left {
		report.Warnings = append(report.Warnings, keysLeftWarning)
	}
	return report, nil
}

// roundDriver returns the driver of one round.
func roundDriver(o Options, addr string, cmd []arg, rate, round int) *driver {
	d := &driver{
		addr: addr, open: o.Dial, tmpl: newTemplate(cmd, o.Pipeline), requests: o.Requests, clients: o.Clients,
		timeout: o.Timeout, rate: rate, tolerant: o.CountErrors, hist: newHistogram(3), lag: newHistogram(2),
		seed: o.Seed + uint64(max(round, 0))<<32, // the same keys on all servers, others in each round
	}
	d.observer, d.mixCalls = o.Observe, o.Calls
	if o.RandomArrivals {
		d.arrivals = randomArrivals(d.seed, min(d.requests, maxArrivals))
	}
	length := o.Duration
	if o.Pace > 0 {
		d.paced = &pacedReplay{o.Replay, o.Pace}
		d.end = max(o.Duration, d.paced.due(d.requests-1))
	}
	if d.openLoop() {
		length = d.due(d.requests)
		d.cutoff = length + max(length, 5*time.Second) // time to drain a backlog
	} else if length > 0 {
		d.requests, d.cutoff = math.MaxInt, length
	}
	d.timeline = newTimeline(length)
	if len(o.Calls) > 1 {
		for range o.Calls {
			d.calls = append(d.calls, newHistogram(3))
		}
	}
	return d
}

// measure sets one workload up on one server and runs one round of it.
func measure(ctx context.Context, o Options, load workload, addr string, rate, round int, first bool) (Result, error) {
	if o.LoadData != nil {
		if err := o.LoadData(ctx, addr, o.Dial); err != nil {
			return Result{}, err
		}
	}
	conn, err := o.Dial(ctx, addr)
	if err != nil {
		return Result{}, err
	}
	c := respclient.New(conn)
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	o.Requests = o.requestsAt(rate)
	step := fmt.Sprintf("%s on %s", Summary{Workload: load.name, Rate: rate}.Label(), addr)
	s := setup{ctx: ctx, c: c, shards: o.clusters[addr], o: o, progress: o.reporter("fill " + step)}
	cmd, err := load.prepare(s, first)
	if err != nil {
		return Result{}, err
	}
	d := roundDriver(o, addr, cmd, rate, round)
	if len(o.Replay) > 0 {
		d.mix = &replayer{requests: o.Replay}
	} else if load.custom {
		if d.mix, err = compile(o, d.seed); err != nil {
			return Result{}, err
		}
	}
	failedBefore, err := s.callbackFailures()
	if err != nil {
		return Result{}, err
	}
	waitedBefore, err := s.waits(addr)
	if err != nil {
		return Result{}, err
	}
	stop := d.watch(o.reporter(step))
	before, err := s.usage()
	if err == nil {
		err = d.run(ctx)
	}
	stop()
	if err != nil {
		return Result{}, err
	}
	after, err := s.usage()
	if err != nil {
		return Result{}, err
	}
	failed, err := s.callbackFailures()
	if err != nil {
		return Result{}, err
	}
	waited, err := s.waits(addr)
	if err != nil {
		return Result{}, err
	}
	r := d.result(load.name)
	r.Detail.waits = waited.since(waitedBefore, o.Calls)
	r.CallbackErrors, r.CallbackError = failed.since(failedBefore)
	r.ServerTime = after.runTime(cmd[0].text).since(before.runTime(cmd[0].text))
	r.CPU = max(0, after.cpu-before.cpu) / float64(r.Requests)
	for i, h := range d.calls {
		run := runTime(o.Calls[i], o.Calls, counters{before, waitedBefore}, counters{after, waited})
		r.Detail.Calls = append(r.Detail.Calls, CallLatency{o.Calls[i].label(), latencyOf(h), run})
	}
	if load.clean != nil {
		if err := load.clean(setup{ctx: ctx, c: c, o: o, progress: o.reporter("clean " + step)}); err != nil {
			return Result{}, fmt.Errorf("clean up: %w", err)
		}
	}
	return r, nil
}

// reporter binds a step's name to Options.Progress.
func (o *Options) reporter(step string) func(done, total int) {
	if o.Progress == nil {
		return func(int, int) {}
	}
	return func(done, total int) { o.Progress(step, done, total) }
}

// driver is one measured round: its requests and its results.
type driver struct {
	addr     string
	open     func(ctx context.Context, addr string) (net.Conn, error)
	tmpl     template
	requests int
	clients  int
	timeout  time.Duration
	seed     uint64
	mix      generator // replaces the bytes of tmpl in a custom workload
	mixCalls []Call    // those of mix
	rate     int       // requests per second; 0 for a closed loop, or with paced
	paced    *pacedReplay
	end      time.Duration // of a paced round
	arrivals []float64     // see randomArrivals; nil for even intervals
	cutoff   time.Duration // if set, nothing is sent after it
	tolerant bool          // error replies do not fail the round

	start    time.Time
	issued   int                       // requests sent so far
	counter  atomic.Int64              // see numbers
	woke     time.Duration             // see pace
	queued   int                       // requests that waited for a connection
	lag      *hdrhistogram.Histogram   // delay that the generator itself caused
	calls    []*hdrhistogram.Histogram // per call, for a mix of several
	timeline *timeline
	observer func(round time.Time, offset, latency time.Duration)

	done     atomic.Int64 // replies so far; read by watch
	hist     *hdrhistogram.Histogram
	elapsed  time.Duration
	busy     float64 // share of the elapsed time in which this generator used its thread, 0 if unknown
	errors   int
	problem  string // the first error reply
	declared int    // the replies with one of Call.Errors; errors lacks them
}

// watch reports progress ten times a second. The returned function ends it with a last report.
func (d *driver) watch(report func(done, total int)) (stop func()) {
	begun := time.Now()
	update := func() {
		done, total := int(d.done.Load()), d.requests
		if !d.openLoop() && d.cutoff > 0 {
			total = max(1, done, int(float64(done)*float64(d.cutoff)/float64(1+time.Since(begun))))
		}
		report(done, total)
	}
	quit, finished := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(finished)
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				update()
			case <-quit:
				update()
				return
			}
		}
	}()
	return func() { close(quit); <-finished }
}

// check refuses a round with error replies: a benchmark of errors measures nothing.
func (d *driver) check() error {
	if d.errors > 0 && !d.tolerant {
		return fmt.Errorf("%d of %d replies are errors, the first: %s", d.errors, d.issued, d.problem)
	}
	return nil
}

func (d *driver) result(workload string) Result {
	r := Result{Workload: workload, Rate: d.rate, Requests: d.issued, Errors: d.errors, FirstError: d.problem,
		DeclaredErrors: d.declared, Seconds: max(d.elapsed, d.due(d.requests)).Seconds()}
	if d.openLoop() {
		r.Unsent, r.Queued, r.Lag = d.abandon(), d.queued, micros(d.lag, 99)
	}
	r.Stats = r.withLatency(d.hist)
	r.PerSecond, r.Busy = float64(d.issued)/r.Seconds, d.busy // unsent requests have a latency, but are no throughput
	r.GeneratorBound = r.generatorBound()
	r.Detail = &Detail{Percentiles: percentiles(d.hist), Timeline: d.timeline.intervals(), hists: append(histograms{d.hist}, d.calls...)}
	return r
}

// errStalled is returned when a server stops answering.
var errStalled = errors.New("no reply within the timeout")

// choose turns names into workloads, each of them once.
func choose(names []string) ([]workload, error) {
	all := workloads()
	if len(names) == 0 {
		names = []string{"lock_release", "sliding_window", "leaderboard_page", "get", "set"}
	}
	var chosen []workload
	for _, name := range names {
		if name == "all" {
			return all, nil
		}
		found := false
		for _, w := range all {
			if w.name == name || name == "recipes" && strings.HasPrefix(w.name, "recipe_") {
				found = true
				if !slices.ContainsFunc(chosen, func(c workload) bool { return c.name == w.name }) {
					chosen = append(chosen, w)
				}
			}
		}
		if !found {
			return nil, fmt.Errorf("unknown workload %q: use a Lua file or one of %s", name, strings.Join(Names(), ", "))
		}
	}
	return chosen, nil
}

// Names lists the workloads in the order in which "all" runs them.
func Names() []string {
	var names []string
	for _, w := range workloads() {
		names = append(names, w.name)
	}
	return names
}
