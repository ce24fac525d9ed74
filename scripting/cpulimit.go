package scripting

// The run-time limit of a script or callback. It counts the CPU time of the run's own work, so neither a pause of the
// process nor work for others can fail it.

import (
	"math"
	"time"
)

// overtime reports whether the run has exceeded its limit and may be stopped.
func (r *Runtime) overtime(now int64) bool {
	u := &r.run
	limit := min(u.maxRuntime, math.MaxInt64/int64(time.Millisecond)) * int64(time.Millisecond)
	return limit > 0 && u.meter.Exceeds(now, limit) && (u.undo || !u.script.Wrote || r.undoesAccidents())
}

// stopOvertime is called between two elements of a long command, where no change is half done. It raises a Lua error
// through the command if the run has exceeded its limit.
func (r *Runtime) stopOvertime() {
	if r.run.active && r.run.maxRuntime > 0 && r.overtime(r.opt.Env.Nanotime()) {
		r.opt.Env.Mark = 0
		r.state.Stop(errRuntime)
	}
}

// unmetered runs work that does not count for the limit of the running script, if there is one.
func (vm *interpreter) unmetered(work func()) {
	if u := &vm.run; u.active && u.maxRuntime > 0 {
		u.meter.Suspend(vm.opt.Env.Nanotime())
		defer func() { u.meter.Resume(vm.opt.Env.Nanotime()) }()
	}
	work()
}

// busy reports whether other clients are to get BUSY. A callback, which cannot be preempted, must have worked that long.
func (r *Runtime) busy(now int64) bool {
	u, after := &r.run, r.Limits.BusyAfter
	if after <= 0 || (now-max(u.started, u.yielded))/1e6 < after {
		return false
	}
	return u.callback == nil || u.maxRuntime == 0 || u.meter.Used(now)/1e6 >= after
}
