package server

import (
	"runtime"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting"
)

// A command that walks many elements is preempted like a long script, and the loop makes a turn for the other clients
// (sched_preempt.go). The keyspace calls yieldPoint now and then from inside such a command, where no change is half done.

// yielding is the state that yieldPoint keeps between its calls within one command.
type yielding struct {
	unit  uint64 // the number of its unit
	next  int64  // when others are looked for, ns
	whole bool   // it cannot be preempted
}

// yieldPoint lets other clients be served if the running command has taken long enough.
func (s *Server) yieldPoint() {
	if s.running.follows {
		s.yieldToReaders()
		return
	}
	if s.scripts.Running() {
		if s.busy.depth > 0 {
			return
		}
		if s.scripts.YieldInCall(); s.ending.stopped {
			panic(engine.Conflict{}) // nobody will get the reply
		}
		return
	}
	if s.running.own == conversionUnit {
		s.callbacks.yield()
		return
	}
	if now := s.env.Nanotime(); s.yieldIsDue(now, s.scripts.Limits.AsideAfter) && s.mayPreempt() {
		s.preemptUnit(now, 0, s.nestedTurn)
	}
}

// yieldInCompiler is yieldPoint for the compiler of Lua. Like a script, it can also be preempted inside a transaction.
func (s *Server) yieldInCompiler() {
	if s.running.follows {
		s.yieldToReaders()
		return
	}
	x, now := &s.ctx, s.env.Nanotime()
	if s.mayNest() && x.Spec.Group == command.GroupScripting && s.yieldIsDue(now, s.scripts.Limits.AsideAfter) {
		s.ks.TrackReads() // EXEC has done that, and another command has not read its keys yet
		s.preemptUnit(now, 0, s.nestedTurn)
	}
}

// compileInBackground implements scripting.Options.CompileInBackground. If it raises engine.Conflict, work continues.
func (s *Server) compileInBackground(work func()) {
	done := make(chan any, 1)
	go func() {
		defer func() { done <- recover() }()
		work()
	}()
	for len(done) == 0 {
		s.yieldInCompiler()
		runtime.Gosched()
		s.yieldCPU()
	}
	if p := <-done; p != nil {
		panic(p) // the loop contains it
	}
}

// yieldIsDue reports whether the running unit should let others in. It does not for the first ns after its first call.
func (s *Server) yieldIsDue(now, first int64) bool {
	r := &s.running.yielding
	if r.unit != s.running.units+1 {
		*r = yielding{unit: s.running.units + 1, next: now + first}
	}
	return now >= r.next && !r.whole
}

// offload implements command.Env.Offload.
func (s *Server) offload(work func()) bool {
	if can := !s.scripts.Running() && s.mayPreempt(); !can || work == nil {
		return can
	}
	s.serveDuring(work)
	return true
}

// serveDuring runs work on another goroutine, and preempts the running command until it has returned.
func (s *Server) serveDuring(work func()) {
	done := make(chan struct{})
	go func() {
		work()
		close(done)
		s.Wake()
	}()
	defer func() { <-done }()
	for s.yieldIsDue(s.env.Nanotime(), 0); !s.running.yielding.whole; {
		select {
		case <-done:
			return
		default:
			s.preemptUnit(s.env.Nanotime(), 1, s.nestedTurn)
		}
	}
}

// preemptUnit runs turn if other clients wait, or do so within wait ms. No script is running. It can raise engine.Conflict.
func (s *Server) preemptUnit(now int64, wait int, turn func()) {
	r := &s.running.yielding
	if s.ending.stopped {
		panic(engine.Conflict{}) // nobody will get the reply
	}
	r.next = now + s.quantum(0)
	if !s.othersWait(wait, false) {
		return
	}
	c, x := s.running.client, &s.ctx
	if !s.ks.TracksReads() {
		s.ks.TrackReads()
		keys, _ := x.Spec.KeyRefs(nil, x.Args)
		for _, k := range keys {
			x.DB.TrackRead(x.Args[k.Arg])
		}
	}
	a, final := s.ks.Suspend(true)
	switch {
	case a != nil:
	case final || s.ks.RunsOnce():
		r.whole = true
		return
	default: // undone, it runs again when the turn so far has been committed
		panic(engine.Conflict{})
	}
	away := s.env.Away
	turn()
	s.ks.Resume(a)
	back := s.env.Nanotime()
	s.env.Away = away + back - now // the pauses of others lie within this one
	s.env.Mark = 0
	s.running.yielding = yielding{unit: s.running.units + 1, next: back + s.quantum(back-now)}
	if s.ending.stopped || c.flags&closed != 0 && !s.ks.UnitTouched() {
		panic(engine.Conflict{}) // nobody will get the reply
	}
}

// snapshotQuantum is short, because no writer waits for the end of a query that reads a snapshot (make bench-queries).
const snapshotQuantum = int64(25 * time.Microsecond)

// quantum returns how long the running command continues after a pause of so many ns.
func (s *Server) quantum(pause int64) int64 {
	if s.ks.ReadsSnapshot() {
		return min(s.scripts.Limits.AsideAfter, max(pause, snapshotQuantum))
	}
	return min(s.scripts.Limits.AsideAfter, scripting.Quantum(pause))
}

// mayPreempt reports whether the running command may be preempted anywhere. Administrative ones have effects that no rollback undoes.
func (s *Server) mayPreempt() bool { return s.isClientCommand() && s.ctx.Spec.Flags&command.Admin == 0 }

// isClientCommand reports whether a client's own command is running, outside a transaction, and a nested turn is possible.
func (s *Server) isClientCommand() bool {
	return s.mayNest() && s.ctx.Mode == command.FromClient && s.ctx.Spec != s.specs.exec
}

// mayNest reports whether a client's command is running, and a nested turn is possible.
func (s *Server) mayNest() bool {
	c := s.running.client
	return s.config.ScriptConcurrency && c != nil && s.ctx.Client == c && !s.waits.serving && s.busy.depth == 0 && s.preempt.depth < maxNesting
}
