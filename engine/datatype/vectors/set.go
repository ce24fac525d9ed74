// Package vectors searches the vectors of module values: exactly by a scan of their entries, or through an index with an HNSW graph.
// The graph only proposes ids. Distances always come from the stored vectors.
//
// Everything runs on the goroutine that owns the values. Package ann builds the graphs on others.
package vectors

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/reserved"
)

// A Set reads one set of vectors. It is valid as long as its map.
type Set struct {
	Entries engine.ModuleMap
	Number  byte
}

// shortKey is a buffer that keeps most keys off the heap.
type shortKey [96]byte

// Options returns the stored options, or the zero value.
func (s Set) Options() reserved.VectorOptions {
	var key shortKey
	b, _ := s.Entries.Get(reserved.AppendOptionsKey(key[:0], s.Number))
	return reserved.DecodeOptions(b)
}

// Get returns a vector.
func (s Set) Get(id []byte) (vector []byte, found bool) {
	var key shortKey
	return s.Entries.Get(reserved.AppendVectorKey(key[:0], s.Number, id))
}

// ranks returns the entries from <= i < to of the vectors whose id is not below first.
func (s Set) ranks(first []byte) (from, to int) {
	var key shortKey
	from, _ = s.Entries.Rank(reserved.AppendVectorKey(key[:0], s.Number, first))
	to, _ = s.Entries.Rank(reserved.AppendVectorsEnd(key[:0], s.Number))
	return from, to
}

// Len returns the number of vectors.
func (s Set) Len() int {
	from, to := s.ranks(nil)
	return to - from
}

// A cursor visits a set in the order of its ids. The set may change between two batches.
type cursor struct {
	next []byte // the lowest id that it has not passed
	done bool
}

// vectorOverhead is the work of visiting a vector, in bytes.
const vectorOverhead = 64

// batch calls f for vectors of about so many bytes, and returns their actual bytes.
func (c *cursor) batch(s Set, bytes int, f func(id, vector []byte)) (read int) {
	from, to := s.ranks(c.next)
	s.Entries.Walk(from, false, func(key, vector []byte) bool {
		if from == to {
			return false
		}
		id := key[reserved.VectorPrefix:]
		if read >= bytes {
			c.next = append(c.next[:0], id...)
			return false
		}
		f(id, vector)
		from, read = from+1, read+len(id)+len(vector)+vectorOverhead
		return true
	})
	c.done = from == to
	return read
}
