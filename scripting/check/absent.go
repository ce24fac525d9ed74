package check

// This file reports the names that a server lacks, and the assignments that it refuses. They are errors only where they fail.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
)

// foreignNames exist in later versions of Lua, in LuaJIT or outside of Redis's sandbox. Portable code tests for them.
const foreignNames = " _ENV bit32 debug dofile ffi io jit loadfile module ngx package print rawlen require utf8 warn " +
	"coroutine.close coroutine.isyieldable math.maxinteger math.mininteger math.tointeger math.type math.ult os.date os.getenv os.time " +
	"string.pack string.packsize string.unpack table.clear table.move table.new table.pack table.unpack "

func isForeign(name string) bool { return strings.Contains(foreignNames, " "+name+" ") }

// names checks the globals, and the fields of the API's tables. The rules that fill absentFields must have run.
func (u *unit) names() {
	u.findMissingExports()
	u.onEvald = u.follow(false)
	reported := u.checkWrites()
	for _, a := range u.onEvald.misses {
		if u.full() {
			break
		}
		if _, global := a.at.(*syntax.Name); !global || !reported[a.name] {
			reported[a.name] = u.checkMiss(a) && !a.loading
		}
	}
	u.findExtensions()
}

// checkWrites returns the globals whose assignment fails. Their reads need no finding of their own.
func (u *unit) checkWrites() map[string]bool {
	r, written := u.onEvald, map[string]bool{}
	for _, w := range r.writes {
		skipped := r.skipped[w.at.Pos()]
		text := fmt.Sprintf("'%s' is a global, and scripts cannot change globals: declare it local", w.name)
		switch {
		case skipped && r.guards[w.name]: // a polyfill of something that exists
		case w.table != "":
			u.report(w.at.Pos(), "global", "the table "+w.table+" is read-only")
		case written[w.name]:
		case r.setsEnv:
			u.report(w.at.Pos(), guarded, text, "global")
		default:
			written[w.name] = !skipped
			u.report(w.at.Pos(), "global", text)
		}
	}
	return written
}

// checkMiss reports a missing name, unless the code expects that. It returns whether the finding is an error.
func (u *unit) checkMiss(a *miss) bool {
	r, foreign := u.onEvald, isForeign(a.name)
	if foreign && !a.escapes {
		return false
	}
	place, text, misspelt := u.describe(a)
	expected := !misspelt && (a.tested || r.guards[a.name] || !a.raises && r.skipped[a.at.Pos()])
	rule := "undefined"
	switch isGlobal := a.raises && !a.loading; {
	case expected && !a.escapes:
		return false
	case r.skipped[a.at.Pos()], isGlobal && (r.setsEnv || a.tested && !a.escapes):
		rule = guarded
	case !a.fails:
		if _, export := requiredLibrary(a.at); a.tested || !export { // a deployment must not take an export from its users
			rule = "nil-field"
		}
	case misspelt, a.loading, a.raises && a.tested:
	case r.guards[a.name], r.doubtful[a.at.Pos()] && (foreign || !isGlobal): // the outcome of the test may get here in a way that reach loses
		rule = guarded
	}
	u.report(place, rule, text, "undefined")
	return rule == "undefined"
}

// describe returns what to say about a missing name, and whether it is nearly one that exists.
func (u *unit) describe(a *miss) (place int, text string, misspelt bool) {
	place, text = a.at.Pos(), "there is no "+a.name
	if f, ok := u.absentFields[a.at]; ok {
		hint := didYouMean(u.suggest(a.name[1:], f.names))
		return f.place, f.text + hint, hint != ""
	}
	dot := strings.LastIndexByte(a.name, '.')
	_, global := a.at.(*syntax.Name)
	switch {
	case a.loading && u.fields[a.name] && !u.atTopLevel(a.at):
		return place, text + " in the table that the top level has stored: use the global redis inside a function", false
	case a.loading && (u.fields[a.name] || u.globals[a.name]):
		text += " while a library is loading: use it inside a function"
		if global && u.fields["redis.lua."+a.name] {
			text += ", or on evald write redis.lua." + a.name
		}
		return place, text, false
	case u.fields[a.name]:
		return place, text + " in a script: a library begins with #!lua name=NAME", false
	case dot < 0 || a.raises && !a.loading:
		text, misspelt = u.undefined(place, a.name)
		if a.tested && !a.loading && isForeign(a.name) {
			text = fmt.Sprintf("reading the undefined global '%s' raises an error: test for it with rawget(_G, '%[1]s')", a.name)
		}
		return place, text, misspelt && !isForeign(a.name)
	case isForeign(a.name):
		return place, text + " in the Lua 5.1 of Redis and evald", false
	}
	var fields, keys []string
	for _, name := range slices.Concat(keysOf(u.fields), strings.Fields(foreignNames)) {
		if key, ok := strings.CutPrefix(name, a.name[:dot+1]); ok {
			if keys = append(keys, key); u.fields[name] {
				fields = append(fields, name)
			}
		}
	}
	return place, text + similar(a.name, fields), nearest(a.name[dot+1:], keys) != ""
}

// absentField is a field that an event, a module or another such table lacks. Reading it gives nil.
type absentField struct {
	place int
	text  string
	names []string // that the table has
}

// requiredLibrary returns lock for redis.require('lock').lock_acquire.
func requiredLibrary(e syntax.Expr) (library string, ok bool) {
	if index, ok := e.(*syntax.Index); ok {
		if call, ok := syntax.Follow(index.X).(*syntax.Call); ok && path(call.Func) == "redis.require" && len(call.Args) == 1 {
			return text(call.Args[0]), true
		}
	}
	return "", false
}

func (u *unit) findMissingExports() {
	u.indexed.Do(u.index)
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		if index, ok := n.(*syntax.Index); ok {
			library, _ := requiredLibrary(index)
			exports, known := u.Exports[library]
			if name := text(index.Key); known && name != "" && !u.isExport[[2]string{library, name}] {
				u.absentFields[index] = absentField{index.Key.Pos(), fmt.Sprintf("the library '%s' exports no %s", library, name), exports}
			}
		}
		return true
	})
}

// findExtensions reports the names that only Redis 7.0 lacks, unless the code tests for them.
func (u *unit) findExtensions() {
	if u.kind == Test {
		u.onRedis = u.onEvald
		return
	}
	u.onRedis = u.follow(true)
	for _, a := range u.onRedis.misses {
		switch {
		case !u.onEvald.has(a.name, a.loading), a.tested && !a.escapes:
		case a.name == "server":
			u.extension(a.at.Pos(), "the global server exists only in Valkey and evald: use redis")
		default:
			u.extension(a.at.Pos(), "Redis 7.0 has no "+a.name)
		}
	}
}

// extension reports something that Redis 7.0 does not have, where it is used first.
func (u *unit) extension(place int, text string) {
	if !u.named[text] && !u.onRedis.skipped[place] {
		u.named[text] = true
		u.report(place, extension, text)
	}
}

// excuseSkipped turns the errors in code that a feature test skips into warnings: that code may be meant for another server.
func (u *unit) excuseSkipped() {
	found := u.findings
	u.findings = nil
	for _, f := range found {
		place := u.lines[f.Line-1] + f.Column - 1
		if !f.Warning && !f.Extension && u.onEvald.skipped[place] || f.Rule == "require" && u.onEvald.caught[place] {
			u.report(place, guarded, f.Text)
		} else {
			u.findings = append(u.findings, f)
		}
	}
}
