package bench

// This file reports what limits the meaning of a result: errors, overload and a generator that could not keep up.

import (
	"cmp"
	"fmt"

	"github.com/evald/evald/internal/reply"
)

// generatorBound reports whether the generator's CPU was saturated, or its own lateness is much of the tail latency.
func (r Result) generatorBound() bool { return r.Busy >= 0.9 || r.Lag > max(250, r.P99/2) }

// warnings describes the problems in the rounds of one workload on one server.
func warnings(rounds []Result) (list []string) {
	var sum, limited Result
	bound := 0
	for _, r := range rounds {
		sum.Requests += r.Requests
		sum.Seconds += r.Seconds
		sum.Errors += r.Errors
		sum.Unsent += r.Unsent
		sum.Queued += r.Queued
		sum.Rate, sum.FirstError = r.Rate, cmp.Or(sum.FirstError, r.FirstError)
		if r.GeneratorBound {
			limited, bound = r, bound+1
		}
	}
	warn := func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	if sum.Errors > 0 {
		warn("%d of %d replies are errors, the first: %s", sum.Errors, sum.Requests, reply.Harmless(sum.FirstError))
	}
	if bound > 0 {
		cause := fmt.Sprintf("%.0f%% CPU", 100*limited.Busy)
		if sum.Rate > 0 {
			cause += fmt.Sprintf(", p99 send lag %.3f ms", limited.Lag/1e3)
		}
		warn("the load generator was the bottleneck in %d of %d rounds (%s)", bound, len(rounds), cause)
	}
	if achieved := float64(sum.Requests) / sum.Seconds; achieved < 0.95*float64(sum.Rate) {
		warn("target rate not reached: %.0f requests/s", achieved)
	}
	if sum.Queued > sum.Requests/20 {
		warn("%d%% of the requests waited for a free connection; if the server has spare capacity, "+
			"raise --clients or --pipeline", 100*sum.Queued/sum.Requests)
	}
	if sum.Unsent > 0 {
		warn("%d requests were never sent, so latencies are lower bounds", sum.Unsent)
	}
	return list
}
