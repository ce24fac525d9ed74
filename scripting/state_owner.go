package scripting

// Keeps the code that a caller has stored in a library's Lua state from running with an owner's permissions. It belongs to the command loop.
//
// A library may store anything in its own state. Once a run with other code may have written there, the library is exposed. From then
// on, lua.CodeWatch inspects its state before an owner's run uses it. Exposure only saves that work: the verdict depends on who has stored
// the code, and not on whether the library is exposed.

import (
	"cmp"
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// exposure is a library's part.
type exposure struct {
	requires []*library     // those that its top level has required
	exposed  bool           // if so, all that it requires are too
	watch    *lua.CodeWatch // nil: its exports reach no state
	wrote    bool           // its top level has changed older objects
	// loadedWith names a library whose state held a caller's code while this one was loading. Its top level may have kept that code.
	loadedWith string
}

// stateUse lists the libraries with state that a run has used.
type stateUse struct {
	entry    *library   // whose function, command or callback it runs; may be nil
	others   []*library // may include entry, which the code of a library without state can require
	debugged bool       // the debugger has evaluated code in it
	wrote    bool
}

// reset keeps the memory of others, so that a script which requires a library's constants does not allocate.
func (u *stateUse) reset() {
	if len(u.others) > 0 {
		clear(u.others)
		u.others = u.others[:0]
	}
	u.entry, u.debugged, u.wrote = nil, false, false
}

// addUse notes that the run uses the code of lib. It can suspend or stop the run.
func (vm *interpreter) addUse(lib *library) {
	u := &vm.run.used
	if slices.Contains(u.others, lib) {
		return
	}
	u.others = append(u.others, lib)
	if u.wrote { // the barrier reports only the first write
		vm.attributeWrites()
	}
}

// addDebuggerUse is addUse for code that the debugger evaluates.
func (vm *interpreter) addDebuggerUse() {
	vm.run.used.debugged = true
	if vm.run.used.wrote {
		vm.attributeWrites()
	}
}

// attributeWrites precedes the writes of a run. It exposes the libraries into whose state the run may be storing another's values, and
// names the library whose own writes these are. It can suspend or stop the run.
func (vm *interpreter) attributeWrites() {
	if !vm.state.Running() { // the barrier reports the first write of the Lua code that follows
		return
	}
	u := &vm.run.used
	u.wrote = true
	var author *lua.CodeWatch
	expose(u.others...)
	switch {
	case u.entry == nil:
	case len(u.others) > 0 || u.debugged:
		expose(u.entry)
	default:
		expose(u.entry.requires...)
		author = u.entry.watch
	}
	vm.state.SetAuthor(author)
}

func expose(libs ...*library) {
	for _, lib := range libs {
		if !lib.exposed {
			expose(lib.requires...)
			lib.watch.Expose()
			lib.exposed = true
		}
	}
}

// require notes that the top level of lib requires other. It can stop the run.
func (lib *library) require(other *library) {
	if slices.Contains(lib.requires, other) {
		return
	}
	lib.requires, lib.loadedWith = append(lib.requires, other), cmp.Or(lib.loadedWith, other.storedCode())
	if lib.wrote { // the barrier reports only the first write
		expose(other)
	}
}

// withRequired returns lib, and then the libraries that it requires, directly or through others.
func (lib *library) withRequired() []*library {
	all := []*library{lib}
	for i := 0; i < len(all); i++ {
		for _, other := range all[i].requires {
			if !slices.Contains(all, other) {
				all = append(all, other)
			}
		}
	}
	return all
}

// watchExports ends the load of a library that keeps state. roots are all its entry points.
func (vm *interpreter) watchExports(lib *library, roots []lua.Value) {
	var required []*lua.CodeWatch
	for _, other := range lib.withRequired()[1:] {
		if other.watch != nil {
			required = append(required, other.watch)
		}
	}
	lib.watch = vm.state.WatchCode(lib.proto, lib.exports, required, roots...)
}

// storedCode returns the name of a library through whose state lib may reach a caller's code, or "". It can suspend or stop the run.
func (lib *library) storedCode() string {
	all := lib.withRequired()
	// A library may have copied such code from one that it requires.
	if lib.loadedWith == "" && slices.ContainsFunc(all, func(l *library) bool { return l.watch.Exposed() }) {
		for _, other := range slices.Backward(all) {
			if other.watch.Found() {
				return other.name
			}
		}
	}
	return lib.loadedWith
}

// refuseStoredCode stops a run that has an owner's permissions if another user may have left code for it.
func (vm *interpreter) refuseStoredCode(lib *library) {
	if name := lib.storedCode(); name != "" {
		vm.run.undo = true
		vm.state.Stop(command.Error("ERR a function has been stored in the Lua state of library '" + name +
			"', so code that runs as an owner cannot use it: load a new version of that library, and store only data"))
	}
}
