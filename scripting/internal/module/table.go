package module

// The methods of a value's tables, and the conversion of their cells. value.go has the rule that they follow.

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/table"
	"github.com/evald/evald/scripting/internal/callback"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// tableHandle is value.name. Like its value's handle it is reused, perhaps for a table of another type.
type tableHandle struct {
	mapHandle
	typ     *tableType
	indexes []lua.Value // handles by number
}

// rowScratch is memory that a native uses between two breaks.
type rowScratch struct {
	row, list []byte
	key       [8]byte
}

// maxKeptScratch is the capacity up to which a buffer is kept for the next call.
const maxKeptScratch = 64 << 10

func keptScratch(b []byte) []byte {
	if cap(b) > maxKeptScratch {
		return nil
	}
	return b[:0]
}

func (hs *API) tableMethods() []lua.Function {
	return []lua.Function{
		{Name: "get", Fn: hs.tableGet}, {Name: "set", Fn: hs.tableSet}, {Name: "keys", Fn: hs.tableKeys}, {Name: "scan", Fn: hs.tableScan},
		{Name: "count", Fn: func(c *lua.Call) int { return c.Return1(lua.Int(hs.liveMap(c, &checkTable(c).mapHandle).Len())) }},
		{Name: "delete", Fn: func(c *lua.Call) int {
			t := checkTable(c)
			return c.Return1(lua.Bool(hs.deleteEntry(c, &t.mapHandle, hs.checkRowKey(c, t, 2))))
		}},
	}
}

// keptTable returns the table at position i of the type, if it has a handle. i may be -1.
func (h *valueHandle) keptTable(i int) (lua.Value, bool) {
	if i < 0 || i >= len(h.tables) || h.tables[i].IsNil() {
		return lua.Nil, false
	}
	t := h.tables[i].Host().(*tableHandle)
	t.typ, t.id = h.typ.tables[i], h.typ.tables[i].id
	return h.tables[i], true
}

// valueTable is value.name for the table at position i.
func (hs *API) valueTable(h *valueHandle, i int) lua.Value {
	keptHandle(&h.tables, i, func() lua.Value {
		return hs.state.NewHandle(&tableHandle{mapHandle: mapHandle{value: h}}, hs.table.meta, hs.table.methods)
	})
	v, _ := h.keptTable(i)
	return v
}

func checkTable(c *lua.Call) *tableHandle {
	t, ok := c.Arg(1).Host().(*tableHandle)
	if !ok {
		c.TypeError(1, "a value's table")
	}
	return t
}

// checkCell converts argument i for a column. A list lies in the scratch memory.
func (hs *API) checkCell(c *lua.Call, t *tableType, column, i int) table.Cell {
	v, typ := c.Arg(i), t.schema.Type(column)
	switch {
	case typ == table.String && v.IsString():
		return table.Cell{Bytes: v.Bytes()}
	case typ == table.Number && v.IsNumber() && !math.IsNaN(v.Number()):
		return table.Cell{Bits: math.Float64bits(v.Number())}
	case typ == table.Integer || typ == table.Int64:
		if n, ok := v.ToInt64(); ok && (typ == table.Int64 || -signature.MaxInteger <= n && n <= signature.MaxInteger) {
			return table.Cell{Bits: uint64(n)}
		}
	case typ == table.Numbers && v.IsTable():
		list, n := keptScratch(hs.scratch.list), v.Table().Len()
		for j := 1; j <= n; j++ {
			element := v.Table().GetInt(j)
			if !element.IsNumber() || math.IsNaN(element.Number()) {
				c.ArgError(i, fmt.Sprintf("column %s takes numbers other than NaN, and element %d is none", t.columns[column], j))
			}
			list = table.AppendNumber(list, element.Number())
		}
		hs.scratch.list = keptScratch(list)
		return table.Cell{Bytes: list}
	}
	takes := [...]string{table.String: "a string", table.Number: "a number other than NaN", table.Integer: "a whole number up to 2^53",
		table.Int64: "an int64, or a whole number up to 2^53", table.Numbers: "a list of numbers"}[typ]
	c.ArgError(i, "column "+t.columns[column]+" takes "+takes)
	return table.Cell{}
}

