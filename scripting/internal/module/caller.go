package module

// What a module's code can learn about its caller.

import "github.com/evald/evald/scripting/lua"

// DB is module.db().
func (hs *API) DB(c *lua.Call) int {
	hs.keyFrame(c, "module.db")
	return hs.returnInput(c, "module.db", lua.Int(hs.run.Ctx.DB.Index()))
}

// User is module.user().
func (hs *API) User(c *lua.Call) int {
	hs.keyFrame(c, "module.user")
	name := lua.Nil
	if client, ok := hs.run.Ctx.Client.(interface{ UserName() string }); ok {
		name = c.NewText(client.UserName())
	}
	return hs.returnInput(c, "module.user", name)
}

// returnInput returns v, or in a replay the recorded value.
func (hs *API) returnInput(c *lua.Call, call string, v lua.Value) int {
	if hs.host.Taping() {
		return c.Return1(hs.host.Tape(c, call, func() lua.Value { return v }))
	}
	return c.Return1(v)
}
