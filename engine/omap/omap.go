// Package omap is an ordered map of byte strings with ranks: a counted B+tree whose nodes pack their entries into one
// allocation each. Slices that it returns are valid until its next change. Lookups update a hint, so readers must not run concurrently.
package omap

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
)

const (
	// A leaf of several entries is split beyond leafBytes. One of up to fewEntries may reach maxLeafBytes, so that large entries
	// share its three Go objects too.
	leafBytes    = 2048
	maxLeafBytes = 8192
	fewEntries   = 64
	maxChildren  = 64
	// An inner node with long keys is split beyond maxInnerBytes, if it has minChildren. So its offsets fit 32 bits.
	maxInnerBytes = 1 << 20
	minChildren   = 4
)

// Map is an ordered map. The zero value is empty, and so is a nil *Map for reading.
type Map struct {
	root  node
	n     int
	bytes int
	// recent is the leaf of the last Get, or nil. Every write looks its key up three times: for the memory limit, the undo log and the
	// change. With this they descend once, or not at all if the keys ascend (ARSET in BenchmarkModuleCall).
	recent *node
}

// A node's entries lie one after another in data: the key's length as a varint, the key, the value. In an inner node, entry i
// has no value, and its key is above all keys of child i-1 and not above any of child i. Its first key means nothing.
type node struct {
	data     []byte
	ends     []uint32
	children []child // nil in a leaf
	hint     int     // the result of the last search; any value is safe
}

type child struct {
	*node
	count int // of entries in its leaves
}

func (n *node) start(i int) int {
	if i == 0 {
		return 0
	}
	return int(n.ends[i-1])
}

func (n *node) entry(i int) (key, value []byte) {
	b := n.data[n.start(i):n.ends[i]:n.ends[i]]
	size, w := int(b[0]), 1
	if size >= 0x80 {
		long, lw := binary.Uvarint(b)
		size, w = int(long), lw
	}
	return b[w : w+size : w+size], b[w+size:]
}

// search returns the index of the first entry from low on whose key is not below key.
//
// It first probes the last result and its neighbour, which settles a repeated or ascending key in two comparisons.
func (n *node) search(key []byte, low int) (i int, found bool) {
	high, head := len(n.ends), uint64(0)
	if len(key) >= 8 {
		head = binary.BigEndian.Uint64(key)
	}
	mid := max(low, min(n.hint, high-1))
	for first := true; low < high; first = false {
		var c int
		// Most keys differ in their first 8 bytes, and have a length of one byte.
		if b := n.data[n.start(mid):]; len(key) >= 8 && b[0]-8 < 0x80-8 && binary.BigEndian.Uint64(b[1:]) != head {
			if c = 1; binary.BigEndian.Uint64(b[1:]) < head {
				c = -1
			}
		} else {
			k, _ := n.entry(mid)
			c = bytes.Compare(k, key)
		}
		switch {
		case c == 0:
			n.hint = mid
			return mid, true
		case c < 0:
			low, mid = mid+1, mid+1
		default:
			high, mid = mid, mid-1
		}
		if !first {
			mid = int(uint(low+high) / 2)
		}
	}
	n.hint = low
	return low, false
}

// near returns the value of key if that is the last result of a search in the leaf n, or its successor. n may be nil.
func (n *node) near(key []byte) (value []byte, found bool) {
	if n == nil {
		return nil, false
	}
	for i := n.hint; i < min(n.hint+2, len(n.ends)); i++ {
		if k, value := n.entry(i); bytes.Equal(k, key) {
			n.hint = i
			return value, true
		}
	}
	return nil, false
}

// childFor returns the index of the child in which key belongs.
func (n *node) childFor(key []byte) int {
	i, found := n.search(key, 1)
	if found {
		return i
	}
	return i - 1
}

// resize gives entry i a new length, and returns its bytes. The capacity stays within a quarter of the length.
func (n *node) resize(i, size int) []byte {
	from, to := n.start(i), int(n.ends[i])
	old, delta := n.data, size-(to-from)
	if delta == 0 {
		return old[from:to]
	}
	if total := len(old) + delta; total > cap(old) || total+total/4+64 < cap(old) {
		n.data = slices.Grow([]byte(nil), total+32)[:total] // with the rest of its size class
		copy(n.data, old[:from])
	} else {
		n.data = old[:total]
	}
	copy(n.data[from+size:], old[to:])
	for j := i; j < len(n.ends); j++ {
		n.ends[j] += uint32(delta)
	}
	return n.data[from : from+size]
}

func appendKeyLength(dst, key []byte) []byte { return binary.AppendUvarint(dst, uint64(len(key))) }

