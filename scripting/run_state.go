package scripting

// The state of a run, which stays in place between calls. It belongs to the command loop.
//
// State that survives a run could show one client's data to the next. So each field of run belongs to a group, and the group says when
// the field is cleared. TestRestingStateIsFresh notices a field that none of this covers.

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/cputime"
	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/lua"
)

// run is the state of the running script or function.
type run struct {
	progress
	borrowed

	// These keep their memory for the next run. release empties those that the run has used.
	ctx     command.Ctx // for the commands that redis.call runs
	sink    sink
	argv    [][]byte
	text    []byte // of the numbers in argv
	private privateErrors
	used    stateUse
	frames  module.Frames // of the modules' commands that are running

	measured measurement // zero unless a profile measures the run; endMeasurement clears it

	// These are still read after finish.
	name     string        // SHA1 or name of the function, for errors
	save     savepoint     // valid if saved is set
	meter    cputime.Meter // begin starts it again
	stats    *stats        // nil: not counted; account clears it
	failure  string        // the error with which the run ended; account clears it
	callback *callback     // nil: a client has called it; runEvent clears it
	effects  []effect      // of a dry run and its triggers; scriptExplain clears them
}

// progress has the flags, clocks and counters of a run. begin clears it as a whole, so it can be read until the next run. It must have no
// pointers, and no data of a caller.
type progress struct {
	flags    scriptFlags
	active   bool
	killed   bool
	saved    bool // save is set
	undo     bool // any error undoes the run's changes; see also undoesAccidents
	function bool // it is a function or custom command
	explain  bool // SCRIPT EXPLAIN: a dry run that collects effects
	inCall   bool // the command of its redis.call is at a yield point
	slow     bool // it has run for DefaultPreemptAfter, and done heavyWork
	once     bool // it cannot be undone and run again
	starved  bool // Options.Afford has refused it

	nonPreemptible bool
	anyLibrary     bool // see callFunction

	started int64 // ns; moves forward by the time of each suspension
	began   int64 // ns, by the clock
	yielded int64 // when it last offered to serve other clients, ns; 0: never
	pause   int64 // how long others were served then, ns; 0: no client was waiting
	sliced  int64 // when the last slice ended, ns
	stepped int64 // steps at the last slice's end
	slice   int   // steps of a slice
	steps   int64 // used when the last redis.call began

	maxRuntime int64 // ms
	maxMemory  int64 // bytes; 0: no limit
	held       int   // Keyspace.Held when the run began
	exact      int   // bytes that it held outside of Lua when they were last counted exactly
	laps       int   // calls of Options.OnLap
	depth      int   // of custom commands that call each other
	mostArgs   int   // the elements of argv that the run has used
	calls      uint64
	yields     int64 // inside its commands
	touches    int
	bytes      int64
}

// borrowed has what a run refers to outside of itself, and its permissions. release clears it as a whole, so it is zero between runs.
type borrowed struct {
	caller   *command.Ctx   // the call of EVAL, FCALL or a custom command
	out      command.Reply  // the caller's
	args     [][]byte       // the caller's
	script   command.Script // for command.Check
	output   replyDraft     // if it survived, the next error would take back this run's reply
	native   *lua.Call      // the redis.call in progress
	returned string         // the error that it has returned as its whole reply
	tape     *tape          // nil: it is neither recorded nor replayed
	owned    *library       // whose owner's permissions it has: that of a callback, or of a function with the flag run-as-owner; else nil
}

// restingRun returns the state before the first run. It is valid only as vm.run.
func (vm *interpreter) restingRun() (u run) {
	u.ctx = command.Ctx{KS: vm.opt.KS, Env: vm.opt.Env, Reply: &vm.run.sink, Script: &vm.run.script}
	u.sink.reset(vm, 2)
	return u
}

// release ends the run. Neither the next run nor the garbage collector can then reach its caller, arguments, replies or permissions.
func (u *run) release() {
	u.active = false
	u.borrowed = borrowed{} // in one assignment with others, it would be built on the stack and then copied
	u.ctx.Client, u.ctx.Spec, u.ctx.Args, u.sink.result = nil, nil, nil, lua.Value{}
	if u.mostArgs|len(u.argv)|len(u.sink.open) != 0 {
		u.releaseCalls()
	}
	u.private.reset()
	u.used.reset()
}

// maxKeptArgs is how many arguments of a redis.call the next run finds room for.
const maxKeptArgs = 1024

// releaseCalls is the part of release for a run that has used redis.call.
func (u *run) releaseCalls() {
	u.resetArgs()
	if cap(u.argv) > maxKeptArgs {
		u.argv, u.text = nil, nil
	}
	used := u.argv[:min(u.mostArgs, cap(u.argv))]
	for i := 0; i < len(used); i++ { // clear, and so a range loop, costs more for a few pointers
		used[i] = nil
	}
	u.text = u.text[:0]
	if len(u.sink.open) > 0 { // the run was stopped in the middle of a reply
		u.sink.open = nil
	}
}
