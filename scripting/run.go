package scripting

// One run of a script or function: its beginning, the ends of its slices, and its end.

import (
	"errors"
	"strconv"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/luasource"
	"github.com/evald/evald/scripting/trigger"
)

// begin starts a run for the call c. The run is at rest (run_state.go), so begin sets only what depends on the call.
func (r *Runtime) begin(c *command.Ctx, name string, l scriptLimits, readOnly bool, st *stats, p *profile) {
	if st != nil && st.slow >= slowFrom {
		r.deferSlow()
	}
	u := &r.run
	u.progress = progress{}
	u.flags, u.undo = l.flags, r.Limits.Rollback || l.flags&flagRollback != 0
	u.maxRuntime, u.maxMemory = lower(r.Limits.MaxRuntime, l.maxRuntime), lower(r.Limits.MaxMemory, l.maxMemory)
	s := &u.script
	s.ReadOnly, s.Drains = readOnly || l.flags&flagNoWrites != 0, l.flags&flagAllowOOM != 0
	s.AllowOOM = s.Drains || !c.Env.OutOfMemory
	s.AnyCommand, s.AnySlot = r.AnyCommand, l.flags&(flagCompat|flagCrossSlot) != 0
	u.name, u.stats, u.caller, u.out, u.args = name, st, c, c.Reply, c.Args
	u.ctx.DB, u.ctx.Client, u.ctx.Mode = c.DB, c.Client, c.Mode|command.InScript
	u.sink.proto = 2
	now := r.opt.Env.Mark
	if now == 0 {
		now = r.opt.Env.Nanotime()
	}
	u.active, u.started, u.began, u.sliced, u.slice = true, now, now, now, lua.DefaultSlice
	u.meter.Start(now)
	if r.Limits.AsideAfter < DefaultPreemptAfter {
		u.slice = eagerSlice
	}
	if p != nil || r.session != nil || len(r.errors.recorded) > 0 {
		r.observe(p)
	}
	ks := r.opt.KS
	if r.Limits.Concurrent && u.ctx.Mode&command.InMulti == 0 {
		ks.TrackReads()
	}
	// Every script that may write runs under undo: SCRIPT KILL FORCE and redis.rollback may need it.
	if !u.script.ReadOnly && !r.withoutUndo {
		u.saved = true
		r.setSavepoint(&u.save)
	}
	u.touches, u.held = ks.UnitTouches(), ks.Held()
	if ks.Replaying { // a primary has accepted the command
		u.maxRuntime, u.maxMemory = 0, 0
	}
	if terms := (budgetTerms{u.slice, u.maxMemory, ks.Replaying}); terms != r.budget.terms {
		r.prepareBudget(terms)
	}
	r.state.BeginRun(&r.budget.prepared)
}

// observe attaches the debug session, the profile p and a tape to the run that begins, as far as they apply.
func (r *Runtime) observe(p *profile) {
	u := &r.run
	if d := r.session; d != nil {
		u.undo, u.stats, p = u.undo || !d.sync, nil, nil
		u.slice = 1 // see HookLines
	}
	if r.errors.recorded[u.name] {
		u.tape = r.newTape()
	}
	if p != nil && r.numSuspended == 0 { // else a conflict may end the run half way, and would leave the hooks
		if u.measured = p.measure(u.began); u.measured.profile != nil {
			u.slice = min(u.slice, profileSlice)
		}
	}
}

// runBudget is the budget of the latest run. Most runs have that of the one before.
type runBudget struct {
	hooks    lua.Budget // the functions, which are the same for all
	terms    budgetTerms
	prepared lua.PreparedBudget
}

// budgetTerms are all in which the budgets of two runs can differ.
type budgetTerms struct {
	slice     int
	memory    int64
	replaying bool
}

func (r *Runtime) prepareBudget(terms budgetTerms) {
	b := r.budget.hooks
	b.Slice, b.Memory = terms.slice, terms.memory
	if !terms.replaying {
		b.Afford = r.afford
	}
	r.budget.terms, r.budget.prepared = terms, b.Prepare()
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

// finish ends the run, and puts its state to rest. It returns the reply for err, and undoes the run's changes if it must.
func (r *Runtime) finish(err *lua.Error) (reply error) {
	u := &r.run
	if r.session != nil || u.measured.profile != nil {
		r.state.UnhookLines()
		r.endMeasurement()
	}
	if u.callback == nil { // runEvent has yet to read it
		u.meter.Stop()
	}
	if err != nil {
		reply = r.failureReply(err)
	} else {
		u.frames.NoteEffects()
	}
	u.popFrames()
	u.touches, u.bytes = r.opt.KS.UnitTouches()-u.touches, r.state.Memory()
	if err != nil || u.returned != "" {
		r.errors.add(err)
	}
	if u.saved {
		d := r.session
		r.settle(err != nil && u.undo || d != nil && !d.sync)
	}
	u.release()
	return reply
}

// failureReply returns the reply for the error that ends the run. It takes back what the run has replied, counts the failure, and decides
// whether the run is undone.
func (r *Runtime) failureReply(err *lua.Error) error {
	u := &r.run
	chosen := u.frames.InCommand() && err.Value.IsTable() // a module's error reply, not a bug
	if chosen {
		err.Trace = lua.Trace{}
	}
	// Redis would have run the script to its end.
	u.undo = u.undo || errors.Is(err.Stop, lua.ErrMemory) || errors.Is(err.Stop, lua.ErrStateFull)
	u.undo = u.undo || !err.Deliberate && r.undoesAccidents()
	u.output.withdraw(r)
	message := r.errorMessage(err)
	reply := r.scriptError(message, err)
	if r.opt.Failed != nil && !chosen {
		r.opt.Failed(reply)
	}
	if r.hidesError(err, message) {
		reply = r.scriptError(disclose.Error(message), err)
	}
	if v := err.Value; err.Stop == nil && v.IsTable() {
		u.caller.Counted = v.Table().Get(r.values.ignore).Truthy()
	}
	if u.stats != nil {
		r.failed(reply.Error())
	}
	return reply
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
	r.run.popFrames() // Lua state may have kept a handle, which must expire
	r.run = r.restingRun()
	r.callbacks.forget()
	r.loading, r.loader.resolving = nil, nil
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
	if vm.session != nil || vm.run.measured.profile != nil {
		vm.hookLines(p)
	}
}

func (vm *interpreter) hookLines(p *lua.Proto) {
	if d := vm.session; d != nil {
		d.code = p
		vm.state.HookLines(p, d.newLine)
	} else {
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
