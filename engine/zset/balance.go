package zset

// This file keeps the tree's nodes well filled: it makes room before an insertion and merges nodes after a
// removal.

import "github.com/evald/evald/engine/internal/paged"

// makeRoom brings the tree closer to inserting (score, e) at index i of the full leaf l, which is at the
// end of p. The caller then looks for the place again. At the right end of the tree makeRoom adds an empty
// leaf, so that keys that arrive in order fill their leaves. Elsewhere it moves elements to a neighbour or,
// if that is full too, splits the leaf.
func (t *tree) makeRoom(p *path, l *leaf, i int, score float64, e paged.Ref) {
	atEnd := l.next == none && i == l.n
	if p.n > 0 && !atEnd && t.shareLeaf(p.steps[p.n-1]) {
		return
	}
	// A split adds a kid to the parent, so full ancestors are split first, from the top.
	d := p.n - 1
	for d >= 0 && p.steps[d].node.n == innerCap {
		d--
	}
	if d < 0 {
		t.growRoot()
		return
	}
	parent := p.steps[d]
	if d < p.n-1 {
		id := t.root
		if d > 0 {
			id = p.steps[d-1].kid()
		}
		t.splitInner(id, parent.i)
		return
	}
	id := t.newLeaf(parent.kid(), l.next)
	l, r := t.leaves.At(parent.kid()), t.leaves.At(id)
	if atEnd {
		parent.node.add(parent.i+1, id, 0, score, e)
		return
	}
	moveRight(l, r, leafCap/2)
	parent.node.counts[parent.i] -= r.n
	parent.node.add(parent.i+1, id, r.n, r.scores[0], r.entries[0])
}

// growRoot puts a new root with one kid above the root.
func (t *tree) growRoot() {
	if t.height == maxHeight {
		panic("zset: the tree is too high")
	}
	id, root := t.newInner(t.height + 1)
	root.n = 1
	root.kids[0] = t.root
	if t.height == 0 {
		root.counts[0] = t.leaves.At(t.root).n
	} else {
		old := t.inners.At(t.root)
		for _, c := range old.counts[:old.n] {
			root.counts[0] += c
		}
	}
	t.root = id
	t.height++
}

// splitInner splits kid i of an inner node, which is an inner node too.
func (t *tree) splitInner(parentID uint32, i int) {
	id, b := t.newInner(t.inners.At(parentID).height - 1)
	parent := t.inners.At(parentID)
	a := t.inners.At(parent.kids[i])
	keep := a.n / 2
	moved := 0
	for _, c := range a.counts[keep:a.n] {
		moved += c
	}
	b.appendKids(a, keep)
	a.n = keep
	parent.counts[i] -= moved
	parent.add(i+1, id, moved, b.scores[0], b.entries[0])
}

// shareLeaf moves elements of the full leaf at s to a neighbour with room: half of the difference.
func (t *tree) shareLeaf(s step) bool {
	node, i := s.node, s.i
	l := t.leaves.At(node.kids[i])
	if i > 0 {
		if left := t.leaves.At(node.kids[i-1]); left.n < leafCap-1 {
			moveLeft(left, l, (leafCap-left.n)/2)
			t.recount(node, i-1, i)
			return true
		}
	}
	if i+1 < node.n {
		if right := t.leaves.At(node.kids[i+1]); right.n < leafCap-1 {
			moveRight(l, right, (leafCap-right.n)/2)
			t.recount(node, i, i+1)
			return true
		}
	}
	return false
}

// recount corrects counts and separator of the neighbouring leaves a and b = a+1 after elements have moved.
func (t *tree) recount(node *inner, a, b int) {
	l, r := t.leaves.At(node.kids[a]), t.leaves.At(node.kids[b])
	node.counts[a], node.counts[b] = l.n, r.n
	node.scores[b], node.entries[b] = r.scores[0], r.entries[0]
}

// moveRight moves the last k elements of a to the front of b.
func moveRight(a, b *leaf, k int) {
	copy(b.scores[k:b.n+k], b.scores[:b.n])
	copy(b.entries[k:b.n+k], b.entries[:b.n])
	copy(b.scores[:k], a.scores[a.n-k:a.n])
	copy(b.entries[:k], a.entries[a.n-k:a.n])
	a.n -= k
	b.n += k
}

// moveLeft moves the first k elements of b to the end of a.
func moveLeft(a, b *leaf, k int) {
	copy(a.scores[a.n:], b.scores[:k])
	copy(a.entries[a.n:], b.entries[:k])
	a.n += k
	b.cut(0, k)
}

// cut removes k elements from i on.
func (l *leaf) cut(i, k int) {
	copy(l.scores[i:], l.scores[i+k:l.n])
	copy(l.entries[i:], l.entries[i+k:l.n])
	l.n -= k
}

