package scripting

// The variables outside the running function that the debugger can read.

import (
	"slices"

	"github.com/evald/evald/scripting/lua"
)

// local is a local variable.
type local struct {
	name  string
	value lua.Value
}

// keepLocals saves the top-level variables of a library whose code has just run. Lua keeps only those that a function uses.
func (ld *loader) keepLocals(c *lua.Call, lib *library) {
	var values []lua.Value
	c.FinalLocals(lib.proto, func(name string, v lua.Value) {
		lib.locals, values = append(lib.locals, local{name, v}), append(values, v)
	})
	ld.state.Adopt(ld.loadEnv, values...)
}

// outerVariables returns what the running function could see besides its locals. Of equal names, the first applies.
func (d *session) outerVariables(c *lua.Call) (list []local) {
	add := func(name string, v lua.Value) bool {
		list = append(list, local{name, v})
		return true
	}
	frames := c.Frames()
	if len(frames) == 0 {
		return nil
	}
	frames[0].Function().Upvalues(add)
	lib := d.dbg.loader.libraryWith(frames[0].Function())
	if lib == nil {
		return list
	}
	users := slices.Clone(lib.locals) // their upvalues have the present values of variables that were assigned
	for _, f := range frames {
		users = append(users, local{value: f.Function()})
	}
	for _, f := range users {
		if f.value.DefinedIn(lib.proto) {
			f.value.Upvalues(add)
		}
	}
	for _, v := range slices.Backward(lib.locals) {
		add(v.name, v.value)
	}
	return list
}

// libraryWith returns the library whose code has a Lua function, or nil.
func (ld *loader) libraryWith(f lua.Value) *library {
	for _, lib := range ld.libs.byName {
		if lib.proto.Contains(f.Proto()) {
			return lib
		}
	}
	return nil
}
