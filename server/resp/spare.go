package resp

import (
	"slices"

	"github.com/evald/evald/internal/bigcopy"
)

// Spare are buffers that readers, or writers, leave to each other. Without them, each command or reply of some megabytes would make
// several times its size of garbage.
type Spare struct {
	More int // how many buffers there may be beside the first

	bufs [][]byte // empty, the largest last
	used bool     // since the last call of Release
}

// maxSpare is how many bytes of buffers are kept. Each may have its share.
const maxSpare = 16 << 20

// minSpare is the size up to which a connection keeps its own output buffer.
const minSpare = 16 << 10

// take returns an empty buffer with room for at least n bytes. It has not much more than whole: a client is held responsible for
// the size of its buffer.
func (s *Spare) take(n, whole int) []byte {
	if n > keepBuffer {
		if b := s.reuse(n, whole); b != nil {
			return b
		}
	}
	return bigcopy.Uncleared(n)[:0]
}

// reuse is take, but it returns nil if no spare buffer fits.
func (s *Spare) reuse(n, whole int) []byte {
	if s == nil {
		return nil
	}
	i := slices.IndexFunc(s.bufs, func(b []byte) bool { return cap(b) >= n })
	if i < 0 || cap(s.bufs[i]) > max(n, whole)*9/4 { // a writer may have grown it by more than 2x for as many bytes
		return nil
	}
	b := s.bufs[i]
	s.bufs, s.used = slices.Delete(s.bufs, i, i+1), true
	return b
}

// put leaves b, which nobody uses any more, to others.
func (s *Spare) put(b []byte) {
	if s == nil || cap(b) <= minSpare || cap(b) > maxSpare/(1+s.More) {
		return
	}
	i := slices.IndexFunc(s.bufs, func(other []byte) bool { return cap(other) >= cap(b) })
	if i < 0 {
		i = len(s.bufs)
	}
	s.bufs = slices.Insert(s.bufs, i, b[:0])
	if len(s.bufs) > 1+s.More {
		s.bufs = slices.Delete(s.bufs, 0, 1)
	}
}

// Release gives the memory back if nobody has needed it since the last call.
func (s *Spare) Release() {
	if !s.used {
		s.bufs = nil
	}
	s.used = false
}