// checkRowKey converts argument i to the key of a row.
func (hs *API) checkRowKey(c *lua.Call, t *tableHandle, i int) []byte {
	column := t.typ.schema.Key()
	return t.typ.schema.Type(column).Key(&hs.scratch.key, hs.checkCell(c, t.typ, column, i))
}

// cellValue converts a cell while the memory limit is held.
func (hs *API) cellValue(c *lua.Call, typ table.Type, cell table.Cell) lua.Value {
	switch typ {
	case table.String:
		return hs.heldString(c, cell.Bytes)
	case table.Number:
		return lua.Number(math.Float64frombits(cell.Bits))
	case table.Integer:
		return lua.Number(float64(int64(cell.Bits)))
	case table.Int64:
		return hs.state.NewInt64(int64(cell.Bits))
	}
	const valueSize = 16
	n := table.CountNumbers(cell.Bytes)
	if !hs.state.Room(n * valueSize) {
		hs.state.Stop(lua.ErrMemory)
	}
	list, rest := c.NewTable(n, 0), cell.Bytes
	for i := 1; i <= n; i++ {
		var f float64
		f, rest = table.CutNumber(rest)
		list.SetInt(hs.state, i, lua.Number(f))
	}
	return lua.TableValue(list)
}

// cell returns a column of a row with its stored type. A row that was written before the column was declared has its zero value.
func (t *tableType) cell(r *table.Reader, column int) (table.Type, table.Cell) {
	if column >= r.Columns() {
		return t.schema.Type(column), table.Cell{}
	}
	return r.Type(column), r.Cell(column)
}

// pushRow pushes those columns of a row that Lua will use, and returns their number. checkRowStack and Hold precede it.
func (hs *API) pushRow(c *lua.Call, t *tableType, key, row []byte, withKey bool) (n int) {
	r, wanted := table.Read(key, row), c.Results()
	for column := 0; column < max(r.Columns(), len(t.columns)) && n != wanted; column++ {
		if withKey || column != r.Key() {
			typ, cell := t.cell(&r, column)
			c.Push(hs.cellValue(c, typ, cell))
			n++
		}
	}
	return n
}

func checkRowStack(c *lua.Call) {
	if !c.CheckStack(table.MaxColumns) {
		c.Errorf("stack overflow")
	}
}

// tableGet is table:get(key).
func (hs *API) tableGet(c *lua.Call) int {
	t := checkTable(c)
	checkRowStack(c)
	key := hs.checkRowKey(c, t, 2)
	row, found := hs.liveMap(c, &t.mapHandle).Get(key)
	if !found {
		return c.Return1(lua.Nil)
	}
	hs.state.Hold()
	n := hs.pushRow(c, t.typ, key, row, false)
	hs.state.Release()
	c.Steps((len(key) + len(row)) / cellBytesPerStep)
	if n == 0 { // the key is the only column
		return c.Return1(lua.Bool(true))
	}
	return n
}

// cellBytesPerStep is lower than bytesPerStep, because a list has a number in every few bytes.
const cellBytesPerStep = 16

// tableSet is table:set(column, ...).
func (hs *API) tableSet(c *lua.Call) int {
	t := checkTable(c)
	schema := t.typ.schema
	if c.N()-1 > schema.Columns() {
		c.ArgError(schema.Columns()+2, fmt.Sprintf("table %s has only %d columns", t.typ.name, schema.Columns()))
	}
	hs.roomForCells(c)
	row := append(hs.scratch.row[:0], schema...)
	for column := range schema.Columns() {
		if column != schema.Key() {
			row = schema.Type(column).Append(row, hs.checkCell(c, t.typ, column, column+2))
		}
	}
	key := hs.checkRowKey(c, t, schema.Key()+2)
	if m := hs.live(c, t.value); t.value.frame.kind != callback.Upgrade {
		old, _ := m.Map(t.id).Get(key)
		row = table.KeepLaterColumns(row, old)
	}
	hs.scratch.row = keptScratch(row)
	added := hs.setRow(c, &t.mapHandle, key, row)
	c.Steps(len(row) / cellBytesPerStep)
	return c.Return1(lua.Bool(added))
}

