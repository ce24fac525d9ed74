package bench

// This file compares two versions of a workload on one server. A machine's speed drifts by more than most changes cost, so the versions
// alternate in many short rounds, and only the two rounds of a pair are compared with each other.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/evald/evald/internal/wire/respclient"
)

const (
	// MinPairs is the smallest number of pairs that has an interval at Confidence.
	MinPairs = 8
	// Confidence is the percentage of comparisons whose interval has the true change.
	Confidence = 99
	// Without Options.Rounds, pairs are added in steps until every change is decided.
	pairStep, maxPairs = 20, 200
	// resolution is the smallest change that counts, as a fraction. Equal code differs by that much with its place in memory.
	resolution = 0.02
)

// Comparison is the result of Compare.
type Comparison struct {
	Addr     string   `json:"addr"`
	Server   Server   `json:"server"`
	Pairs    int      `json:"pairs"`
	Requests int      `json:"requests"` // of a round
	Changes  []Change `json:"changes"`  // the workload, and then those calls of a mix that the server measures separately
	Results  []Result `json:"results"`  // Server is 0 for the old version, and 1 for the new one

	Warnings []string `json:"warnings,omitempty"`
}

// Change compares the run time of two versions. Change, Low and High are fractions: 0.2 is 20% slower.
type Change struct {
	Name   string  `json:"name"`
	Before float64 `json:"before_us"` // the mean of all calls
	After  float64 `json:"after_us"`
	Change float64 `json:"change"` // of the total time, unless Median is set
	Low    float64 `json:"low"`    // its confidence interval
	High   float64 `json:"high"`

	Calls     int        `json:"calls"`         // of each version
	P99       [2]float64 `json:"p99_us"`        // the old and the new latency, over the requests of all rounds
	Max       [2]float64 `json:"max_us"`        // the slowest request of any round
	Median    bool       `json:"median"`        // the total was too noisy, so Change is the median of the pairs
	TooFew    bool       `json:"too_few_calls"` // there is no verdict
	Unsettled bool       `json:"unsettled"`     // the total time may be on either side of the limit

	part bool // of a mix
}

// Significant reports whether the versions differ.
func (c Change) Significant() bool {
	return !c.TooFew && (c.Low > 0 || c.High < 0) && math.Abs(c.Change) >= resolution
}

// Exceeds reports whether the new version is slower by more than a limit. For one call of a mix, the whole interval must be.
func (c Change) Exceeds(limit float64) bool {
	return c.Significant() && c.Change > limit && (!c.part || c.Low > limit)
}

// Decided reports whether the whole interval is on one side of a limit.
func (c Change) Decided(limit float64) bool { return c.Low > limit || c.High <= max(limit, resolution) }

// Compare measures two custom workloads, which differ only in their code. limit is the slowdown that matters, as a fraction.
//
// The server's database must be empty. Before each round the run's keys are deleted (see Options.Flush), and Setup runs.
// Without Options.Requests, a round has 1,000 to 10,000 requests, fewer for a slow workload.
func Compare(ctx context.Context, old, changed Options, limit float64) (result *Comparison, err error) {
	pairs := old.Rounds
	if len(old.Addrs) != 1 || len(old.Calls) == 0 || len(old.Calls) != len(changed.Calls) || pairs != 0 && pairs < MinPairs {
		return nil, fmt.Errorf("a comparison needs one server, two versions of the same calls, and at least %d rounds", MinPairs)
	}
	var versions [2]version
	for i, o := range []Options{old, changed} {
		if versions[i], err = newVersion(ctx, o); err != nil {
			return nil, err
		}
	}
	o, addr := versions[0].o, old.Addrs[0]
	if err := o.onServer(ctx, setup.requireEmpty); err != nil {
		return nil, fmt.Errorf("%s: %w", addr, err)
	}
	o.Libraries = slices.Concat(old.Libraries, changed.Libraries)
	found, err := libraries(ctx, o, nil, addr)
	if err != nil {
		return nil, err
	}
	data, err := newResetter(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", addr, err)
	}
	o.Dial, versions[0].o.Dial, versions[1].o.Dial = data.dial, data.dial, data.dial
	defer func() {
		cleaning, cancel := context.WithTimeout(context.WithoutCancel(ctx), o.Timeout)
		defer cancel()
		if failed := errors.Join(cleanUp(ctx, o, nil, addr, found), data.reset(cleaning)); failed != nil && err == nil {
			err = fmt.Errorf("clean up %s: %w", addr, failed)
		}
		if data.left && result != nil {
			result.Warnings = append(result.Warnings, keysLeftWarning)
		} else if data.left {
			err = fmt.Errorf("%w (%s)", err, keysLeftWarning)
		}
	}()
	if old.Requests == 0 {
		if o.Requests, err = versions[0].roundSize(ctx); err != nil {
			return nil, fmt.Errorf("old version: %w", err)
		}
		versions[0].o.Requests, versions[1].o.Requests = o.Requests, o.Requests
	}
	result = &Comparison{Addr: addr, Server: versions[0].server, Requests: o.Requests}
	if err := result.run(ctx, versions, data, pairs, limit); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	return result, nil
}

