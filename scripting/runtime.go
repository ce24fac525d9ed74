package scripting

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/internal/calendar"
	"github.com/evald/evald/scripting/delay"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/trigger"
)

// Options connect a runtime with its server.
type Options struct {
	KS  *engine.Keyspace
	Env *command.Env
	// Log writes a redis.log message to the server's log; level is 0 (debug) to 3 (warning).
	Log func(level int, msg string)
	// Warn, if set, logs a warning. Any goroutine may call it.
	Warn func(msg string, attributes ...any)
	// ReplicatesCommands, if set, reports whether a replica needs the commands that modules name for their changes.
	ReplicatesCommands func() bool
	// MayAwait, if set, reports whether the running unit may raise engine.Conflict to wait for a module's value.
	MayAwait func(a engine.Await) bool
	// WakeClient returns a client with the permissions of a library's owner, for the wake callback of a key. The error is a reply.
	WakeClient func(library string, db *engine.DB, key []byte) (command.Client, error)
	// UntrustedDeployer returns another user than that of a WakeClient who may change libraries, but not run TRIGGER OWNER; or "".
	UntrustedDeployer func(owner command.Client) string
	// Now returns the server's time in Unix microseconds, on any goroutine. If it is nil, RDB callbacks use the machine's.
	Now func() int64
	// Failed, if set, hears of every run that ends with an error which the code did not return itself.
	Failed func(err error)
	// Slow hears of every run that took Limits.SlowAfter or longer: its call, the script's SHA1 or the function's name, the error
	// or "", and how long it took in ns.
	Slow func(c *command.Ctx, name, failure string, nanos int64)
	// Ran, if set, is called after every run with its script's wait counters, which are nil for a callback. The run lasted from
	// began to Env.Mark, and nanos is that time without preemptions.
	Ran func(waits *delay.Stats, began, nanos int64)
	// Caller describes a client for SCRIPT ERRORS. It may be nil.
	Caller func(c command.Client) (user, addr, name string)
	// KeyChecks reads the headers of a library, on any goroutine. If it is nil, functions with the flag check-keys load but do not run.
	KeyChecks func(source string) KeyChecks
	// Zones has the time zone data. nil stands for the built-in data.
	Zones *calendar.Active
	// Version is REDIS_VERSION, Redis's level of compatibility, such as "7.4.2".
	Version string
	// Mark returns a position among the effects that a unit has queued outside the keyspace, such as messages
	// of PUBLISH. Unwind drops those queued since mark.
	Mark   func() int
	Unwind func(mark int)
	// CommandsAdded is called with the commands that a library has added, so that ACL rules know them.
	CommandsAdded func(specs []*command.Spec)
	// DeclareParameters is called with the parameters of all libraries when they change, and Parameter returns the value of
	// one. Both may be nil.
	DeclareParameters func([]command.ModuleParameter)
	Parameter         func(name string) string
	// FixedParameters stands in for Parameter in a tool. The parameters that it lacks have their defaults.
	FixedParameters map[string]string
	// Fits reports whether maxmemory allows a command to allocate more bytes, total with its earlier ones. It may be nil.
	Fits func(total, more int64) bool
	// Loaded is called with each script and library that a client has loaded: its SHA1 or name, and its source. It may be nil.
	Loaded func(name, source string)
	// OnLap is called whenever a script has allocated another sixteenth of its memory limit. limit is that
	// limit in bytes, and first says that it is the script's first call. If wait is not nil, the script
	// pauses until it returns. OnLap may be nil.
	OnLap func(limit int64, first bool) (wait func())
	// Afford is lua.Budget.Afford for all scripts. It may be nil.
	Afford func(bytes int64, again bool) (ok bool, collect func())
	// Rest yields the CPU to other processes for about 50 us, or less if a client has sent something. It may be nil.
	Rest func()
	// DebugReady returns an error if the client may not change its debug mode now. OpenConsole begins a debug
	// session with the client whose command is running. Both may be nil.
	DebugReady  func(c command.Client) error
	OpenConsole func(c command.Client) (Console, error)
	// Waiting reports whether there is anything to do for other clients, and waits for that up to wait ms. If short is set,
	// only those count whose commands are short. Beside serves them while the running script is suspended. Both may be nil: then
	// every script runs alone.
	Waiting func(wait int, short bool) bool
	Beside  func()
	// Compiling, if set, is called now and then while a source is compiled outside of a run. It may serve other clients, or raise
	// engine.Conflict.
	Compiling func()
	// CompileInBackground, if set, runs work on another goroutine, and calls Compiling until it has returned.
	CompileInBackground func(work func())
	// Outranked, if set, reports whether a suspended or waiting slow script has the right to run before the running one.
	Outranked func() bool
	// WhileBusy is called between the slices of a script that has run for longer than BusyAfter. The server
	// answers other clients in it, and may call Stop.
	WhileBusy func()
	// Triggers runs the callbacks that libraries register. If it is set, CallbackBegins and CallbackEnded hear of each run.
	Triggers       *trigger.Dispatcher
	CallbackBegins func(c *command.Ctx)
	CallbackEnded  func(c *command.Ctx, nanos int64)
	// RunsAs, if set, is called when a function or command begins to run with the permissions of its library's owner.
	RunsAs func(owner string)
}

