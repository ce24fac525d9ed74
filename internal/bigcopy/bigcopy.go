// Package bigcopy copies large byte slices in steps.
//
// Go cannot preempt copy or append. If the garbage collector stops the world during a copy of hundreds of megabytes,
// every goroutine waits for its end, and a Raft leader misses enough heartbeats to cause an election.
package bigcopy

const step = 256 << 10

// Copy is copy. If the slices overlap, dst must not begin after src.
func Copy(dst, src []byte) (n int) {
	for end := min(len(dst), len(src)); n < end; {
		n += copyStep(dst[n:], src[n:min(n+step, end)])
	}
	return n
}

// copyStep is not inlined because its prologue is the preemption point.
//
//go:noinline
func copyStep(dst, src []byte) int { return copy(dst, src) }

// Grow returns b with room for n more bytes.
func Grow(b []byte, n int) []byte {
	if n <= cap(b)-len(b) {
		return b
	}
	return grow(b, n)
}

// grow leaves some room for what follows a large value, such as a line end or a checksum.
func grow(b []byte, n int) []byte {
	grown := make([]byte, len(b), max(2*len(b), len(b)+n+min(n/8, step)))
	Copy(grown, b)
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
	Copy(dst[at:], src)
	return dst
}
