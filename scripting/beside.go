package scripting

import (
	"runtime"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/lua"
)

// A script that takes long is set aside between two of its slices, so that other clients are served. Their commands run
// as if they had come before the script (engine/beside.go says why that is correct). Short scripts may be among them.

// DefaultAside is how long a script runs, in ns, before it is set aside for everybody. Until then it is set aside only for
// clients whose commands are short.
const DefaultAside = 1_500_000

// A script runs this long at a stretch, in ns, before others are served.
const (
	firstStretch = 500_000 // until DefaultAside: it may end meanwhile
	longStretch  = 300_000
	shortStretch = 100_000
)

// Stretch returns how long a script or command goes on after it was set aside for pause ns; pause is 0 if nobody waited. Clients
// that were just served soon ask again, so they wait less. But most of the time belongs to what is set aside: serving a client takes
// some 10 us.
func Stretch(pause int64) int64 {
	if pause == 0 {
		return longStretch
	}
	return min(max(4*pause, shortStretch), longStretch)
}

// eagerSlice is the number of steps in a slice if tests want scripts to be set aside earlier.
const eagerSlice = 100

// maxAside is how many scripts can be set aside at once, one inside the pause of the other. So many can begin before it is known that
// they are slow.
const maxAside = 4

// asideRun is a run that is set aside.
type asideRun struct {
	lua        lua.Aside
	run        run
	spare      run // of the runs beside it: its buffers are used again
	keys, argv *lua.Table
	argsGlobal bool
	globals    [2]lua.Value // KEYS and ARGV
	session    *session
	at         int64 // ns
	away       int64 // Env.Away at that time
}

// rest lets other clients be served if the running script has taken long enough, and reports whether they may have been.
func (r *Runtime) rest(now int64) bool {
	u := &r.run
	after := r.Limits.AsideAfter
	if busy := r.Limits.BusyAfter * 1e6; busy > 0 {
		after = min(after, busy) // nobody hears BUSY who could be served
	}
	stretch := int64(firstStretch)
	if u.slow {
		stretch = Stretch(u.pause)
	}
	if now-max(u.started, u.rested) < min(after, stretch) {
		return false
	}
	if u.slow = u.slow || now-u.started >= DefaultAside; u.slow && !r.state.Waits() {
		// Go's collector takes its part of this processor's time here, a little each time. It would otherwise take it at once, up to 6 ms,
		// when Go stops the loop, as it does every 10 ms.
		r.unmetered(runtime.Gosched)
	}
	if u.slow && r.apart == maxAside {
		panic(engine.Conflict{Slow: true}) // it would stop everybody, so it begins again when the others have ended
	}
	short := now-u.started < after
	u.pause = 0
	return r.canRest() && (!r.opt.Waiting(0, short) || r.beside(short))
}

// RestInCall lets other clients be served while redis.call is in a command that walks many elements. The keyspace is at a place
// where no change is half done.
func (r *Runtime) RestInCall() {
	r.stopOvertime()
	r.run.inCall = true
	if r.rest(r.opt.Env.Nanotime()) {
		now := r.opt.Env.Nanotime()
		r.run.rested, r.run.sliced = now, now
		r.opt.Env.Mark = 0
	}
	r.run.inCall = false
}

// RestInSession serves other clients beside a debug session, whose user has sent nothing. It waits up to wait ms for
// them. It returns false if the session cannot be set aside.
func (r *Runtime) RestInSession(wait int) bool {
	served := false
	r.state.Between(func() {
		if served = r.canRest(); served && r.opt.Waiting(wait, false) {
			served = r.beside(false)
		}
	})
	return served
}

func (r *Runtime) canRest() bool {
	u := &r.run
	return r.Limits.Concurrent && r.opt.Beside != nil && !u.whole && u.depth == 0 && r.apart < maxAside && r.state.CanSetAside(u.inCall)
}

