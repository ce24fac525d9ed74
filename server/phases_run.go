package server

// How the loop runs the phases that phases.go declares.

import "math"

// A turnKind is a set of the kinds of turn.
type turnKind uint8

const (
	// An ordinary turn runs between units.
	ordinary turnKind = 1 << iota
	// A nested turn runs while a unit is preempted (sched_preempt.go). Its phases may run units of their own, which panic with
	// engine.Conflict if they need a key of the preempted one.
	nested
	// A restricted turn runs inside a busy script or during the load (sched_busy.go). Its phases must not change the keyspace or
	// commit.
	restricted
)

// flow says how a turn continues after a phase.
type flow uint8

const (
	proceed flow = iota
	endTurn
	// handedOver says that another goroutine runs the loop now (commit.go). This one must not touch the server any more.
	handedOver
)

// In place of a deadline, which is an uptime in ms.
const (
	atOnce = 0
	never  = math.MaxInt64
)

// A phase is one part of the loop's work. Every field but in may be missing.
type phase struct {
	in  turnKind // the turns that run it
	off bool     // this server has no such work, so the phase costs nothing

	step func()
	// branch takes the place of step in a phase that can end the turn.
	branch func() flow
	// commits marks the phase that may hand the loop over. The new goroutine continues after it.
	commits bool
	// deadline returns when step must run next, even if no socket is ready. A step must expect to be called earlier.
	deadline func() int64
	// close releases the phase's goroutines and files when the server ends, before the store is closed.
	close func()
}

// A schedule has the phases sorted by their use.
type schedule struct {
	steps       [restricted + 1][]phase // by kind of turn
	deadlines   [restricted + 1][]func() int64
	afterCommit []phase
	closers     []func()
}

func newSchedule(phases []phase) (sc schedule) {
	committed := false
	for _, p := range phases {
		if p.off {
			continue
		}
		for _, kind := range [...]turnKind{ordinary, nested, restricted} {
			if p.in&kind != 0 && (p.step != nil || p.branch != nil) {
				sc.steps[kind] = append(sc.steps[kind], p)
			}
			if p.in&kind != 0 && p.deadline != nil {
				sc.deadlines[kind] = append(sc.deadlines[kind], p.deadline)
			}
		}
		if committed && p.in&ordinary != 0 {
			sc.afterCommit = append(sc.afterCommit, p)
		}
		if p.close != nil {
			sc.closers = append(sc.closers, p.close)
		}
		committed = committed || p.commits
	}
	return sc
}

// run runs one turn.
func (sc *schedule) run(kind turnKind) flow { return runPhases(sc.steps[kind]) }

// resume finishes the ordinary turn of a goroutine that has handed the loop over.
func (sc *schedule) resume() { runPhases(sc.afterCommit) }

func runPhases(phases []phase) flow {
	for i := range phases {
		if p := &phases[i]; p.step != nil {
			p.step()
		} else if p.branch != nil {
			if next := p.branch(); next != proceed {
				return next
			}
		}
	}
	return proceed
}

// deadline returns the earliest deadline of the phases that run in that kind of turn.
func (sc *schedule) deadline(kind turnKind) int64 {
	next := int64(never)
	for _, deadline := range sc.deadlines[kind] {
		next = min(next, deadline())
	}
	return next
}

func (sc *schedule) close() {
	for _, end := range sc.closers {
		end()
	}
}
