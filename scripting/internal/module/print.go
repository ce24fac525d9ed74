package module

// How the debugger shows a module's values, buffers, maps, tables and arrays.

import (
	"fmt"
	"math"
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/datatype/vectors"
	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/engine/table"
	"github.com/evald/evald/scripting/internal/array"
	"github.com/evald/evald/scripting/lua"
)

// A Printer writes to the debugger's output until Len reaches Limit.
type Printer struct {
	Text, Quoted func(string)
	Number       func(lua.Value)
	Len          func() int
	Limit        int
}

// Print writes the contents of a handle, and reports whether v is one.
func (w Printer) Print(v lua.Value) bool {
	switch h := v.Host().(type) {
	case *valueHandle:
		if m := w.peek(h); m != nil {
			w.moduleValue(h.typ, m)
		}
	case *optionsHandle:
		w.options(h)
	case *bufferHandle:
		if b, ok := w.peekBuffer(h); ok {
			w.buffer(b)
		}
	case *mapHandle:
		if m := w.peek(h.value); m != nil {
			w.mapEntries(m.Map(h.id))
		}
	case *tableHandle:
		if m := w.peek(h.value); m != nil {
			w.rows(m.Map(h.id), span{})
		}
	case *indexHandle:
		if m := w.peek(h.value); m != nil {
			w.rows(m.Map(h.id), span{index: h.order(), withValues: true})
		}
	case *Slice:
		w.Text(fmt.Sprintf("<slice of %d rows>", h.rows))
	case *vectorsHandle:
		if m := w.peek(h.value); m != nil {
			w.vectors(vectors.Set{Entries: m.Map(reserved.Map), Number: h.number})
		}
	case *arrayHandle:
		if b, ok := w.peekBuffer(h.buffer); ok {
			w.array(h, b)
		}
	default:
		return false
	}
	return true
}

// peek is API.live without errors: it writes why there is no value, and returns nil.
func (w Printer) peek(h *valueHandle) *engine.ModuleValue {
	m := h.m
	switch {
	case h.frame == nil:
		w.Text("<expired handle>")
	case h.key != nil && m.Refresh(h.typ.Name) != nil || !m.Exists():
		w.Text("<deleted value>")
	default:
		return &m
	}
	return nil
}

func (w Printer) peekBuffer(h *bufferHandle) ([]byte, bool) {
	if h.value == nil {
		return h.bytes, true
	}
	if m := w.peek(h.value); m != nil {
		return m.Buffer(h.id), true
	}
	return nil, false
}

func (w Printer) hasRoom() bool { return w.Len() < w.Limit }

func (w Printer) clipped(b []byte) { w.Quoted(string(b[:min(len(b), w.Limit)])) }

func (w Printer) moduleValue(t *Type, m *engine.ModuleValue) {
	w.Text(fmt.Sprintf("%s{version %d", t.Name, m.Version()))
	for i, name := range t.fields {
		w.Text("; " + name + "=")
		switch t.fieldTypes[i] {
		case stringField:
			text, _ := m.Map(stringFields).Get(textKey(i))
			w.clipped(text)
		case int64Field:
			w.Text(fmt.Sprint(int64(fieldBits(m.Buffer(0), i*fieldBytes))))
		default:
			w.Number(fieldAt(m.Buffer(0), i*fieldBytes))
		}
	}
	for id, x := range m.Maps() {
		switch table := slices.IndexFunc(t.tables, func(t *tableType) bool { return t.id == id }); {
		case table >= 0:
			w.Text("; " + t.tables[table].name + ": ")
			w.rows(x, span{})
		case id.IsTable():
			w.Text("; an undeclared table: ")
			w.rows(x, span{})
		case id == 0:
			w.Text("; terms:")
			m.Terms(func(term []byte) bool {
				w.Text(" ")
				w.clipped(term)
				return w.hasRoom()
			})
		case id == reserved.Map:
			w.reserved(m)
		default:
			w.Text(fmt.Sprintf("; map %d: ", id))
			w.mapEntries(x)
		}
	}
	for id, b := range m.Buffers() {
		if id != 0 && w.hasRoom() {
			w.Text(fmt.Sprintf("; buffer %d: ", id))
			w.buffer(b)
		}
	}
	w.Text("}")
}

func (w Printer) reserved(m *engine.ModuleValue) {
	if at := m.Deadline(); at != 0 {
		w.Text(fmt.Sprintf("; deadline: %d", at))
	}
	for n := range byte(math.MaxUint8) {
		if set := (vectors.Set{Entries: m.Map(reserved.Map), Number: n + 1}); set.Len() > 0 {
			w.Text(fmt.Sprintf("; vectors %d: ", set.Number))
			w.vectors(set)
		}
	}
}

func (w Printer) vectors(set vectors.Set) {
	w.Text(fmt.Sprintf("%d vectors of %d dimensions", set.Len(), set.Options().Dimensions))
}

func (w Printer) buffer(b []byte) {
	w.Text(fmt.Sprintf("%d bytes ", len(b)))
	w.clipped(b)
}

func (w Printer) mapEntries(x engine.ModuleMap) {
	w.Text(fmt.Sprintf("%d entries {", x.Len()))
	separator := ""
	x.Walk(0, false, func(key, value []byte) bool {
		w.Text(separator + "[")
		w.clipped(key)
		w.Text("]=")
		w.clipped(value)
		separator = "; "
		return w.hasRoom()
	})
	w.Text("}")
}

func (w Printer) rows(x engine.ModuleMap, order span) {
	w.Text(fmt.Sprintf("%d rows {", x.Len()))
	separator := ""
	order.walk(x, 0, func(key, row []byte) bool {
		r := table.Read(key, row)
		for column := range r.Columns() {
			w.Text(separator)
			w.cell(r.Type(column), r.Cell(column))
			separator = ", "
		}
		separator = "; "
		return w.hasRoom()
	})
	w.Text("}")
}

func (w Printer) cell(typ table.Type, c table.Cell) {
	switch typ {
	case table.String:
		w.clipped(c.Bytes)
	case table.Number:
		w.Number(lua.Number(math.Float64frombits(c.Bits)))
	case table.Numbers:
		w.Text("{")
		for list, separator := c.Bytes, ""; len(list) > 0 && w.hasRoom(); separator = " " {
			var f float64
			f, list = table.CutNumber(list)
			w.Text(separator)
			w.Number(lua.Number(f))
		}
		w.Text("}")
	default:
		w.Text(fmt.Sprint(int64(c.Bits)))
	}
}

func (w Printer) array(a *arrayHandle, b []byte) {
	if a.offset+a.Span() > len(b) {
		w.Text("<array beyond its buffer>")
		return
	}
	w.Text(fmt.Sprintf("%d elements {", a.Len))
	for i := 0; i < a.Len && w.hasRoom(); i++ {
		if i > 0 {
			w.Text("; ")
		}
		if at := a.offset + i*a.Stride; a.Type == array.I64 {
			w.Text(fmt.Sprint(int64(fieldBits(b, at))))
		} else {
			w.Number(lua.Number(a.Type.Number(a.Type.Get(b[at:]))))
		}
	}
	w.Text("}")
}
