package module

// The methods of a table's indexes. value.go has the rule that they follow.

import (
	"fmt"
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/table"
	"github.com/evald/evald/scripting/internal/callback"
	"github.com/evald/evald/scripting/lua"
)

// indexHandle is table.name.
type indexHandle struct {
	*tableHandle
	number int
}

func (hs *API) indexMethods() []lua.Function {
	return []lua.Function{
		{Name: "rank", Fn: hs.indexRank}, {Name: "at", Fn: hs.indexAt}, {Name: "slice", Fn: hs.indexSlice}, {Name: "delete", Fn: hs.indexDelete},
		{Name: "first", Fn: func(c *lua.Call) int { return c.Return1(lua.Int(hs.rowsBefore(c, false) + 1)) }},
		{Name: "last", Fn: func(c *lua.Call) int { return c.Return1(lua.Int(hs.rowsBefore(c, true))) }},
	}
}

// Field implements lua.Record, for the indexes that have a handle.
func (t *tableHandle) Field(name lua.Value) (lua.Value, bool) {
	for i, index := range t.typ.indexes {
		if index == string(name.Bytes()) && i < len(t.indexes) {
			return t.indexes[i], !t.indexes[i].IsNil()
		}
	}
	return lua.Nil, false
}

// Field hides that of the table.
func (*indexHandle) Field(lua.Value) (lua.Value, bool) { return lua.Nil, false }

// tableField is the __index of a table.
func (hs *API) tableField(c *lua.Call) int {
	t := checkTable(c)
	if method := hs.table.methods.Get(c.Arg(2)); !method.IsNil() {
		return c.Return1(method)
	}
	i := slices.Index(t.typ.indexes, c.CheckString(2))
	if i < 0 {
		c.Errorf("table %s has no index or method '%s'", t.typ.name, c.CheckString(2))
	}
	return c.Return1(keptHandle(&t.indexes, i, func() lua.Value {
		return hs.state.NewHandle(&indexHandle{t, i}, hs.index.meta, hs.index.methods)
	}))
}

func checkIndex(c *lua.Call) *indexHandle {
	x, ok := c.Arg(1).Host().(*indexHandle)
	if !ok {
		c.TypeError(1, "index")
	}
	return x
}

func (x *indexHandle) order() *table.Index { return &x.typ.orders[x.number] }

// liveIndex is liveMap for the table of an index. If a conversion has yet to fill the index, it may draw steps and use the scratch memory.
func (hs *API) liveIndex(c *lua.Call, x *indexHandle) engine.ModuleMap {
	rows := hs.liveMap(c, &x.mapHandle)
	if x.value.frame.kind == callback.Upgrade {
		c.Errorf("the indexes are rebuilt after upgrade, which must use the keys of a table instead")
	}
	if !rows.Complete(*x.order()) {
		hs.finishConversion(c, x.value, engine.NeedsIndexes)
		return hs.liveMap(c, &x.mapHandle)
	}
	return rows
}

// indexRank is index:rank(key).
func (hs *API) indexRank(c *lua.Call) int {
	x := checkIndex(c)
	rows := hs.liveIndex(c, x)
	key := hs.checkRowKey(c, x.tableHandle, 2)
	row, found := rows.Get(key)
	if !found {
		return c.Return1(lua.Nil)
	}
	position := x.typ.schema.AppendPosition(hs.scratch.row[:0], x.number, key, row)
	rank, _ := rows.IndexRank(*x.order(), position)
	hs.scratch.row = keptScratch(position)
	c.Steps(len(position) / cellBytesPerStep)
	return c.Return1(lua.Int(rank + 1))
}

// rowsBefore returns the number of rows that sort before the arguments, or with orEqual not after them.
// The arguments are leading columns of the index, and may end with the key.
func (hs *API) rowsBefore(c *lua.Call, orEqual bool) int {
	x := checkIndex(c)
	schema := x.typ.schema
	parts, _ := schema.Parts(x.number)
	if c.N()-1 > len(parts)+1 {
		c.ArgError(len(parts)+3, fmt.Sprintf("the index sorts by only %d columns, with the key", len(parts)+1))
	}
	hs.roomForCells(c)
	rows := hs.liveIndex(c, x)
	bound := hs.scratch.row[:0]
	for i, part := range parts[:min(c.N()-1, len(parts))] {
		column := int(part &^ table.Descending)
		bound = schema.Type(column).AppendSorted(bound, hs.checkCell(c, x.typ, column, i+2), part >= table.Descending)
	}
	exact := c.N()-1 > len(parts)
	if exact {
		bound = append(bound, hs.checkRowKey(c, x.tableHandle, c.N())...)
	}
	hs.scratch.row = keptScratch(bound)
	size := len(bound)
	if orEqual && !exact { // the lowest bytes above all that begin with the bound
		for len(bound) > 0 && bound[len(bound)-1] == 0xff {
			bound = bound[:len(bound)-1]
		}
		if len(bound) == 0 {
			return rows.Len()
		}
		bound[len(bound)-1]++
	}
	rank, found := rows.IndexRank(*x.order(), bound)
	if orEqual && exact && found {
		rank++
	}
	c.Steps(size / cellBytesPerStep)
	return rank
}

// indexAt is index:at(rank).
func (hs *API) indexAt(c *lua.Call) (n int) {
	x, rank := checkIndex(c), checkRank(c, 2)
	checkRowStack(c)
	rows, size := hs.liveIndex(c, x), 0
	hs.state.Hold()
	rows.WalkIndex(*x.order(), fromStart(rank, rows.Len()), false, true, func(key, row []byte) bool {
		n, size = hs.pushRow(c, x.typ, key, row, true), len(key)+len(row)
		return false
	})
	hs.state.Release()
	if c.Steps(size / cellBytesPerStep); n == 0 {
		return c.Return1(lua.Nil)
	}
	return n
}

// indexDelete is index:delete(first, last).
func (hs *API) indexDelete(c *lua.Call) int {
	x, first, last := checkIndex(c), checkRank(c, 2), checkRank(c, 3)
	hs.mutable(c, x.value)
	s := rankSpan(first, last, hs.liveIndex(c, x).Len(), false)
	s.index = x.order()
	return c.Return1(lua.Int(hs.deleteSpan(c, &x.mapHandle, s)))
}
