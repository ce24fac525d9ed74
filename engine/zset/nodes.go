package zset

// This file allocates and frees nodes, and follows records that compaction moves. Nodes lie in dense arrays: the last one takes the
// place of one that is freed. Allocating or freeing a node invalidates all pointers to nodes of its type.

import (
	"slices"

	"github.com/evald/evald/engine/internal/paged"
)

// newLeaf adds an empty leaf between two others.
func (t *tree) newLeaf(prev, next uint32) uint32 {
	id := t.leaves.Push(t.members.Mem())
	t.link(prev, id)
	t.link(id, next)
	return id
}

func (t *tree) newInner(height int32) (uint32, *inner) {
	id := t.inners.Push(t.members.Mem())
	node := t.inners.At(id)
	node.height = height
	return id, node
}

func (t *tree) leafOrNil(id uint32) *leaf {
	if id == none {
		return nil
	}
	return t.leaves.At(id)
}

// link makes two leaves neighbours. Either may be none.
func (t *tree) link(left, right uint32) {
	if left != none {
		t.leaves.At(left).next = right
	}
	if right != none {
		t.leaves.At(right).prev = left
	}
}

// removed lists the nodes that one cut has taken out of the tree.
type removed struct {
	leaf   uint32
	inners [2 * maxHeight]uint32
	n      int
}

func (r *removed) addInner(id uint32) {
	r.inners[r.n] = id
	r.n++
}

// release frees nodes. It searches the tree, which must be consistent again.
func (t *tree) release(gone *removed) {
	if id := gone.leaf; id != none {
		if last := uint32(t.leaves.Len() - 1); id != last {
			l := t.leaves.At(id)
			*l = *t.leaves.At(last)
			*t.referenceTo(last, 0) = id
			t.link(l.prev, id)
			t.link(id, l.next)
		}
		t.leaves.Pop(t.members.Mem())
	}
	slices.Sort(gone.inners[:gone.n]) // highest first, so that a node that moves is in the tree
	for _, id := range slices.Backward(gone.inners[:gone.n]) {
		if last := uint32(t.inners.Len() - 1); id != last {
			node := t.inners.At(id)
			*node = *t.inners.At(last)
			*t.referenceTo(last, node.height) = id
		}
		t.inners.Pop(t.members.Mem())
	}
}

// referenceTo returns where the tree holds the index of a node. It finds the parent on the path to the node's first element.
func (t *tree) referenceTo(id uint32, height int32) *uint32 {
	if height == t.height {
		return &t.root
	}
	for range height {
		id = t.inners.At(id).kids[0]
	}
	var p path
	l := t.leaves.At(id)
	t.mustLocate(l.scores[0], l.entries[0], &p)
	s := p.steps[t.height-height-1]
	return &s.node.kids[s.i]
}

// Moved implements paged.Order.
func (t *tree) Moved(from, to paged.Ref) {
	var p path
	l, i := t.mustLocate(t.members.Score(from), from, &p)
	l.entries[i] = to
	if i == 0 {
		p.setSeparator(l)
	}
}

// PageMoved implements paged.Order.
func (t *tree) PageMoved(page uint32) {
	for i := range uint32(t.leaves.Len()) {
		l := t.leaves.At(i)
		t.members.Forward(page, l.entries[:l.n])
	}
	for i := range uint32(t.inners.Len()) {
		node := t.inners.At(i)
		t.members.Forward(page, node.entries[1:node.n])
	}
}
