package zset

// This file fills an empty set. It makes the table and the tree in their final size, which takes a fraction
// of the time of as many insertions.

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/evald/evald/engine/internal/paged"
)

// Stage adds a member, which must be new, as part of a bulk load. Until Index, only Stage, Reserve and MemUsage may be called.
// Members may come in any order; the set's order is fastest, and then byte order.
func (z *Sorted) Stage(member []byte, score float64) {
	mustBeNumber(score)
	if n := len(z.staged); n == cap(z.staged) {
		z.staged = slices.Grow(z.staged, max(n, leafCap))
	}
	z.staged = append(z.staged, scored{orderOf(score), z.tree.members.Stage(member, score)})
}

// Index completes a bulk load. If the set was not empty, it inserts the staged members one by one.
func (z *Sorted) Index() {
	t, list := &z.tree, z.staged
	z.staged = nil
	t.members.Index()
	if len(list) == z.Len() {
		t.build(t.inOrder(list))
		return
	}
	for _, p := range list {
		t.insert(t.members.Score(p.e), p.e)
	}
}

// scored is an entry and a number that orders like its score.
type scored struct {
	order uint64
	e     paged.Ref
}

const signBit = 1 << 63

// orderOf turns a score into an integer of the same order.
func orderOf(score float64) uint64 {
	if score == 0 {
		score = 0 // -0 equals it
	}
	b := math.Float64bits(score)
	if b&signBit != 0 {
		return ^b
	}
	return b | signBit
}

// scoreFor reverses orderOf, which saves a cache miss. Only the sign of a zero needs the record.
func (t *tree) scoreFor(p scored) float64 {
	switch {
	case p.order > signBit:
		return math.Float64frombits(p.order &^ signBit)
	case p.order < signBit:
		return math.Float64frombits(^p.order)
	}
	return t.members.Score(p.e)
}

// inOrder sorts by score, and by member where scores are equal.
func (t *tree) inOrder(list []scored) []scored {
	byScore := func(a, b scored) int { return cmp.Compare(a.order, b.order) }
	switch {
	case slices.IsSortedFunc(list, byScore):
	case len(list) < 128:
		slices.SortStableFunc(list, byScore)
	default:
		list = radixSort(list)
	}
	for from := 0; from < len(list); {
		to := from + 1
		sorted := true // the sort by score is stable, so this holds if the members were
		for to < len(list) && list[to].order == list[from].order {
			sorted = sorted && bytes.Compare(t.members.Member(list[to-1].e), t.members.Member(list[to].e)) < 0
			to++
		}
		if !sorted {
			slices.SortFunc(list[from:to], func(a, b scored) int { return bytes.Compare(t.members.Member(a.e), t.members.Member(b.e)) })
		}
		from = to
	}
	return list
}

// radixSort sorts by order, a byte at a time. It skips the bytes in which all are equal: scores that are
// whole numbers differ in few. The result may be another slice.
func radixSort(list []scored) []scored {
	var counts [8][256]int
	for _, p := range list {
		for b := range counts {
			counts[b][byte(p.order>>(8*b))]++
		}
	}
	spare := make([]scored, len(list))
	for b := range counts {
		c := &counts[b]
		if c[byte(list[0].order>>(8*b))] == len(list) {
			continue
		}
		at := 0
		for i, n := range c {
			c[i] = at
			at += n
		}
		for _, p := range list {
			i := byte(p.order >> (8 * b))
			spare[c[i]] = p
			c[i]++
		}
		list, spare = spare, list
	}
	return list
}

// subtree is a node with the number of elements below it and the first of them.
type subtree struct {
	node  uint32
	count int
	score float64
	e     paged.Ref
}

// build fills an empty tree with elements in order. All nodes are full, except that the last two of each level
// share the rest.
func (t *tree) build(list []scored) {
	if len(list) == 0 {
		return
	}
	if t.leaves.Len() > 0 {
		t.leaves.Pop(t.members.Mem()) // the empty root
	}
	level := make([]subtree, 0, (len(list)+leafCap-1)/leafCap)
	t.leaves.Grow(cap(level), t.members.Mem())
	for last := uint32(none); len(list) > 0; {
		last = t.newLeaf(last, none)
		l := t.leaves.At(last)
		l.n = share(len(list), leafCap)
		for i, p := range list[:l.n] {
			l.scores[i], l.entries[i] = t.scoreFor(p), p.e
		}
		level = append(level, subtree{last, l.n, l.scores[0], l.entries[0]})
		list = list[l.n:]
	}
	for len(level) > 1 {
		above := level[:0]
		for len(level) > 0 {
			id, node := t.newInner(t.height + 1)
			node.n = share(len(level), innerCap)
			up := subtree{node: id, score: level[0].score, e: level[0].e}
			for i, kid := range level[:node.n] {
				node.scores[i], node.entries[i], node.counts[i], node.kids[i] = kid.score, kid.e, kid.count, kid.node
				up.count += kid.count
			}
			level = level[node.n:]
			above = append(above, up)
		}
		level = above
		t.height++
	}
	t.root = level[0].node
}

// share returns how many of n things go to the next node. No node is left with few.
func share(n, limit int) int {
	if n > limit && n < 2*limit {
		return (n + 1) / 2
	}
	return min(n, limit)
}
