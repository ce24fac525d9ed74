package luatest

// This file gives tests redis.date, redis.crypto and redis.base64.

import (
	"fmt"

	"github.com/evald/evald/internal/calendar"
	"github.com/evald/evald/scripting/internal/luaextra"
	"github.com/evald/evald/scripting/lua"
)

func (r *runner) openExtras(redis *lua.Table) {
	s := r.state
	add := func(name string, functions []lua.Function) {
		t := s.NewTable(0, len(functions))
		for _, f := range functions {
			s.SetField(t, f.Name, s.NewNative(f.Name, f.Fn))
		}
		s.Protect(t)
		s.SetField(redis, name, lua.TableValue(t))
	}
	function := func(name string, result func(*lua.Call) lua.Value) lua.Function {
		return lua.Function{Name: name, Fn: func(c *lua.Call) int { return c.Return1(result(c)) }}
	}
	dates := []lua.Function{function("now", r.now)}
	for _, f := range luaextra.Dates(calendar.Builtin().Zone) {
		dates = append(dates, function(f.Name, f.Result))
	}
	add("date", dates)
	add("crypto", append(luaextra.Crypto(), function("random_bytes", luaextra.RandomBytes)))
	add("base64", luaextra.Base64())
}

// now is redis.date.now(): the server's time, which clock.advance moves.
func (r *runner) now(c *lua.Call) lua.Value {
	r.inTest(c, "redis.date.now")
	v, refusal, err := r.main.do([]string{"TIME"})
	r.end(c, err)
	if refusal != nil {
		r.end(c, *refusal)
	}
	t := v.Array()
	if len(t) != 2 { // inside MULTI
		r.end(c, fmt.Errorf("redis.date.now: TIME has replied %s", v))
	}
	return lua.Number(float64(int64(t[0].Integer())*1000 + int64(t[1].Integer())/1000))
}