// Limits are the settings that CONFIG SET changes.
type Limits struct {
	BusyAfter  int64 // busy-reply-threshold in ms; 0: never busy
	MaxRuntime int64 // script-max-runtime in ms; 0: no limit
	MaxMemory  int64 // script-max-memory in bytes; 0: no limit
	MaxSource  int   // lua-max-script-size in bytes
	DebugWait  int64 // script-debug-timeout in ms: how long a debugger waits for its user; 0: for ever
	SlowAfter  int64 // a run that takes so many ns is slow; 0: none is
	Rollback   bool  // script-rollback yes: even error and assert undo every script
	Versions   int   // function-versions: earlier versions that are kept of each library
	Concurrent bool  // script-concurrency: a long script can be preempted
	AsideAfter int64 // a script is preempted after this many ns; only tests change it
	MaxLoad    int64 // ns of CPU time for a new library's top level; 0: the default. Only tests change it

	KeepAccidents bool // script-rollback no: as in Redis, a script that fails by accident keeps its writes
}

// DefaultLimits returns the limits of a new Runtime. A server replaces them with those of its configuration, which by
// default also allows preemption.
func DefaultLimits() Limits {
	return Limits{BusyAfter: 5000, DebugWait: 300_000, MaxMemory: 1 << 30, MaxSource: 64 << 20,
		AsideAfter: DefaultPreemptAfter, Versions: 10}
}

// Runtime is the scripting part of one server.
type Runtime struct {
	// Distributed, if set, reports whether several primaries share the libraries. Clients then send each change to all of
	// them, so a repetition must succeed and change nothing.
	Distributed func() bool
	OnFlush     func() // if set, follows SCRIPT FLUSH

	Limits Limits
	// AnyCommand lets scripts call commands that are denied to them. DEBUG SET-DISABLE-DENY-SCRIPTS sets it.
	AnyCommand bool

	interpreter
	loader    loader
	modules   modules
	callbacks callbacks
	debug     debugger
	errors    errorLog

	scripts      *cache
	names        scriptNames
	libs         *libraries // the loader's
	refs         []command.KeyRef
	suspended    []*suspendedRun
	numSuspended int  // how many of suspended are in use
	covering     bool // SCRIPT COVERAGE is on
	probed       probedSources
	covered      *coveredScripts // nil unless it is by statement
	busiest      busiest
	viewer       viewer

	budget       runBudget
	afford       func(int64, bool) (bool, func())
	onResult     func(c *lua.Call)
	errorHandler lua.Value
	withoutUndo  bool // set by BenchmarkUndo, to compare
}

