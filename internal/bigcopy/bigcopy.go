// Package bigcopy allocates, copies and clears large byte slices without holding up the garbage collector.
//
// Go cannot preempt copy or append. If the garbage collector stops the world during a copy of hundreds of megabytes,
// every goroutine waits for its end, and a Raft leader misses enough heartbeats to cause an election.
package bigcopy

import (
	"bytes"
	"slices"
	"strings"
	"unsafe"
)

const (
	step     = 256 << 10
	heapPage = 8 << 10 // Go allocates large blocks in whole pages
)

var zeros [step]byte

// Uncleared returns n bytes with any contents.
//
// A large make often starts a collection, and then clears the memory. The collector may fail to suspend it until it has finished.
// Meanwhile every goroutine that allocates waits for the collector.
func Uncleared(n int) []byte {
	if n < step {
		return make([]byte, n)
	}
	var b strings.Builder
	b.Grow(n)
	b.WriteByte(0)
	return unsafe.Slice(unsafe.StringData(b.String()), n)
}

// Block returns an empty slice with room for n bytes, which has any contents. Its capacity is all that Go allocates for it.
func Block(n int) []byte {
	if n < step {
		return slices.Grow([]byte(nil), n)
	}
	return Uncleared((n + heapPage - 1) / heapPage * heapPage)[:0]
}

// Clear is clear. It leaves long runs of zeros unwritten, so the OS need not provide memory for them.
func Clear(b []byte) {
	for ; len(b) >= step; b = b[step:] {
		clearStep(b[:step])
	}
	clear(b)
}

// clearStep is not inlined because its prologue is the preemption point.
//
//go:noinline
func clearStep(b []byte) {
	if !bytes.Equal(b, zeros[:]) {
		clear(b)
	}
}

// Copy is copy. If the slices overlap, dst must not begin after src.
func Copy(dst, src []byte) int {
	if len(src) > step {
		return copyLarge(dst, src)
	}
	return copy(dst, src)
}

func copyLarge(dst, src []byte) (n int) {
	for end := min(len(dst), len(src)); n < end; {
		n += copyStep(dst[n:], src[n:min(n+step, end)])
	}
	return n
}

// copyStep is not inlined because its prologue is the preemption point.
//
//go:noinline
func copyStep(dst, src []byte) int { return copy(dst, src) }

// Grow returns b with room for n more bytes. The room has any contents.
func Grow(b []byte, n int) []byte {
	if n <= cap(b)-len(b) {
		return b
	}
	return grow(b, n)
}

// grow leaves some room for what follows a large value, such as a line end or a checksum.
func grow(b []byte, n int) []byte {
	grown := Uncleared(max(2*len(b), len(b)+n+min(n/8, step)))[:len(b)]
	copyLarge(grown, b)
	return grown
}

// Append is append.
func Append(dst, src []byte) []byte {
	if len(dst)+len(src) > step {
		return appendLarge(dst, src)
	}
	return append(dst, src...)
}

func appendLarge(dst, src []byte) []byte {
	at := len(dst)
	dst = Grow(dst, len(src))[:at+len(src)]
	copyLarge(dst[at:], src)
	return dst
}
