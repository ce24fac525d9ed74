package scripting

// module.parameter. The server keeps the values as text, because it reads them before it loads the libraries.

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

type parameter struct {
	name, kind string
	initial    string
	min, max   float64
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

func (ms *modules) declareParameter(c *lua.Call, lib *library) int {
	d := ms.declaration(c, lib, "module.parameter", c.Arg(1), "name", "type", "default", "min", "max")
	p := &parameter{name: strings.ToLower(lib.module.name + "." + d.text("name")), kind: d.text("type"),
		min: d.number("min", math.Inf(-1)), max: d.number("max", math.Inf(1))}
	d.require(signature.IsName(d.text("name")), "name"+nameRule)
	d.require(slices.Contains([]string{"integer", "number", "boolean", "string"}, p.kind),
		"type must be integer, number, boolean or string")
	switch v := d.t.GetStr("default"); {
	case v.IsNumber():
		p.initial = strconv.FormatFloat(v.Number(), 'f', -1, 64)
	case v.IsBool() && v.Truthy():
		p.initial = "yes"
	case v.IsBool():
		p.initial = "no"
	default:
		p.initial = d.text("default")
	}
	if err := p.check(p.initial); err != nil {
		d.require(false, "default: "+err.Error())
	}
	d.require(lib.claim("parameter "+p.name), p.name+" already exists")
	lib.module.parameters = append(lib.module.parameters, p)
	return c.Return1(c.NewFunction(p.name, func(c *lua.Call) int {
		return c.Return1(ms.tapeValue(c, rawText(p.name), func() lua.Value { return ms.readParameter(c, p) }))
	}))
}

func (ms *modules) readParameter(c *lua.Call, p *parameter) lua.Value {
	if ms.loading != nil {
		c.Errorf("a parameter cannot be read while a library is loaded")
	}
	text := p.initial
	if ms.opt.Parameter != nil {
		text = ms.opt.Parameter(p.name)
	}
	if text == "" && p.kind != "string" { // a blocked command has outlived its library
		text = p.initial
	}
	switch p.kind {
	case "string":
		return c.NewText(text)
	case "boolean":
		return lua.Bool(strings.EqualFold(text, "yes"))
	}
	n, _ := strconv.ParseFloat(text, 64)
	return lua.Number(n)
}
