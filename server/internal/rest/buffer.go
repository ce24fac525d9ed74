package rest

import "errors"

// smallBuffer is how many bytes of a body or of replies do not count towards rest-max-memory. Small requests are served even while
// large ones have used that up.
const smallBuffer = 64 << 10

var errMemory = errors.New("rest-max-memory is used up")

// A Buffer holds the body or the replies of a request, within the memory that all requests share.
type Buffer struct {
	Bytes []byte

	g       *Gateway
	charged int64
	full    bool // a write has failed, and so do all later ones
}

// Write appends all of p or nothing. It never blocks, so the event loop may call it while the request's goroutine waits.
func (b *Buffer) Write(p []byte) (int, error) {
	if more := int64(len(b.Bytes)+len(p)-smallBuffer) - b.charged; more > 0 && !b.full {
		if b.full = b.g.memory.Add(more) > int64(b.g.MaxMemory); b.full {
			b.g.memory.Add(-more)
		} else {
			b.charged += more
		}
	}
	if b.full {
		return 0, errMemory
	}
	b.Bytes = append(b.Bytes, p...)
	return len(p), nil
}

func (b *Buffer) release() { b.g.memory.Add(-b.charged) }
