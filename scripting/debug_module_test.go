package scripting

import (
	"testing"

	"github.com/evald/evald/scripting/lua"
)

func TestDebuggerShowsValues(t *testing.T) {
	w := newWorld(t)
	w.deployModule(`local T = module.type{name = 't', fields = {'n', 's:string', 'id:int64'}}
		module.command{syntax = 'T.SET key', callback = function(key)
			local v = T.create(key)
			v.n, v.s, v.id = 1.5, 'text', -7
			v:buffer(1):set('abc')
			v:map(2):set('k', 'v')
			v:set_terms{'a=1'}
			show(v)
		end}`)
	show := func(v lua.Value) string {
		out := (&session{}).writer()
		out.value(v, 0)
		return out.String()
	}
	var v lua.Value
	var got string
	w.r.state.Register("", []lua.Function{{Name: "show", Fn: func(c *lua.Call) int { v, got = c.Arg(1), show(c.Arg(1)); return 0 }}})
	w.do("T.SET", "k")
	const want = `t{version 1; n=1.5; s="text"; id=-7; terms: "a=1"; map 2: 1 entries {["k"]="v"}; buffer 1: 3 bytes "abc"}`
	if got != want {
		t.Error(got)
	}
	if show(v) != "<expired handle>" {
		t.Error(show(v))
	}
}

func TestDebuggerShowsOptions(t *testing.T) {
	w := newWorld(t)
	w.deployModule(`module.command{syntax = 'T.SET', options = {'[NX|XX] [EX seconds:integer] [AS name]'},
		callback = function(o) show(o) end}`)
	out := (&session{}).writer()
	w.r.state.Register("", []lua.Function{{Name: "show", Fn: func(c *lua.Call) int { out.value(c.Arg(1), 0); return 0 }}})
	w.do("T.SET", "AS", "a", "XX")
	if got, want := out.String(), `options{xx=true; name="a"}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
