// Package testseed supplies the seeds of randomized tests. They start at 0, so that a plain go test is repeatable. The long checks of
// checks.mk pass a new -first-seed each time.
package testseed

import (
	"flag"
	"iter"
)

var first = flag.Uint64("first-seed", 0, "the first seed of the randomized tests")

// First returns the first seed.
func First() uint64 { return *first }

// Range yields n consecutive seeds, starting at First.
func Range[T int | uint64](n T) iter.Seq[T] {
	return func(yield func(T) bool) {
		for i := range uint64(n) {
			if !yield(T(*first + i)) {
				return
			}
		}
	}
}
