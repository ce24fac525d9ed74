package scripting

// Code that libraries share, an extension: redis.export and redis.require.

import (
	"errors"
	"slices"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/scripting/lua"
)

// export is redis.export(table). redis.require gives this table to other libraries and to scripts. A library
// calls it once, while it is loaded. The table becomes read-only, with every table in it.
func (r *Runtime) export(c *lua.Call) int {
	switch {
	case r.loading == nil:
		r.throw(c, "ERR redis.export can only be called on FUNCTION LOAD command")
	case c.N() != 1 || !c.Arg(1).IsTable():
		r.throw(c, "ERR redis.export takes one table")
	case !r.loading.exports.IsNil():
		r.throw(c, "ERR redis.export was called twice")
	}
	r.loading.exports = c.Arg(1)
	return c.Return0()
}

// require is redis.require(name). It returns the table that the named library exports, or nil if it has only commands.
//
// A library that requires another one depends on it: it is loaded anew when the other is replaced, and the
// other cannot be deleted before it.
func (r *Runtime) require(c *lua.Call) int {
	if c.N() != 1 || !c.Arg(1).IsString() {
		r.throw(c, "ERR redis.require takes the name of a library")
	}
	name := c.Arg(1).Str()
	r.tapeRequire(name)
	libs := r.libs
	if r.loading != nil {
		if name == r.loading.name {
			r.throw(c, "ERR Library '"+name+"' requires itself")
		}
		libs = r.resolving
	}
	lib := libs.byName[name]
	needed := func() { // noted even if it is missing: this library loads anew when it comes
		if r.loading != nil && !slices.Contains(r.loading.needs, name) {
			r.loading.needs = append(r.loading.needs, name)
		}
	}
	if lib == nil && r.stored[name] == "" && !slices.Contains(r.halted, name) || lib != nil && lib.failed == nil && lib.exports.IsNil() {
		if b := r.bundledLibrary(name); b != nil {
			if err := r.openLibrary(b, c); err != nil {
				r.throw(c, err.Error())
			}
			lib = b
		}
	}
	switch {
	case lib == nil && slices.Contains(r.halted, name):
		r.throw(c, "ERR Libraries '"+name+"' and '"+r.loading.name+"' require each other")
	case lib == nil && r.stored[name] != "":
		needed()
		c.State().Stop(errLater)
	case lib == nil:
		needed()
		r.throw(c, "ERR Library '"+name+"' not found")
	case lib.failed != nil:
		needed()
		r.throw(c, "ERR Library '"+name+"' is quarantined: "+strings.TrimPrefix(lib.failed.Error(), "ERR "))
	case lib.exports.IsNil() && len(lib.commands) == 0:
		r.throw(c, "ERR Library '"+name+"' exports nothing")
	case r.loading != nil && slices.Contains(libs.dependents(r.loading.name), lib):
		r.throw(c, "ERR Libraries '"+name+"' and '"+r.loading.name+"' require each other")
	}
	needed()
	if err := r.libs.mayUse(&r.run, lib); err != nil {
		r.throw(c, err.Error())
	}
	if lib.keeps && r.run.active {
		r.runOnce()
	}
	r.keepAlive() // the library's functions may keep their arguments
	return c.Return1(lib.exports)
}

// errLater stops the code of a library that requires one not loaded yet. The loader then loads that one
// first.
var errLater = errors.New("ERR the library is loaded later")

// errNeeded is the refusal to delete a library that others need.
func errNeeded(name string, by []*library) error {
	return command.Error("ERR Library '" + name + "' is required by '" + by[0].name + "'")
}
