package scripting

// redis.register_trigger, register_timer, register_cron and register_consumer. Package trigger decides when they run.

import (
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/trigger"
)

// callback is a registration with its Lua function. Its name is unique among all functions and callbacks, in any case.
type callback struct {
	function
	trigger.Registration
	args [3][]byte // what MONITOR and SLOWLOG show: kind, name and key
}

// maxCallbacks is how many registrations a library can have.
const maxCallbacks = 1000

func (cs *callbacks) openRegistrations(t *lua.Table) {
	add := func(kind trigger.Kind, options ...string) {
		name := "register_" + string(kind)
		options = append([]string{"name", "callback", "db"}, options...)
		cs.state.SetField(t, name, cs.state.NewNative(name, func(c *lua.Call) int {
			return cs.register(luaarg.Declare(c, cs.loading != nil, "redis."+name, c.Arg(1), options...), kind)
		}))
	}
	add(trigger.Trigger, "prefix", "on")
	add(trigger.Timer, "retries")
	add(trigger.Cron, "schedule", "timezone", "every", "key", "retries")
	add(trigger.Consumer, "prefix", "retries", "max_lag")
}

func (cs *callbacks) register(d luaarg.Declaration, kind trigger.Kind) int {
	lib, name := cs.loading, strings.Clone(d.Text("name"))
	cb := &callback{
		function: function{name: name, lib: lib, callback: d.Get("callback", lua.KindFunction)},
		Registration: trigger.Registration{Kind: kind, Name: name, Line: d.Call.Line(),
			DB:      int(d.Integer("db", 0, 0, 254)),
			AnyDB:   kind == trigger.Timer && !d.Has("db"),
			Prefix:  strings.Clone(d.Text("prefix")),
			Retries: int(d.Integer("retries", trigger.DefaultRetries, 0, trigger.MaxRetries)),
			MaxLag:  d.Integer("max_lag", 0, 1, math.MaxInt32)},
		args: [3][]byte{[]byte(kind), []byte(name)},
	}
	cb.Call = func(e *trigger.Event) error { return cs.runEvent(cb, e) }
	d.Require(d.Call.N() == 1, "takes one table of named arguments")
	d.Require(validName(name) && len(name) <= trigger.MaxName, "name must have 1 to 100 letters, digits or underscores")
	d.Require(!cb.callback.IsNil(), "callback is required")
	d.Require(len(lib.callbacks) < maxCallbacks, "a library can have at most 1000 registrations")
	d.Require(!slices.ContainsFunc(lib.callbacks, func(o *callback) bool { return strings.EqualFold(o.name, name) }),
		"the name "+name+" is used twice")
	switch kind {
	case trigger.Cron:
		cb.readSchedule(d, cs.interpreter)
	case trigger.Trigger, trigger.Consumer:
		d.Require(d.Has("prefix"), "prefix is required; '' matches every key")
		cb.readChanges(d)
	}
	lib.callbacks = append(lib.callbacks, cb)
	if kind == trigger.Timer {
		return d.Call.Return1(cs.timerHandle(cb))
	}
	return 0
}

func (cb *callback) readChanges(d luaarg.Declaration) {
	const problem = "on must be a list of some of 'create', 'update', 'delete', 'expire' and 'evict'"
	on := d.Get("on", lua.KindTable).Table()
	if on == nil {
		return
	}
	for c := range trigger.Changes {
		cb.Ignores[c] = true
	}
	d.Require(on.Len() > 0, problem)
	luaarg.Each(on, func(k, v lua.Value) {
		i := slices.Index(trigger.ChangeNames(), luaarg.PlainText(v))
		d.Require(k.IsNumber() && i >= 0, problem)
		cb.Ignores[i] = false
	})
}

func (cb *callback) readSchedule(d luaarg.Declaration, vm *interpreter) {
	d.Require(d.Has("schedule") != d.Has("every"), "either schedule or every is required, not both")
	cb.Key = cb.name
	if d.Has("key") {
		cb.Key = strings.Clone(d.Text("key"))
	}
	if d.Has("every") {
		d.Require(!d.Has("timezone"), "timezone needs a schedule")
		cb.Schedule = trigger.Every(d.Integer("every", 0, 1, 1e12))
		return
	}
	var err error
	if cb.Schedule, err = trigger.ParseSchedule(d.Text("schedule")); err != nil {
		d.Require(false, "invalid schedule: "+err.Error())
	}
	if d.Has("timezone") {
		zone, err := vm.zone(d.Text("timezone"))
		if err != nil {
			d.Require(false, err.Error())
		}
		cb.Schedule = cb.Schedule.In(zone)
	}
}

// checkCallbacks refuses what cannot be seen before the library's code has ended.
func (lib *library) checkCallbacks() error {
	const why = ", which a rollback could not undo: keep it in keys"
	for _, cb := range lib.callbacks {
		switch {
		case lib.stateIn != "":
			return cb.Refusal("the required library '" + lib.stateIn + "' can keep state in Lua" + why +
				", and export constant tables")
		case lib.changeable:
			return cb.Refusal("the library keeps state in a top-level variable" + why)
		case slices.ContainsFunc(lib.functions, func(f *function) bool { return strings.EqualFold(f.name, cb.name) }):
			return cb.Refusal("the name " + cb.name + " is used twice")
		}
	}
	return nil
}

// callbackClash returns an error if another library has the name of one of lib's callbacks.
func (l *libraries) callbackClash(lib *library) error {
	for _, cb := range lib.callbacks {
		for _, names := range []map[string]*function{l.functions, l.callbacks} {
			if other := names[strings.ToLower(cb.name)]; other != nil {
				return cb.Refusal("the name " + cb.name + " is taken by library '" + other.lib.name + "'")
			}
		}
	}
	return nil
}

// Callbacks returns the libraries as the dispatcher in Options.Triggers sees them.
func (r *Runtime) Callbacks() trigger.Code { return &r.callbacks }

// Registrations implements trigger.Code.
func (cs *callbacks) Registrations(library string) (list []*trigger.Registration) {
	if lib := cs.libs.byName[library]; lib != nil {
		for _, cb := range lib.callbacks {
			list = append(list, &cb.Registration)
		}
	}
	return list
}

// Version implements trigger.Code.
func (cs *callbacks) Version(library string) int {
	if v := cs.libs.version(library); v != nil {
		return v.number
	}
	return 0
}
