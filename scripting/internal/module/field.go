package module

// The fields of a module's values. Field i has the 8 bytes at offset 8*i of buffer 0. The text of a string field is an
// entry of the map stringFields instead, under the byte i.

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

type fieldType uint8

const (
	numberField fieldType = iota
	stringField
	int64Field
)

// declareFields reads the fields of module.type: names, each with an optional type after a colon.
func (t *Type) declareFields(s *lua.State, d luaarg.Declaration) {
	list := d.Get("fields", lua.KindTable).Table()
	t.offsets = s.NewTable(0, 0)
	if list == nil {
		return
	}
	luaarg.Each(list, func(_, _ lua.Value) {
		v := list.GetInt(len(t.fields) + 1)
		name, typeName, typed := strings.Cut(luaarg.PlainText(v), ":")
		d.Require(v.IsString() && signature.IsName(name) && !slices.Contains(t.fields, name) && len(t.fields) < maxFields,
			"fields must be a list of up to 256 distinct names")
		typ := numberField
		if typed {
			i := slices.Index([]string{"number", "string", "int64"}, typeName)
			d.Require(i >= 0, "field "+name+" must have the type number, string or int64")
			typ = fieldType(i)
		}
		if typ == numberField {
			t.offsets.SetStr(s, name, lua.Int(len(t.fields)*fieldBytes))
		}
		t.fields, t.fieldTypes = append(t.fields, name), append(t.fieldTypes, typ)
	})
	d.Require(!slices.Contains(t.fields, "buffer") && !slices.Contains(t.fields, "delete"),
		"buffer and delete are methods, and cannot be fields")
}

// fieldOffset returns where the field that argument 2 names lies in buffer 0.
func (h *valueHandle) fieldOffset(c *lua.Call) int {
	i := slices.Index(h.typ.fields, c.CheckString(2))
	if i < 0 {
		c.Errorf("type %s has no field '%s'", h.typ.Name, c.CheckString(2))
	}
	return i * fieldBytes
}

func fieldBits(b []byte, at int) uint64 {
	if at+fieldBytes > len(b) {
		return 0
	}
	return binary.LittleEndian.Uint64(b[at:])
}

func fieldAt(b []byte, at int) lua.Value { return lua.Number(math.Float64frombits(fieldBits(b, at))) }

// current reports whether live would return the value as it is.
func (h *valueHandle) current() bool {
	return h.frame == h.vm.run.Frames.Top && h.stamp == h.vm.stamp() && h.m.Exists()
}

// Fields implements lua.Structure.
func (h *valueHandle) Fields() *lua.Fields { return &h.fields }

// PeekFields implements lua.Structure.
func (h *valueHandle) PeekFields() ([]byte, bool) {
	if !h.current() {
		return nil, false
	}
	return h.m.Buffer(0), true
}

// PokeField implements lua.Structure. It leaves the checks of limits to setField.
func (h *valueHandle) PokeField(at int) []byte {
	if !h.writable || !h.current() || h.frame.unsettled >= settleAfter {
		return nil
	}
	h.wroteQuickly()
	return h.m.Edit(0, at, at+fieldBytes)
}

// wroteQuickly accounts for a small change that the VM has made without a native.
func (h *valueHandle) wroteQuickly() {
	h.frame.unsettled += modulePage
	if h.key != nil {
		h.vm.run.Script.Wrote = true
	}
}

func (hs *API) getField(c *lua.Call) int {
	h := checkValue(c)
	if i := h.typ.table(c.CheckBytes(2)); i >= 0 {
		return c.Return1(hs.valueTable(c, h, i))
	}
	if method := hs.value.methods.Get(c.Arg(2)); !method.IsNil() && !slices.Contains(h.typ.fields, c.Arg(2).Str()) {
		return c.Return1(method)
	}
	at := h.fieldOffset(c)
	if h.typ.fieldTypes[at/fieldBytes] == stringField {
		if text := hs.entry(c, &mapHandle{h, stringFields}, []byte{byte(at / fieldBytes)}); !text.IsNil() {
			return c.Return1(text)
		}
		return c.Return1(c.NewText(""))
	}
	b := hs.live(c, h).Buffer(0)
	if h.typ.fieldTypes[at/fieldBytes] == int64Field {
		return c.Return1(hs.state.NewInt64(int64(fieldBits(b, at))))
	}
	return c.Return1(fieldAt(b, at))
}

func (hs *API) setField(c *lua.Call) int {
	h := checkValue(c)
	at, v := h.fieldOffset(c), c.Arg(3)
	if h.typ.fieldTypes[at/fieldBytes] == stringField {
		if !v.IsString() {
			c.Errorf("field '%s' takes a string, not %s", c.CheckString(2), v.TypeName())
		}
		hs.setEntry(c, &mapHandle{h, stringFields}, []byte{byte(at / fieldBytes)}, v.Bytes())
		return 0
	}
	var bits uint64
	switch {
	case h.typ.fieldTypes[at/fieldBytes] == int64Field:
		n, ok := v.ToInt64()
		if bits = uint64(n); !ok {
			c.Errorf("field '%s' takes an int64, or a whole number up to 2^53", c.CheckString(2))
		}
	case v.IsNumber():
		bits = math.Float64bits(v.Number())
	case v.IsInt64():
		bits = math.Float64bits(c.CheckNumber(3))
	default:
		c.Errorf("field '%s' takes a number, not %s", c.CheckString(2), v.TypeName())
	}
	m := hs.mutable(c, h)
	if len(m.Buffer(0)) < at+fieldBytes {
		m.Resize(0, len(h.typ.fields)*fieldBytes)
	}
	binary.LittleEndian.PutUint64(m.Edit(0, at, at+fieldBytes)[at:], bits)
	hs.wrote(c, fieldBytes)
	return 0
}
