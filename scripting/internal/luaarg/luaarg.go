// Package luaarg reads the arguments of functions that Lua calls, and shapes their error texts.
package luaarg

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// Declaration reads the named arguments of a function. Its methods raise Lua errors.
type Declaration struct {
	Call  *lua.Call
	Table *lua.Table
	what  string
}

// Declare checks that the library is being loaded, and that v is a table with only the given names.
func Declare(c *lua.Call, loading bool, what string, v lua.Value, names ...string) Declaration {
	d := Declaration{c, v.Table(), what}
	d.Require(loading, "can only be called while the library is loaded")
	d.Require(d.Table != nil, "takes a table of named arguments")
	Each(d.Table, func(k, _ lua.Value) {
		if !slices.Contains(names, PlainText(k)) {
			d.Require(false, "unknown argument "+PlainText(k)+", expected "+strings.Join(names, ", "))
		}
	})
	return d
}

// Require raises an error unless ok holds.
func (d Declaration) Require(ok bool, problem string) {
	if !ok {
		d.Call.Errorf("%s: %s", d.what, problem)
	}
}

// Get returns an argument of that kind, or nil.
func (d Declaration) Get(name string, kind lua.Kind) lua.Value {
	v := d.Table.GetStr(name)
	d.Require(v.IsNil() || v.Kind() == kind, name+" must be a "+kind.String())
	return v
}

// Text returns a string argument, or "".
func (d Declaration) Text(name string) string {
	if v := d.Get(name, lua.KindString); !v.IsNil() {
		return v.Str()
	}
	return ""
}

// Number returns a number argument.
func (d Declaration) Number(name string, absent float64) float64 {
	if v := d.Get(name, lua.KindNumber); !v.IsNil() {
		return v.Number()
	}
	return absent
}

// Version returns the argument version, 1 by default.
func (d Declaration) Version(most float64) int {
	n := d.Number("version", 1)
	d.Require(n >= 0 && n <= most && n == math.Floor(n), "version must be an integer from 0 to "+lua.FormatNumber(most))
	return int(n)
}

// Names returns a list of distinct names.
func (d Declaration) Names(name string) (list []string) {
	t := d.Get(name, lua.KindTable).Table()
	if t == nil {
		return nil
	}
	Each(t, func(_, _ lua.Value) {
		v := t.GetInt(len(list) + 1)
		d.Require(v.IsString() && signature.IsName(v.Str()) && !slices.Contains(list, v.Str()) && len(list) < 256,
			name+" must be a list of up to 256 distinct names")
		list = append(list, v.Str())
	})
	return list
}

// Integer returns an argument from least to most.
func (d Declaration) Integer(name string, absent, least, most int64) int64 {
	if !d.Has(name) {
		return absent
	}
	n := d.Number(name, 0)
	d.Require(n >= float64(least) && n <= float64(most) && n == math.Floor(n),
		name+" must be an integer from "+strconv.FormatInt(least, 10)+" to "+strconv.FormatInt(most, 10))
	return int64(n)
}

// Has reports whether an argument is given.
func (d Declaration) Has(name string) bool { return !d.Table.GetStr(name).IsNil() }

// Each calls f for every pair of a table.
func Each(t *lua.Table, f func(k, v lua.Value)) {
	k := lua.Nil
	for {
		key, v, more, _ := t.Next(k)
		if !more {
			return
		}
		f(key, v)
		k = key
	}
}

// PlainText is tostring without metamethods, for the values that scripts throw.
func PlainText(v lua.Value) string {
	switch {
	case v.IsString():
		return v.Str()
	case v.IsNumber():
		return lua.FormatNumber(v.Number())
	case v.IsInt64():
		return strconv.FormatInt(v.Int64(), 10)
	case v.IsBool() && v.Truthy():
		return "true"
	case v.IsBool():
		return "false"
	}
	return v.TypeName()
}

// maxErrorText is how many bytes of a thrown error its reply has. The reply takes several copies of them.
const maxErrorText = 1 << 20

// Cut shortens the text of a thrown error.
func Cut(text string) string { return text[:min(len(text), maxErrorText)] }

// WithCode returns a message that begins with an error code. A message of several words brings its own, the
// first word. A message of one word gets ERR.
func WithCode(s string) string {
	s = strings.TrimPrefix(s, "-")
	if !strings.Contains(s, " ") {
		return "ERR " + s
	}
	return s
}

// Natives returns a table of functions.
func Natives(s *lua.State, list []lua.Function) *lua.Table {
	t := s.NewTable(0, len(list))
	for _, f := range list {
		s.SetField(t, f.Name, s.NewNative(f.Name, f.Fn))
	}
	return t
}
