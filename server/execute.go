package server

import (
	"github.com/evald/evald/command"
)

// The way of one command, from top to bottom:
//
//	execute   called by process (conn.go) for each command that a client has sent
//	dispatch  finds the command, asks command.Check, then queues, parks or runs it
//	call      runs its handler by command.Call
//	endUnit   tells other clients what has changed, and makes the reply wait until it is durable

// running is the command that is being executed, and the unit of work that it belongs to.
type running struct {
	client      *conn
	parsing     bool   // a connection's input is being cut into commands
	replyAt     int    // where the unit's reply begins in its client's output
	late        bool   // a command of the unit took clockGrain or longer: the turn's time is old
	invalidated int    // touches of the unit that tracking clients have been told of
	units       uint64 // finished
	exec        execution
	resting     resting
	told        told
	toldBefore  told  // the command runs again
	aside       int64 // when the command was set aside for the first time, ns
	away        int64 // ns that it was set aside since then
}

// told counts what monitors and the log have been told of a command. A command that must run again does not repeat it.
type told struct{ monitor, log int }

// execute runs one command of a client. args lie in the client's buffer.
func (s *Server) execute(c *conn, args [][]byte) {
	from := len(c.out.Buf)
	c.out.Limit = s.outputRoom(c)
	c.active = s.clock.Uptime
	outer := s.running.client
	s.running.client = c
	s.dispatch(c, args, from)
	s.running.client = outer
	if c.stream != nil && c.stream.late != nil {
		s.arrived(arrival{c, c.stream.late})
		c.stream.late = nil
	}
	if c.flags&(replyOff|replySkip|replySkipNext) != 0 && c.flags&isPaused == 0 {
		dropReply(c, from)
	}
	if c.late != nil {
		s.addLate(c)
	}
	if len(c.out.Buf) > from {
		s.clients.wrote(c)
		s.limitOutput(c)
	} else if c.flags&closeAfter != 0 {
		s.clients.wrote(c)
	}
}

// dispatch refuses a command, queues it for EXEC, parks it until CLIENT PAUSE ends, or runs it as a unit.
func (s *Server) dispatch(c *conn, args [][]byte, from int) {
	x := &s.ctx
	x.Spec, x.Args = nil, args
	s.running.told, s.running.aside, s.running.away = told{}, 0, 0
	defer s.contain(c, x, c.db, from, s.running.units)
	switch {
	case c.flags&fromNode != 0:
		s.fromNode(c, args)
		return
	case c.flags&asksSentinel != 0:
		s.sentinelCall(c, args)
		return
	}
	spec, err := s.table.Resolve(args)
	if err != nil {
		if isHTTP(args[0]) {
			s.dropHTTP(c)
			return
		}
		s.reject(c, nil, err.Error())
		return
	}
	c.last = spec
	x.DB, x.Client, x.Spec, x.Args, x.Reply, x.Mode = c.db, c, spec, args, &c.out, command.FromClient
	if c.flags&inMulti != 0 {
		x.Mode = command.Queueing
	}
	if s.busy.depth == 0 {
		s.env.OutOfMemory = !s.evict() // first, so that tracking clients get their invalidations before the reply
	}
	if err := command.Check(x); err != nil {
		switch err {
		case errRelay:
			err = s.relay(c, args)
		case errAsk:
			err = s.askLeader(x, args)
		}
		switch err {
		case nil:
			return
		case errPark:
			s.park(c, args)
			return
		case errConfirm:
			s.confirm(c, args)
			return
		}
		spec.Usage().Rejected++
		s.reject(c, spec, err.Error())
		return
	}
	if s.paused.until != 0 && s.mustWait(c, x) {
		c.postpone(args)
		return
	}
	if c.flags&inMulti != 0 && !s.runsInMulti(spec) {
		c.tx.queue(spec, args)
		c.out.Status("QUEUED")
		s.hold(c, from, s.ks.SawNamed())
		return
	}
	s.monitorScript(c, spec, args)
	if s.busy.depth > 0 {
		command.Call(x) // inside the open unit of the script: such commands touch no key
		return
	}
	if s.scripts.Debugging(c.id) {
		s.commit() // a debug session may last long, and earlier replies must not wait for it
	}
	s.ks.NoTouch = c.flags&noTouch != 0 && spec != s.specs.touch
	s.running.replyAt = len(c.out.Buf)
	s.ks.Begin(true)
	s.call(c, x, from)
	s.endUnit(c, from)
}

