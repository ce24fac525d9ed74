// Package testwait has the ways in which a test may use time without depending on the machine's speed: it polls for a condition, guards
// against a hang, shapes a workload, or runs on the virtual clock of testing/synctest. tests/testutil/lint refuses all others.
package testwait

import (
	"iter"
	"testing"
	"time"
)

// Timeout is how long a test waits for something that must happen. It only turns a hang into a failure with a message.
const Timeout = time.Minute

// Polls runs a loop's body at once, and then after pauses that grow to 10 ms. The loop ends by itself only after an iteration that
// began later than Timeout, so a process that was suspended still checks its condition once more.
func Polls() iter.Seq[struct{}] { return PollsWithin(Timeout) }

// PollsWithin is Polls for work that may take longer than Timeout.
func PollsWithin(limit time.Duration) iter.Seq[struct{}] {
	return func(yield func(struct{}) bool) {
		start := time.Now()
		for pause := 50 * time.Microsecond; ; pause = min(2*pause, 10*time.Millisecond) {
			last := time.Since(start) > limit
			if !yield(struct{}{}) || last {
				return
			}
			time.Sleep(pause)
		}
	}
}

// Until polls until done returns true. It returns false if that has not happened after Timeout.
func Until(done func() bool) bool {
	for range Polls() {
		if done() {
			return true
		}
	}
	return false
}

// For is Until that ends the test after Timeout. Only the test's goroutine may call it.
func For(tb testing.TB, what string, done func() bool) {
	tb.Helper()
	if !Until(done) {
		tb.Fatalf("timed out waiting for %s", what)
	}
}

// Workload marks a real duration that is part of what a test does to the product: a benchmark's window, a client's pace or timeout,
// or the delay of an emulated disk or link. The test must pass however little or much gets done in that time.
func Workload(d time.Duration) time.Duration { return d }

// Promised marks the real time within which a timer of the product must have acted, where no virtual clock can drive that timer. It
// is at least ten times the timer's duration. A very long stall can still exceed it, so such a test needs testtier.Slow.
func Promised(d time.Duration) time.Duration { return d }

// Virtual marks a duration in a helper function that only runs inside synctest.Test. It panics on the real clock.
func Virtual(d time.Duration) time.Duration {
	if time.Now().Year() >= 2020 { // a bubble's clock starts in 2000
		panic("testwait.Virtual was called outside synctest.Test")
	}
	return d
}
