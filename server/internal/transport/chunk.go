package transport

// The queues, the input that a thread has read ahead and the output that waits for room all take their buffers from one pool. A flood of
// large commands or replies would otherwise leave several times its size as garbage.

import "sync"

const chunkSize = ReadSize

var chunks = sync.Pool{New: func() any { return new([chunkSize]byte) }}

// newBuffer returns an empty buffer with room for at least size bytes, and at most four times as many.
func newBuffer(size int) []byte {
	if size < chunkSize/4 || size > chunkSize {
		return make([]byte, 0, size)
	}
	return chunks.Get().(*[chunkSize]byte)[:0]
}

// freeBuffer takes back a result of newBuffer. It ignores one whose start has been cut off.
func freeBuffer(b []byte) {
	if cap(b) == chunkSize {
		chunks.Put((*[chunkSize]byte)(b[:chunkSize]))
	}
}
