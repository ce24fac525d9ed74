// Package order sorts the items of a command by radix. An item is known by its index, and by an integer that orders as it does.
package order

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
)

// A Key stands for an item.
type Key struct {
	Order uint64
	Index int
}

// OfFloat returns an integer that orders like f, which is not NaN. Both zeros give the same.
func OfFloat(f float64) uint64 {
	const sign = 1 << 63
	b := math.Float64bits(f)
	if f < 0 {
		return ^b
	}
	return b | sign
}

// A Sorter sorts keys by Order, then by Text, then by Index.
type Sorter struct {
	// Text returns the bytes of an item. It may be nil.
	Text func(index int) []byte
	// Descending reverses the order of texts.
	Descending bool
	// Progress is told about the work done, in bytes. It may panic.
	Progress func(bytes int)
}

const (
	few      = 20   // keys that are sorted by insertion
	piece    = 1024 // keys between two reports of progress
	textStep = 7    // bytes of a text that fit an order
)

// Sort puts into keys[from:to] the indexes that a complete sort would. The keys must come in the order of their indexes, and
// their orders are overwritten. spare must be as long as keys.
func (s *Sorter) Sort(keys, spare []Key, from, to int) { s.sort(keys, spare, from, to, 0) }

// sort sorts keys whose orders have accounted for the first depth bytes of their texts.
func (s *Sorter) sort(keys, spare []Key, from, to, depth int) {
	if from >= len(keys) || to <= max(from, 0) {
		return
	}
	if len(keys) <= few {
		s.insert(keys)
		return
	}
	lo, hi := s.bounds(keys)
	for ; lo == hi; depth += textStep {
		if s.Text == nil || len(s.Text(keys[0].Index)) <= depth && depth > 0 {
			return // they are equal, and every pass is stable
		}
		s.orderByText(keys, depth)
		lo, hi = s.bounds(keys)
	}
	// Each pass splits the range of orders into at least 32 parts, and there are about as many parts as keys.
	width := min(bits.Len(uint(len(keys))), 8)
	shift := uint(max(bits.Len64(hi-lo)-width, 0))
	var all [256]int
	ends := all[:1<<width]
	for part := range slices.Chunk(keys, piece) {
		s.Progress(len(part))
		for _, k := range part {
			all[byte((k.Order-lo)>>shift)]++
		}
	}
	at := 0
	for i, n := range ends {
		ends[i], at = at, at+n
	}
	for part := range slices.Chunk(keys, piece) {
		s.Progress(16 * len(part))
		for _, k := range part {
			end := &all[byte((k.Order-lo)>>shift)]
			spare[*end] = k
			*end++
		}
	}
	for at = 0; at < len(keys); at += piece {
		s.Progress(0)
		copy(keys[at:min(at+piece, len(keys))], spare[at:])
	}
	at = 0
	for _, end := range ends {
		if end-at > 1 {
			s.sort(keys[at:end], spare[at:end], from-at, to-at, depth)
		}
		at = end
	}
}

// orderByText makes orders of the next bytes of the texts, followed by their number, which is one more if the text continues.
func (s *Sorter) orderByText(keys []Key, depth int) {
	for i := range keys {
		s.Progress(0)
		var b [textStep + 1]byte
		n := copy(b[:], s.Text(keys[i].Index)[depth:])
		b[textStep] = byte(n)
		if keys[i].Order = binary.BigEndian.Uint64(b[:]); s.Descending {
			keys[i].Order = ^keys[i].Order
		}
	}
}

func (s *Sorter) bounds(keys []Key) (lo, hi uint64) {
	lo = math.MaxUint64
	for part := range slices.Chunk(keys, piece) {
		s.Progress(len(part))
		for _, k := range part {
			lo, hi = min(lo, k.Order), max(hi, k.Order)
		}
	}
	return lo, hi
}

func (s *Sorter) insert(keys []Key) {
	for i := 1; i < len(keys); i++ {
		k, j := keys[i], i
		for ; j > 0 && (k.Order < keys[j-1].Order || k.Order == keys[j-1].Order && s.precedes(k, keys[j-1])); j-- {
			keys[j] = keys[j-1]
		}
		keys[j] = k
	}
}

// precedes compares the texts of two keys of equal order.
func (s *Sorter) precedes(a, b Key) bool {
	if s.Text == nil {
		return false
	}
	if s.Descending {
		a, b = b, a
	}
	s.Progress(0)
	return string(s.Text(a.Index)) < string(s.Text(b.Index))
}
