package scripting

// The tables redis.date and redis.crypto: scripting/internal/luaextra, with the server's time and with recording.

import (
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/luaextra"
	"github.com/evald/evald/scripting/lua"
)

func (r *Runtime) dateAPI() *lua.Table {
	list := []lua.Function{{Name: "now", Fn: r.inRun("date.now", (*Runtime).now)}}
	for _, f := range luaextra.Dates(r.zone) {
		call := rawText("redis.date." + f.Name)
		list = append(list, lua.Function{Name: f.Name, Fn: func(c *lua.Call) int {
			return c.Return1(r.tapeValue(c, call, func() lua.Value { return f.Result(c) }))
		}})
	}
	return luaarg.Natives(r.state, list)
}

func (vm *interpreter) now(c *lua.Call) int {
	return c.Return1(vm.tapeValue(c, "redis.date.now", func() lua.Value { return lua.Number(float64(vm.opt.KS.ShowMillis())) }))
}

func (r *Runtime) cryptoAPI() *lua.Table {
	random := lua.Function{Name: "random_bytes", Fn: r.inRun("crypto.random_bytes", (*Runtime).randomBytes)}
	return luaarg.Natives(r.state, append(luaextra.Crypto(), random))
}

func (vm *interpreter) randomBytes(c *lua.Call) int {
	return c.Return1(vm.tapeValue(c, "redis.crypto.random_bytes", func() lua.Value { return luaextra.RandomBytes(c) }))
}
