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

// OfBytes returns an integer that orders like the first eight bytes of b. Strings for which it is equal may still differ.
func OfBytes(b []byte) uint64 {
	var first [8]byte
	copy(first[:], b)
	return binary.BigEndian.Uint64(first[:])
}

// A Sorter sorts keys by Order, then by Tie, then by Index.
type Sorter struct {
	// Tie compares two items of equal Order. It may be nil.
	Tie func(i, j int) int
	// Progress is told about the work done, in bytes moved. It may panic.
	Progress func(bytes int)
}

const (
	few   = 20   // keys that are sorted by insertion
	piece = 1024 // keys between two reports of progress
)

// Sort puts into keys[from:to] what a complete sort would. The other keys are left in no order. spare must be as long as keys.
func (s *Sorter) Sort(keys, spare []Key, from, to int) {
	if from >= len(keys) || to <= max(from, 0) {
		return
	}
	if len(keys) <= few {
		s.insert(keys)
		return
	}
	lo, hi := s.bounds(keys)
	if lo == hi {
		slices.SortFunc(keys, func(a, b Key) int {
			s.Progress(0)
			return s.tie(a, b)
		})
		return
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
			s.Sort(keys[at:end], spare[at:end], from-at, to-at)
		}
		at = end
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
		for ; j > 0 && (k.Order < keys[j-1].Order || k.Order == keys[j-1].Order && s.tie(k, keys[j-1]) < 0); j-- {
			keys[j] = keys[j-1]
		}
		keys[j] = k
	}
}

func (s *Sorter) tie(a, b Key) int {
	if s.Tie != nil {
		s.Progress(0)
		if d := s.Tie(a.Index, b.Index); d != 0 {
			return d
		}
	}
	return a.Index - b.Index
}
