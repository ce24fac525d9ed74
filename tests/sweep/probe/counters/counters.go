// Package counters reads the counters that go build -cover adds, one for each basic block. It must not have any itself.
//
// runtime/coverage reads them only in atomic mode, which makes a program several times slower, and it can crash if a function runs for
// the first time meanwhile. Here that only makes one sum wrong.
package counters

import "unsafe"

// The linker puts all counters between these symbols.
var (
	//go:linkname firstCounter runtime.covctrs
	firstCounter uint32
	//go:linkname endOfCounters runtime.ecovctrs
	endOfCounters uint32
)

// eachFunction passes the counters of every function that has run. Such a function has a header: the number of its counters, and two ids.
// The others have only zeros.
func eachFunction(use func(counters []uint32)) {
	const header = 3
	words := unsafe.Slice(&firstCounter, (uintptr(unsafe.Pointer(&endOfCounters))-uintptr(unsafe.Pointer(&firstCounter)))/4)
	for i := 0; i+header < len(words); i++ {
		if n := int(words[i]); n != 0 {
			end := min(i+header+n, len(words))
			use(words[i+header : end])
			i = end - 1
		}
	}
}

// Clear sets all counters to 0.
func Clear() { eachFunction(func(counters []uint32) { clear(counters) }) }

// Sum returns the number of basic blocks that the process has executed.
func Sum() (sum int64) {
	eachFunction(func(counters []uint32) {
		for _, n := range counters {
			sum += int64(n)
		}
	})
	return sum
}
