package scripting

// Running a callback, and the functions of a timer.

import (
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	kinds "github.com/evald/evald/scripting/internal/callback"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/trigger"
)

// callbacks registers and runs triggers, timers, cron jobs and consumers. Their runs neither nest nor are preempted, so
// all of them reuse one call and one event.
type callbacks struct {
	*interpreter
	host   callbackHost
	libs   *libraries
	viewer *viewer

	call     command.Ctx // stands in for a client's command
	event    event
	handle   lua.Value // of event
	onResult func(c *lua.Call)
	returned error // the error reply that the callback has returned

	spec               command.Spec
	read, set, removal command.Spec // uses of one key. NoAuth makes ACL rules check the key alone
}

// callbackHost is what a run of a callback needs from the Runtime.
type callbackHost interface {
	runner
	failed(msg string)
	recordFiring(cb *callback, args [][]byte)
	recordEffect(spec *command.Spec, args [][]byte)
}

func (cs *callbacks) init(vm *interpreter, host callbackHost, libs *libraries, v *viewer) {
	cs.interpreter, cs.host, cs.libs, cs.viewer = vm, host, libs, v
	use := func(flags command.Flags, use command.KeyUse) command.Spec {
		return command.Spec{Arity: -2, Flags: flags | command.NoAuth, Keys: command.FirstArg(use)}
	}
	cs.read = use(command.ReadOnly, command.RO|command.Access)
	cs.set = use(command.Grows, command.RW|command.Update)
	cs.removal = use(command.Write, command.RW|command.Update)
	cs.spec = command.Spec{Name: "callback", Arity: 3, Flags: command.SkipMonitor, Group: command.GroupScripting}
	cs.call = command.Ctx{KS: cs.opt.KS, Env: cs.opt.Env, Spec: &cs.spec, Mode: command.InMulti}
	cs.onResult = func(c *lua.Call) {
		if t := c.Arg(1).Table(); t != nil && t.Get(cs.values.err).IsString() {
			cs.run.returned = strings.Clone(oneLine(luaarg.WithCode(cs.thrownText(c.Arg(1)))))
			cs.returned = command.Error(cs.run.returned)
			cs.event.Private = cs.isPrivate(&lua.Error{Value: c.Arg(1)}, cs.run.returned)
		}
	}
}

var errCallbackRuntime = errors.New("ERR Script exceeded trigger-max-runtime")

// runEvent runs a callback within the open unit. After an error the dispatcher undoes its changes.
func (cs *callbacks) runEvent(cb *callback, e *trigger.Event) error {
	u, env := &cs.run, cs.opt.Env
	c := &cs.call
	cb.args[2] = e.Key
	c.DB, c.Client, c.Args = c.KS.DB(cb.Database(e)), e.Owner, cb.args[:]
	st, p := cb.stats, cb.profile
	if e.DryRun {
		st, p = nil, nil
		cs.host.recordFiring(cb, c.Args)
	}
	cs.opt.CallbackBegins(c)
	cs.openEvents()
	var limit int64
	if cs.playback == nil {
		limit = cs.opt.Triggers.MaxRuntime()
	}
	cs.host.begin(c, cb.name, scriptLimits{flags: flagRollback | flagAllowOOM | flagCrossSlot, maxRuntime: limit}, false, st, p)
	u.function, u.nonPreemptible, u.explain, u.callback, u.owned = true, true, e.DryRun, cb, cb.lib
	u.script.Callback, u.script.Urgent = true, e.Urgent
	u.script.Wrote = true // its cause was admitted, or cannot be refused
	cs.enterLibrary(cb.lib)
	cs.hook(cb.lib.proto)
	cs.state.Hold()
	cs.event = event{Event: e, cs: cs, kind: cb.Kind, key: cs.state.NewString(e.Key)}
	cs.state.Lift()
	failure := cs.state.CallFunction(cb.callback, cs.onResult, cs.handle)
	if failure != nil && failure.Stop == errRuntime && u.maxRuntime == limit {
		failure.Stop = errCallbackRuntime
	}
	if failure != nil {
		e.Private = cs.isPrivate(failure, cs.errorMessage(failure))
	}
	err := cs.host.finish(failure)
	if err == nil && cs.returned != nil {
		err = cs.returned
		if st != nil {
			cs.host.failed(err.Error())
		}
	}
	env.Mark = env.Nanotime()
	e.CPUTime = u.meter.Used(env.Mark)
	u.meter.Stop()
	cs.host.account(c, env.Mark-u.began)
	u.callback = nil
	cs.opt.CallbackEnded(c, env.Mark-u.began)
	cs.forget()
	return err
}

// forget drops what belongs to the callback that has run last.
func (cs *callbacks) forget() {
	if args := cs.call.Args; args != nil {
		args[2] = nil // the key
	}
	cs.call.Client, cs.call.Args, cs.event, cs.returned = nil, nil, event{cs: cs}, nil
}

