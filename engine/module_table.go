package engine

// The indexes of a module value's tables. An inline table has none: it has few rows, in the order of the first index.

import (
	"bytes"
	"slices"

	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/engine/table"
)

// Format returns the store format that an entry with this key needs.
func (id MapID) Format(key []byte) byte {
	switch {
	case id == reserved.Map && string(key) == reserved.ConversionKey:
		return storeformat.V14
	case id.IsTable() || len(key) > MaxShortMapKey:
		return storeformat.V13
	}
	return storeformat.Minimum
}

// Format returns the store format that a value without a key needs.
func (m *ModuleValue) Format() byte {
	format := byte(storeformat.Minimum)
	for id := range m.o.maps {
		format = max(format, id.Format(nil))
	}
	switch {
	case m.o.converting:
		return storeformat.V14
	case m.o.longKeys:
		return storeformat.V13
	}
	return format
}

// settle ends a bulk load. yield may be nil.
func (o *moduleObject) settle(yield func(bytes int)) {
	for _, t := range o.maps {
		t.Settle(yield)
	}
}

// rowsBelow calls f with the end of each row whose position in an index is below this one, and reports whether a row has it.
func (p packedMap) rowsBelow(index int, position []byte, f func(end int)) (found bool) {
	var room [128]byte
	for key, row, rest, ok := p.next(); ok; key, row, rest, ok = rest.next() {
		other, listed := table.AppendPosition(room[:0], index, key, row)
		switch c := bytes.Compare(other, position); {
		case !listed:
		case c < 0:
			f(len(p) - len(rest))
		case c == 0 || index == 0:
			if found = c == 0; index == 0 {
				return found
			}
		}
	}
	return found
}

// placeRow returns the offset at which a row belongs.
func (p packedMap) placeRow(key, row []byte) (offset int) {
	var room [128]byte
	position, _ := table.AppendPosition(room[:0], 0, key, row)
	p.rowsBelow(0, position, func(end int) { offset = end })
	return offset
}

// Schema returns that of one row of a table, or nil if it is empty. Outside a conversion, its rows differ only in their last columns.
func (x ModuleMap) Schema() table.Schema {
	if x.m.o != nil {
		return x.tree().Schema()
	}
	_, row, _, _ := x.packed().next()
	return row
}

// Schemas calls yield with the schemas of a table's rows, and how many have each. A schema can come again.
func (x ModuleMap) Schemas(yield func(s table.Schema, rows int) bool) {
	if x.m.o != nil {
		x.tree().Schemas(yield)
		return
	}
	var last table.Schema
	n := 0
	for _, row, rest, ok := x.packed().next(); ok; _, row, rest, ok = rest.next() {
		if n > 0 && !bytes.HasPrefix(row, last) {
			if !yield(last, n) {
				return
			}
			n = 0
		}
		last, n = row[:table.Schema(row).Len()], n+1
	}
	if n > 0 {
		yield(last, n)
	}
}

// Complete reports whether an index has all rows of a table. Only a value with an unfinished conversion can have one that does not.
func (x ModuleMap) Complete(index table.Index) bool {
	return x.m.o == nil || !x.m.o.converting || x.tree().Complete(index)
}

// IndexRank returns how many rows of a table's index are below a position, and whether one has it.
func (x ModuleMap) IndexRank(index table.Index, position []byte) (rank int, found bool) {
	if x.m.o != nil {
		return x.tree().Rank(index, position)
	}
	found = x.packed().rowsBelow(index.Number, position, func(int) { rank++ })
	return rank, found
}

// WalkIndex is Walk for an index of a table. Unless withRows is set, f may get nil for a row.
func (x ModuleMap) WalkIndex(index table.Index, rank int, down, withRows bool, f func(key, row []byte) bool) {
	switch {
	case x.m.o != nil:
		x.tree().WalkIndex(index, rank, down, withRows, f)
	case index.Number == 0:
		x.Walk(rank, down, f)
	default:
		x.packed().walkIndex(index.Number, rank, down, f)
	}
}

func (p packedMap) walkIndex(index, rank int, down bool, f func(key, row []byte) bool) {
	type place struct{ row, from, to int32 } // in p, and in positions
	var places [64]place
	var room [2048]byte
	list, positions := places[:0], room[:0]
	for rest := p; len(rest) > 0; {
		key, row, after, _ := rest.next()
		if more, listed := table.AppendPosition(positions, index, key, row); listed {
			list, positions = append(list, place{int32(len(p) - len(rest)), int32(len(positions)), int32(len(more))}), more
		}
		rest = after
	}
	slices.SortFunc(list, func(a, b place) int { return bytes.Compare(positions[a.from:a.to], positions[b.from:b.to]) })
	step := 1
	if down {
		step = -1
	}
	for ; rank >= 0 && rank < len(list); rank += step {
		if key, row, _, _ := p[list[rank].row:].next(); !f(key, row) {
			return
		}
	}
}

// Scan calls f for some keys of a table, and returns the next cursor, which is 0 at the start and at the end. It reports every key that
// stays at least once.
func (x ModuleMap) Scan(cursor uint64, f func(key []byte)) uint64 {
	if x.m.o != nil {
		return x.tree().Scan(cursor, f)
	}
	x.Walk(0, false, func(key, _ []byte) bool { f(key); return true })
	return 0
}
