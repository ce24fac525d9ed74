package command

// The temporary memory of commands that collect, combine or sort elements.

import (
	"bytes"
	"hash/maphash"
	"math/bits"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/chunked"
	"github.com/evald/evald/engine/order"
	"github.com/evald/evald/internal/bigcopy"
)

// An item is an element that was copied out of the keyspace.
type item struct {
	member []byte
	score  float64
}

// items is a list of them. A command takes one with Ctx.items and releases it at its end, so that the next one allocates
// nothing. While a command is suspended, others get a new one.
type items struct {
	discard // as a Reply, it collects the bulk strings
	ks      *engine.Keyspace
	list    chunked.List[item]
	block   []byte // holds the newest bytes; older ones may be in earlier blocks
	keys    []order.Key
	sorted  []order.Key // part of keys; nil: the order is that of list

	// slots index the list for find, by open addressing. Each has the upper half of a hash, and an item's number from 1.
	slots []uint64
	seed  maphash.Seed
}

// Beyond these sizes, memory is left to the garbage collector.
const (
	maxItemBlock = 1 << 20
	maxKeptItems = 1 << 14
)

func (c *Ctx) items() *items {
	s := c.Env.spareItems
	if c.Env.spareItems = nil; s == nil || s.ks != c.KS {
		s = &items{ks: c.KS, seed: maphash.MakeSeed()}
	}
	return s
}

// release ends the use of s and of all bytes in it.
func (c *Ctx) release(s *items) {
	if s.len() > maxKeptItems || cap(s.block) > maxItemBlock {
		return
	}
	s.list.Truncate(0)
	s.block, s.sorted, s.slots = s.block[:0], nil, s.slots[:0]
	c.Env.spareItems = s
}

// room returns n bytes, not zeroed, that stay valid until the release.
func (s *items) room(n int) []byte {
	if s.block == nil || cap(s.block)-len(s.block) < n {
		s.block = bigcopy.Uncleared(max(n, 256, min(2*cap(s.block), maxItemBlock)))[:0]
	}
	at := len(s.block)
	s.block = s.block[:at+n]
	return s.block[at : at+n : at+n]
}

// keep returns a copy of b that is not nil, and is valid until the release.
func (s *items) keep(b []byte) []byte {
	kept := s.room(len(b))
	bigcopy.Copy(kept, b)
	return kept
}

// add appends a copy of m. It returns true, for use in walks.
func (s *items) add(m []byte, score float64) bool {
	s.list.Append(item{s.keep(m), score})
	return true
}

func (s *items) Bulk(b []byte)       { s.add(b, 0) }
func (s *items) BulkString(t string) { s.add([]byte(t), 0) }

func (s *items) len() int { return s.list.Len() }

// index returns the place in the list of the item that is at i in the current order.
func (s *items) index(i int) int {
	if s.sorted != nil {
		return s.sorted[i].Index
	}
	return i
}

func (s *items) at(i int) (member []byte, score float64) {
	it := s.list.At(s.index(i))
	return it.member, it.score
}

func (s *items) member(i int) []byte { return s.list.At(s.index(i)).member }

// find returns the item of m, and adds one if there is none. All items must have come from find.
func (s *items) find(m []byte) (it *item, added bool) {
	if 2*s.len() >= len(s.slots) {
		s.reserve(s.len() + 1)
	}
	it, at, hash := s.lookup(m)
	if it != nil {
		return it, false
	}
	s.add(m, 0)
	s.slots[at] = hash | uint64(s.len())
	return s.list.At(s.len() - 1), true
}

// lookup returns the item of m, or else nil with the free slot for it and its hash. The index must have slots.
func (s *items) lookup(m []byte) (it *item, at, hash uint64) {
	const number = 1<<32 - 1
	hash, mask := maphash.Bytes(s.seed, m)&^number, uint64(len(s.slots)-1)
	for at = hash >> 32 & mask; s.slots[at] != 0; at = (at + 1) & mask {
		if slot := s.slots[at]; slot&^number == hash {
			if it = s.list.At(int(slot&number) - 1); bytes.Equal(it.member, m) {
				return it, at, hash
			}
		}
	}
	return nil, at, hash
}

// reserve makes room in the index for n items.
func (s *items) reserve(n int) {
	old, size := s.slots, 1<<bits.Len(uint(2*n))
	if len(old) == 0 && size <= cap(old) {
		s.slots = old[:size]
		clear(s.slots)
		return
	}
	s.slots = make([]uint64, size)
	for _, slot := range old {
		if slot == 0 {
			continue
		}
		s.ks.YieldPoint(0)
		at := int(slot>>32) & (size - 1)
		for s.slots[at] != 0 {
			at = (at + 1) & (size - 1)
		}
		s.slots[at] = slot
	}
}

// sort orders the items by key and then by text, which may be nil. Equal items stay as they were added, in both directions.
// Only the places from <= i < to are then valid. The functions get places in the list.
func (s *items) sort(from, to int, descending bool, key func(i int) uint64, text func(i int) []byte) {
	n := s.len()
	if cap(s.keys) < 2*n {
		s.keys = make([]order.Key, 2*n)
	}
	keys, ascending := s.keys[:n], true
	for i := range keys {
		s.ks.YieldPoint(0)
		keys[i] = order.Key{Order: key(i), Index: i}
		if descending {
			keys[i].Order = ^keys[i].Order
		}
		ascending = ascending && (i == 0 || keys[i-1].Order < keys[i].Order)
	}
	if !ascending {
		sorter := order.Sorter{Text: text, Descending: descending, Progress: s.ks.YieldPoint}
		sorter.Sort(keys, s.keys[n:2*n], from, to)
	}
	s.sorted = keys
}

// sortByScore puts the items in the order of a sorted set.
func (s *items) sortByScore() { s.sort(0, s.len(), false, s.scoreOrder, s.text) }

func (s *items) scoreOrder(i int) uint64 { return order.OfFloat(s.list.At(i).score) }
func (s *items) text(i int) []byte       { return s.list.At(i).member }

// A memberSet is a set of byte strings that takes no memory while it is empty.
type memberSet struct{ members *items }

// add adds a copy of m. It returns true, for use in walks.
func (s *memberSet) add(c *Ctx, m []byte) bool {
	if s.members == nil {
		s.members = c.items()
	}
	s.members.find(m)
	return true
}

func (s *memberSet) has(m []byte) bool {
	if s.members == nil {
		return false
	}
	it, _, _ := s.members.lookup(m)
	return it != nil
}

// release ends the use of s.
func (s *memberSet) release(c *Ctx) {
	if s.members != nil {
		c.release(s.members)
	}
}
