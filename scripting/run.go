package scripting

// One run of a script or function: its beginning, the ends of its slices, and its end.

import (
	"errors"
	"strconv"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/internal/cputime"
	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/luasource"
	"github.com/evald/evald/scripting/trigger"
)

// run is the state of the running script or function.
type run struct {
	active   bool
	name     string // SHA1 or name of the function, for errors
	flags    scriptFlags
	script   command.Script // for command.Check
	caller   *command.Ctx   // the call of EVAL, FCALL or a custom command; nil between runs
	out      command.Reply  // the caller's
	args     [][]byte       // the caller's
	ctx      command.Ctx    // for the commands that redis.call runs
	sink     sink
	argv     [][]byte
	mostArgs int    // the elements of argv that the run has used
	text     []byte // of the numbers in argv
	killed   bool
	started  int64 // ns; moves forward by the time of each suspension
	began    int64 // ns, by the clock
	yielded  int64 // when it last offered to serve other clients, ns; 0: never
	pause    int64 // how long others were served then, ns; 0: no client was waiting
	sliced   int64 // when the last slice ended, ns
	stepped  int64 // steps at the last slice's end
	slice    int   // steps of a slice
	steps    int64 // used when the last redis.call began
	save     savepoint
	saved    bool // save is set
	held     int  // Keyspace.Held when the run began
	output   replyDraft
	undo     bool // any error undoes the run's changes; see also undoesAccidents
	function bool // it is a function or custom command
	explain  bool // SCRIPT EXPLAIN: a dry run that collects effects
	effects  []effect
	native   *lua.Call // the redis.call under way
	inCall   bool      // its command is at a yield point
	depth    int       // of custom commands that call each other
	slow     bool      // it has run for DefaultPreemptAfter, and done heavyWork
	once     bool      // it cannot be undone and run again

	nonPreemptible bool

	meter      cputime.Meter
	maxRuntime int64 // ms
	maxMemory  int64 // bytes; 0: no limit
	laps       int   // calls of Options.OnLap
	starved    bool  // Options.Afford has refused it
	exact      int   // bytes held outside of Lua up to which an estimate is enough
	calls      uint64
	yields     int64 // inside its commands
	touches    int
	bytes      int64
	stats      *stats // nil: not counted
	failure    string // the error with which the run ended
	returned   string // the error that it has returned as its whole reply
	tape       *tape  // nil: it is neither recorded nor replayed
	measured   measurement
	callback   *callback // nil: a client has called it
	owned      *library  // whose owner's permissions it has: that of a callback, or of a function with the flag run-as-owner; else nil
	private    privateErrors

	used   stateUse
	frames module.Frames // of the modules' commands that are running
}

