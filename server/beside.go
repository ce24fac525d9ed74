package server

import (
	"slices"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/server/poll"
)

// A script that takes long is set aside from time to time, and the loop makes a turn for the other clients. Such a turn
// runs all commands, commits, and replies. Only a command that needs a key of the script must wait for its end.
//
// How does the loop find out? It runs the command. If the command comes to such a key, the keyspace panics with
// engine.Conflict before anything of the key is changed. The command is undone and waits.

// beside is the state of the turns that run beside a script.
type beside struct {
	levels []*level // the loops' buffers, one for each script that is set aside
	depth  int      // so many scripts are set aside
	turned int64    // when the last such turn was, ns
	served bool     // the last one has served clients, and there was no pause without any since
	waits  []yielded
	blocks []*wait // blocking commands whose keys have changed, but that need others of a script
}

// yielded is a command that waits for the end of a script. args are c.paused, unless something else has ended the wait.
type yielded struct {
	c    *conn
	args [][]byte
}

func (y yielded) waits() bool { return len(y.c.paused) > 0 && &y.c.paused[0] == &y.args[0] }

// level has what a turn beside a script needs for itself.
type level struct {
	readBuf []byte
	events  []poll.Event
	client  *conn  // whose script is set aside
	output  output // of that client
	began   int64  // ns

	// The outer turn's:
	ctx     command.Ctx
	running running
	pushes  pushes
	buf     []byte
}

// maxBeside is how many turns can run inside each other.
const maxBeside = 8

// output is what a client is to be sent.
type output struct {
	buf     []byte
	limit   int
	refused bool
	sent    int
	holds   []hold
	settled int
}

// swapOutput exchanges the client's output and o. While a command is set aside, messages for its client must not come into
// the middle of its reply.
func (c *conn) swapOutput(o *output) {
	now := output{c.out.Buf, c.out.Limit, c.out.Refused, c.sent, c.holds, c.settled}
	c.out.Buf, c.out.Limit, c.out.Refused, c.sent, c.holds, c.settled = o.buf, o.limit, o.refused, o.sent, o.holds, o.settled
	*o = now
}

// restoreOutput gives the client its own output back, and keeps what has come meanwhile until the reply is complete.
func (s *Server) restoreOutput(c *conn, o *output) {
	c.swapOutput(o)
	if len(o.buf) > 0 {
		late := *o
		c.late = &late
	}
	*o = output{}
	if len(c.holds) > 0 {
		c.acknowledge(s.gate.durable) // what has become durable meanwhile
	}
	if len(c.holds) > 0 && c.flags&(holding|closed) == 0 {
		c.flags |= holding
		s.gate.held = append(s.gate.held, c)
	}
	if len(c.out.Buf) > c.sent {
		s.clients.wrote(c) // earlier replies, which could not be sent
	}
}

// addLate puts the messages that have come during the client's last command behind its reply.
func (s *Server) addLate(c *conn) {
	late, at := c.late, len(c.out.Buf)
	c.late = nil
	c.out.Buf = append(c.out.Buf, late.buf...)
	for _, h := range late.holds {
		s.hold(c, at+h.from, h.seq)
	}
}

// besideEvery is how often, in ns, there is such a turn when no client has sent anything: for timers, and for other
// goroutines.
const besideEvery = 1_000_000

// othersWait reports whether a turn beside the running script has anything to do. It waits for that up to wait ms. If short
// is set, clients whose last command was long do not count.
func (s *Server) othersWait(wait int, short bool) bool {
	s.giveWay()
	l := s.besideLevel()
	if wait > 0 {
		wait = min(wait, s.timeout(s.clock.Since()))
	}
	l.events, _ = s.sockets.poll.Wait(l.events[:0], wait)
	if len(l.events) == 0 && s.beside.served && !short {
		s.yield() // those who were served last may have had no processor since
		l.events, _ = s.sockets.poll.Wait(l.events, 0)
	}
	s.beside.served = false
	kept := l.events[:0]
	for _, ev := range l.events {
		if c := s.clientAt(ev.FD); c == nil || !c.apart(s) && !(short && c.flags&isSlow != 0) || s.busy.console.of(c) {
			kept = append(kept, ev)
		}
	}
	l.events = kept
	if len(kept) > 0 || s.heard.next < s.heard.end || s.store != nil && s.store.Durable() != s.gate.durable {
		return true
	}
	return !short && s.env.Nanotime()-s.beside.turned > min(besideEvery, s.scripts.Limits.AsideAfter)
}

// maxDelay is how long, in ns, others may hold up a command that is set aside, beside the time that it takes itself.
const maxDelay = 1_000_000_000

// giveWay undoes the running command, which is long, if others have held up the one that is set aside for too long. It runs
// again when that one has ended. Else many long commands could hold up the first one for ever.
func (s *Server) giveWay() {
	b := &s.beside
	if b.depth == 0 || s.busy.console.of(b.levels[b.depth-1].client) {
		return
	}
	l, now := b.levels[b.depth-1], s.env.Nanotime()
	away := l.running.away + now - l.began
	if ran := now - l.running.aside - away; away > ran+maxDelay {
		panic(engine.Conflict{})
	}
}

// apart reports whether the client's own script is running or set aside. Its next commands must wait, and lie in the buffer
// that has the script's arguments.
func (c *conn) apart(s *Server) bool { return c == s.running.client || c.flags&isAside != 0 }

