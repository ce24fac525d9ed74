package scripting

// Code that libraries share, an extension: redis.export and redis.require.

import (
	"errors"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// export is redis.export(table). redis.require gives this table to other libraries and to scripts. A library
// calls it once, while it is loaded. The table becomes read-only, with every table in it.
func (ld *loader) export(c *lua.Call) int {
	switch {
	case ld.loading == nil:
		ld.throw(c, "ERR redis.export can only be called on FUNCTION LOAD command")
	case c.N() != 1 || !c.Arg(1).IsTable():
		ld.throw(c, "ERR redis.export takes one table")
	case !ld.loading.exports.IsNil():
		ld.throw(c, "ERR redis.export was called twice")
	}
	ld.loading.exports = c.Arg(1)
	return c.Return0()
}

// require is redis.require(name). It returns the table that the named library exports, or nil if it has only commands.
//
// A library that requires another one depends on it: it is loaded anew when the other is replaced, and the
// other cannot be deleted before it.
func (ld *loader) require(c *lua.Call) int {
	if c.N() != 1 || !c.Arg(1).IsString() {
		ld.throw(c, "ERR redis.require takes the name of a library")
	}
	name := c.Arg(1).Str()
	ld.tapeRequire(name)
	libs := ld.libs
	if ld.loading != nil {
		if name == ld.loading.name {
			ld.throw(c, "ERR Library '"+name+"' requires itself")
		}
		libs = ld.resolving
	}
	lib := libs.byName[name]
	needed := func() { // noted even if it is missing: this library loads anew when it comes
		if ld.loading != nil && !slices.Contains(ld.loading.needs, name) {
			ld.loading.needs = append(ld.loading.needs, name)
		}
	}
	if lib == nil && ld.stored[name] == "" && !slices.Contains(ld.halted, name) || lib != nil && lib.failed == nil && lib.exports.IsNil() {
		if b := ld.bundledLibrary(name); b != nil {
			if err := ld.openLibrary(b, c); err != nil {
				ld.throw(c, err.Error())
			}
			lib = b
		}
	}
	switch {
	case lib == nil && slices.Contains(ld.halted, name):
		ld.throw(c, "ERR Libraries '"+name+"' and '"+ld.loading.name+"' require each other")
	case lib == nil && ld.stored[name] != "":
		needed()
		c.State().Stop(errLater)
	case lib == nil:
		needed()
		ld.throw(c, "ERR Library '"+name+"' not found")
	case lib.failed != nil:
		needed()
		ld.throw(c, "ERR Library '"+name+"' is quarantined: "+strings.TrimPrefix(lib.failed.Error(), "ERR "))
	case lib.exports.IsNil() && len(lib.commands) == 0:
		ld.throw(c, "ERR Library '"+name+"' exports nothing")
	case ld.loading != nil && slices.Contains(libs.dependents(ld.loading.name), lib):
		ld.throw(c, "ERR Libraries '"+name+"' and '"+ld.loading.name+"' require each other")
	}
	needed()
	if err := ld.libs.mayUse(&ld.run, lib); err != nil {
		ld.throw(c, err.Error())
	}
	if ld.run.active || ld.inCommand && lib == ld.libs.byName[name] { // top-level code can use its state too; bundled libraries have none
		ld.useLibrary(lib)
	}
	if ld.loading != nil {
		ld.loading.require(lib)
	}
	return c.Return1(lib.exports)
}

// errLater stops the code of a library that requires one not loaded yet. The loader then loads that one
// first.
var errLater = errors.New("ERR the library is loaded later")

// errNeeded is the refusal to delete a library that others need.
func errNeeded(name string, by []*library) error {
	return command.Error("ERR Library '" + name + "' is required by '" + by[0].name + "'")
}
