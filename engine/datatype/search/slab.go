package search

import "github.com/evald/evald/engine/chunked"

// A slab allocates values in chunks and names them by ids from 1. The garbage collector then has few objects to trace;
// with one for each term and document, it dominates the cost of queries on a large index (make bench-search).
type slab[T any] struct {
	chunks []*[slabChunk]T
	free   chunked.List[uint32]
	last   uint32
}

const slabChunk = 127 // 64-byte values fill a size class, with the allocator's header

func (s *slab[T]) at(id uint32) *T { return &s.chunks[id/slabChunk][id%slabChunk] }

func (s *slab[T]) allocate() (id uint32) {
	if s.free.Len() > 0 {
		return s.free.Pop()
	}
	s.last++
	if int(s.last/slabChunk) == len(s.chunks) {
		s.chunks = append(s.chunks, new([slabChunk]T))
	}
	return s.last
}

func (s *slab[T]) release(id uint32) {
	var zero T
	*s.at(id) = zero
	s.free.Append(id)
}
