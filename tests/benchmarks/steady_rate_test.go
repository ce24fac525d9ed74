package benchmarks

// The highest rate at which a server keeps a p99 of 5 ms.

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/tests/testutil/measure"
)

const (
	targetP99Micros = 5000
	lowestRate      = 500
)

func steadyRate(t *testing.T) {
	measure.Header("case | server | calls/s | evald's ratio | p99 ms | CPU us | generator CPU % | rewrites | host pause ms | " +
		"fails at | its p99 ms | its rewrites | limit")
	for _, c := range steadyCases {
		if c.fsync != "everysec" || c.name != "unlimited" && c.name != "evicting" || !measure.Selected(c) {
			continue
		}
		ours := 0
		for i, program := range measure.Programs("redis88", "valkey91") {
			scope(t, func(t *testing.T) {
				s := c.start(t, program)[0]
				good, bad := highestRate(s, c.prepare(s, 1).calls())
				var ratio any = "-"
				if i == 0 {
					ours = good.Rate
				} else if good.Rate > 0 {
					ratio = measure.Ratio(float64(ours) / float64(good.Rate))
				}
				cells := []any{c, s.Name, float64(good.Rate), ratio, good.P99 / 1e3, good.CPU, 100 * good.Busy, good.rewrites, good.pauseMillis}
				if good.Rate == 0 {
					cells = []any{c, s.Name, "none", "-", "-", "-", "-", "-", "-"}
				}
				measure.Row(append(cells, float64(bad.Rate), bad.P99/1e3, bad.rewrites, limitOf(bad.Result))...)
			})
		}
	}
}

// limitOf says why a run has missed the target, or returns "".
func limitOf(r bench.Result) string {
	switch {
	case r.Errors > 0:
		return "error replies"
	case r.P99 <= targetP99Micros && r.Unsent == 0:
		return ""
	case r.Busy >= 0.9:
		return "generator"
	case r.GeneratorBound: // the server may have taken its CPU
		return "send lag"
	}
	return "server"
}

// highestRate returns the full runs at the two rates of searchRate.
func highestRate(s *measure.Server, calls []bench.Call) (good, bad controlledRun) {
	runs, seed := map[int]controlledRun{}, uint64(1)
	holdsFor := func(length time.Duration) func(int) bool {
		return func(rate int) bool {
			awaitBackground(s) // of a run at another rate
			seed++
			o := loopOptions(calls, length, seed)
			o.Rates, o.CountErrors = []int{rate}, true // an overloaded server may refuse writes
			r := runControlled(s, o)
			runs[rate] = r
			fmt.Fprintf(os.Stderr, "%s: %d/s for %v: p99 %.2f ms %s\n", s.Name, rate, length, r.P99/1e3, r.FirstError)
			return limitOf(r.Result) == ""
		}
	}
	length := measure.Time(time.Minute)
	held, failed := searchRate(measure.Rate(5000), measure.Rounds(3), holdsFor(length/20), holdsFor(length))
	return runs[held], runs[failed]
}

// searchRate returns the highest rate that confirm has accepted, or 0, and the lowest that it has refused. Probes only choose the first
// rate to confirm. One stall can fail a probe, so each has two attempts.
func searchRate(start, rounds int, probe, confirm func(rate int) bool) (held, failed int) {
	guess, _ := bracket(start, 2, 7, func(rate int) bool {
		first := probe(rate)
		return first || probe(rate)
	})
	return bracket(max(guess, lowestRate), 1.4, rounds, confirm)
}

// bracket moves the rate by a factor until one rate has held and one has failed. It then bisects to within 21%, and further while
// tries are left.
func bracket(rate int, factor float64, tries int, holds func(rate int) bool) (held, failed int) {
	for {
		if holds(rate) {
			held = rate
		} else {
			failed = rate
		}
		tries--
		switch {
		case failed == 0:
			rate = int(float64(rate) * factor)
		case held == 0 && rate > lowestRate:
			rate = max(lowestRate, int(float64(rate)/factor))
		case held > 0 && (tries > 0 || 100*failed > 121*held) && failed-held > 1:
			rate = (held + failed) / 2
		default:
			return held, failed
		}
	}
}

// The model is a server with one capacity for short bursts, and another for a full run.
func TestSearchRate(t *testing.T) {
	for _, c := range []struct {
		burst, sustained, runs int
	}{
		{23_000, 23_000, 3}, {3000, 3000, 3}, {90_000, 90_000, 3}, {23_000, 20_000, 3},
		{23_000, 14_000, 4}, {10_000, 15_000, 4}, {23_000, 4000, 8}, {0, 0, 1},
	} {
		probes, confirmed := 0, map[int]bool{}
		held, failed := searchRate(5000, 3, func(rate int) bool {
			probes++
			return rate <= c.burst && probes != 2 // a stall
		}, func(rate int) bool {
			confirmed[rate] = rate <= c.sustained
			return confirmed[rate]
		})
		if held > 0 && !confirmed[held] || failed <= c.sustained || failed > max(lowestRate, held*121/100) || len(confirmed) > c.runs {
			t.Errorf("%+v: %d holds and %d fails, after the full runs %v", c, held, failed, confirmed)
		}
	}
}
