package scripting

// The runs in progress, for monitoring and for KILL ID. The command loop runs this file while a long script lets it serve others.

import "github.com/evald/evald/engine/command"

const errRunEnded command.Error = "NOTBUSY That run has ended."

// An ActiveRun is a call of a script or function that has not ended.
type ActiveRun struct {
	ID          int64  // for KILL ID: when it began, ns
	Name, Label string // as in Figures
	Function    bool   // FUNCTION KILL stops it, not SCRIPT KILL
	Wrote       bool
	Nanos       int64 // since it began
	OwnNanos    int64 // without the time in which it was preempted

	User, Addr, Client string // of the caller; Client is its name
}

// activeRuns iterates over the runs in progress, the oldest first, with the time in ns at which each last ran.
func (r *Runtime) activeRuns(yield func(*run, int64) bool) {
	for _, a := range r.suspended[:r.numSuspended] {
		if !yield(&a.run, a.at) {
			return
		}
	}
	if r.run.active {
		yield(&r.run, r.opt.Env.Nanotime())
	}
}

// ActiveRuns describes the runs in progress, the oldest first.
func (r *Runtime) ActiveRuns() (list []ActiveRun) {
	for u, ranAt := range r.activeRuns {
		a := ActiveRun{ID: u.began, Name: u.name, Label: r.labelOf(u.name), Function: u.function, Wrote: u.script.Wrote,
			Nanos: r.opt.Env.Nanotime() - u.began, OwnNanos: ranAt - u.started}
		if r.opt.Caller != nil {
			a.User, a.Addr, a.Client = r.opt.Caller(u.ctx.Client)
		}
		list = append(list, a)
	}
	return list
}

// ActiveMemory returns the bytes of the Lua values of all runs in progress.
func (r *Runtime) ActiveMemory() (bytes int64) {
	for _, a := range r.suspended[:r.numSuspended] {
		bytes += a.memory
	}
	if r.run.active {
		bytes += r.state.Memory()
	}
	return bytes
}

// runByID returns nil if the run has ended.
func (r *Runtime) runByID(id int64) *run {
	for u := range r.activeRuns {
		if u.began == id {
			return u
		}
	}
	return nil
}
