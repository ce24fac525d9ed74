// Package table holds the entries of a module value's map or table in memory.
//
// Both have values by key, and a first index that orders all entries. A map's index sorts by the key, and holds the values. A table's
// values are rows, which name the columns of up to 8 indexes. A hash table holds the rows, and an index has the position of each row.
//
// Slices that the methods return are valid until the next change. Readers update hints, so they must not run concurrently.
package table

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/evald/evald/engine/internal/paged"
	"github.com/evald/evald/engine/omap"
	"github.com/evald/evald/internal/siphash"
)

// A Table is a map or a table. The zero value is an empty map, and a nil *Table is empty for reading.
type Table struct {
	first omap.Map
	rows  *rows // nil in a map
}

// rows is what a table has beyond a map. An entry of an index has a position as its key, and the length of the row's key as its value.
type rows struct {
	hash   paged.Hash
	more   []omap.Map // the indexes after the first
	staged []staging  // by index
	bytes  int        // of the keys and rows
	schema Schema     // of the row that was set last

	// The last lookup. A write looks its key up for the module, the memory limit, the undo log and the change.
	recentKey [32]byte
	recentLen int // of the key, plus 1; 0: none
	recentRow []byte
}

// positionRoom is the length up to which a position is built on the stack.
const positionRoom = 128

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
		return t.first.Len()
	}
	return t.rows.hash.Len()
}

// Schema returns that of a recent row of a table, or nil if it is empty.
func (t *Table) Schema() Schema {
	if t.Len() == 0 || t.rows == nil {
		return nil
	}
	return t.rows.schema
}

// Bytes returns the summed lengths of the keys and values.
func (t *Table) Bytes() int {
	switch {
	case t == nil:
		return 0
	case t.rows == nil:
		return t.first.Bytes()
	}
	return t.rows.bytes
}

// Memory estimates the size in bytes. Settle does not change it.
func (t *Table) Memory() int {
	if t.Len() == 0 {
		return 0
	}
	if t.rows == nil {
		return t.first.Memory()
	}
	const rowsBytes = 128
	n := rowsBytes + t.rows.hash.MemUsage()
	for i := range max(1+len(t.rows.more), len(t.rows.staged)) {
		entries, size := t.index(i).Len(), t.index(i).Bytes()
		if i < len(t.rows.staged) {
			entries, size = entries+len(t.rows.staged[i].ends), size+t.rows.staged[i].bytes
		}
		n += omap.Memory(entries, size)
	}
	return n
}

