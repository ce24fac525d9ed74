// Package measure is the driver of the benchmarks: their common options, the servers that they compare, alternating rounds, and
// tables in Markdown. Every ratio that it prints is above 1 if evald is better. tests/benchmarks lists the benchmarks.
package measure

import (
	"cmp"
	"flag"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// Root is the checkout, seen from a package in tests/.
const Root = "../.."

var (
	name     = flag.String("measure", "", "the `name` of the benchmark to run; without it they are skipped")
	peers    = flag.String("peers", "", "a `list` of redis70, redis88, valkey91, previous and paths of servers, or none")
	previous = flag.String("previous", "", "the `path` of the previous release, or none; default: it is built from the git history")
	module   = flag.String("module", "", "the `path` of the C module that the peers load")
	rows     = flag.String("rows", "", "a `regexp` for the labels of the rows to measure")
	rounds   = flag.Int("rounds", 0, "the number of rounds; 0: the benchmark's own")
	length   = flag.Duration("time", 0, "the length of a timed round; 0: the benchmark's own")
	rate     = flag.Int("rate", 0, "the calls per second of an open loop; 0: the benchmark's own")
	scale    = flag.Float64("scale", 1, "a `factor` for the numbers of keys and requests")
)

// Name returns the benchmark that was asked for, or "".
func Name() string { return *name }

// Only skips the test unless this benchmark was asked for.
func Only(tb testing.TB, benchmark string) {
	if tb.Helper(); *name != benchmark {
		tb.Skip("a benchmark: make bench NAME=" + benchmark)
	}
}

// Options returns the common options that differ from their defaults, as arguments for another test process.
func Options() (args []string) {
	for _, option := range []string{"peers", "previous", "module", "rows", "rounds", "time", "rate", "scale"} {
		if f := flag.Lookup(option); f.Value.String() != f.DefValue {
			args = append(args, "-"+option+"="+f.Value.String())
		}
	}
	return args
}

// Rounds returns -rounds, or the benchmark's own number.
func Rounds(own int) int { return cmp.Or(*rounds, own) }

// Time returns -time, or the benchmark's own length of a round.
func Time(own time.Duration) time.Duration { return cmp.Or(*length, own) }

// Rate returns -rate, or the benchmark's own calls per second.
func Rate(own int) int { return cmp.Or(*rate, own) }

// Scaled multiplies a number of keys or requests by -scale. The result is at least 1.
func Scaled(n int) int { return max(1, int(float64(n)**scale)) }

// Selected reports whether -rows matches a row's label, whose cells are joined by ", ". Case does not matter.
func Selected(label ...any) bool {
	return regexp.MustCompile("(?i)" + *rows).MatchString(strings.Join(format(label), ", "))
}

// Programs returns "evald", followed by -peers or else the benchmark's own peers.
func Programs(own ...string) []string {
	if *peers != "" {
		own = strings.Split(*peers, ",")
	}
	return slices.DeleteFunc(append([]string{"evald"}, own...), func(p string) bool {
		return p == "none" || p == "previous" && *previous == "none"
	})
}