// version is one side of a comparison.
type version struct {
	o      Options
	load   workload
	server Server
}

func newVersion(ctx context.Context, o Options) (v version, err error) {
	if err := o.EnsureDefaults(); err != nil {
		return v, err
	}
	if v.load, err = customWorkload(o); err != nil {
		return v, err
	}
	if err := o.findShards(ctx, v.load); err != nil {
		return v, err
	}
	if v.server, err = describeServer(ctx, o, o.Addrs[0]); v.server.Product == "evald" {
		o.evalds = o.Addrs
	}
	v.o = o
	return v, err
}

// roundSize chooses the requests of a round. A long round reaches the slow paths that depend on what earlier calls wrote.
func (v version) roundSize(ctx context.Context) (int, error) {
	const fewest, most, micros = 1000, 10_000, 500_000
	v.o.Requests = fewest
	r, err := measure(ctx, v.o, v.load, v.o.Addrs[0], 0, 0, true)
	return max(fewest, min(most, int(micros/max(1, r.ServerTime)))), err
}

// run measures so many pairs, or as many as it takes if that is 0. The versions take turns in going first.
func (c *Comparison) run(ctx context.Context, versions [2]version, data *resetter, pairs int, limit float64) error {
	var rounds [2][]Result
	var merged [2]histograms
	for pair := -1; pair < cmp.Or(pairs, maxPairs); pair++ { // the first warms up
		for _, i := range [][]int{{0, 1}, {1, 0}}[pair&1] {
			v := versions[i]
			if err := data.reset(ctx); err != nil {
				return err
			}
			r, err := measure(ctx, v.o, v.load, c.Addr, 0, pair, true)
			if err != nil {
				return fmt.Errorf("%s version: %w", []string{"old", "new"}[i], err)
			}
			if r.ServerTime == 0 {
				return errors.New("the server does not report run times: they need permission for INFO")
			}
			if r.Server, r.Round = i, pair+1; pair >= 0 {
				merged[i].merge(r)
				rounds[i], c.Results = append(rounds[i], r), append(c.Results, r)
			}
		}
		if c.Pairs = pair + 1; c.Pairs > 0 && (c.Pairs == pairs || c.Pairs%pairStep == 0) {
			c.Changes = changes(rounds[0], rounds[1], merged, limit)
			if pairs == 0 && settled(c.Changes, limit) {
				break
			}
		}
	}
	return nil
}

// changeOf compares paired samples. The interval is that of the sign test, which assumes nothing about their distribution.
func changeOf(name string, before, after []float64) Change {
	return signTest(name, before, after, errorRate)
}

// signTest is changeOf at an error rate.
func signTest(name string, before, after []float64, alpha float64) Change {
	n := len(before)
	ratios := make([]float64, n)
	for i := range ratios {
		ratios[i] = after[i]/before[i] - 1
	}
	slices.Sort(ratios)
	// The true median is below the (skip+1)-th ratio if at most skip of n coin tosses are heads.
	skip, term := 0, math.Pow(0.5, float64(n))
	for tail := term; ; skip++ {
		term *= float64(n-skip) / float64(skip+1)
		if tail += term; 2*tail > alpha {
			break
		}
	}
	return Change{Name: name, Before: median(before), After: median(after), Change: median(ratios), Low: ratios[skip], High: ratios[n-1-skip]}
}

// onServer calls do with a connection to the first server.
func (o Options) onServer(ctx context.Context, do func(setup) error) error {
	conn, err := o.Dial(ctx, o.Addrs[0])
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	return do(setup{ctx: ctx, c: respclient.New(conn), shards: o.clusters[o.Addrs[0]], o: o})
}

// onServers calls do for each server, until it fails.
func (o Options) onServers(ctx context.Context, do func(setup) error) (err error) {
	for ; len(o.Addrs) > 0 && err == nil; o.Addrs = o.Addrs[1:] {
		err = o.onServer(ctx, do)
	}
	return err
}

func (s setup) requireEmpty() error {
	return s.everywhere(func(c *respclient.Client) error {
		size, err := c.Do("DBSIZE")
		if err == nil && size.Integer() > 0 {
			err = errors.New("the database has keys, and each round must start without them: use an empty one")
		}
		return err
	})
}

func (s setup) flush() error {
	command := "FLUSHDB"
	if s.o.OwnServer {
		command = "FLUSHALL"
	}
	return s.everywhere(func(c *respclient.Client) error {
		_, err := c.Do(command, "SYNC")
		return err
	})
}
