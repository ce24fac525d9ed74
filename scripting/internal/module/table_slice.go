package module

// index:slice: rows of a table as a reply, without a Lua value for each cell.

import (
	"math"
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/table"
	"github.com/evald/evald/scripting/lua"
)

// Slice is a copy of some columns of a range of rows, so later changes of the table do not affect it. It expires with its value's handle.
type Slice struct {
	value         *valueHandle
	rows, columns int
	flat          bool
	cells         []byte // each after its type; they lie in Frame.sliced, or in a string that the handle keeps
}

// maxSliced is how many bytes of slices a frame holds. Lua does not count them.
const maxSliced = 16 << 10

const textExpired = "the handle has expired: it is valid only in the call that opened it"

func (hs *API) sliceMethods() []lua.Function {
	return []lua.Function{
		{Name: "list", Fn: hs.sliceList},
		{Name: "flat", Fn: func(c *lua.Call) int {
			hs.checkSlice(c).flat = true
			return c.Return1(c.Arg(1))
		}},
	}
}

// indexSlice is index:slice(first, last[, reverse, column, ...]).
func (hs *API) indexSlice(c *lua.Call) int {
	x, first, last := checkIndex(c), checkRank(c, 2), checkRank(c, 3)
	if c.Arg(4).IsString() {
		c.ArgError(4, "it must be a boolean; the names of columns follow it")
	}
	var room [table.MaxColumns]byte
	columns := x.typ.checkColumns(c, 5, room[:0])
	s := rankSpan(first, last, hs.liveIndex(c, x).Len(), c.Arg(4).Truthy())
	s.index, s.withValues = x.order(), len(columns) > 1 || int(columns[0]) != x.typ.schema.Key()
	f, slice := x.value.frame, Slice{value: x.value, columns: len(columns)}
	cells := f.sliced
	hs.walkIndex(c, &x.mapHandle, s, func(_ int, key, row []byte) {
		if slice.rows++; !s.withValues {
			row = x.typ.schema
		}
		cells = hs.appendCells(cells, x.typ, key, row, columns)
	})
	if slice.cells = cells[len(f.sliced):]; len(cells) > maxSliced {
		text := c.NewString(slice.cells)
		c.Push(text) // it counts as live memory
		slice.cells = text.Bytes()
		v := hs.state.NewHandle(new(slice), hs.slice.meta, hs.slice.methods)
		v.Keep(text)
		return c.Return1(v)
	}
	f.sliced = cells
	v := keptHandle(&x.value.slices, x.value.sliced, func() lua.Value { return hs.state.NewHandle(&Slice{}, hs.slice.meta, hs.slice.methods) })
	x.value.sliced++
	*v.Host().(*Slice) = slice
	return c.Return1(v)
}

// checkColumns appends the columns that the arguments from i on name, or else all.
func (t *tableType) checkColumns(c *lua.Call, i int, columns []byte) []byte {
	for ; i <= c.N(); i++ {
		name := c.CheckBytes(i)
		column := slices.IndexFunc(t.columns, func(declared string) bool { return declared == string(name) })
		if column < 0 || len(columns) == table.MaxColumns {
			c.ArgError(i, "it must name one of up to 64 columns of table "+t.name)
		}
		columns = append(columns, byte(column))
	}
	if len(columns) == 0 {
		for column := range t.columns {
			columns = append(columns, byte(column))
		}
	}
	return columns
}

func (hs *API) appendCells(cells []byte, t *tableType, key, row, columns []byte) []byte {
	r := table.Read(key, row)
	for _, column := range columns {
		typ, cell := t.cell(&r, int(column))
		if size := len(cells) + len(cell.Bytes); size > maxSliced && !hs.state.Room(size) {
			hs.state.Stop(lua.ErrMemory)
		}
		cells = typ.Append(append(cells, byte(typ)), cell)
	}
	return cells
}

func cutCell(cells []byte) (typ table.Type, cell table.Cell, rest []byte) {
	typ = table.Type(cells[0])
	cell, rest, _ = typ.Cut(cells[1:])
	return typ, cell, rest
}

func (hs *API) checkSlice(c *lua.Call) *Slice {
	s, ok := c.Arg(1).Host().(*Slice)
	if !ok {
		c.TypeError(1, "slice")
	}
	if s.value.frame == nil {
		c.Errorf(textExpired)
	}
	return s
}

// sliceLen is #slice, the number of rows.
func (hs *API) sliceLen(c *lua.Call) int { return c.Return1(lua.Int(hs.checkSlice(c).rows)) }

func (hs *API) sliceField(c *lua.Call) int {
	method := hs.slice.methods.Get(c.Arg(2))
	if method.IsNil() {
		c.Errorf("a slice has only the methods flat and list; slice:list() returns its rows")
	}
	return c.Return1(method)
}

// shape returns the length of the list, and that of each element, which is 0 if the elements are cells.
func (s *Slice) shape() (n, width int) {
	if s.flat || s.columns == 1 {
		return s.rows * s.columns, 0
	}
	return s.rows, s.columns
}

// sliceList is slice:list().
func (hs *API) sliceList(c *lua.Call) int {
	s := hs.checkSlice(c)
	n, width := s.shape()
	list, cells := c.NewTable(min(n, listRoom), 0), s.cells
	c.Push(lua.TableValue(list)) // it counts as live memory
	next := func() lua.Value {
		typ, cell, rest := cutCell(cells)
		cells = rest
		return hs.cellValue(c, typ, cell)
	}
	for i := 1; i <= n; i++ {
		before := len(cells)
		hs.state.Hold()
		if width == 0 {
			list.SetInt(hs.state, i, next())
		} else {
			row := c.NewTable(width, 0)
			for j := 1; j <= width; j++ {
				row.SetInt(hs.state, j, next())
			}
			list.SetInt(hs.state, i, lua.TableValue(row))
		}
		hs.state.Release()
		c.Steps(1 + width + (before-len(cells))/cellBytesPerStep)
	}
	return 1
}

// Reply writes the rows, and its strings through bulk. It calls room before anything else. Both may preempt or stop the run.
func (s *Slice) Reply(out command.Reply, room func(), bulk func([]byte)) {
	if s.value.frame == nil {
		out.Error("ERR " + textExpired)
		return
	}
	n, width := s.shape()
	out.Array(n)
	for i, cells := 0, s.cells; len(cells) > 0; i++ {
		if width > 0 && i%width == 0 {
			room()
			out.Array(width)
		}
		typ, cell, rest := cutCell(cells)
		if cells = rest; typ == table.String {
			bulk(cell.Bytes)
			continue
		}
		switch room(); typ {
		case table.Number:
			out.Double(math.Float64frombits(cell.Bits))
		case table.Numbers:
			out.Array(table.CountNumbers(cell.Bytes))
			for list := cell.Bytes; len(list) > 0; {
				var f float64
				f, list = table.CutNumber(list)
				room()
				out.Double(f)
			}
		default:
			out.Int(int64(cell.Bits))
		}
	}
}
