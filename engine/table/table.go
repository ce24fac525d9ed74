// Package table holds the entries of a module value's map or table in memory.
//
// Both have values by key. A map sorts them by the key. A table's values are rows, which name the columns of up to 8 indexes. A hash table
// holds the rows, and an index has the position of each row that names it (index.go).
//
// Slices that the methods return are valid until the next change. Readers update hints, so they must not run concurrently.
package table

import (
	"bytes"
	"errors"

	"github.com/evald/evald/engine/internal/paged"
	"github.com/evald/evald/engine/omap"
	"github.com/evald/evald/internal/siphash"
)

// A Table is a map or a table. The zero value is an empty map, and a nil *Table is empty for reading.
type Table struct {
	sorted omap.Map // empty in a table
	rows   *rows    // nil in a map
}

// rows is the content of a table.
type rows struct {
	hash  paged.Hash
	bytes int // of the keys and rows
	indexing

	// The last lookup. A write looks its key up for the module, the memory limit, the undo log and the change.
	recentKey [32]byte
	recentLen int // of the key, plus 1; 0: none
	recentRow []byte
}

// NewRows returns an empty table. Its hashes have that key, or a random one for nil.
func NewRows(key *siphash.Key) *Table {
	t := &Table{rows: &rows{}}
	t.rows.hash.SetHashKey(key)
	return t
}

// Len returns the number of entries.
func (t *Table) Len() int {
	switch {
	case t == nil:
		return 0
	case t.rows == nil:
		return t.sorted.Len()
	}
	return t.rows.hash.Len()
}

// Bytes returns the summed lengths of the keys and values.
func (t *Table) Bytes() int {
	switch {
	case t == nil:
		return 0
	case t.rows == nil:
		return t.sorted.Bytes()
	}
	return t.rows.bytes
}

// Memory estimates the size in bytes. Settle does not change it.
func (t *Table) Memory() int {
	if t.Len() == 0 {
		return 0
	}
	if t.rows == nil {
		return t.sorted.Memory()
	}
	const rowsBytes = 128
	return rowsBytes + t.rows.hash.MemUsage() + t.rows.memory()
}

// Get returns the value of key.
func (t *Table) Get(key []byte) (value []byte, found bool) {
	switch {
	case t == nil:
		return nil, false
	case t.rows == nil:
		return t.sorted.Get(key)
	}
	r := t.rows
	if r.recentLen != len(key)+1 || !bytes.Equal(r.recentKey[:len(key)], key) {
		if value, _, found = r.hash.Get(key); len(key) > len(r.recentKey) {
			return value, found
		}
		r.recentLen, r.recentRow = copy(r.recentKey[:], key)+1, value
	}
	return r.recentRow, r.recentRow != nil
}

// Set stores copies of key and value, which must not lie in the table, and reports whether the key is new. A table's row must be Valid.
func (t *Table) Set(key, value []byte) (added bool) {
	if t.rows == nil {
		return t.sorted.Set(key, value)
	}
	old, _ := t.Get(key)
	t.Settle(nil)
	t.rows.move(key, old, value)
	return t.rows.set(key, old, value)
}

func (r *rows) set(key, old, row []byte) (added bool) {
	if r.bytes += len(row) - len(old); old == nil {
		r.bytes += len(key)
	}
	r.recentLen, r.recentRow = 0, nil
	return r.hash.Set(key, row, 0)
}

// Delete removes key, which must not lie in the table, and reports whether it existed.
func (t *Table) Delete(key []byte) bool {
	if t == nil || t.rows == nil {
		return t != nil && t.sorted.Delete(key)
	}
	old, found := t.Get(key)
	if found {
		r := t.rows
		t.Settle(nil)
		r.move(key, old, nil)
		r.bytes, r.recentLen, r.recentRow = r.bytes-len(key)-len(old), 0, nil
		r.hash.Delete(key)
	}
	return found
}

// Scan calls f for some keys of a table, and returns the next cursor, which has up to 46 bits. It is 0 at the start and at the end.
// The order depends on the key of the hashes, so a cursor has a tag of that key, and a table with another one starts over.
func (t *Table) Scan(cursor uint64, f func(key []byte)) uint64 {
	const placeBits, tagBits = 30, 16
	if t.Len() == 0 {
		return 0
	}
	tag := t.rows.hash.HashKey().Sum(nil) % (1 << tagBits)
	place := cursor % (1 << placeBits)
	if cursor>>placeBits != tag {
		place = 0
	}
	if place = t.rows.hash.Scan(place, func(key, _ []byte, _ int64) { f(key) }); place == 0 {
		return 0
	}
	return tag<<placeBits | place
}

// Clone returns a copy.
func (t *Table) Clone() *Table {
	t.Settle(nil)
	c := &Table{sorted: *t.sorted.Clone()}
	if r := t.rows; r != nil {
		c.rows = &rows{hash: r.hash.Clone(nil), bytes: r.bytes, indexing: r.indexing.clone()}
	}
	return c
}

// Check verifies that each index is in order, and has exactly the positions of the rows.
func (t *Table) Check() (err error) {
	r := t.rows
	if r == nil {
		return t.sorted.Check()
	}
	t.Settle(nil)
	shapes, entries, size := map[*shape]int{}, map[*index]int{}, 0
	r.hash.All(func(key, row []byte, _ int64) bool {
		s := r.shapeOf(row)
		if s == nil {
			err = errors.New("a table does not know the schema of a row")
			return false
		}
		size += len(key) + len(row)
		shapes[s]++
		for i, x := range s.distinct {
			entries[x]++
			position, _ := AppendPosition(nil, i, key, row)
			if _, found := x.entries.Get(position); !found {
				err = errors.New("a row of a table is missing from an index")
			}
		}
		return err == nil
	})
	miscounted, total := size != t.Bytes(), 0
	for s := range r.eachShape {
		miscounted = miscounted || s.rows != shapes[s]
	}
	for x := range r.eachIndex {
		miscounted, total = miscounted || x.entries.Len() != entries[x], total+entries[x]
		err = errors.Join(err, x.entries.Check())
	}
	if err == nil && (miscounted || total != r.entries) {
		err = errors.New("a table has miscounted its rows, or an index has one that is gone")
	}
	return err
}
