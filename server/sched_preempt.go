package server

import (
	"cmp"
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/delay"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/poll"
)

// A script that takes long is preempted from time to time, and the loop makes a turn for the other clients. Such a turn
// runs all commands, commits, and replies. Only a command that needs a key of the script must wait for its end.
//
// How does the loop find out? It runs the command. If the command comes to such a key, the keyspace panics with
// engine.Conflict before anything of the key is changed. The command is undone and waits.

// preemption is the state of the nested turns, which serve other clients while a script is preempted.
type preemption struct {
	levels []*level // the loops' buffers, one for each script that is preempted
	depth  int      // so many scripts are preempted
	turned int64    // when the last such turn was, ns
	served int64    // when the last one had events, ns; 0: the loop has yielded its CPU since
	waits  []yielded
	blocks []*wait // blocking commands whose keys have changed, but that need others of a script
}

// yielded is a command that waits for the end of a script. args are c.wait.args, unless something else has ended the wait.
type yielded struct {
	c     *conn
	args  [][]byte
	depth int // so many units were preempted: it cannot run before the last of them has ended
}

func (y yielded) waits() bool { return len(y.c.wait.args) > 0 && &y.c.wait.args[0] == &y.args[0] }

// level has what a nested turn needs for itself.
type level struct {
	readBuf []byte
	events  []poll.Event
	client  *conn        // whose script is preempted; nil for a follower's applier
	output  output.Saved // of that client
	began   int64        // ns

	// The outer turn's:
	ctx     command.Ctx
	running running
	pushes  pushes
	buf     []byte
}

// maxNesting is how many turns can run inside each other.
const maxNesting = 8

// restoreOutput gives the client its own output back, and keeps what has come meanwhile until the reply is complete.
func (g *gate) restoreOutput(c *conn, o *output.Saved) {
	c.out.Resume(o)
	if c.out.Held() {
		c.acknowledge(g.durable) // what has become durable meanwhile
		c.out.Lift(c.s.group.Taken())
	}
	g.track(c)
	if c.out.Unsent() > 0 {
		g.clients.wrote(c) // earlier replies, which could not be sent
	}
}

// idlePreemption is how often, in ns, there is such a turn when no client has sent anything: for timers, and for other
// goroutines.
const idlePreemption = 1_000_000

// silentClient is the time, in ns, after which the loop yields its CPU once if no request has followed a nested turn. Linux may wake a
// client of the same machine on the CPU that sent its reply, where it waits behind the script until the next scheduler tick.
const silentClient = 600_000

// othersWait reports whether a nested turn has anything to do. It waits for that up to wait ms. If short
// is set, clients whose last command was long do not count.
func (s *Server) othersWait(wait int, short bool) bool {
	s.boundDelay()
	l := s.nextLevel()
	if wait > 0 {
		wait = min(wait, s.timeout(nested, s.clock.Since()))
	}
	l.events, _ = s.sockets.Wait(l.events[:0], wait)
	kept := l.events[:0]
	for _, ev := range l.events {
		if c := s.clients.at(ev.FD); c == nil || !c.executing() && !(short && c.flags&isSlow != 0) || s.busy.console.of(c) {
			kept = append(kept, ev)
		}
	}
	l.events = kept
	if len(kept) > 0 || s.batch.next < s.batch.end || s.store != nil && s.store.Durable() != s.gate.durable {
		return true
	}
	if short {
		return false
	}
	now := s.env.Nanotime()
	if s.preempt.served != 0 && now-s.preempt.served > silentClient {
		s.preempt.served = 0
		s.yieldCPU()
	}
	return now-s.preempt.turned > min(idlePreemption, s.scripts.Limits.AsideAfter)
}

// maxDelay is how long, in ns, others may hold up a command that is preempted, beside the time that it takes itself.
const maxDelay = 1_000_000_000

// boundDelay undoes the running command, which is long, if others have held up the one that is preempted for too long. It runs
// again when that one has ended. Else many long commands could hold up the first one for ever.
func (s *Server) boundDelay() {
	b := &s.preempt
	if b.depth == 0 || s.busy.console.of(b.levels[b.depth-1].client) {
		return
	}
	l, now := b.levels[b.depth-1], s.env.Nanotime()
	away := l.running.away + now - l.began
	if ran := now - l.running.preemptedAt - away; away > ran+maxDelay {
		panic(engine.Conflict{})
	}
}

func (s *Server) nextLevel() *level {
	b := &s.preempt
	if b.depth == len(b.levels) {
		b.levels = append(b.levels, &level{readBuf: make([]byte, len(s.sockets.readBuf))})
	}
	return b.levels[b.depth]
}

