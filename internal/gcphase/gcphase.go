// Package gcphase tells whether Go's garbage collector is marking, during which it uses every idle CPU.
package gcphase

import _ "unsafe" // for go:linkname

// The runtime has no public form of this variable, but keeps its name and type for other modules: go.dev/issue/67401. It changes only
// while the world is stopped.
//
//go:linkname writeBarrier runtime.writeBarrier
var writeBarrier struct {
	enabled bool
	_       [3]byte
	_       uint64
}

// Marking reports whether a mark phase is in progress. Any goroutine may call it.
//
//go:noinline
func Marking() bool { return writeBarrier.enabled }