// roomForCells checks the memory limit before the arguments are encoded into scratch memory, which Lua does not count.
func (hs *API) roomForCells(c *lua.Call) {
	size := 0
	for i := 2; i <= c.N(); i++ {
		if v := c.Arg(i); v.IsString() {
			size += len(v.Bytes())
		} else if v.IsTable() {
			size += binary.MaxVarintLen64 * v.Table().Len()
		}
	}
	if size > maxKeptScratch && !hs.state.Room(size) {
		hs.state.Stop(lua.ErrMemory)
	}
}

func (hs *API) setRow(c *lua.Call, m *mapHandle, key, row []byte) (added bool) {
	if len(key) > engine.MaxMapKey || len(row) > engine.MaxMapValue || !table.Fits(key, row) {
		hs.host.Throw(c, "ERR a row has at most 512 MB, and so has its key with the columns of an index")
	}
	return hs.setEntry(c, m, key, row)
}

func (hs *API) keyValue(c *lua.Call, t *tableType, key []byte) lua.Value {
	typ := t.schema.Type(t.schema.Key())
	if typ != table.String && len(key) != 8 { // RESTORE has brought a row of another declaration
		typ = table.String
	}
	return hs.cellValue(c, typ, typ.FromKey(key))
}

// tableKeys is table:keys().
func (hs *API) tableKeys(c *lua.Call) int {
	t := checkTable(c)
	n := hs.liveMap(c, &t.mapHandle).Len()
	keys := c.NewTable(min(n, listRoom), 0)
	c.Push(lua.TableValue(keys)) // it counts as live memory
	s := span{n: n}
	if first := &t.typ.orders[0]; t.value.frame.kind != callback.Upgrade && hs.liveMap(c, &t.mapHandle).Complete(*first) {
		s.index = first // it spares the lookup of each row
	}
	hs.walkIndex(c, &t.mapHandle, s, func(i int, key, _ []byte) { keys.SetInt(hs.state, i+1, hs.keyValue(c, t.typ, key)) })
	return 1
}

// tableScan is table:scan(cursor[, count]).
func (hs *API) tableScan(c *lua.Call) int {
	t, cursor, count := checkTable(c), uint64(checkInteger(c, 2, 0, signature.MaxInteger)), scanCount
	if c.Has(3) {
		count = checkInteger(c, 3, 1, signature.MaxInteger)
	}
	// The order depends on a random hash key, so a recording has the page: its keys, and then the next cursor.
	page := hs.host.Tape(c, "table:scan", func() lua.Value {
		keys, n := c.NewTable(min(count, listRoom), 0), 0
		c.Push(lua.TableValue(keys)) // it counts as live memory
		for more := true; more; more = cursor != 0 && n < count {
			x, size := hs.liveMap(c, &t.mapHandle), 0
			hs.state.Hold()
			cursor = x.Scan(cursor, func(key []byte) {
				n, size = n+1, size+len(key)+2*bytesPerStep
				keys.SetInt(hs.state, n, hs.keyValue(c, t.typ, key))
			})
			hs.state.Release()
			c.Steps(1 + size/bytesPerStep)
		}
		keys.SetInt(hs.state, n+1, lua.Int(int(cursor)))
		c.Pop(1)
		return lua.TableValue(keys)
	})
	if !page.IsTable() { // a recording may be corrupt
		return 0
	}
	last := page.Table().Len()
	next := page.Table().GetInt(last)
	page.Table().SetInt(hs.state, last, lua.Nil)
	return c.Return2(next, page)
}
