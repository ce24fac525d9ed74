// Package testseed supplies the seeds of randomized tests, and declares the only two flags that choose them:
//
//	-seed N     the first seed
//	-seeds N    how many consecutive seeds a test runs, if it runs several
//
// Without them each test uses its own fixed defaults, so that a plain go test is repeatable. The long checks of checks.mk pass a new
// -seed each time. To repeat a failure of seed 7:
//
//	go test ./package -run 'TestName$' -args -seed 7 -seeds 1
package testseed

import (
	"cmp"
	"flag"
	"iter"
)

var (
	first = flag.Uint64("seed", 0, "the first seed of each randomized test; default: the test's own")
	count = flag.Uint64("seeds", 0, "how many consecutive seeds each randomized test runs; default: the test's own number")
)

// First returns -seed, or 0 without that flag.
func First() uint64 { return *first }

// FirstOr returns -seed, or seed without that flag.
func FirstOr(seed uint64) uint64 {
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "seed" {
			seed = *first
		}
	})
	return seed
}

// Count returns -seeds, or n without that flag.
func Count[T int | uint64](n T) T { return cmp.Or(T(*count), n) }

// AtLeast is false if -seeds asks for fewer than n seeds. It guards an assertion about what all seeds together have covered, which
// must not fail the replay of a single seed.
func AtLeast(n int) bool { return Count(n) >= n }

// Range yields Count(n) consecutive seeds, starting at First().
func Range[T int | uint64](n T) iter.Seq[T] { return RangeFrom(0, n) }

// RangeFrom yields Count(n) consecutive seeds, starting at FirstOr(seed).
func RangeFrom[T int | uint64](seed uint64, n T) iter.Seq[T] {
	return func(yield func(T) bool) {
		start := FirstOr(seed)
		for i := range uint64(Count(n)) {
			if !yield(T(start + i)) {
				return
			}
		}
	}
}
