package scripting

// The layer that the parts of a Runtime share. It belongs to the command loop.

import (
	"errors"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/lua"
)

// interpreter is the Lua state and the code that is running in it. It cannot look up, start or finish a script. Modules,
// callbacks, the debugger and the error log embed a pointer to it, and each declares what else it needs as a host interface.
type interpreter struct {
	opt    Options
	state  *lua.State
	values replyStrings

	// Preemption saves and restores these.
	run     run      // the running script
	session *session // the debug session of the run, or nil

	awaitKeys func(call *command.Ctx) // see module.API.AwaitKeys

	resumptions uint64   // counts the ends of preemptions
	loading     *library // the library whose top-level code is running, or nil
	playback    *tape    // nil unless this is the interpreter of a Replay
}

// runner starts and finishes the runs of module commands and callbacks. Runtime implements it.
type runner interface {
	begin(c *command.Ctx, name string, l scriptLimits, readOnly bool, st *stats, p *profile)
	finish(err *lua.Error) error
	account(c *command.Ctx, nanos int64)
}

// throw raises an error table, as Redis does for wrong uses of redis functions. Its text has no position.
func (vm *interpreter) throw(c *lua.Call, msg string) {
	vm.notePrivate(msg)
	vm.refuse(c, msg)
}

// refuse is throw for an error that the running code has worded.
func (vm *interpreter) refuse(c *lua.Call, msg string) {
	if d := vm.stepping(); d != nil {
		d.logError(msg)
	}
	c.Throw(vm.wordedError(msg))
}

// errorTable returns the error table for a wrong use of a redis function. errorstats counts it when it
// becomes a reply.
func (vm *interpreter) errorTable(msg string) lua.Value {
	vm.notePrivate(msg)
	return vm.wordedError(msg)
}

// wordedError returns the table of an error that the running code has worded.
func (vm *interpreter) wordedError(msg string) lua.Value {
	t := vm.state.NewTable(0, 1)
	t.Set(vm.state, vm.values.err, vm.state.NewText(msg))
	return lua.TableValue(t)
}

// countedError returns the error table of a failed command. Its second field says that errorstats has the
// error already.
func (vm *interpreter) countedError(msg string) lua.Value {
	vm.notePrivate(msg)
	t := vm.state.NewTable(0, 2)
	t.Set(vm.state, vm.values.err, vm.state.NewText(msg))
	t.Set(vm.state, vm.values.ignore, lua.Bool(true))
	return lua.TableValue(t)
}

// errorMessage returns the text of an error, with its code.
func (vm *interpreter) errorMessage(e *lua.Error) string {
	switch {
	case errors.Is(e.Stop, lua.ErrMemory) && vm.run.starved:
		return errStarved
	case errors.Is(e.Stop, lua.ErrMemory):
		return errMemory
	case errors.Is(e.Stop, lua.ErrStateFull):
		return stateFullText(vm.state.Keepers(), vm.refusedState())
	case e.Stop != nil:
		return e.Stop.Error()
	}
	return vm.thrownText(e.Value)
}

// thrownText returns the error reply for a thrown value. That is the field err of a table, or ERR and the
// text of another value.
func (vm *interpreter) thrownText(v lua.Value) string {
	if v.IsTable() {
		if f := v.Table().Get(vm.values.err); f.IsString() {
			return luaarg.Cut(f.Str())
		}
		return "ERR unknown error" // sic: Redis 7 dies here
	}
	return "ERR " + luaarg.Cut(luaarg.PlainText(v))
}

// reuseMemory lets later runs reuse the memory of the run that has just begun. The debugger and a replay keep values themselves.
func (vm *interpreter) reuseMemory() {
	if vm.session == nil && vm.playback == nil {
		vm.state.ReuseMemory()
	}
}

// newArgs returns the tables of the keys and of the other arguments of a call.
func (vm *interpreter) newArgs(keys, argv [][]byte) (_, _ lua.Value) {
	return lua.TableValue(vm.state.NewArgs(keys)), lua.TableValue(vm.state.NewArgs(argv))
}

// setArgGlobals sets the globals KEYS and ARGV for a call of a script with n keys. Functions get parameters instead.
func (vm *interpreter) setArgGlobals(c *command.Ctx, n int) {
	s := vm.state
	s.SetArgGlobals(s.NewArgs(c.Args[3:3+n]), s.NewArgs(c.Args[3+n:]))
}