// separator returns a prefix of right that is above left, which is below right. It keeps the bytes that search compares first.
func separator(left, right []byte) []byte {
	n := 0
	for n < len(left) && left[n] == right[n] {
		n++
	}
	return right[:min(max(n+1, 8), len(right))]
}

func (n *node) replace(i int, key, value []byte) {
	var prefix [binary.MaxVarintLen64]byte
	w := len(appendKeyLength(prefix[:0], key))
	b := n.resize(i, w+len(key)+len(value))
	copy(b, prefix[:w])
	copy(b[w+copy(b[w:], key):], value)
}

func (n *node) insert(i int, key, value []byte) {
	n.ends = slices.Insert(n.ends, i, uint32(n.start(i)))
	n.replace(i, key, value)
}

func (n *node) remove(i int) {
	n.resize(i, 0)
	n.ends = slices.Delete(n.ends, i, i+1)
}

func (n *node) count() (sum int) {
	if n.children == nil {
		return len(n.ends)
	}
	for _, c := range n.children {
		sum += c.count
	}
	return sum
}

func (n *node) overfull() bool {
	if n.children == nil {
		return len(n.data) > leafBytes && len(n.ends) > fewEntries || len(n.data) > maxLeafBytes && len(n.ends) > 1
	}
	return len(n.children) > maxChildren || len(n.children) >= minChildren && len(n.data) > maxInnerBytes
}

// split moves the upper part of n to a new node. After an append it moves only the last entry, so that ascending keys fill
// their nodes.
func (n *node) split(appended bool) *node {
	at := len(n.ends) - 1
	if n.children != nil {
		at = len(n.ends) / 2
	} else if !appended {
		at, _ = slices.BinarySearch(n.ends, uint32(len(n.data)/2))
		at = min(max(at, 1), len(n.ends)-1)
	}
	cut := n.start(at)
	right := &node{data: bytes.Clone(n.data[cut:]), ends: slices.Clone(n.ends[at:])}
	for i := range right.ends {
		right.ends[i] -= uint32(cut)
	}
	n.data, n.ends = bytes.Clone(n.data[:cut]), slices.Clone(n.ends[:at])
	if n.children != nil {
		right.children, n.children = slices.Clone(n.children[at:]), slices.Clone(n.children[:at])
	}
	return right
}

// splitChild splits child i until no part is overfull.
func (n *node) splitChild(i int, appended bool) {
	for c := n.children[i].node; c.overfull(); {
		right := c.split(appended)
		key, _ := right.entry(0)
		if c.children == nil {
			last, _ := c.entry(len(c.ends) - 1)
			key = separator(last, key)
		}
		n.insert(i+1, key, nil)
		n.children = slices.Insert(n.children, i+1, child{right, right.count()})
		n.children[i].count = c.count()
		n.splitChild(i+1, false)
	}
}

// mergeChildren joins child i+1 to child i if the result is at most three quarters full, or one of them is empty.
func (n *node) mergeChildren(i int) {
	a, b := &n.children[i], n.children[i+1]
	switch {
	case a.count == 0:
		*a = b
	case b.count == 0:
	case a.children == nil && len(a.data)+len(b.data) > leafBytes*3/4, len(a.children)+len(b.children) > maxChildren*3/4,
		len(a.data)+len(b.data) > maxInnerBytes:
		return
	default:
		if b.children != nil {
			key, _ := n.entry(i + 1)
			b.replace(0, key, nil)
		}
		for _, end := range b.ends {
			a.ends = append(a.ends, end+uint32(len(a.data)))
		}
		a.data, a.children, a.count = slices.Concat(a.data, b.data), append(a.children, b.children...), a.count+b.count
	}
	n.remove(i + 1)
	n.children = slices.Delete(n.children, i+1, i+2)
}

// Len returns the number of entries.
func (m *Map) Len() int {
	if m == nil {
		return 0
	}
	return m.n
}

// Bytes returns the summed lengths of the keys and values.
func (m *Map) Bytes() int {
	if m == nil {
		return 0
	}
	return m.bytes
}

// Memory estimates the size in bytes. It depends only on the entries, not on their history.
func (m *Map) Memory() int { return Memory(m.Len(), m.Bytes()) }

// Memory is Map.Memory for a number of entries and their summed lengths.
func Memory(entries, bytes int) int {
	if entries == 0 {
		return 0
	}
	return 128 + bytes + bytes/8 + 8*entries
}

// Get returns the value of key.
func (m *Map) Get(key []byte) (value []byte, found bool) {
	if m == nil {
		return nil, false
	}
	if value, found = m.recent.near(key); found {
		return value, true
	}
	n := &m.root
	for n.children != nil {
		n = n.children[n.childFor(key)].node
		m.recent = n
	}
	i, found := n.search(key, 0)
	if found {
		_, value = n.entry(i)
	}
	return value, found
}

