package module

// What the VM and its compiler know about the natives of the API.

import (
	"sync"

	"github.com/evald/evald/internal/murmur"
	"github.com/evald/evald/scripting/internal/jit"
	"github.com/evald/evald/scripting/lua"
)

// leaves has the natives that machine code can do by a direct call, by name. An entry is nil if this build does not allow that.
var leaves = sync.OnceValue(func() map[string]*jit.Leaf {
	return map[string]*jit.Leaf{
		"murmur2":   jit.NewLeaf(murmur.Short32, jit.Word32, jit.Text, jit.Word32),
		"murmur64a": jit.NewLeaf(murmur.Short64A, jit.Word64, jit.Text, jit.Word64),
		"add64":     jit.NewLeaf(add64, jit.Word64, jit.Word64, jit.Word64),
		"mul64":     jit.NewLeaf(mul64, jit.Word64, jit.Word64, jit.Word64),
		"xor64":     jit.NewLeaf(xor64, jit.Word64, jit.Word64, jit.Word64),
		"mod64":     jit.NewLeaf(mod64, jit.Positive, jit.Word64, jit.Positive),
		"probe":     jit.NewLeaf(allSet, jit.Truth, jit.Contents, jit.Count, jit.Positive, jit.Word64, jit.Word64),
	}
})

func markLeaves(natives *lua.Table) {
	for name, leaf := range leaves() {
		if f := natives.GetStr(name); !f.IsNil() {
			f.SetLeaf(leaf)
		}
	}
}

// markMethods marks the methods of handles. Those of a value itself and of its vectors use the keyspace in other ways than by mutable.
func (hs *API) markMethods() {
	lua.MarkAccessors(hs.buffer.methods)
	markLeaves(hs.buffer.methods)
	hs.value.methods.GetStr("buffer").SetIntrinsic(jit.Buffer)
	hs.value.methods.GetStr("map").SetIntrinsic(jit.Map)
	for _, k := range []class{hs.buffer, hs.array, hs.entries, hs.table, hs.index, hs.slice} {
		lua.KeepsViews(k.methods)
	}
}

// markFunctions marks the functions of a module's table, none of which changes a value.
func markFunctions(api *lua.Table) {
	api.GetStr("check").SetIntrinsic(jit.Check)
	markLeaves(api)
	lua.KeepsViews(api)
}
