package scripting

import (
	"runtime"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/lua"
)

// Preemption of scripts. It runs on the command loop.
//
// A long script is suspended at a yield point: between two slices of the VM, or between two elements of a command that it has
// called. Other clients' commands and short scripts then run, and are ordered before it (engine/conflict.go). Invariants:
//
//   - Other work runs inside Options.Beside, on top of the script's Go stack. So scripts resume in reverse order.
//   - suspend saves all state of the run, and leaves the interpreter as if no script were running. resume restores it.
//   - The time of a suspension counts for neither the script's limits nor its statistics.
//   - A run that cannot be rolled back never starts while a unit is suspended, so it never meets a conflict.

// DefaultPreemptAfter is how long a script runs, in ns, before any client can preempt it. Until then, only clients whose
// commands are short can.
const DefaultPreemptAfter = 1_500_000

// A quantum is how long a script runs, in ns, between two checks for waiting clients.
const (
	firstQuantum = 500_000 // until DefaultPreemptAfter: it may end meanwhile
	longQuantum  = 300_000
	shortQuantum = 100_000
)

// Quantum returns how long a script or command runs after a suspension of pause ns; pause is 0 if no client was waiting.
// Clients that were just served soon send again, so the quantum is shorter then. The preempted unit still gets most of the
// time, because serving a client takes about 10 us.
func Quantum(pause int64) int64 {
	if pause == 0 {
		return longQuantum
	}
	return min(max(4*pause, shortQuantum), longQuantum)
}

// Whether a run is slow is decided by its work, in steps of the VM. By the clock, a lock script would count as slow whenever the process
// loses the CPU for a moment, and then wait for all slow scripts.
const (
	heavyWork = 50_000 // from which a run that has taken DefaultPreemptAfter is slow
	callWork  = 50     // of a redis.call
	yieldWork = 3000   // between two yield points inside a command
	stepBytes = 64     // of memory, for commands that copy long strings
)

// work returns what the running script has done so far.
func (r *Runtime) work() int64 {
	return r.state.Steps() + int64(r.run.calls)*callWork + r.run.yields*yieldWork + r.state.Memory()/stepBytes
}

// eagerSlice is the number of steps in a slice if tests want scripts to be preempted earlier.
const eagerSlice = 100

// maxSuspended is how many scripts can be suspended at once. That many can start before they are known to be slow.
const maxSuspended = 4

// suspendedRun is the saved state of a suspended script.
type suspendedRun struct {
	lua     lua.Suspended
	run     run
	spare   run // for the runs during the suspension, which reuse its buffers
	session *session
	memory  int64 // bytes of its values
	at      int64 // ns
	away    int64 // Env.Away at that time
}

// maybePreempt serves waiting clients if the running script has used its quantum. It returns false if the quantum has not
// ended, or the script cannot be preempted. It can raise engine.Conflict.
func (r *Runtime) maybePreempt(now int64) bool {
	u := &r.run
	after := r.Limits.AsideAfter
	if busy := r.Limits.BusyAfter * 1e6; busy > 0 {
		after = min(after, busy) // a client that could be served must not get BUSY
	}
	quantum := int64(firstQuantum)
	if u.slow {
		quantum = Quantum(u.pause)
	}
	if now-max(u.started, u.yielded) < min(after, quantum) {
		return false
	}
	work, wasSlow := r.work(), u.slow
	if u.slow = u.slow || now-u.started >= DefaultPreemptAfter && work >= heavyWork; u.slow && !r.state.Waits() {
		// Let Go's garbage collector take its share of this CPU in small steps. Otherwise it takes up to 6 ms at once when Go
		// preempts the loop, which happens every 10 ms.
		r.unmetered(runtime.Gosched)
	}
	if u.slow && (r.numSuspended == maxSuspended || !wasSlow && r.outranked()) {
		panic(engine.Conflict{Slow: true}) // it would block all clients or jump the queue, so it restarts after the others have ended
	}
	short := now-u.started < after
	u.pause = 0
	return r.canPreempt() && (!r.opt.Waiting(0, short) || r.preempt(short || work < heavyWork && after >= DefaultPreemptAfter))
}

