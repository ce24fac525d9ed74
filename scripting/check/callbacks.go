package check

// The registrations of triggers, timers, cron jobs and stream consumers.

import (
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/trigger"
	"github.com/evald/evald/scripting/types"
)

// callbackKind returns Trigger, Timer, Cron or Consumer if e is known to be such a registration.
func callbackKind(e syntax.Expr) string {
	if call, ok := syntax.Follow(e).(*syntax.Call); ok {
		for _, kind := range []string{"Trigger", "Timer", "Cron", "Consumer"} {
			if path(call.Func) == "redis.register_"+strings.ToLower(kind) {
				return kind
			}
		}
	}
	return ""
}

// callbacks checks registrations, and the uses of their events and timers.
func (u *unit) callbacks() {
	u.uncalled = map[syntax.Node]bool{}
	events := map[*syntax.Variable][]string{} // parameters, with their fields
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		if call, ok := n.(*syntax.Call); ok && len(call.Args) == 1 && callbackKind(call) != "" {
			if f := u.registration(call); f != nil && len(f.Params) > 0 && f.Params[0].Constant() {
				fields := slices.Concat(events[f.Params[0]], types.CallbackAPI(callbackKind(call)+"Event")) // registrations may share f
				events[f.Params[0]] = slices.Compact(slices.Sorted(slices.Values(fields)))
			}
		}
		return true
	})
	members := func(of syntax.Expr) (what string, names []string) {
		if n, ok := syntax.Follow(of).(*syntax.Name); ok && events[n.Var] != nil {
			return "the event", events[n.Var]
		} else if callbackKind(of) == "Timer" {
			return "a timer", types.CallbackAPI("Timer")
		}
		return "", nil
	}
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Index:
			if what, names := members(n.X); what != "" && text(n.Key) != "" && !slices.Contains(names, text(n.Key)) {
				u.absentFields[n] = absentField{n.Pos(), what + " has no '" + text(n.Key) + "'", names}
			}
		case *syntax.Call:
			if what, names := members(n.Func); what != "" {
				u.among(n.Pos(), what, n.Method, names)
			}
		}
		return true
	})
}

// among reports a name that is known and is none of names.
func (u *unit) among(place int, what, name string, names []string) {
	if name != "" && !slices.Contains(names, name) {
		u.report(place, "undefined", what+" has no '"+name+"'"+similar(name, names))
	}
}

// registration checks the options of a registration, and returns its callback if that is known.
func (u *unit) registration(call *syntax.Call) (callback *syntax.Function) {
	t, ok := syntax.Follow(call.Args[0]).(*syntax.Table)
	if !ok {
		return nil
	}
	options := types.CallbackAPI(callbackKind(call) + "Options")
	names := strings.Fields(strings.ReplaceAll(strings.Join(options, " "), "?", ""))
	given, sure := map[string]bool{}, map[string]bool{} // sure: the value cannot be nil
	for _, f := range t.Fields {
		if f.Key == nil || isLiteral(f.Value, "nil") {
			continue
		}
		name := text(f.Key)
		given[name], sure[name] = true, text(f.Value) != "" || isNumber(f.Value)
		u.among(f.Key.Pos(), path(call.Func), name, names)
		if name == "callback" {
			callback = u.function(f.Value)
		}
		u.option(name, f.Value)
	}
	if _, literal := call.Args[0].(*syntax.Table); literal && !given[""] {
		for _, name := range options {
			if !strings.HasSuffix(name, "?") && !given[name] {
				u.report(call.Pos(), "arguments", path(call.Func)+" needs '"+name+"'")
			}
		}
		if callbackKind(call) == "Cron" && (!given["schedule"] && !given["every"] || sure["schedule"] && sure["every"]) {
			u.report(call.Pos(), "arguments", "redis.register_cron needs either 'schedule' or 'every'")
		}
		if sure["timezone"] && sure["every"] {
			u.report(call.Pos(), "arguments", "'timezone' needs a 'schedule'")
		}
	}
	u.markRun(callback, u.uncalled)
	u.jobs = append(u.jobs, callback)
	return callback
}

func (u *unit) option(name string, value syntax.Expr) {
	if name == "schedule" && text(value) != "" {
		if _, err := trigger.ParseSchedule(text(value)); err != nil {
			u.report(value.Pos(), "arguments", "invalid schedule: "+err.Error())
		}
	}
	if name == "timezone" {
		u.zone(value)
	}
	if list, ok := syntax.Follow(value).(*syntax.Table); ok && name == "on" {
		for _, f := range list.Fields {
			u.among(f.Value.Pos(), "'on'", text(f.Value), trigger.ChangeNames())
		}
	}
}

// markRun adds the code that a callback runs to a set. f may be nil.
func (u *unit) markRun(f *syntax.Function, run map[syntax.Node]bool) {
	if f == nil || run[f] {
		return
	}
	syntax.Walk(f, func(n syntax.Node) bool {
		run[n] = true
		if call, ok := n.(*syntax.Call); ok {
			u.markRun(u.function(call.Func), run)
		}
		return true
	})
}
