package module

// module.rows: a long list of numbers as a reply, without a Lua value for each.

import (
	"encoding/binary"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/array"
	"github.com/evald/evald/scripting/lua"
)

const maxColumns = 64

// Rows is the result of module.rows. It has a copy of the arrays, so it never changes or expires.
type Rows struct {
	len, columns int
	floats       uint64 // a bit for each column
	words        []byte // 8 bytes for each element, column after column; they belong to a string that the handle keeps
}

// newRows is module.rows(array, ...).
func (hs *API) newRows(c *lua.Call) int {
	r := &Rows{len: hs.checkArray(c, 1).Len, columns: c.N()}
	for i := 2; i <= r.columns; i++ {
		if i > maxColumns {
			c.ArgError(i, "there may be up to 64 arrays")
		}
		if hs.checkArray(c, i).Len != r.len {
			c.ArgError(i, "the arrays must have the same length")
		}
	}
	text, words := c.AllocString(8 * r.len * r.columns)
	c.Push(text) // it counts as live memory
	for i := range r.columns {
		a := hs.checkArray(c, i+1)
		if a.Type.Float() {
			r.floats |= 1 << i
		}
		chunks(c, r.len, a.chunk(), func(from, n int) {
			to := array.View{Layout: array.Layout{Type: array.I64, Len: n, Stride: 8}, Bytes: words[8*(i*r.len+from):]}
			to.Store(hs.words(c, a.part(from, n), hs.work.words[:]))
		})
	}
	r.words = words
	v := hs.state.NewHandle(r, nil, nil)
	v.Keep(text)
	c.Pop(1)
	return c.Return1(v)
}

// Reply writes the rows. It calls room before each number, which may preempt or stop the run.
func (r *Rows) Reply(out command.Reply, room func()) {
	out.Array(r.len)
	for row := range r.len {
		for i := range r.columns {
			if room(); i == 0 && r.columns > 1 {
				out.Array(r.columns)
			}
			if w := array.Word(binary.LittleEndian.Uint64(r.words[8*(i*r.len+row):])); r.floats>>i&1 != 0 {
				out.Double(w.Float())
			} else {
				out.Int(int64(w))
			}
		}
	}
}
