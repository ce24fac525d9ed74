package module

// The common cases of the module API's smallest functions, which the VM runs without a call frame. Each declines whatever is
// unusual, and the function itself runs.

import (
	"math"

	"github.com/evald/evald/internal/murmur"
	"github.com/evald/evald/scripting/lua"
)

func (hs *API) setMethodShortcuts() {
	lua.MarkAccessors(hs.buffer.methods)
	hs.value.methods.GetStr("buffer").SetShortcut(func(n int, self, id lua.Value) (lua.Value, bool) {
		h, _ := self.Host().(*valueHandle)
		if i, ok := smallInteger(id); ok && n == 2 && h != nil && i < len(h.buffers) {
			return h.buffers[i], !h.buffers[i].IsNil()
		}
		return lua.Nil, false
	})
	hs.value.methods.GetStr("map").SetShortcut(func(n int, self, id lua.Value) (lua.Value, bool) {
		h, _ := self.Host().(*valueHandle)
		if i, ok := smallInteger(id); ok && n == 2 && h != nil && i < len(h.maps) {
			return h.maps[i], !h.maps[i].IsNil()
		}
		return lua.Nil, false
	})
	hs.buffer.methods.GetStr("size").SetShortcut(func(n int, self, _ lua.Value) (lua.Value, bool) {
		if b, ok := self.Host().(*bufferHandle); ok && n == 1 {
			size := len(b.Peek())
			return lua.Int(size), size > 0
		}
		return lua.Nil, false
	})
}

func setFunctionShortcuts(api *lua.Table) {
	const shortText = 64
	api.GetStr("check").SetShortcut(func(n int, v, _ lua.Value) (lua.Value, bool) { return v, n > 0 && v.Truthy() })
	api.GetStr("number").SetShortcut(func(n int, text, _ lua.Value) (lua.Value, bool) {
		if n != 1 || !text.IsString() || len(text.Bytes()) > shortText {
			return lua.Nil, false
		}
		x, ok := lua.ParseNumber(text.Bytes())
		return strictNumber(text.Bytes(), x, ok), true
	})
	api.GetStr("murmur2").SetShortcut(func(n int, text, seed lua.Value) (lua.Value, bool) {
		if i, ok := smallInteger(seed); ok && n == 2 && text.IsString() && len(text.Bytes()) <= shortText {
			return lua.Int(int(murmur.Sum32(text.Bytes(), uint32(i)))), true
		}
		return lua.Nil, false
	})
}

// smallInteger returns a number that fits 32 unsigned bits.
func smallInteger(v lua.Value) (int, bool) {
	if !v.IsNumber() {
		return 0, false
	}
	i := int(v.Number()) & math.MaxUint32
	return i, float64(i) == v.Number()
}
