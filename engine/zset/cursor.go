package zset

// This file has cursors, which walk a range in either direction.

// Cursor is a place in the order. Any change of the set makes it invalid.
type Cursor struct {
	tree *tree
	leaf *leaf
	i    int
	rank int
}

// Seek returns a cursor at a rank; it is not Valid if there is none.
func (z *Sorted) Seek(rank int) Cursor {
	if rank < 0 || rank >= z.Len() {
		return Cursor{}
	}
	var p path
	l, i := z.tree.at(rank, &p)
	return Cursor{&z.tree, l, i, rank}
}

// Valid reports whether the cursor is at a member.
func (c *Cursor) Valid() bool { return c.leaf != nil }

// Next moves to the next member. After the last one the cursor is no longer Valid.
func (c *Cursor) Next() {
	c.rank++
	if c.i++; c.i == c.leaf.n {
		c.leaf, c.i = c.tree.leafOrNil(c.leaf.next), 0
	}
}

// Prev moves to the member before. Before the first one the cursor is no longer Valid.
func (c *Cursor) Prev() {
	c.rank--
	if c.i--; c.i < 0 {
		if c.leaf = c.tree.leafOrNil(c.leaf.prev); c.leaf != nil {
			c.i = c.leaf.n - 1
		}
	}
}

// Prefetch loads the next n members of the cursor's leaf into the CPU cache, so that their cache misses overlap. A negative n
// means the preceding ones. The result only keeps the loads in the code.
func (c *Cursor) Prefetch(n int) (sum int) {
	return c.tree.members.Prefetch(c.leaf.entries[max(min(c.i, c.i+n+1), 0):min(max(c.i+1, c.i+n), c.leaf.n)])
}

// Member returns the member: a view that stays valid and must not be written to.
func (c *Cursor) Member() []byte { return c.tree.members.Member(c.leaf.entries[c.i]) }

// Score returns the member's score.
func (c *Cursor) Score() float64 { return c.leaf.scores[c.i] }

// Rank returns how many members come before.
func (c *Cursor) Rank() int { return c.rank }
