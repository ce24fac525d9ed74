package luatest

// This file has calls that give keys and arguments by name: redis.fcall('buy', {show = 'a', seat = 1}).

import (
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripts"
)

// header returns the header of a function, or for EVAL of the script with that source.
func (r *runner) header(command, code string) (scripts.Pattern, bool) {
	if command == "EVAL" {
		headers := r.headersOf(code)
		if len(headers) == 0 {
			return scripts.Pattern{}, false
		}
		p := headers[0].Pattern
		p.Name = "the script"
		return p, len(headers[0].Problems) == 0
	}
	name, _, _ := strings.Cut(code, "@") // a call id
	for _, lib := range r.project.Libraries {
		for _, h := range r.headersOf(lib.Source) {
			if strings.EqualFold(h.Name, name) {
				return h.Pattern, len(h.Problems) == 0
			}
		}
	}
	f, _, ok := scripts.LookupFunction(strings.ToLower(name))
	return f.Pattern, ok
}

func (r *runner) headersOf(source string) []scripts.Header {
	headers, ok := r.headers[source]
	if !ok {
		headers, _, _ = check.Headers(source) // the server reports a syntax error
		r.headers[source] = headers
	}
	return headers
}

// byName returns the command for a call whose only table has named fields, or that passes nothing although its header has key
// templates. It returns nil for other calls.
func (r *runner) byName(c *lua.Call, s *session, command, code string) []string {
	given := c.Arg(2)
	if !c.Arg(3).IsNil() || !given.IsNil() && (!given.IsTable() || given.Table().Len() > 0) {
		return nil
	}
	values := map[string][]string{}
	if given.IsTable() {
		addFields(c, values, "", given.Table())
	}
	p, ok := r.header(command, code)
	if len(values) == 0 && (!ok || len(p.GivenKeys()) == len(p.Keys)) {
		return nil
	}
	if !ok {
		c.Errorf("%s has no valid header, so it cannot be called with named arguments", c.CheckString(1))
	}
	if p.NamesCaller() {
		r.inTest(c, "a server call")
		p = p.CalledBy(s.userName())
	}
	keys, args, err := p.BuildCall("", values)
	if err != nil {
		c.Errorf("%s", err.Error())
	}
	return slices.Concat([]string{command, code, strconv.Itoa(len(keys))}, keys, args)
}

// addFields adds the fields of a call's table, or with a group of one of its rows.
func addFields(c *lua.Call, values map[string][]string, group string, t *lua.Table) {
	for k, v, more, _ := t.Next(lua.Nil); more; k, v, more, _ = t.Next(k) {
		if !k.IsString() {
			c.ArgError(2, "want named fields, got an index that is a "+k.TypeName())
		}
		name := group + strings.Clone(k.Str())
		if !v.IsTable() || group != "" {
			addValue(c, values, name, v)
			continue
		}
		if _, _, filled, _ := v.Table().Next(lua.Nil); filled && v.Table().Len() == 0 {
			c.ArgError(2, name+" is a table with named fields, want a list")
		}
		for n := 1; n <= v.Table().Len(); n++ {
			if e := v.Table().GetInt(n); e.IsTable() {
				addFields(c, values, name+".", e.Table())
			} else {
				addValue(c, values, name, e)
			}
		}
	}
}

func addValue(c *lua.Call, values map[string][]string, name string, v lua.Value) {
	text, ok := word(c, v)
	if v.TypeName() == "boolean" {
		text, ok = []byte(show(v)), true
	}
	if !ok {
		c.ArgError(2, name+" is a "+v.TypeName()+", want a string, number or boolean")
	}
	values[name] = append(values[name], string(text))
}