// YieldInCall is the yield hook for a long command inside redis.call: it may preempt the script. It can raise engine.Conflict,
// or a Lua error if the script has exceeded its time limit.
func (r *Runtime) YieldInCall() {
	r.stopOvertime()
	r.run.inCall = true
	r.run.yields++
	if r.maybePreempt(r.opt.Env.Nanotime()) {
		now := r.opt.Env.Nanotime()
		r.run.yielded, r.run.sliced = now, now
		r.opt.Env.Mark = 0
	}
	r.run.inCall = false
}

// YieldInSession serves other clients while a debug session waits for its user. It waits up to wait ms for them. It returns
// false if the session cannot be suspended.
func (r *Runtime) YieldInSession(wait int) bool {
	served := false
	r.state.Between(func() {
		if served = r.canPreempt(); served && r.opt.Waiting(wait, false) {
			served = r.preempt(false)
		}
	})
	return served
}

func (r *Runtime) canPreempt() bool {
	u := &r.run
	return r.Limits.Concurrent && r.opt.Beside != nil && !u.nonPreemptible && u.depth == 0 &&
		r.numSuspended < maxSuspended && r.state.CanSuspend(u.inCall)
}

// preempt suspends the running script, serves other clients and resumes it. It returns false if the script cannot be suspended.
// short says that the script may end soon, so a rollback and retry would not pay. It can raise engine.Conflict.
func (r *Runtime) preempt(short bool) bool {
	a, final := r.opt.KS.Suspend(r.run.inCall)
	switch {
	case a != nil:
	case short && !final:
		return true // the script continues, and the clients wait a little longer
	case final || r.run.once:
		r.run.nonPreemptible = true
		return false
	default: // roll back, and retry after the turn has been committed
		panic(engine.Conflict{})
	}
	r.unmetered(func() {
		r.suspend(r.opt.Env.Nanotime())
		r.opt.Beside()
		r.resume()
	})
	r.opt.KS.Resume(a)
	return true
}

// suspend saves the running script, so that the interpreter can run others.
func (r *Runtime) suspend(now int64) {
	if r.numSuspended == len(r.suspended) {
		r.suspended = append(r.suspended, &suspendedRun{spare: r.restingRun()})
	}
	a := r.suspended[r.numSuspended]
	r.numSuspended++
	a.memory = r.state.Memory()
	r.state.Suspend(&a.lua)
	a.away = r.opt.Env.Away
	a.at = now
	a.run, r.run = r.run, a.spare
	a.session, r.session = r.session, nil
}

// resume restores the script that was suspended last.
func (r *Runtime) resume() {
	r.numSuspended--
	r.resumptions++
	a := r.suspended[r.numSuspended]
	r.state.Resume(&a.lua)
	a.spare, r.run = r.run, a.run
	a.run = run{}
	r.session, a.session = a.session, nil
	away := r.opt.Env.Nanotime() - a.at
	r.run.started += away
	r.run.pause = away
	if m := &r.run.measured; m.profile != nil {
		m.since += away
	}
	r.opt.Env.Away = a.away + away // nested suspensions lie within this one
	r.opt.Env.Mark = 0
}

// deferSlow panics with Conflict if a script that is known to be slow must wait for a suspended unit: slow scripts run one
// at a time. A debug session does not count, because it waits for its user.
func (r *Runtime) deferSlow() {
	if r.SlowMustWait() {
		panic(engine.Conflict{Slow: true})
	}
}

// outranked reports whether a run that began beside a suspended unit, and has turned out slow, must wait for its turn.
func (r *Runtime) outranked() bool {
	return r.SlowMustWait() && r.run.stats != nil && r.opt.Outranked != nil && r.opt.Outranked()
}

// SlowMustWait reports whether a slow script cannot begin now.
func (r *Runtime) SlowMustWait() bool {
	return r.opt.KS.HasSuspended() && (r.numSuspended != 1 || r.suspended[0].session == nil)
}

// longest returns the running or suspended script that has taken the most time.
func (r *Runtime) longest() *run {
	most, time := &r.run, int64(-1)
	for u, ranAt := range r.activeRuns {
		if took := ranAt - u.started; took > time {
			most, time = u, took
		}
	}
	return most
}

// Overdue reports whether a suspended script began more than busy-reply-threshold ago. Commands that need its keys are
// refused then.
func (r *Runtime) Overdue() bool {
	after := r.Limits.BusyAfter
	return r.numSuspended > 0 && after > 0 && (r.opt.Env.Nanotime()-r.suspended[0].run.began)/1e6 >= after
}