// Get returns the value of key.
func (t *Table) Get(key []byte) (value []byte, found bool) {
	switch {
	case t == nil:
		return nil, false
	case t.rows == nil:
		return t.first.Get(key)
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

// index returns nil if no row has been in that index.
func (t *Table) index(i int) *omap.Map {
	switch {
	case t == nil:
		return nil
	case i == 0:
		return &t.first
	case t.rows == nil || i > len(t.rows.more):
		return nil
	}
	return &t.rows.more[i-1]
}

func (t *Table) ensureIndex(i int) *omap.Map {
	for i > len(t.rows.more) {
		t.rows.more = append(t.rows.more, omap.Map{})
	}
	return t.index(i)
}

// Set stores copies of key and value, which must not lie in the table, and reports whether the key is new. A table's row must be Valid.
func (t *Table) Set(key, value []byte) (added bool) {
	if t.rows == nil {
		return t.first.Set(key, value)
	}
	old, _ := t.Get(key)
	t.reindex(key, old, value)
	return t.rows.set(key, old, value)
}

func (r *rows) set(key, old, row []byte) (added bool) {
	if r.bytes += len(row) - len(old); old == nil {
		r.bytes += len(key)
	}
	if schema := row[:Schema(row).Len()]; !bytes.Equal(schema, r.schema) {
		r.schema = append(r.schema[:0], schema...)
	}
	r.recentLen, r.recentRow = 0, nil
	return r.hash.Set(key, row, 0)
}

// Delete removes key, which must not lie in the table, and reports whether it existed.
func (t *Table) Delete(key []byte) bool {
	if t == nil || t.rows == nil {
		return t.index(0).Delete(key)
	}
	old, found := t.Get(key)
	if found {
		t.reindex(key, old, nil)
		r := t.rows
		r.bytes, r.recentLen, r.recentRow = r.bytes-len(key)-len(old), 0, nil
		r.hash.Delete(key)
	}
	return found
}

// reindex moves a key in all indexes from the positions of one row to those of another. Either may be nil.
func (t *Table) reindex(key, old, row []byte) {
	t.Settle(nil)
	var fromRoom, toRoom [positionRoom]byte
	var keyLen [binary.MaxVarintLen64]byte
	for i := 0; ; i++ {
		from, was := positionIn(fromRoom[:0], i, key, old)
		to, is := positionIn(toRoom[:0], i, key, row)
		if !was && !is {
			return
		}
		if was == is && bytes.Equal(from, to) {
			continue
		}
		index := t.ensureIndex(i)
		if was {
			index.Delete(from)
		}
		if is {
			index.Set(to, binary.AppendUvarint(keyLen[:0], uint64(len(key))))
		}
	}
}

// positionIn is AppendPosition for a row that may be nil. It appends nothing unless it finds the index.
func positionIn(dst []byte, index int, key, row []byte) (position []byte, found bool) {
	if row == nil {
		return dst, false
	}
	if _, found = Schema(row).Parts(index); !found {
		return dst, false
	}
	return AppendPosition(dst, index, key, row)
}

// Rank returns how many entries of an index are below a position, and whether one has it. In a map, a key is its own position.
func (t *Table) Rank(index int, position []byte) (rank int, found bool) {
	t.Settle(nil)
	return t.index(index).Rank(position)
}

// WalkIndex calls f for the entries of an index from a rank on, upwards or downwards, until it returns false. f must not change the table.
// Unless withValues is set, it may get nil for the value.
func (t *Table) WalkIndex(index, rank int, down, withValues bool, f func(key, value []byte) bool) {
	if t == nil || t.rows == nil {
		t.index(index).Walk(rank, down, f)
		return
	}
	t.Settle(nil)
	t.index(index).Walk(rank, down, func(position, keyLen []byte) bool {
		n, _ := binary.Uvarint(keyLen)
		key, row := position[len(position)-int(n):], []byte(nil)
		if withValues {
			row, _, _ = t.rows.hash.Get(key)
		}
		return f(key, row)
	})
}

// Walk is WalkIndex for the first index, with the values.
func (t *Table) Walk(rank int, down bool, f func(key, value []byte) bool) {
	t.WalkIndex(0, rank, down, true, f)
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
	c := &Table{first: *t.first.Clone()}
	if r := t.rows; r != nil {
		c.rows = &rows{hash: r.hash.Clone(nil), bytes: r.bytes, schema: bytes.Clone(r.schema)}
		for i := range r.more {
			c.rows.more = append(c.rows.more, *r.more[i].Clone())
		}
	}
	return c
}

// Check verifies that each index is in order, and has exactly the positions of the rows.
func (t *Table) Check() (err error) {
	if t.rows == nil {
		return t.first.Check()
	}
	t.Settle(nil)
	var entries [MaxIndexes]int
	size := 0
	t.rows.hash.All(func(key, row []byte, _ int64) bool {
		size += len(key) + len(row)
		for i := range entries {
			if position, is := positionIn(nil, i, key, row); is {
				entries[i]++
				if _, found := t.index(i).Get(position); !found {
					err = errors.New("a row of a table is missing from an index")
				}
			}
		}
		return err == nil
	})
	for i, n := range entries {
		if err == nil && (n != t.index(i).Len() || size != t.Bytes()) {
			err = errors.New("a table has miscounted its rows, or an index has one that is gone")
		}
		err = errors.Join(err, t.index(i).Check())
	}
	return err
}
