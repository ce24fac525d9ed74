package scripting

// The table redis.int64: exact 64-bit integers, and calls whose integer replies have that type.

import "github.com/evald/evald/scripting/lua"

func (r *Runtime) int64API() *lua.Table {
	s := r.state
	t := s.OpenInt64()
	s.SetField(t, "call", s.NewNative("call", r.inRun("int64.call", func(r *Runtime, c *lua.Call) int {
		v := r.invoke(c, int64Form)
		if r.run.sink.failed {
			c.Throw(v)
		}
		return c.Return1(v)
	})))
	s.SetField(t, "pcall", s.NewNative("pcall", r.inRun("int64.pcall", func(r *Runtime, c *lua.Call) int {
		return c.Return1(r.invoke(c, int64Form))
	})))
	return t
}
