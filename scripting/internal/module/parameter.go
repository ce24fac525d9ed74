package module

// module.parameter. The server keeps the values as text, because it reads them before it loads the libraries.

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

type parameter struct {
	name, kind string
	initial    string
	min, max   float64

	text   string  // as it was read last
	number float64 // its value
}

func (p *parameter) check(text string) error {
	switch p.kind {
	case "string":
		return nil
	case "boolean":
		if !strings.EqualFold(text, "yes") && !strings.EqualFold(text, "no") {
			return errors.New("argument must be 'yes' or 'no'")
		}
		return nil
	}
	n, ok := command.ParseFloat([]byte(text))
	switch {
	case !ok || p.kind == "integer" && (n != math.Floor(n) || math.Abs(n) > signature.MaxInteger):
		return errors.New("argument is not a valid " + p.kind)
	case n < p.min || n > p.max:
		return fmt.Errorf("argument must be between %s and %s inclusive", lua.FormatNumber(p.min), lua.FormatNumber(p.max))
	}
	return nil
}

func (hs *API) declareParameter(c *lua.Call, lib Library, m *Module) int {
	d := luaarg.Declare(c, hs.host.Loading() == lib, "module.parameter", c.Arg(1), "name", "type", "default", "min", "max")
	p := &parameter{name: strings.ToLower(m.Name + "." + d.Text("name")), kind: d.Text("type"),
		min: d.Number("min", math.Inf(-1)), max: d.Number("max", math.Inf(1))}
	d.Require(signature.IsName(d.Text("name")), "name"+nameRule)
	d.Require(slices.Contains([]string{"integer", "number", "boolean", "string"}, p.kind),
		"type must be integer, number, boolean or string")
	switch v := d.Table.GetStr("default"); {
	case v.IsNumber():
		p.initial = strconv.FormatFloat(v.Number(), 'f', -1, 64)
	case v.IsBool() && v.Truthy():
		p.initial = "yes"
	case v.IsBool():
		p.initial = "no"
	default:
		p.initial = d.Text("default")
	}
	if err := p.check(p.initial); err != nil {
		d.Require(false, "default: "+err.Error())
	}
	d.Require(lib.Claim("parameter "+p.name), p.name+" already exists")
	m.parameters = append(m.parameters, p)
	return c.Return1(c.NewFunction(p.name, func(c *lua.Call) int {
		if !hs.host.Taping() {
			return c.Return1(hs.readParameter(c, p))
		}
		return c.Return1(hs.host.Tape(c, p.name, func() lua.Value { return hs.readParameter(c, p) }))
	}))
}

func (hs *API) readParameter(c *lua.Call, p *parameter) lua.Value {
	if hs.host.Loading() != nil {
		c.Errorf("a parameter cannot be read while a library is loaded")
	}
	text := hs.host.Parameter(p.name, p.initial)
	if text == "" && p.kind != "string" { // a blocked command has outlived its library
		text = p.initial
	}
	switch p.kind {
	case "string":
		return c.NewText(text)
	case "boolean":
		return lua.Bool(strings.EqualFold(text, "yes"))
	}
	if text != p.text {
		p.text = text
		p.number, _ = strconv.ParseFloat(text, 64)
	}
	return lua.Number(p.number)
}

// Parameters describes the module's parameters for CONFIG.
func (m *Module) Parameters() (list []command.ModuleParameter) {
	for _, p := range m.parameters {
		list = append(list, command.ModuleParameter{Name: p.name, Default: p.initial, Check: p.check})
	}
	return list
}