// call runs the handler. command.Check has refused arguments that exceed max-unit-bytes, but commands such
// as COPY and RESTORE can write more than their arguments. call measures these afterwards and undoes them
// if they wrote too much. The reply begins at offset from.
func (s *Server) call(c *conn, x *command.Ctx, from int) {
	if s.env.MaxUnit == 0 || x.Spec.Flags&(command.Grows|command.Derives) != command.Grows|command.Derives {
		command.Call(x)
		return
	}
	save, mark, spec := s.ks.Savepoint(), s.pushes.list.len(), x.Spec
	command.Call(x)
	if !s.ks.UnitExceeds(s.env.MaxUnit) {
		s.ks.Release(save)
		return
	}
	s.ks.RollbackTo(save)
	s.dropPushes(mark)
	c.out.Buf = c.out.Buf[:from]
	s.reject(c, spec, command.ErrUnitTooLarge.Error())
}

// reject replies an error to a command that has not run. Inside MULTI, EXEC will abort the transaction.
func (s *Server) reject(c *conn, spec *command.Spec, text string) {
	s.stats.CountError(text)
	if c.flags&inMulti != 0 {
		c.flags |= dirtyExec
	}
	if spec != nil && spec == s.specs.exec {
		s.discard(c)
		if !isRedirection(text) {
			text = execAborted + text[skipCode(text):]
		}
	}
	from := len(c.out.Buf)
	c.out.Error(text)
	// A reply that is held while a script is busy would wait for the end of the script. This error says how
	// to stop it, so it goes out at once.
	if s.busy.depth == 0 {
		s.hold(c, from, s.ks.SawNamed())
	}
}

const execAborted = "EXECABORT Transaction discarded because of: "

func skipCode(text string) int {
	if len(text) > 4 && text[:4] == "ERR " {
		return 4
	}
	return 0
}

// Refuses returns an error if the state of the connection or of the server forbids the command.
// command.Check asks this last.
func (c *conn) Refuses(x *command.Ctx) error {
	s, spec := c.s, x.Spec
	if c.flags&inMulti != 0 && spec == s.specs.exec {
		if err := s.env.Refuses(c.tx.flags); err != nil {
			return err
		}
	}
	if spec == s.specs.ping && s.diskError != nil {
		return s.diskError // health checks send PING
	}
	if c.subs != nil && !c.out.RESP3 && c.subs.count() > 0 && spec.Flags&command.Subscribed == 0 {
		return command.Error("ERR Can't execute '" + spec.FullName() +
			"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	}
	if s.busy.depth > 0 && spec.Flags&command.AllowBusy == 0 {
		return s.busy.refusal
	}
	if c.flags&monitoring != 0 {
		return s.refuseMonitor(c, spec)
	}
	return nil
}

// endUnit ends the running unit and tells other clients what it has changed. It dooms transactions that
// watch a changed key, sends events and messages, and wakes clients that wait for a key.
//
// The reply to c begins at offset from. It is held until the data that it shows is durable. c is nil for a
// unit of the loop itself, such as expiry.
func (s *Server) endUnit(c *conn, from int) {
	if s.ks.HasEvents() {
		s.ks.EachEvent(s.publishEvent)
	}
	if (s.observers > 0 || len(s.tracked.keys) > 0) && s.ks.UnitTouched() {
		s.ks.Touched(0, s.touched)
		s.invalidateTouched()
	}
	o := s.ks.End()
	s.running.units++
	if s.running.late { // clients that this unit wakes must see the present time
		s.running.late = false
		s.tick()
	}
	s.running.invalidated = 0
	seq := o.Saw
	if o.Touched {
		seq = s.ks.Turn()
	}
	if c != nil && seq > s.gate.durable {
		s.hold(c, from, seq)
	}
	if o.Apart {
		s.scriptEnded()
	}
	if s.pushes.list.len() > 0 {
		s.deliver(seq)
	}
	if len(s.waits.ready) > 0 {
		s.serveWaits()
	}
	if o.Apart {
		s.commit() // the next long script can be set aside only if it changes no key that this turn has changed
	}
}

// touched tells clients that watch a key, or are blocked on it, that a unit has changed it. A nil key
// stands for the whole database.
func (s *Server) touched(db int, key []byte) {
	if key == nil {
		s.watches.flushed(s, db)
		s.waits.flushed(db)
		return
	}
	s.watches.changed(s, db, key)
	s.waits.changed(db, key)
}
