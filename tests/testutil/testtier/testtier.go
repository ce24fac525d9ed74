// Package testtier marks the slow tests, which make test leaves to make test-slow. A test without a marker is quick.
//
//	func TestAgainstRedis(t *testing.T) {
//		testtier.Slow(t)
//		...
//
// The markers do nothing at run time, so a plain go test runs both tiers. tests/testutil/testreport finds them by parsing the
// source. A call must therefore be the first statement of a top-level test, and a marker in any other place is an error.
package testtier

import "testing"

// SlowPackage marks all tests of a package as slow. One of its test files declares:
//
//	const _ = testtier.SlowPackage
const SlowPackage = true

// Slow marks a test as slow, with all its subtests.
func Slow(testing.TB) {}

// SlowSubtests marks some subtests of a test as slow. Each name is a string literal, spelled as go test -v prints it, without the
// name of the test. A * stands for all subtests of one level, as in "*/restart". The test's own code runs in both tiers.
func SlowSubtests(tb testing.TB, names ...string) {}

// Alone makes a test of a slow package run in a process of its own, after the others.
func Alone(testing.TB) {}
