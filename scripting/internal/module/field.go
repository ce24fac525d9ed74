package module

// The fields of a module's values. Field i has the 8 bytes at offset 8*i of buffer 0. The text of a string field is an
// entry of the map stringFields instead, under the byte i.

import (
	"bytes"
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

var textKeys = func() (keys [maxFields][1]byte) {
	for i := range keys {
		keys[i][0] = byte(i)
	}
	return keys
}()

// textKey returns the key of a string field. A literal would be allocated on each write.
func textKey(field int) []byte { return textKeys[field][:] }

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
	i := h.typ.fieldNamed(c.CheckBytes(2))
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

// shortField is the length up to which the VM reads and writes a string field without a native, which would draw steps for it.
const shortField = 4*bytesPerStep - 1

// fieldNamed returns the index of a field, or -1.
func (t *Type) fieldNamed(name []byte) int {
	for i, field := range t.fields {
		if len(field) == len(name) && field == string(name) {
			return i
		}
	}
	return -1
}

// Field implements lua.Record for tables, and the fields that the view does not have.
func (h *valueHandle) Field(name lua.Value) (lua.Value, bool) {
	if !h.current() {
		return lua.Nil, false
	}
	switch i, s := h.typ.fieldNamed(name.Bytes()), h.vm.state; {
	case i < 0:
		return h.keptTable(h.typ.table(name.Bytes()))
	case h.typ.fieldTypes[i] == numberField:
		return fieldAt(h.m.Buffer(0), i*fieldBytes), true
	case h.typ.fieldTypes[i] == int64Field && s.Affords(fieldBytes):
		return s.NewInt64(int64(fieldBits(h.m.Buffer(0), i*fieldBytes))), true
	case h.typ.fieldTypes[i] == stringField:
		if text, _ := h.m.Map(stringFields).Get(textKey(i)); len(text) <= shortField && s.Affords(len(text)) {
			return s.NewString(text), true
		}
	}
	return lua.Nil, false
}

// SetField implements lua.MutableRecord for the fields that are no numbers. It declines where setField would check a limit.
func (h *valueHandle) SetField(name, v lua.Value) bool {
	if h.vm.state.CloseViews(); !h.writable || !h.current() || h.frame.unsettled >= settleAfter {
		return false
	}
	switch i := h.typ.fieldNamed(name.Bytes()); {
	case i < 0:
	case h.typ.fieldTypes[i] == int64Field:
		if n, ok := v.ToInt64(); ok {
			h.wroteQuickly()
			h.setBits(i*fieldBytes, uint64(n))
			return true
		}
	case h.typ.fieldTypes[i] == stringField && v.IsString() && len(v.Bytes()) <= shortField:
		return h.setShortText(textKey(i), v.Bytes())
	}
	return false
}

// setShortText is setEntry for a string field, unless the call's growth needs a check.
func (h *valueHandle) setShortText(key, text []byte) bool {
	f, x := h.frame, h.m.Map(stringFields)
	old, found := x.Get(key)
	grown := f.grown + int64(len(text)-len(old))
	if !found {
		grown += int64(len(key) + entryOverhead)
	}
	if limit := *h.vm.run.MaxMemory; grown > settleAfter || limit > 0 && grown > limit {
		return false
	}
	h.wroteQuickly()
	if !found || len(old) != len(text) {
		x.Set(key, text)
	} else if !bytes.Equal(old, text) {
		x.Overwrite(key, text)
	}
	f.grown, f.unsettled = grown, f.unsettled+len(text)
	return true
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
		return c.Return1(hs.valueTable(h, i))
	}
	if method := hs.value.methods.Get(c.Arg(2)); !method.IsNil() && !slices.Contains(h.typ.fields, c.Arg(2).Str()) {
		return c.Return1(method)
	}
	at := h.fieldOffset(c)
	if h.typ.fieldTypes[at/fieldBytes] == stringField {
		if text := hs.entry(c, &mapHandle{h, stringFields}, textKey(at/fieldBytes)); !text.IsNil() {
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
		hs.setEntry(c, &mapHandle{h, stringFields}, textKey(at/fieldBytes), v.Bytes())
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
	hs.mutable(c, h)
	h.setBits(at, bits)
	hs.wrote(c, fieldBytes)
	return 0
}

// setBits writes the field at that offset of a mutable value.
func (h *valueHandle) setBits(at int, bits uint64) {
	if len(h.m.Buffer(0)) < at+fieldBytes {
		h.m.Resize(0, len(h.typ.fields)*fieldBytes)
	}
	binary.LittleEndian.PutUint64(h.m.Edit(0, at, at+fieldBytes)[at:], bits)
}
