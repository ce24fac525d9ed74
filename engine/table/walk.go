package table

// Ranks and ordered walks.

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/evald/evald/engine/omap"
)

// Rank returns how many entries of an index are below a position, and whether one has it. In a map, a key is its own position.
func (t *Table) Rank(x Index, position []byte) (rank int, found bool) {
	return t.entries(x).Rank(position)
}

// WalkIndex calls f for the entries of an index from a rank on, upwards or downwards, until it returns false. f must not change the table.
// Unless withValues is set, it may get nil for the value.
func (t *Table) WalkIndex(x Index, rank int, down, withValues bool, f func(key, value []byte) bool) {
	if t == nil || t.rows == nil {
		t.entries(x).Walk(rank, down, f)
		return
	}
	t.rows.walk(t.entries(x), rank, down, withValues, f)
}

func (r *rows) walk(entries *omap.Map, rank int, down, withValues bool, f func(key, row []byte) bool) {
	entries.Walk(rank, down, func(position, keyLen []byte) bool {
		n, _ := binary.Uvarint(keyLen)
		key, row := position[len(position)-int(n):], []byte(nil)
		if withValues {
			row, _, _ = r.hash.Get(key)
		}
		return f(key, row)
	})
}

// A group is the rows whose schemas begin with the same index. That index can have further rows.
type group struct {
	*index
	rows int
}

// groups appends the groups, in an order that depends only on their schemas.
func (r *rows) groups(list []group) []group {
	for s := range r.eachShape {
		list = append(list, group{s.indexes[0], s.rows})
	}
	slices.SortFunc(list, func(a, b group) int { return strings.Compare(a.order, b.order) })
	joined := list[:0]
	for _, g := range list {
		if last := len(joined) - 1; last >= 0 && joined[last].index == g.index {
			joined[last].rows += g.rows
		} else {
			joined = append(joined, g)
		}
	}
	return joined
}

// walkGroup calls f for the rows of a group from a rank of its index on. It returns false if f has.
func (r *rows) walkGroup(g group, rank int, f func(key, row []byte) bool) (more bool) {
	more = true
	r.walk(&g.entries, rank, false, true, func(key, row []byte) bool {
		more = r.shapeOf(row).indexes[0] != g.index || f(key, row)
		return more
	})
	return more
}

// Walk is WalkIndex for all entries, with their values. Rows that have the same first index come in its order. Otherwise the order is still
// the same for equal tables, and down is not supported.
func (t *Table) Walk(rank int, down bool, f func(key, value []byte) bool) {
	if t.Len() == 0 || t.rows == nil {
		t.entries(Index{}).Walk(rank, down, f)
		return
	}
	t.Settle(nil)
	var room [4]group
	r := t.rows
	groups := r.groups(room[:0])
	if x := r.completeIndex(groups); x != nil {
		r.walk(&x.entries, rank, down, true, f)
		return
	}
	for _, g := range groups {
		from := 0
		if rank >= g.rows {
			rank -= g.rows
			continue
		} else if g.rows == g.entries.Len() {
			from, rank = rank, 0
		}
		more := r.walkGroup(g, from, func(key, row []byte) bool {
			skipped := rank > 0
			rank = max(rank-1, 0)
			return skipped || f(key, row)
		})
		if !more {
			return
		}
	}
}

// completeIndex returns an index that has all rows, or nil.
func (r *rows) completeIndex(groups []group) (found *index) {
	if len(groups) == 1 {
		return groups[0].index
	}
	for x := range r.eachIndex {
		if x.entries.Len() == r.hash.Len() && (found == nil || x.order < found.order) {
			found = x
		}
	}
	return found
}

// A Cursor is a place in a pass over all entries. The zero value is the beginning.
type Cursor struct {
	order    string // of a group
	position []byte
}

// Resume calls f for the entries from the cursor on. If f returns false, it sets the cursor to that entry and returns false. A pass has
// each entry once that does not change meanwhile.
func (t *Table) Resume(c *Cursor, f func(key, value []byte) bool) (done bool) {
	done = true
	if t.Len() == 0 || t.rows == nil {
		rank, _ := t.Rank(Index{}, c.position)
		t.Walk(rank, false, func(key, value []byte) bool {
			if done = f(key, value); !done {
				c.position = bytes.Clone(key)
			}
			return done
		})
		return done
	}
	t.Settle(nil)
	for _, g := range t.rows.groups(nil) {
		rank := 0
		if g.order < c.order || !done {
			continue
		} else if g.order == c.order {
			rank, _ = g.entries.Rank(c.position)
		}
		t.rows.walkGroup(g, rank, func(key, row []byte) bool {
			if done = f(key, row); !done {
				c.order = g.order
				c.position, _ = AppendPosition(nil, 0, key, row)
			}
			return done
		})
	}
	return done
}
