package scripting

// The memory of the state that libraries keep in Lua. lua.Keepers counts and limits it. It belongs to the command loop.

import "fmt"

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

// StateCountDue reports whether CountState has work.
func (r *Runtime) StateCountDue() bool { return r.state.TraceDue() }

// CountState does a short step of counting the libraries' state again, and returns false after the last one. No script may be running or
// suspended.
func (r *Runtime) CountState() bool { return r.state.StepTrace() }

func stateFullText(library string, bytes, limit int64) string {
	return fmt.Sprintf("OOM library '%s' keeps %d bytes of Lua state, and all libraries together may keep %d: remove some of it, "+
		"reload the library, or raise script-max-memory and maxmemory", library, bytes, limit)
}