// Rank returns how many keys are below key, and whether it exists.
func (m *Map) Rank(key []byte) (rank int, found bool) {
	if m == nil {
		return 0, false
	}
	n := &m.root
	for n.children != nil {
		i := n.childFor(key)
		for _, c := range n.children[:i] {
			rank += c.count
		}
		n = n.children[i].node
	}
	i, found := n.search(key, 0)
	return rank + i, found
}

// Walk calls f for the entries from a rank on, upwards or downwards, until it returns false. f must not change the map.
func (m *Map) Walk(rank int, down bool, f func(key, value []byte) bool) {
	if rank >= 0 && rank < m.Len() {
		m.root.walk(rank, down, f)
	}
}

func (n *node) walk(rank int, down bool, f func(key, value []byte) bool) bool {
	step := 1
	if down {
		step = -1
	}
	if n.children == nil {
		for ; rank >= 0 && rank < len(n.ends); rank += step {
			if !f(n.entry(rank)) {
				return false
			}
		}
		return true
	}
	i := 0
	for ; rank >= n.children[i].count; i++ {
		rank -= n.children[i].count
	}
	for n.children[i].walk(rank, down, f) {
		if i += step; i < 0 || i == len(n.children) {
			return true
		}
		if rank = 0; down {
			rank = n.children[i].count - 1
		}
	}
	return false
}

// Set stores copies of key and value, which must not lie in the map, and reports whether the key is new.
func (m *Map) Set(key, value []byte) (added bool) {
	if old, found := m.recent.near(key); found && len(m.recent.data)+len(value)-len(old) <= max(leafBytes, len(m.recent.data)) {
		m.bytes += len(value) - len(old)
		m.recent.replace(m.recent.hint, key, value) // the leaf needs no split
		return false
	}
	added, appended := m.set(&m.root, key, value)
	if added {
		m.n++
	}
	if m.root.overfull() {
		old := m.root
		m.root = node{children: []child{{&old, m.n}}}
		m.root.insert(0, nil, nil)
		m.root.splitChild(0, appended)
	}
	return added
}

func (m *Map) set(n *node, key, value []byte) (added, appended bool) {
	if n.children != nil {
		i := n.childFor(key)
		if added, appended = m.set(n.children[i].node, key, value); added {
			n.children[i].count++
		}
		n.splitChild(i, appended)
		return added, appended
	}
	i, found := n.search(key, 0)
	if found {
		_, old := n.entry(i)
		m.bytes += len(value) - len(old)
		n.replace(i, key, value)
		return false, false
	}
	m.bytes += len(key) + len(value)
	n.insert(i, key, value)
	return true, i == len(n.ends)-1
}

// Delete removes key, and reports whether it existed.
func (m *Map) Delete(key []byte) bool {
	if m == nil || !m.delete(&m.root, key) {
		return false
	}
	m.recent = nil // it may have left the tree
	for m.n--; len(m.root.children) == 1; {
		m.root = *m.root.children[0].node
	}
	return true
}

func (m *Map) delete(n *node, key []byte) bool {
	if n.children == nil {
		i, found := n.search(key, 0)
		if found {
			k, v := n.entry(i)
			m.bytes -= len(k) + len(v)
			n.remove(i)
		}
		return found
	}
	i := n.childFor(key)
	if !m.delete(n.children[i].node, key) {
		return false
	}
	if n.children[i].count--; len(n.children) > 1 {
		n.mergeChildren(max(i-1, 0))
	}
	return true
}

// Clone returns a copy.
func (m *Map) Clone() *Map {
	if m == nil {
		return &Map{}
	}
	return &Map{root: *m.root.clone(), n: m.n, bytes: m.bytes}
}

func (n *node) clone() *node {
	c := &node{data: bytes.Clone(n.data), ends: slices.Clone(n.ends), children: slices.Clone(n.children)}
	for i := range c.children {
		c.children[i].node = c.children[i].clone()
	}
	return c
}

// Check verifies the order of the keys, the counts and the sizes.
func (m *Map) Check() (err error) {
	var last []byte
	n, size := 0, 0
	m.Walk(0, false, func(key, value []byte) bool {
		if rank, found := m.Rank(key); !found || rank != n || n > 0 && bytes.Compare(last, key) >= 0 {
			err = errors.New("a key of an ordered map is out of place")
		}
		last, n, size = key, n+1, size+len(key)+len(value)
		return err == nil
	})
	if err == nil && (n != m.Len() || size != m.Bytes()) {
		err = errors.New("an ordered map has miscounted its entries")
	}
	return err
}