// cut removes k elements from index i of the leaf at the end of p, and restores the tree's shape. It does not read
// their records.
func (t *tree) cut(p *path, l *leaf, i, k int) {
	l.cut(i, k)
	p.add(-k)
	if i == 0 && l.n > 0 {
		p.setSeparator(l)
	} else if i == 0 && l.next != none {
		p.setSeparator(t.leaves.At(l.next)) // it takes the place of l, or the separator goes with l
	}
	if l.n >= leafCap/2 || p.n == 0 {
		return
	}
	gone := removed{leaf: none}
	t.mergeLeaf(p, l, &gone)
	for d := p.n - 1; d > 0; d-- {
		t.mergeInner(p.steps[d-1], p.steps[d].node, &gone)
	}
	for t.height > 0 && t.inners.At(t.root).n == 1 {
		gone.addInner(t.root)
		t.root = t.inners.At(t.root).kids[0]
		t.height--
	}
	t.release(&gone)
}

// mergeLeaf joins the leaf at the end of p with a neighbour if they fit in one, and removes it if it is empty.
func (t *tree) mergeLeaf(p *path, l *leaf, gone *removed) {
	s := p.steps[p.n-1]
	node, i := s.node, s.i
	switch {
	case l.n == 0 && node.n > 1:
		t.unlink(s.kid(), gone)
		node.drop(i)
		return
	case l.n == 0:
		// The leaf is the only kid of its parent. Ancestors without another kid go with it. The root has
		// two kids or more.
		t.unlink(s.kid(), gone)
		d := p.n - 1
		for ; p.steps[d].node.n == 1; d-- {
			gone.addInner(p.steps[d-1].kid())
		}
		p.steps[d].node.drop(p.steps[d].i)
		p.n = d + 1
		return
	}
	if i+1 < node.n && l.n+t.leaves.At(node.kids[i+1]).n <= leafMerge {
		i++
	} else if i == 0 || l.n+t.leaves.At(node.kids[i-1]).n > leafMerge {
		return
	}
	a, b := t.leaves.At(node.kids[i-1]), t.leaves.At(node.kids[i])
	moveLeft(a, b, b.n)
	t.unlink(node.kids[i], gone)
	node.counts[i-1] = a.n
	node.drop(i)
}

// unlink takes a leaf out of the list of leaves.
func (t *tree) unlink(id uint32, gone *removed) {
	gone.leaf = id
	l := t.leaves.At(id)
	t.link(l.prev, l.next)
}

// mergeInner merges node, which is kid s.i of s.node, with a neighbour if both fit in one.
func (t *tree) mergeInner(s step, node *inner, gone *removed) {
	if node.n >= innerCap/2 {
		return
	}
	parent, i := s.node, s.i
	if i+1 < parent.n && node.n+t.inners.At(parent.kids[i+1]).n <= innerMerge {
		i++
	} else if i == 0 || node.n+t.inners.At(parent.kids[i-1]).n > innerMerge {
		return
	}
	a, b := t.inners.At(parent.kids[i-1]), t.inners.At(parent.kids[i])
	b.scores[0], b.entries[0] = parent.scores[i], parent.entries[i]
	a.appendKids(b, 0)
	parent.counts[i-1] += parent.counts[i]
	gone.addInner(parent.kids[i])
	parent.drop(i)
}

// add puts a kid at i, separated from the one before by (score, e).
func (node *inner) add(i int, kid uint32, count int, score float64, e paged.Ref) {
	n := node.n
	copy(node.scores[i+1:], node.scores[i:n])
	copy(node.entries[i+1:], node.entries[i:n])
	copy(node.counts[i+1:], node.counts[i:n])
	copy(node.kids[i+1:], node.kids[i:n])
	node.scores[i], node.entries[i], node.counts[i], node.kids[i] = score, e, count, kid
	node.n++
}

// drop removes kid i and the separator before it.
func (node *inner) drop(i int) {
	n := node.n
	copy(node.scores[i:], node.scores[i+1:n])
	copy(node.entries[i:], node.entries[i+1:n])
	copy(node.counts[i:], node.counts[i+1:n])
	copy(node.kids[i:], node.kids[i+1:n])
	node.n--
}

// appendKids copies the kids of b from index from on to the end of node.
func (node *inner) appendKids(b *inner, from int) {
	copy(node.scores[node.n:], b.scores[from:b.n])
	copy(node.entries[node.n:], b.entries[from:b.n])
	copy(node.counts[node.n:], b.counts[from:b.n])
	copy(node.kids[node.n:], b.kids[from:b.n])
	node.n += b.n - from
}
