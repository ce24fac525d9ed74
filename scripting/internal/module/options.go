package module

// The options that a callback gets by name.

import (
	"strings"

	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// optionsHandle is the last argument of a callback whose command has options. A frame reuses it.
type optionsHandle struct {
	sig    *signature.Signature // nil: expired
	values []lua.Value          // by the index in sig.Options, up to the last that the call has; nil for the others
	self   lua.Value
}

func (hs *API) openOptions() {
	hs.options = class{methods: luaarg.Natives(hs.state, nil), meta: luaarg.Natives(hs.state, []lua.Function{
		{Name: "__index", Fn: getOption},
		{Name: "__newindex", Fn: func(c *lua.Call) int { c.Errorf("options are read-only"); return 0 }},
	})}
	hs.state.SetField(hs.options.meta, "__metatable", lua.Bool(false))
	hs.state.Protect(hs.options.meta)
	hs.state.Protect(hs.options.methods)
}

// bindOptions converts the named options of a call.
func (hs *API) bindOptions(f *Frame, places []signature.Place) (lua.Value, error) {
	if f.options == nil {
		f.options = &optionsHandle{}
		f.options.self = hs.state.NewHandle(f.options, hs.options.meta, hs.options.methods)
	}
	o, sig := f.options, f.Cmd.Signature
	if o.sig = sig; len(f.argv) == sig.Shortest {
		return o.self, nil
	}
	for i := range sig.Options {
		name := &sig.Options[i]
		place := &places[name.Param]
		if place.N == 0 || !name.Given(f.argv, place) {
			continue
		}
		v, err := lua.Bool(true), error(nil)
		if b := &f.Cmd.plan.params[name.Param]; b.List {
			v, err = hs.bindList(f, b, places)
		} else if !name.Flag {
			v, err = hs.bindOne(f, b, f.argv[place.At])
		}
		if err != nil {
			return lua.Nil, err
		}
		for len(o.values) < i {
			o.values = append(o.values, lua.Nil)
		}
		o.values = append(o.values, v)
	}
	return o.self, nil
}

// close expires the handle, and lets go of the run's values.
func (o *optionsHandle) close() {
	clear(o.values)
	o.sig, o.values = nil, o.values[:0]
}

// Field implements lua.Record.
func (o *optionsHandle) Field(name lua.Value) (lua.Value, bool) {
	if o.sig == nil {
		return lua.Nil, false
	}
	switch i := o.sig.Option(name.Bytes()); {
	case i < 0:
		return lua.Nil, false
	case i < len(o.values) && !o.values[i].IsNil():
		return o.values[i], true
	case o.sig.Options[i].Flag:
		return lua.Bool(false), true
	}
	return lua.Nil, true
}

func getOption(c *lua.Call) int {
	o, _ := c.Arg(1).Host().(*optionsHandle)
	if o == nil || o.sig == nil {
		c.Errorf("the options have expired: they are valid only in their call")
	}
	if c.Arg(2).IsString() {
		if v, ok := o.Field(c.Arg(2)); ok {
			return c.Return1(v)
		}
	}
	c.Errorf("the command has no option '%s', only %s", luaarg.Cut(luaarg.PlainText(c.Arg(2))),
		strings.Join(signature.Names(o.sig.Options), ", "))
	return 0
}

// options writes those that the call has.
func (w Printer) options(o *optionsHandle) {
	if o.sig == nil {
		w.Text("<expired options>")
		return
	}
	w.Text("options{")
	separator := ""
	for i, v := range o.values {
		if v.Truthy() && w.hasRoom() {
			w.Text(separator + o.sig.Options[i].Name + "=")
			w.Number(v)
			separator = "; "
		}
	}
	w.Text("}")
}
