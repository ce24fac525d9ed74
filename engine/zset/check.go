package zset

// This file checks the sorted set's invariants, for tests and for a running engine.

import (
	"errors"
	"fmt"
	"math"

	"github.com/evald/evald/engine/internal/paged"
)

// Check returns the first broken invariant that it finds, or nil. It takes O(n log n).
func (z *Sorted) Check() error {
	t := &z.tree
	if err := t.members.Check(); err != nil || z.Len() == 0 && t.leaves.Len() == 0 {
		return err
	}
	c := checker{t: t, last: none}
	n, err := c.node(t.root, t.height)
	switch {
	case err != nil:
		return err
	case n != z.Len():
		return fmt.Errorf("zset: %d elements in the tree, %d in the table", n, z.Len())
	case t.leaves.At(c.last).next != none:
		return errors.New("zset: a leaf follows the last one")
	case c.leaves != t.leaves.Len() || c.inners != t.inners.Len():
		return fmt.Errorf("zset: %d leaves and %d inner nodes, recorded %d and %d", c.leaves, c.inners, t.leaves.Len(),
			t.inners.Len())
	}
	return nil
}

type checker struct {
	t              *tree
	leaves, inners int
	last           uint32  // the leaf before
	score          float64 // the element before, or a separator above it
	entry          paged.Ref
	started        bool // there is such a pair
	separator      bool // it is a separator: the next element must equal it
}

// node checks a subtree and returns the number of its elements.
func (c *checker) node(at uint32, height int32) (int, error) {
	if height == 0 {
		return c.leaf(at)
	}
	node := c.t.inners.At(at)
	c.inners++
	if node.height != height || node.n < 1 || node.n > innerCap || height == c.t.height && node.n < 2 {
		return 0, fmt.Errorf("zset: inner node of %d kids at height %d, recorded %d", node.n, height, node.height)
	}
	total := 0
	for i := range node.n {
		if i > 0 {
			if err := c.order(node.scores[i], node.entries[i]); err != nil {
				return 0, err
			}
			c.separator = true
		}
		n, err := c.node(node.kids[i], height-1)
		if err != nil {
			return 0, err
		}
		if n != node.counts[i] {
			return 0, fmt.Errorf("zset: kid %d has %d elements, count says %d", i, n, node.counts[i])
		}
		total += n
	}
	return total, nil
}

func (c *checker) leaf(id uint32) (int, error) {
	l := c.t.leaves.At(id)
	c.leaves++
	if l.prev != c.last || c.last != none && c.t.leaves.At(c.last).next != id {
		return 0, errors.New("zset: leaves are linked wrongly")
	}
	c.last = id
	if l.n > leafCap || l.n == 0 && c.t.height > 0 {
		return 0, fmt.Errorf("zset: leaf of %d elements", l.n)
	}
	for i := range l.n {
		e := l.entries[i]
		if found, _, ok := c.t.members.Find(c.t.members.Member(e)); !ok || found != e {
			return 0, fmt.Errorf("zset: %q is not the table's entry", c.t.members.Member(e))
		}
		if math.Float64bits(l.scores[i]) != math.Float64bits(c.t.members.Score(e)) {
			return 0, fmt.Errorf("zset: %q has score %v in its leaf, %v in its entry", c.t.members.Member(e),
				l.scores[i], c.t.members.Score(e))
		}
		if err := c.order(l.scores[i], e); err != nil {
			return 0, err
		}
		c.separator = false
	}
	return l.n, nil
}

// order checks that the pair comes after the one before.
func (c *checker) order(score float64, e paged.Ref) error {
	pr := probe{by: byKey, score: score, member: c.t.members.Member(e), orEqual: c.separator}
	if c.separator && (c.entry != e || c.score != score) {
		return fmt.Errorf("zset: (%v, %q) is not the separator in front of it", score, pr.member)
	}
	if c.started && !pr.before(c.t, c.score, c.entry) {
		return fmt.Errorf("zset: (%v, %q) does not come after (%v, %q)", score, pr.member, c.score, c.t.members.Member(c.entry))
	}
	c.score, c.entry, c.started = score, e, true
	return nil
}