// mayUse keeps a run that has an owner's permissions from running code that someone could replace without the permission to deploy it.
func (l *libraries) mayUse(u *run, lib *library) error {
	if u.owned == nil || lib == u.owned || l.byName[lib.name] != lib || slices.Contains(u.owned.needs, lib.name) ||
		slices.Contains(l.dependents(lib.name), u.owned) || u.anyLibrary {
		return nil
	}
	what := "a callback"
	if !u.script.Callback {
		what = "a function that runs as its owner"
	}
	return command.Error("ERR " + what + " can use library '" + lib.name + "' only if its own library requires it at the top level")
}

// checkKey raises an error unless the running script may use a key as spec declares. It leaves the key in run.argv[1].
func (cs *callbacks) checkKey(c *lua.Call, spec *command.Spec, name, key []byte) {
	u := &cs.run
	u.resetArgs()
	u.argv = append(u.argv, name, key)
	u.ctx.Spec, u.ctx.Args = spec, u.argv
	if err := command.Check(&u.ctx); err != nil {
		cs.throw(c, err.Error())
	}
	cs.viewer.observe(spec, u.argv)
}

// timer implements the functions that register_timer returns.
type timer struct {
	*callbacks
	reg         *trigger.Registration
	set, remove []byte // their names in a dry run
}

func (cs *callbacks) timerHandle(cb *callback) lua.Value {
	t := &timer{cs, &cb.Registration, []byte(cb.name + ".at"), []byte(cb.name + ".cancel")}
	list := []lua.Function{
		{Name: "after", Fn: func(c *lua.Call) int { return t.schedule(c, cs.opt.KS.Now()) }},
		{Name: "at", Fn: func(c *lua.Call) int { return t.schedule(c, 0) }},
		{Name: "cancel", Fn: t.cancel},
		{Name: "due", Fn: t.due},
	}
	for i, f := range list {
		list[i].Fn = func(c *lua.Call) int {
			if kind := cs.run.frames.Confined(); kind != 0 {
				c.Errorf("%s", kinds.Refusal("timer."+f.Name, kind, kinds.MayUseKeys))
			}
			if !cs.run.active || cs.opt.Triggers == nil && !cs.taping() {
				c.Errorf("%s.%s can only be called inside a function, script or callback", cb.name, f.Name)
			}
			return c.Return1(cs.tapeValue(c, rawText(f.Name), func() lua.Value {
				f.Fn(c)
				return c.Pushed(-1)
			}))
		}
	}
	handle := luaarg.Natives(cs.state, list)
	cs.state.Protect(handle)
	return lua.TableValue(handle)
}

// database returns the database that the running script has selected, or raises an error if the timer does not serve it.
func (t *timer) database(c *lua.Call) int {
	db := t.run.ctx.DB.Index()
	if err := t.reg.CheckTimer(db); err != nil {
		t.throw(c, err.Error())
	}
	return db
}

// schedule is after and at. It returns the due time.
func (t *timer) schedule(c *lua.Call, base int64) int {
	u, key, ms := &t.run, c.CheckBytes(1), math.Ceil(c.CheckNumber(2))
	if !(ms >= 0 && ms <= float64(trigger.MaxTime-base)) {
		c.ArgError(2, "time is negative or out of range")
	}
	t.checkKey(c, &t.callbacks.set, t.set, key)
	due, size := base+int64(ms), 0
	for i := 3; i <= c.N(); i++ {
		arg := c.CheckBytes(i)
		u.argv, size = append(u.argv, arg), size+len(arg)
		if size > trigger.MaxArgs {
			c.ArgError(i, "the arguments of a timer exceed 64 KB")
		}
	}
	t.opt.Triggers.SetTimer(t.reg, t.database(c), key, due, u.argv[2:])
	if u.explain {
		u.argv = slices.Insert(u.argv, 2, []byte(lua.FormatNumber(float64(due))))
	}
	t.wrote(c)
	return c.Return1(lua.Number(float64(due)))
}

func (t *timer) cancel(c *lua.Call) int {
	key := c.CheckBytes(1)
	t.checkKey(c, &t.callbacks.removal, t.remove, key)
	found := t.opt.Triggers.CancelTimer(t.reg, t.database(c), key)
	t.wrote(c)
	return c.Return1(lua.Bool(found))
}

func (t *timer) due(c *lua.Call) int {
	key := c.CheckBytes(1)
	t.checkKey(c, &t.callbacks.read, nil, key)
	if at, ok := t.opt.Triggers.TimerDue(t.reg, t.database(c), key); ok {
		return c.Return1(lua.Number(float64(at)))
	}
	return c.Return1(lua.Bool(false))
}

// timerSteps is what a change of a timer costs, in steps of the VM.
const timerSteps = 50

// wrote applies the limits that follow a write command.
func (t *timer) wrote(c *lua.Call) {
	u := &t.run
	u.script.Wrote = true
	if u.explain {
		t.host.recordEffect(&t.callbacks.set, u.argv)
	}
	t.countHeld()
	t.state.Settle()
	if limit := t.opt.Env.MaxUnit; limit > 0 && t.opt.KS.UnitExceeds(limit) {
		u.undo = true
		t.state.Stop(errUnit)
	}
	c.Steps(timerSteps)
}