// begin starts a run for the call c.
func (r *Runtime) begin(c *command.Ctx, name string, l scriptLimits, readOnly bool, st *stats, p *profile) {
	r.deferIfSlow(st)
	u := &r.run
	u.active, u.name, u.flags, u.function, u.explain = true, name, l.flags, false, false
	u.script = command.Script{} // a literal with the fields would be built on the stack and then copied
	u.script.ReadOnly = readOnly || l.flags&flagNoWrites != 0
	u.script.Drains = l.flags&flagAllowOOM != 0
	u.script.AllowOOM = u.script.Drains || !c.Env.OutOfMemory
	u.script.AnyCommand, u.script.AnySlot = r.AnyCommand, l.flags&(flagCompat|flagCrossSlot) != 0
	u.killed, u.steps, u.calls, u.yields, u.depth, u.owned = false, 0, 0, 0, 0, nil
	u.caller, u.out, u.args, u.stats = c, c.Reply, c.Args, st
	x := &u.ctx
	x.KS, x.Env, x.DB, x.Client, x.Mode, x.Reply = c.KS, c.Env, c.DB, c.Client, c.Mode|command.InScript, &u.sink
	x.Script = &u.script
	u.sink.reset(&r.interpreter, 2)
	if u.started = r.opt.Env.Mark; u.started == 0 {
		u.started = r.opt.Env.Nanotime()
	}
	u.began, u.sliced, u.stepped, u.slice = u.started, u.started, 0, lua.DefaultSlice
	u.meter.Start(u.started)
	u.yielded, u.pause, u.slow, u.nonPreemptible, u.once = 0, 0, false, false, false
	if r.Limits.AsideAfter < DefaultPreemptAfter {
		u.slice = eagerSlice
	}
	if r.Limits.Concurrent && c.Mode&command.InMulti == 0 {
		r.opt.KS.TrackReads()
	}
	u.undo = r.Limits.Rollback || l.flags&flagRollback != 0
	if d := r.session; d != nil {
		u.undo, u.stats, p = u.undo || !d.sync, nil, nil
		u.slice = 1 // see HookLines
	}
	if len(r.errors.recorded) > 0 && r.errors.recorded[name] {
		u.tape = r.newTape()
	}
	// Every script that may write runs under undo: SCRIPT KILL FORCE and redis.rollback may need it.
	if u.saved = !u.script.ReadOnly && !r.withoutUndo; u.saved {
		r.setSavepoint(&u.save)
	}
	u.touches, u.held, u.output = r.opt.KS.UnitTouches(), r.opt.KS.Held(), replyDraft{}
	u.maxRuntime = lower(r.Limits.MaxRuntime, l.maxRuntime)
	u.maxMemory, u.laps, u.starved = lower(r.Limits.MaxMemory, l.maxMemory), 0, false
	budget := &r.budget
	budget.Afford = r.afford
	if c.KS.Replaying { // a primary has accepted the command
		u.maxRuntime, u.maxMemory, budget.Afford = 0, 0, nil
	}
	u.exact = int(u.maxMemory / 2)
	u.measured = measurement{}
	if p != nil && r.numSuspended == 0 { // else a conflict may end the run half way, and would leave the hooks
		if u.measured = p.measure(u.began); u.measured.profile != nil {
			u.slice = min(u.slice, profileSlice)
		}
	}
	budget.Slice, budget.Memory = u.slice, u.maxMemory
	r.state.BeginRun(budget)
}

// lower returns the lower of two limits. 0 means no limit.
func lower(a, b int64) int64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// slice is the budget's OnSlice: the VM calls it at the end of every slice.
func (r *Runtime) slice() error {
	u := &r.run
	r.opt.Env.Mark = 0
	now := r.opt.Env.Nanotime()
	u.measured.sample(now)
	ms := (now - u.started) / 1e6
	if d := r.session; d != nil && r.Limits.BusyAfter > 0 && ms >= r.Limits.BusyAfter {
		d.late = true
	}
	if r.overtime(now) {
		return errRuntime
	}
	took := now - u.sliced
	if r.maybePreempt(now) {
		now = r.opt.Env.Nanotime()
		u.yielded = now
	} else if r.busy(now) && r.opt.WhileBusy != nil {
		r.unmetered(r.opt.WhileBusy)
		now = r.opt.Env.Nanotime()
	}
	if u.slow {
		steps := r.state.Steps()
		r.pace(took, steps-u.stepped)
		u.stepped = steps
	}
	u.sliced = now
	if u.killed {
		return errKilled
	}
	return nil
}

// While a script takes long, other clients are served only between its slices. pace keeps the slices this short.
const (
	longSlice  = 80_000 // ns; a longer slice makes the next one shorter
	shortSlice = 20_000 // ns; a shorter slice makes the next one longer
	fewSteps   = 100
	manySteps  = lua.DefaultSlice / 8
)

