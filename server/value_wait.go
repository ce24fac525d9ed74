package server

// Commands that wait for a module's value, because its deadline has passed or it is being converted (scripting/internal/module/await.go).
// The leader works on such values first. A follower waits for the leader's changes. The loop runs this file.
//
// A command waits only for the deadlines before its arrival. Otherwise a value with one in every millisecond would hold it up for ever.

import (
	"cmp"
	"slices"

	"github.com/evald/evald/engine"
)

// A firstWait is when a command first had to wait for a value. It is zero until then.
type firstWait struct {
	millis int64 // Unix time
	nanos  int64
}

// A valueWait is a postponed command, or a blocked one that must run again.
type valueWait struct {
	engine.Await
	firstWait
	postponed yielded
	blocked   *wait
}

func (w *valueWait) lasts() bool {
	if w.blocked != nil {
		return w.blocked.c.wait.block == w.blocked
	}
	return w.postponed.waits() && w.postponed.c.wait.reason == forValue
}

type valueWaits struct {
	s *Server

	waiting []valueWait
	next    int  // for whose value the next step is
	stalled bool // no step could be taken last time
}

// now returns the firstWait of the running command.
func (v *valueWaits) now() firstWait {
	return cmp.Or(v.s.running.toldBefore.arrival, firstWait{v.s.ks.Now(), v.s.env.Nanotime()})
}

// mayAwait implements scripting.Options.MayAwait. Wake-ups do not wait for each other, because they could form a cycle.
func (v *valueWaits) mayAwait(a engine.Await) bool {
	s, r := v.s, &v.s.running
	rerun := r.client != nil && r.client.wait.block != nil
	switch {
	case s.busy.depth > 0 || s.ks.Replaying:
		return false
	case r.own == clientUnit && rerun: // RunsOnce is always set. Only the command knows that it has not changed Lua state, and no trigger
		return s.member.leads && s.scripts.OwnedLibrary() == "" && v.pending(a, s.ks.Now())
	case r.own == clientUnit && r.client != nil, r.own == jobUnit, r.own == wakeUnit && a.Need != engine.NeedsWake:
		return !s.ks.RunsOnce() && v.pending(a, v.now().millis)
	}
	return false
}

// pending reports whether the value has its need for a command that arrived at a time, and this node or its leader will meet it.
func (v *valueWaits) pending(a engine.Await, arrived int64) bool {
	s := v.s
	_, m := s.ks.PeekModule(a.Value)
	switch {
	case !m.Exists() || s.ending.stopped:
		return false
	case s.ks.Linked():
		return a.Need != engine.NeedsWake && s.repl.GetsPatches(arrived) && s.scripts.WillConvert(&m, a.Need)
	case s.member.leads && (s.env.ReadOnlyReplica || s.env.RefuseWrites != nil):
		return false
	case a.Need == engine.NeedsWake:
		return m.Deadline() != 0 && m.Deadline() < arrived && !s.upkeep.fails(&m)
	}
	return s.scripts.WillConvert(&m, a.Need)
}

// add takes a command that conflicts has postponed.
func (v *valueWaits) add(c *conn, a engine.Await) {
	c.wait.reason, c.wait.told.arrival = forValue, v.now()
	v.waiting = append(v.waiting, valueWait{Await: a, firstWait: c.wait.told.arrival, postponed: yielded{c: c, args: c.wait.args}})
	v.stalled = false
}

func (v *valueWaits) addBlocked(w *wait, a engine.Await) {
	v.waiting, v.stalled = append(v.waiting, valueWait{Await: a, firstWait: v.now(), blocked: w}), false
}

// advance takes one step towards what a value needs, and reports whether it could.
func (v *valueWaits) advance(a engine.Await) bool {
	s := v.s
	if !s.upkeep.writable() {
		return false
	}
	if a.Need == engine.NeedsWake {
		return s.ks.Wake(a.Value, s.upkeep.wake) != engine.WakePostponed
	}
	return s.converter.convertValue(a.Value)
}

// retryJob runs the unit of a job again if the value that it needs is soon ready, and reports whether that unit has ended.
func (v *valueWaits) retryJob(a engine.Await, run func()) bool {
	s, arrived := v.s, v.now()
	for end := arrived.nanos + int64(wakeBudget); v.pending(a, arrived.millis); {
		if s.env.Nanotime() >= end || !v.advance(a) {
			return false
		}
	}
	s.running.toldBefore.arrival = arrived
	defer func() { s.running.toldBefore = told{} }()
	return s.ownUnit(run)
}

func (v *valueWaits) phase() phase {
	return phase{in: ordinary | nested, step: v.step, deadline: func() int64 {
		return v.s.dueSoon(len(v.waiting) > 0 && !v.stalled, len(v.waiting) > 0)
	}}
}

// step works on the values in turns, and then releases the commands. A conversion can be preempted, and its nested turns change the list.
func (v *valueWaits) step() {
	if len(v.waiting) == 0 {
		return
	}
	s, idle := v.s, 0
	for end := s.env.Nanotime() + int64(wakeBudget); idle < len(v.waiting) && s.env.Nanotime() < end; v.next++ {
		idle++
		if w := v.waiting[v.next%len(v.waiting)]; w.lasts() && v.pending(w.Await, w.millis) && v.advance(w.Await) {
			idle = 0
		}
	}
	v.stalled = idle >= len(v.waiting)
	v.waiting = slices.DeleteFunc(v.waiting, v.release)
	if len(s.waits.ready) > 0 {
		s.waits.serve()
	}
}

// release ends a wait if the value is ready, or busy-reply-threshold has passed. It reports whether the wait is over.
func (v *valueWaits) release(w valueWait) bool {
	s, limit := v.s, v.s.scripts.Limits.BusyAfter
	switch {
	case !w.lasts():
	case v.pending(w.Await, w.millis):
		if w.blocked != nil || limit <= 0 || (s.env.Nanotime()-w.nanos)/1e6 < limit {
			return false
		}
		w.postponed.c.refusePostponed(busyValue(w.Need))
	case w.blocked != nil:
		for _, name := range w.blocked.keys {
			s.waits.changed(int(name[0]), []byte(name[1:]))
		}
	default:
		w.postponed.c.proceed()
	}
	return true
}

func busyValue(need engine.Need) string {
	if need == engine.NeedsWake {
		return "BUSY the deadline of a module's value has passed, and its wake callback has not caught up yet. Try again"
	}
	return "BUSY a module's value is being converted to its new version: see INFO modules. Try again"
}
