// Package module implements the Lua API of docs/build/modules.md: declarations, values and their storage, and the state of a call.
// Package scripting is its Host: it loads the libraries, and starts and finishes the runs. An API belongs to the goroutine of its
// Lua state.
package module

import (
	"errors"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/vectors"
	"github.com/evald/evald/scripting/lua"
)

// TextMemory is the error of a run that has exceeded its memory limit.
const TextMemory = "ERR Script exceeded script-max-memory"

// ErrUnit stops a run that has written too much.
var ErrUnit = errors.New("ERR Script exceeded max-unit-bytes")

// Host is what the API needs from the scripting runtime.
type Host interface {
	// Throw raises an error reply. ThrownText is the reply for a thrown value. Abort stops the run and rolls it back.
	Throw(c *lua.Call, reply string)
	// Refuse is Throw for a reply that the module's code has worded for its caller.
	Refuse(c *lua.Call, reply string)
	ThrownText(v lua.Value) string
	Abort(err error)

	// Loading returns the library whose top level is running, or nil.
	Loading() Library
	// Use precedes the call of a callback of lib, a result of Loading. It can raise engine.Conflict, or stop the run.
	Use(lib Library)
	// Caller returns the call that began the run, or nil outside of one. byClient is false for a trigger or job.
	Caller() (call *command.Ctx, byClient bool)
	AllowsOOM() bool
	// MayAwait reports whether the run can be rolled back and retried, and the server will meet that need meanwhile.
	MayAwait(a engine.Await) bool
	// CountHeld charges the run for the memory of its writes.
	CountHeld()
	Parameter(name, initial string) string
	Warn(text string)

	// Explain reports an access if this is a run of SCRIPT EXPLAIN.
	Explain(spec *command.Spec, args [][]byte)
	Debugging() bool
	// Taping reports whether the run is recorded or replayed. Tape and TapeValue then record an input, or return the recorded one.
	// The function for Tape is allocated, so frequent callers ask Taping first.
	Taping() bool
	Tape(c *lua.Call, call string, read func() lua.Value) lua.Value
	TapeValue(c *lua.Call, db *engine.DB, key []byte, t engine.ModuleType, m engine.ModuleValue, err error) (engine.ModuleValue, error)
	KeyOnTape(key []byte) string
}

// A Library is the one that declares a module.
type Library interface {
	// Claim reserves a name, and returns false if it is taken.
	Claim(name string) bool
}

// Run points to the state of the host's current run that every access to a value needs.
type Run struct {
	Frames             *Frames
	Ctx                *command.Ctx // as for redis.call
	Script             *command.Script
	MaxMemory          *int64
	Calls, Resumptions *uint64 // of redis.call; after preemptions
}

// API is the module API of one Lua state.
type API struct {
	Layouts      *Layouts
	BundledTypes map[string]bool
	// Yield, if set, reports work of an RDB callback that does not count against its budget. It may raise an error.
	Yield   func(bytes int)
	Indexes vectors.Indexes
	// Fits reports whether maxmemory allows a command to allocate more bytes, total with its earlier ones. It may be nil.
	Fits func(total, more int64) bool
	// ReplicatesCommands reports whether a replica needs the commands of module.replicate. It may be nil.
	ReplicatesCommands func() bool

	host  Host
	run   Run
	state *lua.State
	ks    *engine.Keyspace
	env   *command.Env

	outlines map[string]Outline // of the bundled types

	value, buffer, entries, array, vectors class
	table, index, slice                    class
	scratch                                rowScratch
	options                                class
	cursors                                cursors
	work                                   *workspace
	memos                                  memos
	access                                 *valueAccess
}

// New returns the API for a state.
func New(host Host, run Run, state *lua.State, ks *engine.Keyspace, env *command.Env) *API {
	return &API{Layouts: &Layouts{rows: map[string]layouts{}}, BundledTypes: map[string]bool{},
		host: host, run: run, state: state, ks: ks, env: env}
}

// stamp changes whenever something other than a frame's handles may have changed or moved a key.
func (hs *API) stamp() uint64 { return *hs.run.Calls + *hs.run.Resumptions }

// Disturb lets a test imitate a preemption. It overwrites the scratch memory of bulk operations, and returns the first open value, if
// there is one, for the test to move.
func (hs *API) Disturb() *engine.ModuleValue {
	*hs.work = workspace{}
	if f := hs.run.Frames.Top; f.opened > 0 {
		return &f.values[0].m
	}
	return nil
}
