package stream

// This file removes many entries from the front at once, in a way that can be undone.

import "slices"

// A Cut has whole nodes that were detached from the front of a stream.
type Cut struct {
	Len  int // entries
	Last ID  // the greatest ID below the entries that stay

	nodes []node
	bytes int
}

// PlanCut returns the whole nodes that Trim would remove, or an empty Cut if they have fewer than least entries. It changes nothing.
func (s *Stream) PlanCut(spec TrimSpec, least int) (c Cut) {
	if s.length < least || !spec.ByID && uint64(s.length-least) < spec.MaxLen {
		return Cut{}
	}
	k := 0
	for ; k < len(s.nodes); k++ {
		n, left := &s.nodes[k], s.length-c.Len
		live := n.live()
		overLimit := spec.Limit > 0 && int64(c.Len+live) > spec.Limit
		shortEnough := !spec.ByID && uint64(left) <= spec.MaxLen
		if !spec.covers(n.lastID(), left-live+1) || overLimit || shortEnough {
			break
		}
		c.Len, c.bytes = c.Len+live, c.bytes+cap(n.lp)
	}
	if c.Len < least {
		return Cut{}
	}
	c.nodes, c.Last = slices.Clone(s.nodes[:k]), MaxID
	if k < len(s.nodes) {
		it := Iterator{s: s, end: MaxID, i: k}
		if it.enter(); it.Next() {
			c.Last, _ = it.ID().Prev()
		}
	}
	return c
}

// Detach removes the nodes that PlanCut has just returned.
func (s *Stream) Detach(c Cut) {
	s.length, s.bytes = s.length-c.Len, s.bytes-c.bytes
	if s.cut(0, len(c.nodes)); len(s.nodes) < len(c.nodes) {
		s.nodes = slices.Clone(s.nodes) // frees the large array
	}
	s.updateFirst(s.first)
}

// Attach undoes Detach, once all later changes are undone.
func (s *Stream) Attach(c Cut) {
	s.length, s.bytes = s.length+c.Len, s.bytes+c.bytes
	s.nodes = slices.Concat(c.nodes, s.nodes)
	s.updateFirst(s.first)
}

// DropThrough removes the entries up to and including an ID.
func (s *Stream) DropThrough(last ID) {
	next, ok := last.Next()
	s.Trim(TrimSpec{ByID: ok, MinID: next}, nil)
}
