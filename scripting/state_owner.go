package scripting

// Keeps the code that a caller has stored in a library's Lua state from running with an owner's permissions. It belongs to the command loop.
//
// A library may store anything in its own state. Once a run with other code may have written there, the library is exposed. From then
// on, lua.CodeWatch inspects its state before an owner's run uses it.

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
	entry  *library // whose function, command or callback it runs; may be nil
	others []*library
	wrote  bool
}

func (u *stateUse) add(lib *library) {
	if !slices.Contains(u.others, lib) {
		u.others = append(u.others, lib)
	}
	if u.wrote { // the barrier reports only the first write
		u.write()
	}
}

// reset keeps the memory of others, so that a script which requires a library's constants does not allocate.
func (u *stateUse) reset() {
	clear(u.others)
	u.entry, u.others, u.wrote = nil, u.others[:0], false
}

// write exposes the libraries into whose state the run may be storing another's values.
func (u *stateUse) write() {
	u.wrote = true
	expose(u.others...)
	if u.entry != nil && len(u.others) > 0 {
		expose(u.entry)
	} else if u.entry != nil {
		expose(u.entry.requires...)
	}
}

func expose(libs ...*library) {
	for _, lib := range libs {
		if !lib.exposed {
			lib.exposed = true
			expose(lib.requires...)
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
	if lib.loadedWith == "" && slices.ContainsFunc(all, func(l *library) bool { return l.exposed && l.watch != nil }) {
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
