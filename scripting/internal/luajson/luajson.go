// Package luajson converts between JSON documents and Lua values.
//
// null is cjson.null. What a table alone cannot say is in its metatable: the field __jsontype is "array", "object" or "number", and the
// metatable of an object lists its names in order. A number that a double would change is a table whose field big_number has its text.
package luajson

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/zeebo/xxh3"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/datatype/jsondoc"
	"github.com/evald/evald/scripting/lua"
)

const (
	typeField   = "__jsontype"
	numberField = "big_number"
	maxExact    = 1 << 53
	maxShared   = 128 // the most members of objects that share a metatable
)

// Null returns the Lua value of null.
func Null() lua.Value { return lua.LightUserdata(0) }

// NewMetatable returns a metatable that marks an Array, an Object or a Float.
func NewMetatable(s *lua.State, kind jsondoc.Kind, names int) *lua.Table {
	meta := s.NewTable(names, 1)
	s.SetField(meta, typeField, s.Intern(kind.String()))
	return meta
}

// Writer converts values to Lua. Its results share metatables, so it must not outlive a call from Lua.
type Writer struct {
	State *lua.State
	// Continue, if set, is asked before each value, with its size. Once it returns false, the results are incomplete.
	Continue func(bytes int) bool

	array  *lua.Table
	shapes [16]*lua.Table // recent metatables of objects
}

// Value converts v. Missing becomes nil. It can raise the errors of the script's memory limit.
func (w *Writer) Value(v jsondoc.Value) lua.Value {
	kind, n := v.Kind(), v.Len()
	if w.Continue != nil && !w.Continue(n) {
		return lua.Nil
	}
	switch kind {
	case jsondoc.Missing:
		return lua.Nil
	case jsondoc.Null:
		return Null()
	case jsondoc.Bool:
		return lua.Bool(v.Bool())
	case jsondoc.Float:
		return lua.Number(v.Float())
	case jsondoc.Integer:
		if i, ok := v.Int(); ok && -maxExact <= i && i <= maxExact {
			return lua.Int(int(i))
		}
		return ExactNumber(w.State, v)
	case jsondoc.String:
		return w.State.NewString(v.Bytes())
	case jsondoc.Object:
		return w.object(v, n)
	}
	var c jsondoc.Cursor
	c.Start(v)
	return w.List(n, func(int) jsondoc.Value {
		c.Next()
		return c.Value()
	})
}

