package scripting

// Libraries that keep state in Lua between calls. It belongs to the command loop.
//
// No rollback undoes that state, the reply gate does not see it, and any caller of the library's exports may store values in it. So a run
// that can reach it:
//
//   - never starts while a unit is suspended, and is never restarted;
//   - replies only once the writes of earlier such runs are durable;
//   - has an owner's permissions only while no caller has stored code there.
//
// findState decides at load time which libraries' runs these are. That must cover every reader. Writers do not depend on it, because the
// VM's write barrier reports them (sharedWrite), and ends the reuse of their memory by itself.

import (
	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/lua"
)

// luaState describes the state that a library's code can reach, including that of the libraries that it requires.
type luaState struct {
	keeps      bool           // some of it can change between two calls
	changeable bool           // the library's own code or the exports that it uses can change it as it was loaded
	guard      *lua.Guard     // tells whether it has changed; nil unless keeps is set
	exported   *lua.CodeWatch // of what its exports reach; may be nil
}

// findState gives the functions of a library the full globals, and sets its luaState. roots are all its entry points.
func (ld *loader) findState(libs *libraries, lib *library, roots []lua.Value) {
	var inherited []*lua.Guard
	for _, name := range lib.needs { // lib may have passed functions to them
		if other := libs.byName[name]; other != nil {
			roots, inherited = append(roots, other.exports), append(inherited, other.guard)
		}
	}
	lib.changeable = ld.state.Adopt(ld.loadEnv, roots...)
	lib.keeps = ld.state.ReachesVariable(roots...) || lib.changeable
	if lib.keeps {
		lib.guard = ld.state.Guard(nil, inherited, roots...)
	}
	if lib.keeps && lib.exports.IsTable() {
		var required []*lua.CodeWatch
		for _, name := range libs.required(lib) {
			if other := libs.byName[name]; other != nil && other.exported != nil {
				required = append(required, other.exported)
			}
		}
		lib.exported = ld.state.WatchCode(lib.proto, lib.exports, required, roots...)
	}
}

// enterLibrary precedes the arguments of a run of a library's function, command or callback. It can raise engine.Conflict.
func (vm *interpreter) enterLibrary(libs *libraries, lib *library) {
	if lib.keeps {
		vm.useLibrary(libs, lib)
	} else {
		vm.reuseMemory()
	}
}

// useLibrary precedes every use of a library's code by the run. It can raise engine.Conflict, or stop the run.
func (vm *interpreter) useLibrary(libs *libraries, lib *library) {
	if !lib.keeps {
		return
	}
	vm.runOnce()
	vm.state.KeepAlive() // a string that the library keeps would otherwise pin a whole block of reusable text
	if !lib.guard.Broken() {
		return
	}
	vm.opt.KS.UseOutsideState()
	if vm.run.owned != nil {
		vm.state.InRun(func() { vm.refuseStoredCode(libs, lib) })
	}
}

// sharedWrite precedes a run's first write to each object that is older than the run. It can raise engine.Conflict.
func (vm *interpreter) sharedWrite() {
	if vm.run.active {
		vm.runOnce()
		vm.opt.KS.UseOutsideState()
	}
}

// runOnce marks the run as one that cannot be rolled back and restarted. It raises engine.Conflict if a unit is suspended. The run itself
// can be preempted: no other run sees its state half changed, because that run would call runOnce too.
func (vm *interpreter) runOnce() {
	if vm.opt.KS.HasSuspended() {
		panic(engine.Conflict{})
	}
	vm.run.once = true
	vm.opt.KS.RunOnce()
}

// refuseStoredCode stops a run that has an owner's permissions if another user may have left code for it.
func (vm *interpreter) refuseStoredCode(libs *libraries, lib *library) {
	for _, name := range append(libs.required(lib), lib.name) {
		if other := libs.byName[name]; other != nil && other.exported.Found() {
			vm.run.undo = true
			vm.state.Stop(command.Error("ERR a function has been stored in the Lua state of library '" + name +
				"', so code that runs as an owner cannot use it: remove the function, or load that library again"))
		}
	}
}
