package table

// The indexes of a table. An index is identified by the columns that it sorts by, and not by its number in a schema. So while the rows of
// a table change from one schema to another, an index that both have stays complete, and the others fill or empty row by row.

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/evald/evald/engine/omap"
)

// positionRoom is the length up to which a position is built on the stack.
const positionRoom = 128

// An Index names an index of a schema. The zero value is the order of the keys, which is the only one of a map.
type Index struct {
	Number int    // in the schema
	order  string // each part, and the type of its column
}

// Index returns the index of that number, and whether the schema has it.
func (s Schema) Index(number int) (Index, bool) {
	parts, found := s.Parts(number)
	order := make([]byte, 0, 2*MaxParts)
	for _, part := range parts {
		order = append(order, part, byte(s.Type(int(part&^Descending))))
	}
	return Index{number, string(order)}, found
}

// An entry of an index has the position of a row as its key, and the length of the row's key as its value.
type index struct {
	order   string
	entries omap.Map
	staged  *staging // nil outside a bulk load
	shapes  int      // that name it
}

// A shape stands for the rows that have one schema.
type shape struct {
	schema  Schema
	rows    int
	indexes []*index // by number. One can occur twice
}

// distinct iterates over the indexes, each with its first number.
func (s *shape) distinct(yield func(int, *index) bool) {
	for i, x := range s.indexes {
		if slices.Index(s.indexes, x) == i && !yield(i, x) {
			return
		}
	}
}

// indexing has the shapes and the indexes that have rows. Most tables have one shape, and then no maps.
type indexing struct {
	recent  *shape // nil if the table is empty
	shapes  map[string]*shape
	indexes map[string]*index // by order

	count, entries, indexBytes int  // of all indexes, with what is staged
	staging                    bool // an index has staged entries
}

func (n *indexing) memory() int {
	const indexBytes = 128
	return omap.Memory(n.entries, n.indexBytes) + (n.count-1)*indexBytes
}

func (n *indexing) eachShape(yield func(*shape) bool) {
	if n.shapes == nil && n.recent != nil {
		yield(n.recent)
	}
	for _, s := range n.shapes {
		if !yield(s) {
			return
		}
	}
}

func (n *indexing) eachIndex(yield func(*index) bool) {
	if n.shapes == nil && n.recent != nil {
		n.recent.distinct(func(_ int, x *index) bool { return yield(x) })
	}
	for _, x := range n.indexes {
		if !yield(x) {
			return
		}
	}
}

// shapeOf returns nil for a nil row, and for a schema that no row has.
func (n *indexing) shapeOf(row []byte) *shape {
	switch {
	case row == nil || n.recent == nil:
		return nil
	case bytes.HasPrefix(row, n.recent.schema):
		return n.recent
	}
	return n.shapes[string(row[:Schema(row).Len()])]
}

// find returns nil if no row is in that index.
func (n *indexing) find(order string) *index {
	if n.recent != nil {
		for _, x := range n.recent.indexes {
			if x.order == order {
				return x
			}
		}
	}
	return n.indexes[order]
}

// enter counts a row, and returns its shape.
func (n *indexing) enter(row []byte) *shape {
	s := n.shapeOf(row)
	if s == nil {
		s = n.addShape(row[:Schema(row).Len()])
	}
	n.recent = s
	s.rows++
	return s
}

func (n *indexing) addShape(schema Schema) *shape {
	if first := n.recent; first != nil && n.shapes == nil {
		n.shapes, n.indexes = map[string]*shape{string(first.schema): first}, map[string]*index{}
		for _, x := range first.indexes {
			n.indexes[x.order] = x
		}
	}
	s := &shape{schema: bytes.Clone(schema)}
	n.recent = s
	for named, found := schema.Index(0); found; named, found = schema.Index(named.Number + 1) {
		x := n.find(named.order)
		if x == nil {
			x = &index{order: named.order}
			n.count++
		}
		if !slices.Contains(s.indexes, x) {
			x.shapes++
		}
		s.indexes = append(s.indexes, x)
		if n.shapes != nil {
			n.shapes[string(schema)], n.indexes[x.order] = s, x
		}
	}
	return s
}

// leave follows the removal of a row from the indexes of its shape.
func (n *indexing) leave(s *shape) {
	s.rows--
	if s.rows > 0 {
		return
	}
	for _, x := range s.distinct {
		x.shapes--
		if x.shapes == 0 {
			n.count--
			delete(n.indexes, x.order)
		}
	}
	delete(n.shapes, string(s.schema))
	n.recent = nil
	for _, other := range n.shapes {
		n.recent = other
		break
	}
	if len(n.shapes) <= 1 {
		n.shapes, n.indexes = nil, nil
	}
}

// move takes a key from the positions of one row to those of another. Either may be nil.
func (n *indexing) move(key, old, row []byte) {
	var fromRoom, toRoom [positionRoom]byte
	var was, is []*index
	before := n.shapeOf(old)
	if before != nil {
		was = before.indexes
	}
	if row != nil {
		is = n.enter(row).indexes
	}
	for i, x := range was {
		var to []byte
		from, _ := AppendPosition(fromRoom[:0], i, key, old)
		j := slices.Index(is, x)
		if j >= 0 {
			if to, _ = AppendPosition(toRoom[:0], j, key, row); bytes.Equal(from, to) {
				continue
			}
		}
		if x.entries.Delete(from) {
			n.countEntry(from, len(key), -1)
		}
		if j >= 0 {
			n.insert(x, to, len(key))
		}
	}
	for j, x := range is {
		if !slices.Contains(was, x) {
			to, _ := AppendPosition(toRoom[:0], j, key, row)
			n.insert(x, to, len(key))
		}
	}
	if before != nil {
		n.leave(before)
	}
}

func (n *indexing) insert(x *index, position []byte, keyLen int) {
	var room [binary.MaxVarintLen64]byte
	if x.entries.Set(position, binary.AppendUvarint(room[:0], uint64(keyLen))) {
		n.countEntry(position, keyLen, 1)
	}
}

// countEntry adds an entry to the sums, or with a sign of -1 subtracts it.
func (n *indexing) countEntry(position []byte, keyLen, sign int) {
	var room [binary.MaxVarintLen64]byte
	n.entries += sign
	n.indexBytes += sign * (len(position) + binary.PutUvarint(room[:], uint64(keyLen)))
}

func (n *indexing) clone() indexing {
	var c indexing
	for s := range n.eachShape {
		c.addShape(s.schema).rows = s.rows
	}
	for x := range n.eachIndex {
		c.find(x.order).entries = *x.entries.Clone()
	}
	c.entries, c.indexBytes = n.entries, n.indexBytes
	return c
}

// Schema returns that of a recent row of a table, or nil if it is empty.
func (t *Table) Schema() Schema {
	if t.Len() == 0 || t.rows == nil {
		return nil
	}
	return t.rows.recent.schema
}

// Schemas calls yield with each schema that rows of a table have, and their number. The order is arbitrary.
func (t *Table) Schemas(yield func(s Schema, rows int) bool) {
	if t != nil && t.rows != nil {
		t.rows.eachShape(func(s *shape) bool { return yield(s.schema, s.rows) })
	}
}

// entries returns those of an index, or nil if it has none.
func (t *Table) entries(named Index) *omap.Map {
	switch {
	case t == nil:
		return nil
	case t.rows == nil:
		return &t.sorted
	}
	t.Settle(nil)
	if x := t.rows.find(named.order); x != nil {
		return &x.entries
	}
	return nil
}

// Complete reports whether an index has all rows.
func (t *Table) Complete(x Index) bool { return t.entries(x).Len() == t.Len() }
