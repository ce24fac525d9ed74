package static

// This file recognises the names of the API.

import (
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
)

// Global returns the name of the API that an expression stands for, such as redis.call, "" if it is anything else.
func Global(e syntax.Expr) string {
	p := syntax.Path(e)
	if p == "" {
		return Standard(e)
	}
	if field, ok := strings.CutPrefix(p, "server."); ok {
		return "redis." + field
	}
	return p
}

// Standard returns math for redis.lua.math, math.floor for redis.lua.math.floor, and "" for anything outside of redis.lua.
func Standard(e syntax.Expr) (name string) {
	for range 2 {
		index, ok := syntax.Follow(e).(*syntax.Index)
		if !ok || literal(index.Key) == "" {
			return ""
		}
		name, e = strings.TrimSuffix(literal(index.Key)+"."+name, "."), index.X
		if p := syntax.Path(e); p == "redis.lua" || p == "server.lua" {
			return name
		}
	}
	return ""
}

// ModuleField returns name if e is known to be module.name, where module comes from redis.register_module.
func ModuleField(e syntax.Expr) string {
	if index, ok := syntax.Follow(e).(*syntax.Index); ok {
		if call, ok := syntax.Follow(index.X).(*syntax.Call); ok && Global(call.Func) == "redis.register_module" {
			return literal(index.Key)
		}
	}
	return ""
}

// literal returns the string that an expression is in every scope, else "".
func literal(e syntax.Expr) string {
	if s, ok := syntax.Follow(e).(*syntax.String); ok {
		return s.Value
	}
	return ""
}

func isNil(e syntax.Expr) bool {
	l, ok := e.(*syntax.Literal)
	return ok && l.Text == "nil"
}
