package jit

import (
	goversion "go/version"
	"slices"
	"strings"
)

// isTested reports whether make lua-compiled has passed with the Go release that runtime.Version names. Generated code relies on how
// that runtime preempts goroutines and switches its write barrier: see invariant 4. Patch releases do not change either.
func isTested(name string) bool {
	name, _, _ = strings.Cut(name, " ") // experiments may follow
	return slices.Contains([]string{"go1.26", "go1.27"}, goversion.Lang(name))
}
