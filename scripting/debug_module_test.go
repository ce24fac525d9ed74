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
		end}`)
	w.do("T.SET", "k")
	w.ks.Begin(false)
	defer w.ks.End()
	m, _ := w.ks.DB(0).Module([]byte("k"), "t")
	h := &valueHandle{frame: &moduleFrame{}, key: []byte("k"), typ: w.r.libs.byName["m"].module.types[0], m: m}
	show := func(v lua.Value) string {
		out := (&session{}).writer()
		out.value(v, 0)
		return out.String()
	}
	v := w.r.state.NewHandle(h, w.r.modules.handles.value.meta, w.r.modules.handles.value.methods)
	const want = `t{version 1; n=1.5; s="text"; id=-7; terms: "a=1"; map 2: 1 entries {["k"]="v"}; buffer 1: 3 bytes "abc"}`
	if got := show(v); got != want {
		t.Error(got)
	}
	if h.frame = nil; show(v) != "<expired handle>" {
		t.Error(show(v))
	}
}
