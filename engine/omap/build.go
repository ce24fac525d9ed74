package omap

import (
	"bytes"
	"slices"
)

// SetSorted sets n entries, whose keys ascend. An empty map is built from the leaves up, without a search.
func (m *Map) SetSorted(n int, entry func(i int) (key, value []byte)) {
	if m.n > 0 || n <= fewEntries {
		for i := range n {
			m.Set(entry(i))
		}
		return
	}
	var leaves level
	for i := range n {
		key, value := entry(i)
		leaves.add(key, value, child{})
		m.bytes += len(key) + len(value)
	}
	for leaves.close(); len(leaves.nodes) > 1; {
		var parents level
		for i, c := range leaves.nodes {
			parents.add(leaves.bounds[i], nil, c)
		}
		parents.close()
		leaves = parents
	}
	m.root, m.n, m.recent = *leaves.nodes[0].node, n, nil
}

// A level collects the nodes of one height, from left to right.
type level struct {
	nodes  []child
	bounds [][]byte // the key of each node in its parent
	open   node
}

// add appends an entry. Nodes stay a little below their limits, so that the next insertions do not split all of them.
func (l *level) add(key, value []byte, c child) {
	n := &l.open
	full := len(n.children) >= maxChildren*7/8 || len(n.children) >= minChildren && len(n.data) > maxInnerBytes
	if size := len(n.data) + len(key) + len(value); c.node == nil {
		full = size > leafBytes*7/8 && len(n.ends) >= fewEntries*7/8 || size > maxLeafBytes && len(n.ends) > 0
	}
	if full {
		bound := key
		if c.node == nil {
			last, _ := n.entry(len(n.ends) - 1)
			bound = separator(last, key)
		}
		l.close()
		l.bounds = append(l.bounds, bytes.Clone(bound))
	} else if l.bounds == nil {
		l.bounds = [][]byte{nil}
	}
	n.data = append(append(appendKeyLength(n.data, key), key...), value...)
	if n.ends = append(n.ends, uint32(len(n.data))); c.node != nil {
		n.children = append(n.children, c)
	}
}

func (l *level) close() {
	n := &l.open
	closed := &node{data: bytes.Clone(n.data), ends: slices.Clone(n.ends), children: slices.Clone(n.children)}
	l.nodes = append(l.nodes, child{closed, closed.count()})
	n.data, n.ends, n.children = n.data[:0], n.ends[:0], n.children[:0]
}