// pace sets the number of steps in the next slice of a slow script, by how long the last one took. took is
// that time in ns, and steps is what the slice used. A slice that ended before its steps were used up does
// not make the next longer.
func (r *Runtime) pace(took, steps int64) {
	u := &r.run
	n := u.slice
	switch {
	case took > longSlice && n > fewSteps: // at once: by halves, slices would still be long when the GC runs
		n = max(fewSteps, int(int64(n)*longSlice/2/took))
	case n > manySteps:
		n = manySteps
	case r.session != nil: // its slices are one step
	case took < shortSlice && steps >= int64(n) && 2*n <= manySteps && u.measured.profile == nil:
		n *= 2
	}
	if n != u.slice {
		u.slice = n
		r.state.SetSlice(n)
	}
}

var (
	errRuntime = errors.New("ERR Script exceeded script-max-runtime")
	errUnit    = module.ErrUnit
	errOutput  = errors.New("ERR Script exceeded client-output-buffer-limit")
	errMemory  = module.TextMemory
	errStarved = "OOM Script stopped: the server is close to the memory limit of its cgroup or machine"
)

// finish ends the run. It returns the reply for err, and undoes the run's changes if it must.
func (r *Runtime) finish(err *lua.Error) error {
	u := &r.run
	if r.session != nil {
		r.state.UnhookLines()
	}
	r.setArgGlobals(scriptArgs{})
	r.endMeasurement()
	if u.callback == nil { // runEvent has yet to read it
		u.meter.Stop()
	}
	chosen := u.frames.InCommand() && err != nil && err.Value.IsTable() // a module's error reply, not a bug
	if chosen {
		err.Trace = lua.Trace{}
	}
	for u.frames.Top != nil {
		u.popFrame()
	}
	var reply error
	if err != nil {
		// Redis would have run the script to its end.
		u.undo = u.undo || errors.Is(err.Stop, lua.ErrMemory) || errors.Is(err.Stop, lua.ErrStateFull)
		u.undo = u.undo || !err.Deliberate && r.undoesAccidents()
		u.output.withdraw(r)
		message := r.errorMessage(err)
		reply = r.scriptError(message, err)
		if r.opt.Failed != nil && !chosen {
			r.opt.Failed(reply)
		}
		if r.hidesError(err, message) {
			reply = r.scriptError(disclose.Error(message), err)
		}
		if v := err.Value; err.Stop == nil && v.IsTable() {
			u.caller.Counted = v.Table().Get(r.values.ignore).Truthy()
		}
	}
	if u.stats != nil {
		u.touches = r.opt.KS.UnitTouches() - u.touches
		u.bytes = r.state.Memory()
		if reply != nil {
			r.failed(reply.Error())
		}
	}
	if err != nil || u.returned != "" {
		r.errors.add(err)
		u.returned = ""
	}
	u.dropValues()
	if u.saved {
		d := r.session
		r.settle(err != nil && u.undo || d != nil && !d.sync)
	}
	u.active, u.caller, u.ctx.Client = false, nil, nil // the next run must not have this client's rights
	return reply
}

// maxKeptArgs is how many arguments of a redis.call the next run finds room for.
const maxKeptArgs = 1024

// dropValues keeps a finished run from pinning its arguments, replies and other values.
func (u *run) dropValues() {
	u.resetArgs()
	if cap(u.argv) > maxKeptArgs {
		u.argv, u.text = nil, nil
	}
	used := u.argv[:min(u.mostArgs, cap(u.argv))]
	for i := 0; i < len(used); i++ { // clear, and so a range loop, costs more for a few pointers
		used[i] = nil
	}
	if len(u.sink.open) > 0 { // the run was stopped in the middle of a reply
		u.sink.open = nil
	}
	u.mostArgs, u.args, u.ctx.Args, u.native, u.sink.result = 0, nil, nil, nil, lua.Nil
	u.tape, u.owned = nil, nil
	u.private.reset()
	u.used.reset()
}