// New returns a runtime. Commands declares its commands.
func New(o Options) *Runtime {
	r := &Runtime{Limits: DefaultLimits(), interpreter: interpreter{opt: o, state: lua.New()}, scripts: newCache(), libs: newLibraries()}
	r.run = r.restingRun()
	r.budget.hooks, r.onResult = lua.Budget{OnSlice: r.slice, Rest: o.Rest}, r.deliver
	o.Env.Unmetered, o.KS.OnRestInTriggers = r.unmetered, r.stopOvertime
	if o.OnLap != nil {
		r.budget.hooks.OnLap = func() func() {
			r.run.laps++
			return o.OnLap(r.run.maxMemory, r.run.laps == 1)
		}
	}
	if o.Afford != nil {
		r.afford = func(bytes int64, again bool) (bool, func()) {
			ok, collect := o.Afford(bytes, again)
			r.run.starved = !ok
			return ok, collect
		}
	}
	r.state.OnSharedWrite(r.sharedWrite)
	r.state.SetUnmetered(r.unmetered)
	r.state.OnThrow(r.noteThrown)
	r.libs.keepers = r.state.Keepers()
	r.values.intern(r.state)
	r.errorHandler = r.state.NewNative("error", r.errorText)
	vm := &r.interpreter
	r.loader = loader{interpreter: vm, host: r, settings: &r.Limits, modules: &r.modules, callbacks: &r.callbacks, afford: r.afford,
		libs: r.libs, registered: map[string]*customCommand{}}
	r.modules.init(vm, r, &r.loader, r.errorHandler)
	r.callbacks.init(vm, r, r.libs, &r.viewer)
	r.debug = debugger{interpreter: vm, host: r, loader: &r.loader, limits: &r.Limits}
	r.errors = errorLog{interpreter: vm, host: r, loader: &r.loader}
	r.openRedis()
	r.loader.openLoading()
	o.KS.RegisterRows(scriptRows, (*scriptSource)(r))
	r.names.bySHA = map[string]deployment{}
	o.KS.RegisterRows(namedrow.ScriptName, &r.names)
	o.KS.RegisterRows(libraryRows, (*librarySource)(r))
	o.KS.RegisterRows(versionRows, (*versionSource)(r))
	o.KS.RegisterRows(namedrow.Layout, r.modules.api.Layouts)
	o.KS.Layouts = r.modules.api
	return r
}

// replyStrings are the field names of reply tables, as Lua strings that are made once.
type replyStrings struct {
	err, ok, okText, ignore, double, bigNumber, verbatim, str, format, mapField, set lua.Value
}

func (v *replyStrings) intern(s *lua.State) {
	v.err, v.ok, v.okText = s.Intern("err"), s.Intern("ok"), s.Intern("OK")
	s.Intern("KEYS") // so that the constants of scripts are the keys of these globals
	s.Intern("ARGV")
	v.ignore = s.Intern("ignore_error_stats_update")
	v.double, v.bigNumber, v.verbatim = s.Intern("double"), s.Intern("big_number"), s.Intern("verbatim_string")
	v.str, v.format, v.mapField, v.set = s.Intern("string"), s.Intern("format"), s.Intern("map"), s.Intern("set")
}

// kill asks the running script or function to stop. It is called on the loop, from inside WhileBusy. force
// also stops one that has written, and undoes its changes.
func (u *run) kill(function, force bool) error {
	switch {
	case !u.active:
		return errNotBusy
	case u.function && !function:
		return errBusyFunction
	case !u.function && function:
		return errBusyScript
	case u.script.Wrote && !u.undo && !force:
		return errUnkillable
	}
	u.killed, u.undo = true, u.undo || force
	return nil
}

// Stop ends the running script at its next budget check, and the preempted ones, and rolls back their writes.
func (r *Runtime) Stop() {
	r.run.killed, r.run.undo = true, true
	for _, a := range r.suspended[:r.numSuspended] {
		a.run.killed, a.run.undo = true, true
	}
}

// BusyError returns the reply to clients while a script is busy.
func (r *Runtime) BusyError() error {
	if r.longest().function {
		return errBusyFunction
	}
	return errBusyScript
}

// Running reports whether a script is running.
func (r *Runtime) Running() bool { return r.run.active }

var errKilled error = command.Error(textKilled)
