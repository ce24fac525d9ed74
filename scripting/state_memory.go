package scripting

// The memory of the state that libraries keep in Lua. lua.Keepers counts and limits it. It belongs to the command loop.

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// minStateLimit keeps a very low maxmemory or script-max-memory from refusing ordinary libraries.
const minStateLimit = 16 << 20

// LimitState sets the limit for the state of all libraries from script-max-memory and maxmemory. 0 stands for no limit in both.
// The state counts for maxmemory, but cannot be evicted, so it must leave room for keys.
func (r *Runtime) LimitState(scriptMemory, maxMemory int64) {
	limit := lower(scriptMemory, (maxMemory+1)/2)
	if limit != 0 {
		limit = max(limit, minStateLimit)
	}
	r.libs.keepers.SetLimit(limit)
}

// StateMemory returns the bytes of the values that libraries keep, as of their last count.
func (r *Runtime) StateMemory() int64 { return r.libs.keepers.Bytes() }

// LibraryMemory returns StateMemory plus the bytes of the libraries' compiled code.
func (r *Runtime) LibraryMemory() int64 { return r.StateMemory() + r.libs.codeBytes }

// StateCountDue reports whether CountState has work.
func (r *Runtime) StateCountDue() bool { return r.state.TraceDue() }

// CountState does a short step of counting the libraries' state again, and returns false after the last one. No script may be running or
// suspended.
func (r *Runtime) CountState() bool { return r.state.StepTrace() }

// LargestState returns the name of the library that keeps the most, if all together exceed their limit, and otherwise "".
func (r *Runtime) LargestState() string {
	if !r.libs.keepers.Exceeded() {
		return ""
	}
	return r.libs.keepers.Largest().Name
}

// admitState refuses a new library that keeps too much. One that keeps no more than the version that it replaces always passes.
func (l *libraries) admitState(lib *library) error {
	old := l.journal.libraries[lib.name]
	if old != nil && old.keeper != nil && lib.keeper.Bytes() <= old.keeper.Bytes() || l.keepers.Admits(lib.keeper) {
		return nil
	}
	return command.Error(stateFullText(l.keepers, lib.keeper))
}

// refusedState returns the keeper whose state the run has most likely tried to add to. The VM does not know whose an object is.
func (vm *interpreter) refusedState() *lua.Keeper {
	used := slices.Clone(vm.run.used.others)
	if lib := cmp.Or(vm.loading, vm.run.used.entry); lib != nil {
		used = append(lib.withRequired(), used...)
	}
	if i := slices.IndexFunc(used, func(lib *library) bool { return lib.keeper.Full() }); i >= 0 {
		return used[i].keeper
	}
	return vm.state.Keepers().Largest()
}

func stateFullText(all *lua.Keepers, k *lua.Keeper) string {
	text := fmt.Sprintf("OOM library '%s' keeps %d bytes of Lua state, over its share of the %d that all libraries may keep",
		k.Name, k.Bytes(), all.Limit())
	if largest := all.Largest(); largest.Bytes() > k.Bytes() {
		text += fmt.Sprintf(", and '%s' keeps %d", largest.Name, largest.Bytes())
	}
	return text + ": remove some of it, deploy a new version, or raise script-max-memory and maxmemory"
}
