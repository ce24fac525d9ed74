package scripting

// How the debugger shows a module's values, buffers, maps and arrays, and a callback's event.

import (
	"fmt"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/internal/array"
	"github.com/evald/evald/scripting/lua"
)

// handle writes the contents of a handle, and reports whether v is one.
func (w *valueWriter) handle(v lua.Value) bool {
	switch h := v.Host().(type) {
	case *valueHandle:
		if m := w.peek(h); m != nil {
			w.moduleValue(h.typ, m)
		}
	case *bufferHandle:
		if b, ok := w.peekBuffer(h); ok {
			w.buffer(b)
		}
	case *mapHandle:
		if m := w.peek(h.value); m != nil {
			w.mapEntries(m.Map(h.id))
		}
	case *arrayHandle:
		if b, ok := w.peekBuffer(h.buffer); ok {
			w.array(h, b)
		}
	case *event:
		w.event(h)
	default:
		return false
	}
	return true
}

// event writes the fields that an event has without reading the key.
func (w *valueWriter) event(e *event) {
	separator := ""
	w.text("event{")
	for _, name := range []string{"key", "kind", "due", "missed", "attempt"} {
		if v, ok := e.Field(e.cs.state.Intern(name)); ok {
			w.text(separator + name + "=")
			w.value(v, 0)
			separator = "; "
		}
	}
	w.text("}")
}

// peek is handles.live without errors: it writes why there is no value, and returns nil.
func (w *valueWriter) peek(h *valueHandle) *engine.ModuleValue {
	m := h.m
	switch {
	case h.frame == nil:
		w.text("<expired handle>")
	case h.key != nil && m.Refresh(h.typ.Name) != nil || !m.Exists():
		w.text("<deleted value>")
	default:
		return &m
	}
	return nil
}

func (w *valueWriter) peekBuffer(h *bufferHandle) ([]byte, bool) {
	if h.value == nil {
		return h.bytes, true
	}
	if m := w.peek(h.value); m != nil {
		return m.Buffer(h.id), true
	}
	return nil, false
}

func (w *valueWriter) hasRoom() bool { return w.Len() < w.limit }

func (w *valueWriter) clipped(b []byte) { w.quoted(string(b[:min(len(b), w.limit)])) }

func (w *valueWriter) moduleValue(t *dataType, m *engine.ModuleValue) {
	w.text(fmt.Sprintf("%s{version %d", t.Name, m.Version()))
	for i, name := range t.fields {
		w.text("; " + name + "=")
		switch t.fieldTypes[i] {
		case stringField:
			text, _ := m.Map(stringFields).Get([]byte{byte(i)})
			w.clipped(text)
		case int64Field:
			w.text(fmt.Sprint(int64(fieldBits(m.Buffer(0), i*fieldBytes))))
		default:
			w.value(fieldAt(m.Buffer(0), i*fieldBytes), 0)
		}
	}
	for id, x := range m.Maps() {
		switch id {
		case 0:
			w.text("; terms:")
			m.Terms(func(term []byte) bool {
				w.text(" ")
				w.clipped(term)
				return w.hasRoom()
			})
		case stringFields:
		default:
			w.text(fmt.Sprintf("; map %d: ", id))
			w.mapEntries(x)
		}
	}
	for id, b := range m.Buffers() {
		if id != 0 && w.hasRoom() {
			w.text(fmt.Sprintf("; buffer %d: ", id))
			w.buffer(b)
		}
	}
	w.text("}")
}

func (w *valueWriter) buffer(b []byte) {
	w.text(fmt.Sprintf("%d bytes ", len(b)))
	w.clipped(b)
}

func (w *valueWriter) mapEntries(x engine.ModuleMap) {
	w.text(fmt.Sprintf("%d entries {", x.Len()))
	separator := ""
	x.Walk(0, false, func(key, value []byte) bool {
		w.text(separator + "[")
		w.clipped(key)
		w.text("]=")
		w.clipped(value)
		separator = "; "
		return w.hasRoom()
	})
	w.text("}")
}

func (w *valueWriter) array(a *arrayHandle, b []byte) {
	if a.offset+a.Span() > len(b) {
		w.text("<array beyond its buffer>")
		return
	}
	w.text(fmt.Sprintf("%d elements {", a.Len))
	for i := 0; i < a.Len && w.hasRoom(); i++ {
		if i > 0 {
			w.text("; ")
		}
		if at := a.offset + i*a.Stride; a.Type == array.I64 {
			w.text(fmt.Sprint(int64(fieldBits(b, at))))
		} else {
			w.value(lua.Number(a.Type.Number(a.Type.Get(b[at:]))), 0)
		}
	}
	w.text("}")
}
