package check

// This file says which globals and fields a server has, for the walk in reach.go.

import (
	"math"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/types"
)

// exists reports whether there is a global of that name.
func (u *unit) exists(name string) bool {
	switch name {
	case "redis":
		return true
	case "server":
		return u.kind != Test
	case "KEYS", "ARGV":
		return u.kind == Script
	case "test", "expect", "user", "clock", "print":
		return u.kind == Test
	}
	return u.globals[name]
}

// loading reports whether a name is used by the code of a library itself, outside of its functions.
func (u *unit) loading(n *syntax.Name) bool { return u.kind == Library && n.In == u.tree.Main }

// registers reports whether a name exists only while a library is loading.
func registers(name string) bool {
	return name == "redis.export" || strings.HasPrefix(name, "redis.register_")
}

// has reports whether the server has a global, or a field of one of the API's tables.
func (r *reach) has(name string, loading bool) bool {
	if n, described := known(name); r.onRedis && described && !n.Redis {
		return false
	}
	if loading && !types.Loading(name) || r.kind == Script && registers(name) {
		return false
	}
	return r.fields[name] || !strings.Contains(name, ".") && r.exists(name)
}

// qualified returns the name of a table's field. The fields of _G are the globals.
func qualified(table, key string) string { return strings.TrimPrefix(table+"."+key, "_G.") }

func (r *reach) global(at syntax.Expr, name string, loading bool) fact {
	var absent fact
	if !r.has(name, loading) {
		absent = r.missing(&miss{at: at, name: name, raises: true, loading: loading})
		if !r.onRedis || name != "server" { // its fields may be extensions too
			return absent
		}
	}
	f := r.present(name)
	f.loading, f.absent = loading, absent.absent
	return f
}

func (r *reach) field(at *syntax.Index, table, key fact) fact {
	text, isText := key.constant.(string)
	name := qualified(table.name, text)
	switch _, other := r.absentFields[at]; {
	case other:
		return r.missing(&miss{at: at, name: "." + text})
	case isText && table.name == "_G":
		return r.global(at, text, false)
	case !isText || !r.tables[table.name]:
		if table.absent != nil && table.absent.raises { // a test of jit.version is one of jit
			return fact{absent: table.absent}
		}
		return fact{}
	case !r.has(name, table.loading):
		return r.missing(&miss{at: at, name: name, raises: table.loading, loading: table.loading})
	}
	return r.present(name)
}

// rawField is rawget, which never raises an error.
func (r *reach) rawField(table, key fact) fact {
	text, isText := key.constant.(string)
	if !isText || table.name != "_G" && !r.tables[table.name] {
		return fact{}
	}
	name := qualified(table.name, text)
	r.guards[name] = true
	switch {
	case table.loading: // some of its fields come from a metatable
		return fact{}
	case r.has(name, false):
		return r.present(name)
	}
	return fact{truth: -1, kind: "nil", probed: true}
}

func (r *reach) missing(a *miss) fact {
	r.misses = append(r.misses, a)
	if a.raises {
		r.fail(a)
		return fact{absent: a}
	}
	return fact{truth: -1, kind: "nil", probed: true, absent: a}
}

// present returns what is known about a name that the server has.
func (r *reach) present(name string) fact {
	if name = strings.TrimPrefix(name, "redis.lua."); name == "server" {
		name = "redis"
	}
	f := fact{truth: 1, kind: r.kinds[name], probed: true, name: name}
	switch {
	case name == "redis" && r.kind == Test: // it has other fields there
		f.name = ""
	case name == "setfenv":
		r.setsEnv = true
	case name == "_VERSION":
		f.constant, r.versioned = "Lua 5.1", true
	case strings.HasPrefix(name, "redis.REDIS_VERSION"): // on evald, that is a setting
		if r.versioned = true; r.onRedis && name == "redis.REDIS_VERSION_NUM" {
			f.constant = float64(0x070000)
		}
	case registers(name): // a function may run during the load, or later
		return fact{name: name}
	}
	return f
}

// refusesNil returns how many leading arguments of a function of the API cannot be nil.
func refusesNil(name string) int {
	switch table, _, _ := strings.Cut(name, "."); {
	case runsCommand(name), table == "math", table == "bit" && name != "bit.tohex":
		return math.MaxInt
	case name == "redis.register_function":
		return 2
	case table == "string", table == "table", name == "ipairs", name == "pairs", name == "unpack", name == "redis.log",
		name == "redis.set_repl", name == "redis.setresp":
		return 1
	}
	return 0
}
