package scripting

// Libraries that keep state in Lua between calls. It belongs to the command loop.
//
// No rollback undoes that state, the reply gate does not see it, and any caller of the library's exports may store values in it. So a run
// that can reach it:
//
//   - never sees or changes it in the middle of a suspended unit, and is not restarted after a change;
//   - replies only once the writes of earlier such runs are durable;
//   - has an owner's permissions only while no caller has stored code there (state_owner.go).
//
// findState decides at load time which libraries' runs these are. That must cover every reader. Writers do not depend on it, because the
// VM's write barrier reports them (sharedWrite), and ends the reuse of their memory by itself.
//
// Tables are constants until their first change, and a run that only reads constants is like one without state. The first change passes
// the barrier before it takes effect. It waits for all suspended units, so no run that has taken a table for a constant sees it change.

import (
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/lua"
)

// luaState describes the state that a library's code can reach, including that of the libraries that it requires.
type luaState struct {
	keeps bool // some of it can change between two calls
	// changeable is keeps without the variables that only other libraries' functions assign. It decides whether a library may run as its
	// owner, so it must not depend on what these hold now: every node and every restart must come to the same result.
	changeable bool
	guard      *lua.Guard // tells whether it has changed; nil unless keeps is set
	constants  *lua.Guard // the same if only tables can change, and otherwise nil; a bundled library has this one alone

	keeper *lua.Keeper // counts its memory; nil if it is quarantined
}

// constant reports whether all that the library's code can reach is still as it was loaded.
func (s *luaState) constant() bool { return !s.keeps || s.constants != nil && !s.constants.Broken() }

// findState gives the functions of a library the full globals, protects its tables, and sets its luaState. own are its entry points.
func (ld *loader) findState(libs *libraries, lib *library, own []lua.Value) {
	var inherited []*lua.Guard
	roots := slices.Clone(own)
	for _, name := range lib.needs { // lib may have passed functions to them
		if other := libs.byName[name]; other != nil {
			roots, inherited = append(roots, other.exports), append(inherited, other.guard)
		}
	}
	variables := ld.state.AdoptVariables(ld.loadEnv, roots...)
	if len(lib.ownerFunctions()) > 0 {
		ld.freeze(libs, lib, own, libs.required(lib))
	} else if len(lib.callbacks) > 0 {
		ld.freeze(libs, lib, own, lib.needs)
	}
	if lib.exports.IsTable() {
		ld.state.Protect(lib.exports.Table())
	}
	lib.changeable = ld.state.Changeable(roots...)
	lib.keeps = variables || lib.changeable || lib.loadedWith != ""
	if lib.keeps {
		lib.guard = ld.state.Guard(nil, inherited, roots...)
	}
	if !variables && lib.loadedWith == "" {
		lib.constants = lib.guard
	}
	if lib.keeps && lib.exports.IsTable() {
		ld.watchExports(lib, roots)
	}
	lib.keeper = ld.state.NewKeeper(lib.name, own...)
}

// enterLibrary precedes the arguments of a run of a library's function, command or callback. It can raise engine.Conflict.
func (vm *interpreter) enterLibrary(lib *library) {
	if lib.constant() {
		vm.reuseMemory()
	} else {
		vm.useState(lib)
	}
	if lib.keeps {
		vm.run.used.entry = lib
		vm.checkStoredCode(lib)
	}
}

// useLibrary precedes every other use of a library's code. It can raise engine.Conflict, or stop the run.
func (vm *interpreter) useLibrary(lib *library) {
	if !lib.keeps {
		return
	}
	if vm.run.active && lib.guard != nil { // bundled libraries have none, because they hold only constants
		vm.addUse(lib)
	}
	if !vm.run.active || !lib.constant() { // the first change by a library's top level does not wait in sharedWrite
		vm.useState(lib)
	}
	vm.checkStoredCode(lib)
}

func (vm *interpreter) useState(lib *library) {
	// A trigger that waited for every slow script would also hold up expiry and eviction. If it does write, sharedWrite makes it wait.
	if !vm.run.script.Callback || lib.changeable || vm.opt.KS.SuspendedUsesOutsideState() {
		vm.runOnce()
		vm.state.UseKept()
	}
	vm.state.KeepAlive() // a string that the library keeps would otherwise pin a whole block of reusable text
	if lib.guard.Broken() {
		vm.opt.KS.UseOutsideState()
	}
}

func (vm *interpreter) checkStoredCode(lib *library) {
	if vm.run.owned != nil && lib.guard != nil {
		vm.state.InRun(func() { vm.refuseStoredCode(lib) })
	}
}

// sharedWrite precedes a run's first write to an object that is older than the run. It can raise engine.Conflict.
func (vm *interpreter) sharedWrite() {
	if vm.run.active {
		vm.runOnce()
		vm.opt.KS.UseOutsideState()
		vm.attributeWrites()
	} else if vm.loading != nil {
		vm.loading.wrote = true
		expose(vm.loading.requires...)
		vm.state.SetAuthor(nil)
	}
}

// runOnce marks the run as one that cannot be rolled back and restarted. It raises engine.Conflict if a unit is suspended. The run itself
// can be preempted: no other run sees its state half changed, because that run would call runOnce too.
func (vm *interpreter) runOnce() {
	if vm.opt.KS.HasSuspended() {
		panic(engine.Conflict{})
	}
	if u := &vm.run; u.active && !u.once {
		vm.awaitKeys(u.caller)
	}
	vm.run.once = true
	vm.opt.KS.RunOnce()
}
