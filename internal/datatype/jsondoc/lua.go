package jsondoc

// Conversion between values and Lua. null is cjson.null. What a table alone cannot say is in its metatable: the field
// __jsontype is "array", "object" or "number", and the metatable of an object lists its names in order. A number that
// a double would change is a table whose field big_number has its text.

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/lua"
)

const (
	typeField   = "__jsontype"
	numberField = "big_number"
	maxExact    = 1 << 53
)

// LuaNull returns the Lua value of null.
func LuaNull() lua.Value { return lua.LightUserdata(0) }

// NewMetatable returns a metatable that marks an Array, an Object or a Float.
func NewMetatable(s *lua.State, kind Kind, names int) *lua.Table {
	meta := s.NewTable(names, 1)
	s.SetField(meta, typeField, s.Intern(kind.String()))
	return meta
}

// LuaWriter converts values to Lua. Its results share metatables, so it must not outlive a call from Lua.
type LuaWriter struct {
	State *lua.State
	// Continue, if set, is asked before each value, with its size. Once it returns false, the results are incomplete.
	Continue func(bytes int) bool

	array  *lua.Table
	shapes [16]*lua.Table // recent metatables of objects
}

// Value converts v. Missing becomes nil. It can raise the errors of the script's memory limit.
func (w *LuaWriter) Value(v Value) lua.Value {
	kind, n := v.Kind(), v.Len()
	if w.Continue != nil && !w.Continue(n) {
		return lua.Nil
	}
	switch kind {
	case Missing:
		return lua.Nil
	case Null:
		return LuaNull()
	case Bool:
		return lua.Bool(v.Bool())
	case Float:
		return lua.Number(v.Float())
	case Integer:
		if i, ok := v.Int(); ok && -maxExact <= i && i <= maxExact {
			return lua.Int(int(i))
		}
		return ExactNumber(w.State, v)
	case String:
		return w.State.NewString(v.Bytes())
	case Object:
		return w.object(v, n)
	}
	c := v.entries(0)
	return w.List(n, func(int) Value {
		c.next()
		return c.value
	})
}

// List returns an array of n values, which it asks for in order.
func (w *LuaWriter) List(n int, at func(i int) Value) lua.Value {
	if w.array == nil {
		w.array = NewMetatable(w.State, Array, 0)
	}
	t := w.State.NewTable(min(n, 1<<20), 0)
	t.SetMetatable(w.array)
	for i := range n {
		element := w.Value(at(i))
		if element.IsNil() {
			break
		}
		t.SetInt(w.State, i+1, element)
	}
	return lua.TableValue(t)
}

func (w *LuaWriter) object(v Value, n int) lua.Value {
	first, _ := v.entry(0)
	shape := &w.shapes[hashName(first.b, uint32(n))%uint64(len(w.shapes))]
	meta, known := *shape, n <= maxUnindexed && hasNames(*shape, v, n)
	if !known {
		meta = NewMetatable(w.State, Object, min(n, 1<<16))
	}
	t := w.State.NewTable(0, min(n, 1<<16))
	t.SetMetatable(meta)
	c := v.entries(0)
	for c.next() {
		if !known {
			meta.SetInt(w.State, c.pos+1, w.Value(c.name))
		}
		member := w.Value(c.value)
		if member.IsNil() {
			return lua.Nil
		}
		t.Set(w.State, meta.GetInt(c.pos+1), member)
	}
	*shape = meta
	return lua.TableValue(t)
}

func hasNames(meta *lua.Table, object Value, n int) bool {
	if meta == nil || meta.Len() != n {
		return false
	}
	c := object.entries(0)
	for c.next() {
		if !bytes.Equal(meta.GetInt(c.pos+1).Bytes(), c.name.b) {
			return false
		}
	}
	return true
}

// ExactNumber returns the table that stands for a number.
func ExactNumber(s *lua.State, v Value) lua.Value {
	t := s.NewTable(0, 1)
	s.SetField(t, numberField, s.NewString(v.b))
	t.SetMetatable(NewMetatable(s, Float, 0))
	return lua.TableValue(t)
}

// FromLua converts a Lua value. It draws on the script's budget, and can raise its errors.
func FromLua(c *lua.Call, v lua.Value) (Value, error) {
	r := luaReader{c: c}
	if err := r.value(v, 0); err != nil {
		return Value{}, err
	}
	result, _ := cutItem(nil, r.out)
	return result, nil
}

type luaReader struct {
	c   *lua.Call
	out []byte
}