// nestedTurn runs one event-loop iteration for the other clients while the running script is preempted. That iteration reuses
// the server's per-command state, so nestedTurn saves the script's state in a level and restores it afterwards.
func (s *Server) nestedTurn() {
	l := s.nextLevel()
	began := s.env.Nanotime()
	if s.running.preemptedAt == 0 {
		s.running.preemptedAt = began
	}
	l.client, l.ctx, l.running, l.pushes, l.buf = s.running.client, s.ctx, s.running, s.pushes.pushes, s.sockets.readBuf
	if c := l.client; c != nil {
		c.flags |= isPreempted
		c.out.Suspend(&l.output)
	}
	l.began = began
	s.preempt.depth++
	s.stats.Preemptions++
	s.running, s.pushes.pushes, s.sockets.readBuf = running{units: l.running.units}, pushes{}, l.readBuf

	outOfMemory, heldUp := s.env.OutOfMemory, s.env.EvictionHeldUp
	s.delays.BeginNested(began)
	s.phases.run(nested)
	s.env.OutOfMemory, s.env.EvictionHeldUp = outOfMemory, heldUp

	if c := l.client; c != nil {
		s.gate.restoreOutput(c, &l.output)
		c.flags &^= isPreempted
	}
	units := s.running.units // not restored: a watch identifies its execution unit by this number
	s.ctx, s.running, s.pushes.pushes, s.sockets.readBuf = l.ctx, l.running, l.pushes, l.buf
	s.running.units = units
	s.preempt.depth--
	l.client, l.ctx, l.running, l.pushes, l.buf = nil, command.Ctx{}, running{}, pushes{}, nil
	s.preempt.turned = s.env.Nanotime()
	if len(l.events) > 0 {
		s.preempt.served = s.preempt.turned
	}
	s.delays.End(s.preempt.turned)
	s.running.away += s.preempt.turned - began
	if s.ending.stopped { // what the script has changed is dropped; everything else is committed
		s.ending.abandoned = true
		s.scripts.Stop()
	}
}

// serveNested handles the events that othersWait has found for this nested turn.
func (s *Server) serveNested() { s.sched.serve(s.preempt.levels[s.preempt.depth-1].events) }

// stopIfDeposed stops the preempted scripts if leadership is lost, because the loop must follow.
func (s *Server) stopIfDeposed() {
	if m := &s.member; m.store != nil && !(m.view.Elected && m.view.Term == m.term) {
		s.scripts.Stop()
	}
}

// conflicts rolls back a command that needs a key of a preempted script, and queues it for a retry when that script ends.
// c and x are nil for the loop's own work, such as expiry.
//
// If no script is preempted, the command is itself a long script. It has written a key that an earlier command of the same
// commit batch also wrote. It cannot be preempted until that batch is committed, so it is retried after the commit.
func (s *Server) conflicts(c *conn, x *command.Ctx, db *engine.DB, from output.Mark, conflict engine.Conflict) {
	if s.busy.depth > 0 { // the open unit belongs to a script
		c.out.TakeBack(from)
		s.reject(c, x.Spec, s.busy.refusal.Error())
		return
	}
	if s.ks.InUnit() {
		apart := s.ks.UnitWasSuspended()
		s.ks.Rollback()
		if apart {
			s.scriptEnded()
		}
	}
	s.scripts.Abort()
	s.pushes.drop(0)
	s.env.Mark = 0
	if c == nil {
		s.running.conflict = &conflict
		return
	}
	c.DB = db
	c.out.TakeBack(from)
	if w := c.wait.block; w != nil { // a blocking command stays blocked
		if conflict.Await.Need != 0 {
			s.valueWaits.addBlocked(w, conflict.Await)
		} else {
			s.preempt.blocks = append(s.preempt.blocks, w)
		}
		return
	}
	c.postpone(forScript, x.Args)
	if e := s.running.exec; e.args != nil {
		s.transactions.resume(c, e)
		c.postpone(forScript, e.args)
	}
	now, before := s.running.told, s.running.toldBefore
	c.wait.told = told{max(now.monitor, before.monitor), max(now.log, before.log), cmp.Or(before.since, s.env.Nanotime()),
		before.arrival}
	if conflict.Await.Need != 0 {
		s.valueWaits.add(c, conflict.Await)
		s.delays.park(c, delay.Loop)
		return
	}
	if s.ks.HasSuspended() {
		s.stats.WaitedForScript++
		s.delays.park(c, delay.Script)
		s.preempt.waits = append(s.preempt.waits, yielded{c, c.wait.args, s.preempt.depth})
		return
	}
	c.wait.reason = forBatch
	s.delays.park(c, delay.Loop)
	s.clients.resumeLater(c)
}

// postponed implements command.Env.Postponed.
func (s *Server) postponed() int64 {
	if since := s.running.toldBefore.since; since != 0 {
		return s.env.Nanotime() - since
	}
	return 0
}

// refuseOverdue replies BUSY to the commands that wait for a script if that takes longer than busy-reply-threshold.
func (s *Server) refuseOverdue() {
	if len(s.preempt.waits) == 0 || !s.scripts.Overdue() {
		return
	}
	for _, y := range s.takeYielded() {
		if !y.waits() {
			continue // it was on the list twice: CLIENT UNPAUSE has tried it again meanwhile
		}
		y.c.refusePostponed(s.scripts.BusyError().Error())
	}
}

// takeYielded empties the list of commands that wait for a script, and returns those that still do.
func (s *Server) takeYielded() []yielded {
	list := slices.DeleteFunc(s.preempt.waits, func(y yielded) bool { return !y.waits() })
	s.preempt.waits = nil
	return list
}

// scriptEnded lets the commands run that have waited for a script.
func (s *Server) scriptEnded() {
	s.expireAgain = 0 // a trigger may have needed one of its keys
	waiting := s.takeYielded()
	s.sched.shares.order(waiting)
	for _, y := range waiting {
		if y.depth <= s.preempt.depth && s.ks.HasSuspended() {
			s.preempt.waits = append(s.preempt.waits, y)
		} else {
			s.clients.resumeLater(y.c)
		}
	}
	if s.ks.HasSuspended() { // an outer script may still have their keys
		return
	}
	blocks := s.preempt.blocks
	s.preempt.blocks = nil
	for _, w := range blocks {
		for _, name := range w.keys {
			if w.c.wait.block == w {
				s.waits.changed(int(name[0]), []byte(name[1:]))
			}
		}
	}
}