// beside sets the running script aside while others are served. It returns false if the script cannot be set aside. short
// says that the script may end soon, so that it is not worth while to run it again.
func (r *Runtime) beside(short bool) bool {
	a, early := r.opt.KS.SetAside(r.run.inCall)
	switch {
	case a != nil:
	case short && !early:
		return true // others have waited, but must go on
	case early || r.run.once:
		r.run.whole = true
		return false
	default: // undone, it runs again when the turn so far has been committed
		panic(engine.Conflict{})
	}
	r.unmetered(func() {
		r.setAside(r.opt.Env.Nanotime())
		r.opt.Beside()
		r.takeUp()
	})
	r.opt.KS.TakeUp(a)
	return true
}

// setAside makes room for other runs.
func (r *Runtime) setAside(now int64) {
	if r.apart == len(r.asides) {
		r.asides = append(r.asides, &asideRun{})
	}
	a := r.asides[r.apart]
	r.apart++
	r.state.SetAside(&a.lua)
	a.away = r.opt.Env.Away
	a.at, a.keys, a.argv, a.argsGlobal = now, r.keys, r.argv, r.argsGlobal
	a.globals = [2]lua.Value{r.state.Global("KEYS"), r.state.Global("ARGV")}
	a.run, r.run = r.run, a.spare
	a.session, r.session = r.session, nil
	r.keys, r.argv, r.argsGlobal = nil, nil, true
	r.clearArgGlobals()
}

// takeUp goes on with the run that was set aside last.
func (r *Runtime) takeUp() {
	r.apart--
	r.resumptions++
	a := r.asides[r.apart]
	r.state.TakeUp(&a.lua)
	a.spare, r.run = r.run, a.run
	a.run = run{}
	r.session, a.session = a.session, nil
	r.keys, r.argv, r.argsGlobal = a.keys, a.argv, a.argsGlobal
	r.state.SetGlobal("KEYS", a.globals[0])
	r.state.SetGlobal("ARGV", a.globals[1])
	a.keys, a.argv, a.globals = nil, nil, [2]lua.Value{}
	away := r.opt.Env.Nanotime() - a.at
	r.run.started += away
	r.run.pause = away
	r.run.measured.since += away
	r.opt.Env.Away = a.away + away // the pauses of runs beside this one lie within its own
	r.opt.Env.Mark = 0
}

// mayRunBeside panics with Conflict if a script must wait for what is set aside: slow ones run one after the other. A debug
// session does not count, since it waits for its user.
func (r *Runtime) mayRunBeside(st *stats) {
	if st != nil && st.slow >= slowFrom && r.SlowMustWait() {
		panic(engine.Conflict{Slow: true})
	}
}

// SlowMustWait reports whether a slow script cannot begin now.
func (r *Runtime) SlowMustWait() bool {
	return r.opt.KS.Apart() && (r.apart != 1 || r.asides[0].session == nil)
}

// runOnce says that the running function cannot be undone: its library keeps values in Lua. So it does not begin beside
// anything that is set aside, since a conflict would undo it. Others may run beside it. They do not see the values half
// changed, because a function of the same library would have to run once too.
func (r *Runtime) runOnce() {
	if r.opt.KS.Apart() {
		panic(engine.Conflict{})
	}
	r.run.once = true
	r.opt.KS.RunOnce()
}

// longest returns the run that has taken most time so far, running or set aside.
func (r *Runtime) longest() *run {
	most, time := &r.run, int64(0)
	if r.run.active {
		time = r.opt.Env.Nanotime() - r.run.started
	}
	for _, a := range r.asides[:r.apart] {
		if took := a.at - a.run.started; !most.active || took > time {
			most, time = &a.run, took
		}
	}
	return most
}

// Overdue reports whether a script that is set aside has been running for longer than busy-reply-threshold. Commands that
// need its keys are refused then.
func (r *Runtime) Overdue() bool {
	after := r.Limits.BusyAfter
	return r.apart > 0 && after > 0 && (r.opt.Env.Nanotime()-r.asides[0].run.began)/1e6 >= after
}