func (r *luaReader) value(v lua.Value, depth int) error {
	r.c.Steps(4)
	r.c.Charge(16)
	switch {
	case len(r.out) > engine.MaxModuleBuffer:
		return errors.New("the value is too large")
	case v.IsString():
		s := v.Bytes()
		r.c.Charge(len(s))
		r.c.Steps(len(s) / 16)
		if !utf8.Valid(s) {
			return errors.New("a string is not valid UTF-8")
		}
		r.out = appendItem(r.out, stringTag(s), s)
	case v.IsNumber():
		return r.number(v.Number())
	case v.IsInt64():
		r.out = appendInt(r.out, v.Int64())
	case v.IsTable():
		return r.table(v.Table(), depth+1)
	case v.IsBool() && v.Truthy():
		r.out = appendItem(r.out, tagLiteral, []byte("true"))
	case v.IsBool():
		r.out = appendItem(r.out, tagLiteral, []byte("false"))
	case lua.RawEqual(v, LuaNull()):
		r.out = appendItem(r.out, tagLiteral, []byte("null"))
	default:
		return fmt.Errorf("a %s value has no JSON form", v.TypeName())
	}
	return nil
}

func (r *luaReader) number(f float64) error {
	switch {
	case math.IsNaN(f) || math.IsInf(f, 0):
		return errors.New("a number is not finite")
	case f == math.Trunc(f) && math.Abs(f) <= maxExact:
		r.out = appendInt(r.out, int64(f))
	default:
		r.out = appendFloat(r.out, f)
	}
	return nil
}

// TableKind returns what a table converts to: Array, Object, or Float for an exact number.
func TableKind(t *lua.Table) Kind {
	if meta := t.Metatable(); meta != nil {
		mark := meta.GetStr(typeField)
		for _, kind := range [...]Kind{Object, Array, Float} {
			if mark.IsString() && mark.Str() == kind.String() {
				return kind
			}
		}
	}
	if t.GetInt(1).IsNil() {
		return Object
	}
	return Array
}

func (r *luaReader) table(t *lua.Table, depth int) error {
	kind := TableKind(t)
	if kind == Float {
		return r.exactNumber(t.GetStr(numberField))
	}
	if depth > MaxDepth {
		return errors.New(textTooDeep + ", or a table contains itself")
	}
	keys, n := make([]lua.Value, 0, 16), 0
	for k, _, more, _ := t.Next(lua.Nil); more; k, _, more, _ = t.Next(k) {
		r.c.Steps(1)
		n++
		if kind == Object && !k.IsString() || kind == Array && t.GetInt(n).IsNil() {
			return errors.New("a table must have either the keys 1 to n or only string keys")
		}
		if kind == Object {
			keys = append(keys, k)
		}
	}
	start := len(r.out)
	r.out = beginContainer(r.out)
	r.sortNames(keys, t.Metatable())
	for i := range n {
		key := lua.Int(i + 1)
		if kind == Object {
			key = keys[i]
			if err := r.value(key, depth); err != nil {
				return err
			}
		}
		if err := r.value(t.Get(key), depth); err != nil {
			return err
		}
	}
	r.out = endContainer(r.out, start, container(kind, nil).tag)
	return nil
}

func (r *luaReader) exactNumber(text lua.Value) error {
	if text.IsString() && len(text.Bytes()) <= 32 {
		r.c.Steps(50)
		if v, _ := Parse(text.Bytes()); v.IsNumber() {
			r.out = appendItem(r.out, v.tag, v.b)
			return nil
		}
	}
	return errors.New(numberField + " is not the text of a number")
}

// sortNames puts the names that the metatable lists first, in its order. The others follow in byte order.
func (r *luaReader) sortNames(names []lua.Value, meta *lua.Table) {
	rank := map[string]int{}
	for i := 1; len(names) > 1 && meta != nil && meta.GetInt(i).IsString(); i++ {
		r.c.Steps(4 + len(meta.GetInt(i).Bytes())/64)
		rank[meta.GetInt(i).Str()] = math.MinInt32 + i
	}
	slices.SortFunc(names, func(a, b lua.Value) int {
		r.c.Steps(4 + (len(a.Bytes())+len(b.Bytes()))/64)
		if order := rank[string(a.Bytes())] - rank[string(b.Bytes())]; order != 0 {
			return order
		}
		return bytes.Compare(a.Bytes(), b.Bytes())
	})
}

// ParseInScript is Parse on the script's budget, whose errors it can raise.
func ParseInScript(c *lua.Call, text []byte) (Value, error) {
	c.Charge(2 * len(text))
	return parseValue(pacer{script: c}, text)
}

// LuaText returns the JSON text as a Lua string. It can raise the errors of the script's budget.
func (v Value) LuaText(c *lua.Call) lua.Value {
	for limit := 2*len(v.b) + 16; ; limit *= 3 { // escapes make a text up to six times as long
		c.Charge(limit)
		p := printer{pacer: pacer{script: c}, limit: limit}
		p.value(v)
		if !p.full() {
			return c.NewString(p.out)
		}
	}
}