// Abort resets the runtime after a panic that may have gone through a script. The caller undoes the unit.
func (r *Runtime) Abort() {
	r.state.UnhookLines()
	r.state.Reset()
	if d := r.session; d != nil {
		r.session = nil
		d.console.Close()
	}
	r.run.meter.Stop()
	r.run = run{}
	r.loading, r.loader.resolving = nil, nil
	r.setArgGlobals(scriptArgs{})
}

// scriptError returns the reply for a run that ended with an error: the text, the script's name, and the
// place. All libraries have one chunk name, so the reply names the library if the place is in a required one.
// After Redis's text come the script's name, and the place in the original files if that differs.
func (r *Runtime) scriptError(msg string, e *lua.Error) error {
	if e.Trace.Line > 0 {
		msg += " script: " + r.run.name + ", on " + e.Trace.Source + ":" + strconv.Itoa(e.Trace.Line) + "."
	}
	origin, s := luasource.Place{}, r.cachedScript(r.run.name)
	if s != nil && e.Trace.Source == "@user_script" {
		origin = r.origin(s, e.Trace.Line)
	}
	if stack := e.Stack(); len(stack) > 0 && stack[0].Source == libraryChunk {
		own := r.callee().lib
		if f := r.loader.function([]byte(r.run.name)); own == nil && r.run.function && f != nil { // as in a debug session
			own = f.lib
		}
		name := r.errors.libraryOf(stack[0].Proto)
		if name != "" && (own == nil || own.name != name) {
			msg += " (library " + name + ")"
		}
		if lib := r.libs.byName[name]; lib != nil {
			origin = lib.origin(e.Trace.Line)
		}
	}
	if s != nil && e.Trace.Line > 0 && r.identify(s).name != "" && r.loader.bundled.scripts[s.sha] == nil {
		msg += " (script " + s.identity.name + ")"
	}
	if origin.Line > 0 && origin != (luasource.Place{Line: e.Trace.Line}) {
		msg += " (at " + origin.String() + ")"
	}
	return command.Error(oneLine(msg))
}

// oneLine replaces line ends by spaces, because an error or status is one line of the protocol.
func oneLine(s string) string {
	for i := range len(s) {
		if s[i] == '\r' || s[i] == '\n' {
			b := []byte(s)
			for j := i; j < len(b); j++ {
				if b[j] == '\r' || b[j] == '\n' {
					b[j] = ' '
				}
			}
			return string(b)
		}
	}
	return s
}

// hook makes the debug session or the profile, if there is one, hear of the lines of p.
func (vm *interpreter) hook(p *lua.Proto) {
	if d := vm.session; d != nil {
		d.code = p
		vm.state.HookLines(p, d.newLine)
	} else if vm.run.measured.profile != nil {
		vm.measureLines(p)
	}
}

// callee is what a run executes.
type callee struct {
	lib        *library // nil for a script
	script     *script
	command    bool // its args are all that follow the name, keys included
	keys, args [][]byte
	event      *trigger.Event // of a callback
}

// callee looks the running code up, so that runs which succeed need not note it.
func (r *Runtime) callee() (c callee) {
	u := &r.run
	if u.callback != nil {
		return callee{lib: u.callback.lib, keys: u.args[2:], args: r.callbacks.event.Args, event: r.callbacks.event.Event}
	}
	name := []byte(u.name)
	if !u.function {
		c.script = r.script(name)
	} else if cmd := r.loader.customCommand(name); cmd != nil && cmd.spec.Name == u.caller.Spec.Name {
		c.lib, c.command, c.args = cmd.lib, true, u.args[1:]
		refs, _ := cmd.spec.KeyRefs(nil, u.args)
		c.keys, _ = cmd.splitArgs(u.args, refs)
		return c
	} else if f := r.loader.function(name); f != nil && f.stats == u.stats {
		c.lib = f.lib
	} else {
		return c
	}
	if len(u.args) > 2 {
		n, _ := numkeys(u.caller)
		c.keys, c.args = u.args[3:3+n], u.args[3+n:]
	}
	return c
}
