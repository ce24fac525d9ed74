package scripting

// What a library's own code can call while it is loaded: redis.register_function and a few others.

import (
	"slices"
	"strings"

	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/lua"
)

// openLoading makes the globals of a library's own code. Their redis table cannot run commands.
func (ld *loader) openLoading() {
	s := ld.state
	api := s.NewProtected(func(t *lua.Table) {
		ld.standardLoadingAPI(t)
		ld.callbacks.openRegistrations(t)
		s.SetField(t, "register_command", s.NewNative("register_command", ld.registerCommand))
		s.SetField(t, "register_module", s.NewNative("register_module", ld.modules.register))
		s.SetField(t, "export", s.NewNative("export", ld.export))
		s.SetField(t, "require", s.NewNative("require", ld.require))
	})
	s.SupplyMissing(api, func(name string) lua.Value {
		if !slices.Contains([]string{"int64", "date", "crypto", "base64", "lua"}, name) {
			return lua.Nil
		}
		return s.Global("redis").Table().GetStr(name)
	})
	ld.loadEnv = s.NewProtected(func(t *lua.Table) {
		s.SetField(t, "redis", lua.TableValue(api))
		s.SetField(t, "server", lua.TableValue(api))
	})
}

// standardAPI returns redis.lua: the parts of Lua's library that a library's own code may use. That code runs again on every node
// and after every start, and must give the same result. So it gets no random numbers, and no pcall that could hide a refused
// registration.
func (ld *loader) standardAPI() *lua.Table {
	s := ld.state
	t := s.NewTable(0, 32)
	for _, name := range strings.Fields("string table bit struct cjson cmsgpack assert error getmetatable setmetatable ipairs pairs " +
		"next rawequal rawget rawset select tonumber tostring type unpack") {
		s.SetField(t, name, s.Global(name))
	}
	math, random := s.NewTable(0, 32), s.Global("math").Table().GetStr("random")
	for name, v := range pairs(s.Global("math").Table()) {
		math.Set(s, name, v)
	}
	s.SetField(math, "random", s.NewNative("random", func(c *lua.Call) int {
		if ld.loading != nil {
			c.Errorf("math.random cannot be called while a library is loading")
		}
		return c.RunAs(random)
	}))
	s.SetField(t, "math", lua.TableValue(math))
	return t
}

// standardLoadingAPI adds to t what Redis offers too.
func (ld *loader) standardLoadingAPI(t *lua.Table) {
	s := ld.state
	s.SetField(t, "register_function", s.NewNative("register_function", ld.registerFunction))
	s.SetField(t, "log", s.NewNative("log", ld.log))
	ld.setVersions(t)
	for i, name := range logLevels {
		s.SetField(t, name, lua.Int(i))
	}
}

// registerFunction is redis.register_function(name, callback), or with named arguments
// redis.register_function{function_name=, callback=, description=, flags=}.
func (ld *loader) registerFunction(c *lua.Call) int {
	if ld.loading == nil {
		ld.throw(c, "ERR redis.register_function can only be called on FUNCTION LOAD command")
	}
	f := &function{lib: ld.loading}
	switch c.N() {
	case 1:
		ld.namedArguments(c, f)
	case 2:
		name, ok := c.ToBytes(c.Arg(1))
		if !ok {
			ld.throw(c, "ERR first argument to redis.register_function must be a string")
		}
		if f.name, f.callback = string(name), c.Arg(2); !f.callback.IsFunction() {
			ld.throw(c, "ERR second argument to redis.register_function must be a function")
		}
	default:
		ld.throw(c, "ERR wrong number of arguments to redis.register_function")
	}
	if !validName(f.name) {
		ld.throw(c, string(errBadName))
	}
	if !ld.loading.Claim(f.name) {
		ld.throw(c, "ERR Function already exists in the library")
	}
	ld.loading.functions = append(ld.loading.functions, f)
	return c.Return0()
}

// namedArguments reads the arguments of redis.register_function{...}.
func (ld *loader) namedArguments(c *lua.Call, f *function) {
	if !c.Arg(1).IsTable() {
		ld.throw(c, "ERR calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments).")
	}
	named := false
	luaarg.Each(c.Arg(1).Table(), func(k, v lua.Value) {
		if !k.IsString() {
			ld.throw(c, "ERR unknown argument given to redis.register_function")
		}
		switch key := k.Str(); {
		case strings.EqualFold(key, "function_name"):
			b, ok := c.ToBytes(v)
			if !ok {
				ld.throw(c, "ERR function_name argument given to redis.register_function must be a string")
			}
			f.name, named = string(b), true
		case strings.EqualFold(key, "description"):
			b, ok := c.ToBytes(v)
			if !ok {
				ld.throw(c, "ERR description argument given to redis.register_function must be a string")
			}
			f.description = string(b)
		case strings.EqualFold(key, "callback"):
			if !v.IsFunction() {
				ld.throw(c, "ERR callback argument given to redis.register_function must be a function")
			}
			f.callback = v
		case strings.EqualFold(key, "flags"):
			ld.readFlags(c, f, v)
		default:
			ld.throw(c, "ERR unknown argument given to redis.register_function")
		}
	})
	if !named {
		ld.throw(c, "ERR redis.register_function must get a function name argument")
	}
	if f.callback.IsNil() {
		ld.throw(c, "ERR redis.register_function must get a callback argument")
	}
}

func (ld *loader) readFlags(c *lua.Call, f *function, v lua.Value) {
	if !v.IsTable() {
		ld.throw(c, "ERR flags argument to redis.register_function must be a table representing function flags")
	}
	for i := 1; ; i++ {
		e := v.Table().GetInt(i)
		if e.IsNil() {
			return
		}
		name := ""
		if e.IsString() {
			name = strings.ToLower(e.Str())
		}
		flag, ok := flagNames[name]
		if !ok {
			ld.throw(c, "ERR unknown flag given")
		}
		if flag&^f.flags != 0 {
			f.flags |= flag
			f.flagNames = append(f.flagNames, name)
		}
	}
}
