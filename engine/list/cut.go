package list

// This file removes many elements from an end at once, in a way that can be undone.

import "slices"

// A Cut has whole chunks that were detached from one end of a list.
type Cut struct {
	Len         int   // elements
	First, Last int64 // positions

	chunks []*chunk
	front  bool
}

// PlanCut returns the whole chunks among the n elements at the front or the back. It leaves at least one chunk, and changes nothing.
func (l *List) PlanCut(n int, front bool) (c Cut) {
	c.front = front
	for k := range l.Chunks() - 1 {
		next := l.slots[l.hi-1-k]
		if front {
			next = l.slots[l.lo+k]
		}
		if c.Len+next.len() > n {
			break
		}
		c.Len += next.len()
		c.chunks = append(c.chunks, next)
	}
	if !front {
		slices.Reverse(c.chunks)
	}
	if c.Len > 0 {
		c.First, c.Last = c.chunks[0].pos(0), c.chunks[len(c.chunks)-1].last()
	}
	return c
}

// Detach removes the chunks that PlanCut has just returned.
func (l *List) Detach(c Cut) {
	l.n -= c.Len
	for _, detached := range c.chunks {
		l.used -= detached.counted
		// A placeholder keeps the detached chunk from being recycled.
		if c.front {
			l.slots[l.lo] = new(chunk)
			l.dropFront()
		} else {
			l.slots[l.hi-1] = new(chunk)
			l.dropBack()
		}
	}
	if l.Chunks() < len(c.chunks) {
		l.layOut(slices.Clone(l.slots[l.lo:l.hi]))
	}
}

// Attach undoes Detach, once all later changes are undone.
func (l *List) Attach(c Cut) {
	l.n += c.Len
	if c.front {
		l.layOut(slices.Concat(c.chunks, l.slots[l.lo:l.hi]))
	} else {
		l.layOut(slices.Concat(l.slots[l.lo:l.hi], c.chunks))
	}
}
