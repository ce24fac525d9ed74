package server

// Near maxmemory, writes wait until the search indexes know how much memory they need (search.Pending). To refuse them on a rough
// estimate would fail writes that fit, and to admit them would take the room of the indexes. The loop runs this file.

import (
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/delay"
)

type indexWaits struct {
	ks      *engine.Keyspace
	memory  *memoryUse
	specs   *special
	delays  *delays
	preempt *preemption
	now     func() int64  // ns
	retry   func(c *conn) // runs the postponed command, and those behind it

	waiting []*conn // in the order of their arrival
	served  *conn   // whose turn it is
}

// definesIndexes reports whether a write only changes the search catalog. Pending index work neither delays nor refuses those, so an
// application can create all its indexes in a row, and drop one that takes too much.
func definesIndexes(spec *command.Spec) bool {
	return len(spec.Keys) == 0 && strings.HasPrefix(spec.FullName(), "ft.")
}

// concerns reports whether a write of c must wait. It does not overtake waiting ones, so a fast client cannot starve them.
func (w *indexWaits) concerns(c *conn) bool {
	return w.memory.indexWork.Wait || len(w.waiting) > 0 && c != w.served
}

// delaysWrite postpones the command if it may write, and reports whether it has.
func (w *indexWaits) delaysWrite(c *conn, x *command.Ctx) bool {
	if x.Mode != command.FromClient && x.Spec != w.specs.exec || definesIndexes(x.Spec) || !w.specs.mayWriteNow(c, x) {
		return false
	}
	if w.memory.indexWork.Wait && w.ks.HasSuspended() { // the indexes wait for the script, so busy-reply-threshold must apply
		c.postpone(forScript, x.Args)
		w.delays.park(c, delay.Script)
		w.preempt.waits = append(w.preempt.waits, yielded{c, c.wait.args, w.preempt.depth})
		return true
	}
	c.postpone(forIndexes, x.Args)
	w.delays.park(c, delay.Loop)
	w.waiting = append(w.waiting, c)
	return true
}

// step runs waiting commands for a short time. It does not leave that to the scheduler, because each may make the others wait again,
// and they must then keep their places.
func (w *indexWaits) step() {
	if len(w.waiting) == 0 {
		return
	}
	outer, end := w.served, w.now()+quantumTime
	for n := len(w.waiting); n > 0 && len(w.waiting) > 0; n-- { // a nested turn may continue with the list
		if w.memory.pendingIndexWork().Wait && !w.ks.HasSuspended() {
			break
		}
		c := w.waiting[0]
		w.waiting[0], w.waiting = nil, w.waiting[1:]
		if c.wait.reason == forIndexes && c.flags&(isResumed|closed) == 0 {
			w.served = c
			w.retry(c)
		}
		if w.now() >= end {
			break
		}
	}
	w.served = outer
}

func (w *indexWaits) phase() phase {
	return phase{in: ordinary | nested, step: w.step, deadline: func() int64 { return dueIf(len(w.waiting) > 0) }}
}
