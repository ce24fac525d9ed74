package bench

// This file reports what limits the meaning of a result: errors, overload and a generator that could not keep up.

import (
	"cmp"
	"fmt"
)

// A Warning is one problem of one workload on one server.
type Warning struct {
	Problem string // the same for all warnings of a kind, like Advice
	Figures string
	Advice  string
}

func (w Warning) String() string { return w.Problem + ": " + w.Figures + "; " + w.Advice }

// WarningsOf returns the problems behind one server's entry in a summary.
func (r *Report) WarningsOf(s Summary, server int) []Warning { return warnings(r.RoundsOf(s, server)) }

// generatorBound reports whether the generator's CPU was saturated, or its own lateness is much of the tail latency.
func (r Result) generatorBound() bool { return r.Busy >= saturated || r.Lag > max(250, r.P99/2) }

const saturated = 0.9

// warnings describes the problems in the rounds of one workload on one server. Counts are sums, and the rate is the median, as
// in the summary.
func warnings(rounds []Result) (list []Warning) {
	var sum Result
	var stats []Stats
	busy, late := 0, 0
	for _, r := range rounds {
		stats = append(stats, r.Stats)
		sum.Requests += r.Requests
		sum.Errors += r.Errors
		sum.CallbackErrors, sum.CallbackError = sum.CallbackErrors+r.CallbackErrors, cmp.Or(sum.CallbackError, r.CallbackError)
		sum.Unsent += r.Unsent
		sum.Queued += r.Queued
		sum.Rate, sum.FirstError = r.Rate, cmp.Or(sum.FirstError, r.FirstError)
		if r.Busy >= saturated {
			busy, sum.Busy = busy+1, max(sum.Busy, r.Busy)
		} else if r.GeneratorBound {
			late, sum.Lag = late+1, max(sum.Lag, r.Lag)
		}
	}
	warn := func(problem, advice, format string, args ...any) {
		list = append(list, Warning{problem, fmt.Sprintf(format, args...), advice})
	}
	if sum.Errors > 0 {
		warn("error replies", "they count in throughput and latency",
			"%d of %d replies are errors, the first: %s", sum.Errors, sum.Requests, sum.FirstError)
	}
	if sum.CallbackErrors > 0 {
		warn("callbacks failed", "their writes were rolled back, so the server did less work than it would if they succeeded",
			"%d time(s), such as %s", sum.CallbackErrors, sum.CallbackError)
	}
	if busy > 0 {
		warn("the load generator was the bottleneck", "the server may be faster: give the generator its own core or machine",
			"up to %.0f%% CPU in %d of %d rounds", 100*sum.Busy, busy, len(rounds))
	}
	if late > 0 {
		warn("the load generator woke up late", "latencies include this delay, which comes from other processes or coarse timers",
			"p99 send lag of up to %.3f ms in %d of %d rounds", sum.Lag/1e3, late, len(rounds))
	}
	if achieved := medians(stats).PerSecond; achieved < 0.95*float64(sum.Rate) {
		warn("target rate not reached", "latencies grow with the length of such a round", "%.0f requests/s", achieved)
	}
	if sum.Queued > sum.Requests/20 {
		warn("requests waited for a free connection", "if the server has spare capacity, raise --clients or --pipeline",
			"%d%% of all", 100*sum.Queued/sum.Requests)
	}
	if sum.Unsent > 0 {
		warn("the backlog did not drain", "latencies are lower bounds", "%d requests were never sent", sum.Unsent)
	}
	return list
}

// warnOfPersistence points out servers that are compared although they make different promises about writes.
func (r *Report) warnOfPersistence() {
	for i, s := range r.Servers[1:] {
		if first := r.Servers[0].Fsync; first != "" && s.Fsync != "" && s.Fsync != first {
			r.Warnings = append(r.Warnings, fmt.Sprintf("the fsync mode is %s on %s, but %s on %s: writes are not comparable",
				first, r.Addrs[0], s.Fsync, r.Addrs[i+1]))
		}
	}
}
