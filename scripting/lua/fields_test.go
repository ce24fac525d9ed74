package lua

import (
	"slices"
	"testing"
	"unsafe"

	"github.com/evald/evald/scripting/internal/jit"
)

// movingBytes has one field, which is also the only element of an array. Every write moves it, as undo may move a module's value.
type movingBytes struct {
	fields Fields
	bytes  []byte
}

func (m *movingBytes) Fields() *Fields            { return &m.fields }
func (m *movingBytes) PeekFields() ([]byte, bool) { return m.bytes, true }
func (m *movingBytes) Element(int) (Value, bool)  { return Nil, false }
func (m *movingBytes) SetElement(int, Value) bool { return false }

func (m *movingBytes) PokeField(int) []byte {
	m.bytes = slices.Clone(m.bytes)
	return m.bytes
}

func (m *movingBytes) View(v *jit.View, _ int) {
	*v = jit.View{Element: jit.F64, Base: unsafe.Pointer(&m.bytes[0]), Len: 1, Stride: fieldSize}
}

func TestFieldWriteMovesTheBytes(t *testing.T) {
	s, m := New(), &movingBytes{bytes: make([]byte, fieldSize)}
	m.fields.Offsets = s.NewTable(0, 1)
	m.fields.Offsets.SetStr(s, "x", Int(0))
	p, err := s.Load("local h = ... local before = h.x + h[1] h.x = 2 return before + h.x + h[1]", "@test")
	if err != nil {
		t.Fatal(err)
	}
	var got float64
	if e := s.Run(p, func(c *Call) { got = c.Arg(1).Number() }, s.NewHandle(m, s.NewTable(0, 0), nil)); e != nil || got != 4 {
		t.Errorf("field plus element = %v, %v, want 4", got, e)
	}
}
