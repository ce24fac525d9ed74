package scripting

// Which failures roll a run back, and the savepoints that it returns to. It belongs to the command loop.

import (
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/lua"
)

// A savepoint is a place in the unit's writes and in its pending messages.
type savepoint struct {
	data     engine.Savepoint
	messages int // Options.Mark
}

func (vm *interpreter) savepoint() (save savepoint) {
	vm.setSavepoint(&save)
	return save
}

func (vm *interpreter) setSavepoint(save *savepoint) {
	save.data, save.messages = vm.opt.KS.Savepoint(), 0
	if vm.opt.Mark != nil {
		save.messages = vm.opt.Mark()
	}
}

func (vm *interpreter) rollbackTo(save savepoint) {
	vm.opt.KS.RollbackTo(save.data)
	if vm.opt.Unwind != nil {
		vm.opt.Unwind(save.messages)
	}
}

// settle keeps or undoes the changes of the run.
func (r *Runtime) settle(undo bool) {
	u := &r.run
	if !undo {
		r.opt.KS.Release(u.save.data)
		return
	}
	if after := r.Limits.BusyAfter; after > 0 && (r.opt.Env.Nanotime()-u.started)/1e6 >= after {
		r.opt.KS.Meanwhile = r.opt.WhileBusy
	}
	r.rollbackTo(u.save)
	r.opt.KS.Meanwhile = nil
	if u.stats != nil {
		u.stats.rolled++
	}
}

// undoesAccidents reports whether the run is rolled back if a command fails, at a runtime error and at a limit. Only a failing run asks.
func (r *Runtime) undoesAccidents() bool {
	u := &r.run
	return u.saved && (!r.Limits.KeepAccidents || r.runsPattern())
}

// runsPattern reports whether the run is a function of the pattern library, of any release. A client may have loaded its own copy.
func (r *Runtime) runsPattern() bool {
	u, b := &r.run, r.loader.bundle()
	if !u.function {
		return b.scripts[u.name] != nil || b.former[u.name] != ""
	}
	original, lib := b.functions[strings.ToLower(u.name)], r.callee().lib
	return original != nil && lib != nil &&
		slices.ContainsFunc(lib.functions, func(f *function) bool { return f.name == original.lib.name+"_version" })
}

// allOrNothing returns the exports of a pattern library as redis.require gives them. A function that fails leaves no writes, also
// if its caller catches the error.
func (vm *interpreter) allOrNothing(exports *lua.Table) lua.Value {
	t := vm.state.NewTable(0, 0)
	for name, export := range pairs(exports) {
		v := export
		if export.IsFunction() {
			v = vm.state.NewNative(name.Str(), func(c *lua.Call) int { return c.Return1(vm.callPattern(c, export)) })
		}
		t.Set(vm.state, name, v)
	}
	vm.state.Protect(t)
	return lua.TableValue(t)
}

func (vm *interpreter) callPattern(c *lua.Call, f lua.Value) lua.Value {
	u := &vm.run
	if !u.active || !u.saved {
		return c.Call2(f, c.Arg(1), c.Arg(2))
	}
	save, effects := vm.savepoint(), len(u.effects)
	reply := c.CallOrUndo(func() {
		vm.rollbackTo(save)
		u.effects = u.effects[:effects]
	}, f, c.Arg(1), c.Arg(2))
	vm.opt.KS.Release(save.data)
	return reply
}

// rollback is redis.rollback(message). It ends the script with an error that pcall does not catch, and undoes
// the script's changes.
func (vm *interpreter) rollback(c *lua.Call) int {
	msg := "ERR Script rolled back"
	if c.Has(1) {
		b, ok := c.ToBytes(c.Arg(1))
		if !ok {
			vm.throw(c, "ERR redis.rollback() takes a message")
		}
		msg = luaarg.WithCode(string(b))
	}
	vm.run.undo = true
	if vm.session != nil {
		c.CallErrorHook(vm.wordedError(msg))
	}
	c.State().Stop(command.Error(msg))
	return 0
}