// List returns an array of n values, which it asks for in order.
func (w *Writer) List(n int, at func(i int) jsondoc.Value) lua.Value {
	if w.array == nil {
		w.array = NewMetatable(w.State, jsondoc.Array, 0)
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

func (w *Writer) object(v jsondoc.Value, n int) lua.Value {
	var first jsondoc.Cursor
	first.Start(v)
	first.Next()
	shape := &w.shapes[xxh3.HashSeed(first.NameBytes(), uint64(n))%uint64(len(w.shapes))]
	meta, known := *shape, n <= maxShared && hasNames(*shape, v, n)
	if !known {
		meta = NewMetatable(w.State, jsondoc.Object, min(n, 1<<16))
	}
	t := w.State.NewTable(0, min(n, 1<<16))
	t.SetMetatable(meta)
	var c jsondoc.Cursor
	c.Start(v)
	for c.Next() {
		if !known {
			meta.SetInt(w.State, c.Pos()+1, w.Value(c.Name()))
		}
		member := w.Value(c.Value())
		if member.IsNil() {
			return lua.Nil
		}
		t.Set(w.State, meta.GetInt(c.Pos()+1), member)
	}
	*shape = meta
	return lua.TableValue(t)
}

func hasNames(meta *lua.Table, object jsondoc.Value, n int) bool {
	if meta == nil || meta.Len() != n {
		return false
	}
	var c jsondoc.Cursor
	c.Start(object)
	for c.Next() {
		if !bytes.Equal(meta.GetInt(c.Pos()+1).Bytes(), c.NameBytes()) {
			return false
		}
	}
	return true
}

// ExactNumber returns the table that stands for a number.
func ExactNumber(s *lua.State, v jsondoc.Value) lua.Value {
	t := s.NewTable(0, 1)
	s.SetField(t, numberField, s.NewString(v.Bytes()))
	t.SetMetatable(NewMetatable(s, jsondoc.Float, 0))
	return lua.TableValue(t)
}

// FromLua converts a Lua value. It draws on the script's budget, and can raise its errors.
func FromLua(c *lua.Call, v lua.Value) (jsondoc.Value, error) {
	r := reader{c: c}
	if err := r.value(v, 0); err != nil {
		return jsondoc.Value{}, err
	}
	return r.out.Value(), nil
}

type reader struct {
	c   *lua.Call
	out jsondoc.Builder
}

func (r *reader) value(v lua.Value, depth int) error {
	r.c.Steps(4)
	r.c.Charge(16)
	switch {
	case r.out.Size() > engine.MaxModuleBuffer:
		return errors.New("the value is too large")
	case v.IsString():
		s := v.Bytes()
		r.c.Charge(len(s))
		r.c.Steps(len(s) / 16)
		if !utf8.Valid(s) {
			return errors.New("a string is not valid UTF-8")
		}
		r.out.String(s)
	case v.IsNumber():
		return r.number(v.Number())
	case v.IsInt64():
		r.out.Int(v.Int64())
	case v.IsTable():
		return r.table(v.Table(), depth+1)
	case v.IsBool():
		r.out.Bool(v.Truthy())
	case lua.RawEqual(v, Null()):
		r.out.Null()
	default:
		return fmt.Errorf("a %s value has no JSON form", v.TypeName())
	}
	return nil
}

func (r *reader) number(f float64) error {
	switch {
	case math.IsNaN(f) || math.IsInf(f, 0):
		return errors.New("a number is not finite")
	case f == math.Trunc(f) && math.Abs(f) <= maxExact:
		r.out.Int(int64(f))
	default:
		r.out.Float(f)
	}
	return nil
}

// TableKind returns what a table converts to: Array, Object, or Float for an exact number.
func TableKind(t *lua.Table) jsondoc.Kind {
	if meta := t.Metatable(); meta != nil {
		mark := meta.GetStr(typeField)
		for _, kind := range [...]jsondoc.Kind{jsondoc.Object, jsondoc.Array, jsondoc.Float} {
			if mark.IsString() && mark.Str() == kind.String() {
				return kind
			}
		}
	}
	if t.GetInt(1).IsNil() {
		return jsondoc.Object
	}
	return jsondoc.Array
}

func (r *reader) table(t *lua.Table, depth int) error {
	kind := TableKind(t)
	if kind == jsondoc.Float {
		return r.exactNumber(t.GetStr(numberField))
	}
	if depth > jsondoc.MaxDepth {
		return fmt.Errorf("nesting exceeds %d levels, or a table contains itself", jsondoc.MaxDepth)
	}
	keys, n := make([]lua.Value, 0, 16), 0
	for k, _, more, _ := t.Next(lua.Nil); more; k, _, more, _ = t.Next(k) {
		r.c.Steps(1)
		n++
		if kind == jsondoc.Object && !k.IsString() || kind == jsondoc.Array && t.GetInt(n).IsNil() {
			return errors.New("a table must have either the keys 1 to n or only string keys")
		}
		if kind == jsondoc.Object {
			keys = append(keys, k)
		}
	}
	start := r.out.Begin()
	r.sortNames(keys, t.Metatable())
	for i := range n {
		key := lua.Int(i + 1)
		if kind == jsondoc.Object {
			key = keys[i]
			if err := r.value(key, depth); err != nil {
				return err
			}
		}
		if err := r.value(t.Get(key), depth); err != nil {
			return err
		}
	}
	r.out.End(start, kind)
	return nil
}

func (r *reader) exactNumber(text lua.Value) error {
	if text.IsString() && len(text.Bytes()) <= 32 {
		r.c.Steps(50)
		if v, _ := jsondoc.Parse(text.Bytes()); v.IsNumber() {
			r.out.Number(v)
			return nil
		}
	}
	return errors.New(numberField + " is not the text of a number")
}

// sortNames puts the names that the metatable lists first, in its order. The others follow in byte order.
func (r *reader) sortNames(names []lua.Value, meta *lua.Table) {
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