func (s *Server) besideLevel() *level {
	b := &s.beside
	if b.depth == len(b.levels) {
		b.levels = append(b.levels, &level{readBuf: make([]byte, len(s.sockets.readBuf))})
	}
	return b.levels[b.depth]
}

// turnBeside makes one turn for the other clients. The running script has been set aside.
func (s *Server) turnBeside() {
	l := s.besideLevel()
	began := s.env.Nanotime()
	if s.running.aside == 0 {
		s.running.aside = began
	}
	l.client, l.ctx, l.running, l.pushes, l.buf = s.running.client, s.ctx, s.running, s.pushes, s.sockets.readBuf
	l.client.flags |= isAside
	if late := l.client.late; late != nil { // all messages together must keep the client's limit
		l.output, l.client.late = *late, nil
	}
	l.client.swapOutput(&l.output)
	l.began = began
	s.beside.depth++
	s.stats.Preemptions++
	s.running, s.pushes, s.sockets.readBuf = running{units: l.running.units}, pushes{}, l.readBuf

	s.tick()
	if m := &s.member; m.store != nil && !(m.view.Elected && m.view.Term == m.term) {
		s.scripts.Stop() // the lead is lost, and the loop must follow
	}
	s.acknowledge()
	s.takeInbox()
	s.serveHeard()
	s.handleAll(l.events)
	s.expireWaits()
	s.cron()
	s.refuseOverdue()
	s.resume()
	s.serveBulk()
	s.expire()
	s.evict()
	s.commitTurn()
	s.endTurn()

	s.restoreOutput(l.client, &l.output)
	units := s.running.units // counts on: a watch belongs to the unit that has begun it
	s.ctx, s.running, s.pushes, s.sockets.readBuf = l.ctx, l.running, l.pushes, l.buf
	s.running.units = units
	s.beside.depth--
	l.client.flags &^= isAside
	l.client, l.ctx, l.running, l.pushes, l.buf = nil, command.Ctx{}, running{}, pushes{}, nil
	s.beside.turned, s.beside.served = s.env.Nanotime(), len(l.events) > 0
	s.running.away += s.beside.turned - began
	if s.ending.stopped { // what the script has changed is dropped; everything else is committed
		s.ending.abandoned = true
		s.scripts.Stop()
	}
}

// conflicts undoes a command that needs a key of a script that is set aside, and lets it wait. c and x are nil for a unit of
// the loop itself.
//
// If no script is set aside, the command is itself a long script. It has changed a key that another unit of the same turn
// has changed too, and can be set aside only if that one is committed first.
func (s *Server) conflicts(c *conn, x *command.Ctx, db *engine.DB, from int) {
	if s.busy.depth > 0 { // the open unit belongs to a script
		c.takeBack(max(from, c.sent))
		s.reject(c, x.Spec, s.busy.refusal.Error())
		return
	}
	if s.ks.InUnit() {
		apart := s.ks.UnitApart()
		s.ks.Rollback()
		if apart {
			s.scriptEnded()
		}
	}
	s.scripts.Abort()
	s.dropPushes(0)
	s.env.Mark = 0
	if c == nil {
		return
	}
	c.db = db
	c.takeBack(max(from, c.sent))
	if w := c.wait; w != nil { // it goes on waiting
		s.beside.blocks = append(s.beside.blocks, w)
		return
	}
	c.postpone(x.Args)
	if e := s.running.exec; e.args != nil {
		s.resumeMulti(c, e)
		c.postpone(e.args)
	}
	now, before := s.running.told, s.running.toldBefore
	c.told = told{max(now.monitor, before.monitor), max(now.log, before.log)}
	if s.ks.Apart() {
		s.stats.WaitedForScript++
		s.beside.waits = append(s.beside.waits, yielded{c, c.paused})
		return
	}
	c.flags |= commitsFirst
	s.clients.resumeLater(c)
}

// refuseOverdue replies BUSY to the commands that wait for a script if that takes longer than busy-reply-threshold.
func (s *Server) refuseOverdue() {
	if len(s.beside.waits) == 0 || !s.scripts.Overdue() {
		return
	}
	for _, y := range s.takeYielded() {
		if !y.waits() {
			continue // it was on the list twice: CLIENT UNPAUSE has tried it again meanwhile
		}
		c := y.c
		spec, _ := s.table.Resolve(c.paused)
		c.paused, c.told, c.flags = nil, told{}, c.flags&^(isPaused|waitsSlow)
		if spec != nil {
			spec.Usage().Rejected++
		}
		from := len(c.out.Buf)
		s.reject(c, spec, s.scripts.BusyError().Error())
		dropReply(c, from)
		s.clients.wrote(c)
		s.clients.resumeLater(c)
	}
}

// takeYielded empties the list of commands that wait for a script, and returns those that still do.
func (s *Server) takeYielded() []yielded {
	list := slices.DeleteFunc(s.beside.waits, func(y yielded) bool { return !y.waits() })
	s.beside.waits = nil
	return list
}

// scriptEnded lets the commands run that have waited for a script.
func (s *Server) scriptEnded() {
	for _, y := range s.takeYielded() {
		s.clients.resumeLater(y.c)
	}
	if s.ks.Apart() { // an outer script may still have their keys
		return
	}
	blocks := s.beside.blocks
	s.beside.blocks = nil
	for _, w := range blocks {
		for _, name := range w.keys {
			if w.c.wait == w {
				s.waits.changed(int(name[0]), []byte(name[1:]))
			}
		}
	}
}
