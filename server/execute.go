package server

import (
	"sync/atomic"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/delay"
	"github.com/evald/evald/server/internal/callid"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/rest"
	"github.com/evald/evald/server/internal/route"
	"github.com/evald/evald/server/internal/session"
)

// The way of one command, from top to bottom:
//
//	execute   called by process for each command that a client has sent
//	dispatch  finds the command, asks command.Check, then queues, parks or runs it
//	runUnit   runs its handler by command.Call
//	fire      runs the triggers of its changes, which may undo it (triggers.go)
//	endUnit   tells other clients what has changed, and makes the reply wait until it is durable

// running is the command that is being executed, and the unit of work that it belongs to.
type running struct {
	client      *conn
	parsing     bool        // a connection's input is being cut into commands
	replyAt     output.Mark // where the unit's reply begins in its client's output
	follows     bool        // the unit applies a leader's entries
	late        bool        // a command of the unit took clockGrain or longer: the turn's time is old
	asOther     bool        // a function of the unit has run as an owner that is not the client's user
	invalidated int         // touches of the unit that tracking clients have been told of
	units       uint64      // finished
	exec        execution
	yielding    yielding
	told        told
	toldBefore  told  // the command runs again
	preemptedAt int64 // when the command was preempted for the first time, ns
	away        int64 // ns that it was preempted since then

	own      ownKind          // of a unit of the loop
	conflict *engine.Conflict // with which the last such unit has ended, or nil

	collected *atomic.Int64 // ns that its script has waited for collections that it asked for; nil if there were none
}

// told counts what monitors and the log have been told of a command. A command that must run again does not repeat it.
type told struct {
	monitor, log int
	since        int64 // when it first had to wait, ns
	arrival      firstWait
}

// process runs every complete command that the connection has received, unless one of them stops the connection.
func (s *Server) process(c *conn) {
	s.env.Mark = 0
	s.delays.Arrive(&c.delays, c.wait.postponed())
	defer s.containParser(c)
	used, prefetched := quantum{uptime: s.clock.UptimeNanos}, 0
	for !c.stopped() && !s.sched.mustYield(c) {
		s.running.parsing = true
		args, err := c.in.Next()
		s.running.parsing = false
		if err != nil {
			s.stats.ProtocolErrors++
			c.out.Writer().Error(err.Error())
			s.clients.wrote(c)
			c.flags |= closeAfter
			break
		}
		if args == nil {
			break
		}
		prefetched--
		if prefetched <= 0 && !s.env.Loading {
			prefetched = prefetch(c)
		}
		s.execute(c, args)
		if s.busy.depth == 0 && (s.ks.TurnBytes() > turnLimit && s.commitLargeTurn() || used.up(&s.sched)) && c.in.Pending() > 0 {
			s.clients.resumeLater(c) // after other clients
			s.delays.park(c, delay.Loop)
			c.flags |= isSlow
			break
		}
	}
	if c.flags&closed == 0 {
		c.in.Keep()
		s.clients.recount(c)
		s.clients.checkQueryBuffer(c)
		if c.inputPaused || c.flags&isResumed != 0 || c.wait.postponed() {
			s.clients.paceInput(c)
		}
		if c.inputDone || c.flags&hungUp != 0 {
			s.clients.windDown(c)
		}
	}
}

// execute runs one command of a client. args lie in the client's buffer.
func (s *Server) execute(c *conn, args [][]byte) {
	c.active = s.clock.Uptime
	outer := s.running.client
	s.running.client = c
	if s.busy.depth == 0 && (s.env.OutOfMemory || s.env.EvictionHeldUp || s.memory.mayEvict()) && c.runsCommands() {
		s.env.OutOfMemory = !s.memory.evict() // its invalidations precede the reply, and stay if that is taken back
		s.env.EvictionHeldUp = s.memory.heldUp
	}
	from := c.out.Mark()
	c.out.Limit(s.clients.outputRoom(c))
	if c.Replies != 0 {
		c.flags |= isMuted
	}
	x := &s.ctx
	x.Spec, x.Args, x.HasID = nil, args, false
	s.running.told, s.running.preemptedAt, s.running.away, s.running.collected = told{}, 0, 0, nil
	if c.runsCommands() {
		s.dispatch(c, x, from)
		if c.Deadline != 0 && !c.wait.postponed() {
			c.Deadline = 0
		}
	} else {
		s.converse(c, x, from)
	}
	s.running.client, x.Args = outer, nil
	c.flags &^= isMuted
	if c.peer.merging.parts != nil && !c.wait.postponed() {
		c.peer.merging.parts = nil
	}
	if c.Replies != 0 && !c.wait.postponed() {
		dropReply(c, from)
	}
	if c.out.HasLate() {
		c.out.AppendLate(s.gate.durable)
		s.gate.track(c)
	}
	if c.out.Grew(from) {
		s.clients.wrote(c)
		if c.mayExceedLimit() {
			s.clients.limitOutput(c)
		}
	} else if c.flags&closeAfter != 0 {
		s.clients.wrote(c)
	}
}

// dispatch takes a command through its stages. The reply begins at from.
func (s *Server) dispatch(c *conn, x *command.Ctx, from output.Mark) {
	db, units, returned := c.DB, s.running.units, false
	defer func() {
		if !returned {
			s.contain(recover(), c, x, db, from, units)
		}
	}()
	switch {
	case s.paused.all && s.member.transferring(): // even an error would wait for a confirmation that never comes
		c.postpone(forPause, x.Args)
	case !s.admits(c, x):
	case x.Spec.Flags&command.NodeLocal != 0 && s.member.inCluster() && s.peers.routeNodeCommand(c, x):
	case s.paused.until != 0 && s.paused.mustWait(c, x):
		c.postpone(s.paused.reason(), x.Args)
	case s.indexWaits.concerns(c) && s.busy.depth == 0 && s.indexWaits.delaysWrite(c, x):
	case (s.flow.store != nil || s.flow.jammed) && s.flow.delaysWrite(c, x):
	case c.Tx.Open && !s.transactions.runsAtOnce(x.Spec):
		c.Tx.Queue(session.Command{Spec: x.Spec, Args: cloneArgs(x.Args), HasID: x.HasID})
		c.out.Writer().Status("QUEUED")
		s.gate.hold(c, from, s.settingsTurn(c, x.Spec))
	case c.peer.merging.proto != 0:
		s.runPart(c, x, from)
	case s.shards.Enabled() && len(x.Spec.Keys) == 0:
		s.runAcrossShards(c, x, from)
	default:
		s.runUnit(c, x, from)
	}
	returned = true
}

// admits looks the command up, completes x and runs command.Check. If it returns false, it has dealt with the command.
func (s *Server) admits(c *conn, x *command.Ctx) bool {
	spec := s.table.Lookup(x.Args[0])
	if spec == nil || spec.HasSubcommands() {
		if spec = s.resolve(c, x); spec == nil {
			return false
		}
	}
	if s.env.OutOfMemory && s.memory.indexWork.Reserved > 0 && definesIndexes(spec) {
		room := s.memory.indexRoom()
		s.env.OutOfMemory = room.Used > room.Limit
	}
	c.last = spec
	x.DB, x.Client, x.Spec, x.Reply, x.Mode = c.DB, c, spec, c.out.Writer(), command.FromClient
	if c.Tx.Open {
		x.Mode = command.Queueing
	}
	err := command.CheckClient(x, c.Anonymous || !c.User.Unrestricted() || c.mayRefuse())
	return err == nil && c.request == nil || !s.refusedOrRouted(c, x, err)
}

// resolve finds a command that its first argument does not name alone. It rejects one that does not exist, or cannot take its call id,
// and returns nil.
func (s *Server) resolve(c *conn, x *command.Ctx) (spec *command.Spec) {
	var err error
	spec, x.HasID, err = s.table.ResolveWithID(x.Args)
	if x.HasID && err == nil {
		x.HasID, err = callid.Accept(spec, x.Args)
	}
	switch {
	case err == nil:
		return spec
	case c.login != nil && string(x.Args[0]) == GuardedChange:
		return s.specs.guarded
	case c.request != nil && len(x.Args[0]) == 0: // rest.End
		c.flags |= closeAfter
	case c.request == nil && isHTTP(x.Args[0]):
		s.dropHTTP(c)
	case s.env.Loading && !c.Anonymous && !x.HasID && s.table.Lookup(x.Args[0]) == nil: // a library that is yet to load may have it
		s.reject(c, nil, command.ErrLoading.Error())
	default:
		s.reject(c, nil, err.Error())
	}
	return nil
}

// refusedOrRouted takes the result of command.Check. If the command cannot run here and now, it is rejected, sent to the leader or parked.
func (s *Server) refusedOrRouted(c *conn, x *command.Ctx, err error) bool {
	if s.env.Loading && (err == errPark || err == errConfirm || err == errStamp || err == errClusterDown) {
		err = command.ErrLoading // no command resumes during a load, however long that takes
	}
	if c.request != nil && c.redirectRequest(x, err) {
		return true
	}
	if err == nil {
		return false
	}
	if s.ending.draining && c.socket != nil && (err == errRelay || err == route.ErrForward || err == errAsk || err == errPark) {
		c.dismiss()
		return true
	}
	switch err {
	case errRelay:
		err = s.peers.relay(c, x.Args)
	case route.ErrForward:
		err = s.forward(c, x)
	case errAsk:
		err = s.peers.askLeader(x, x.Args)
	}
	if (err == errPark || err == errConfirm) && c.waitedInVain() {
		err = errClusterDown
	}
	switch err {
	case nil:
	case errPark:
		s.router.park(c, x.Args)
		if s.member.inCluster() {
			s.delays.park(c, delay.Raft)
		}
	case errStamp:
		s.router.awaitStamp(c, x.Args)
		s.delays.park(c, delay.Raft)
	case errConfirm:
		s.router.confirm(c, x.Args)
		s.delays.park(c, delay.Raft)
	default:
		x.Spec.Usage().Rejected++
		s.reject(c, x.Spec, err.Error())
	}
	return true
}

// runUnit runs the command as an execution unit: its writes commit together, or are rolled back together.
func (s *Server) runUnit(c *conn, x *command.Ctx, from output.Mark) {
	if s.monitors.all != nil {
		s.monitors.script(c, x.Spec, x.Args)
	}
	if s.busy.depth > 0 {
		command.Call(x) // inside the open unit of the script: such commands touch no key
		return
	}
	if s.scripts.Debugging(c.id) {
		s.commit() // a debug session may last long, and earlier replies must not wait for it
	}
	s.ks.NoTouch = c.NoTouch
	s.running.replyAt, s.running.asOther = c.out.Mark(), false
	s.ks.Begin(true)
	if s.ks.SettingsTurn() != 0 {
		s.ks.DependOnlyOn(s.settingsTurn(c, x.Spec))
	}
	if s.ks.Watched {
		s.ks.TrackReads() // its triggers may take long enough to be preempted
	}
	db, spec := c.DB, x.Spec
	if s.env.MaxUnit != 0 && spec.Flags&(command.Grows|command.Derives) == command.Grows|command.Derives {
		s.callMeasured(c, x, from)
	} else {
		command.Call(x)
	}
	if s.ks.Watched {
		s.callbacks.fire(c, x, db)
	}
	if s.ks.UnitBytes() > 0 {
		s.disk.admit(c, spec, db)
	}
	if s.store != nil && s.ks.UnitIsBulk() {
		s.prepareRows(spec)
	}
	s.endUnit(c, from)
	if s.member.store != nil {
		c.skipConfirmation(spec, from)
	}
}

// callMeasured runs the handler. command.Check has refused arguments that exceed max-unit-bytes, but commands such
// as COPY and RESTORE can write more than their arguments. It measures these afterwards and undoes them
// if they wrote too much. The reply begins at from.
func (s *Server) callMeasured(c *conn, x *command.Ctx, from output.Mark) {
	save, mark, spec := s.ks.Savepoint(), s.pushes.list.len(), x.Spec
	command.Call(x)
	if !s.ks.UnitExceeds(s.env.MaxUnit) {
		s.ks.Release(save)
		return
	}
	s.ks.RollbackTo(save)
	s.pushes.drop(mark)
	c.out.TakeBack(from)
	s.reject(c, spec, string(s.callIDs.Refuse(x, command.ErrUnitTooLarge)))
}

// reject replies an error to a command that has not run. Inside MULTI, EXEC will abort the transaction.
func (s *Server) reject(c *conn, spec *command.Spec, text string) {
	if c.request == nil && c.protectNext(spec, text) {
		c.out.Writer().Status("OK")
		return
	}
	s.stats.CountError(text)
	if c.request != nil && c.request.Queued >= 0 { // the rest must not run outside of the transaction
		c.endRequest(rest.Refusal, text)
		return
	}
	if c.Tx.Open {
		c.Tx.Aborted = true
	}
	if spec != nil && spec == s.specs.exec {
		s.watches.discard(c)
		if !isRedirection(text) {
			text = execAborted + text[skipCode(text):]
		}
	}
	if spec != nil {
		c.forgetCaching(spec)
	}
	from := c.out.Mark()
	c.out.Writer().Error(text)
	c.markServerError(from)
	// A reply that is held while a script is busy would wait for the end of the script. This error says how
	// to stop it, so it goes out at once.
	if s.busy.depth == 0 {
		s.gate.hold(c, from, s.settingsTurn(c, spec))
		if spec != nil {
			c.skipConfirmation(spec, from)
		}
	}
}

const execAborted = "EXECABORT Transaction discarded because of: "

func skipCode(text string) int {
	if len(text) > 4 && text[:4] == "ERR " {
		return 4
	}
	return 0
}

// mayRefuse reports whether the connection or the server is in one of the states that Refuses looks at.
func (c *conn) mayRefuse() bool {
	s := c.s
	return c.request != nil || c.Tx.Open || c.Subs != nil || c.Monitoring || s.ks.Linked() || s.disk.err != nil || s.busy.depth > 0
}

// Refuses returns an error if the state of the connection or of the server forbids the command.
// command.Check asks this last. A new reason needs its state in mayRefuse.
func (c *conn) Refuses(x *command.Ctx) error {
	if !c.mayRefuse() {
		return nil
	}
	s, spec := c.s, x.Spec
	if c.request != nil {
		if err := c.refuseInRequest(spec); err != nil {
			return err
		}
	}
	if c.Tx.Open && spec == s.specs.exec {
		if err := s.env.Refuses(c.Tx.Flags); err != nil {
			return err
		}
	}
	if s.ks.Linked() {
		if err := s.repl.Refusal(spec, c.Tx.Flags); err != nil {
			return err
		}
	}
	if spec == s.specs.ping && s.disk.err != nil {
		return s.disk.err // health checks send PING
	}
	if c.Subs != nil && !c.out.Writer().RESP3 && c.Subs.Count() > 0 && spec.Flags&command.Subscribed == 0 {
		return command.Error("ERR Can't execute '" + spec.FullName() +
			"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	}
	if s.busy.depth > 0 && spec.Flags&command.AllowBusy == 0 && spec != s.specs.selectDB {
		return s.busy.refusal
	}
	if c.Monitoring {
		return s.monitors.refusal(c, spec)
	}
	return nil
}

// endUnit ends the running unit and tells other clients what it has changed. It dooms transactions that
// watch a changed key, sends events and messages, and wakes clients that wait for a key.
//
// The reply to c begins at from. It is held until the data that it shows is durable. c is nil for a
// unit of the loop itself, such as expiry.
func (s *Server) endUnit(c *conn, from output.Mark) {
	if s.ks.HasEvents() {
		s.pushes.addEvents(s.hub.events.Publish)
	}
	if (s.waits.count > 0 || len(s.watches.byKey) > 0 || s.tracked.active()) && s.ks.UnitTouched() {
		s.ks.Touched(0, s.touched)
		s.tracked.invalidateTouched()
		s.waits.groupsChanged(s.ks)
	}
	s.repl.EndUnit()
	o := s.ks.End()
	s.triggers.Refresh()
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
	if c != nil && max(seq, c.out.Muted()) > s.gate.durable {
		s.gate.hold(c, from, max(seq, c.out.Muted()))
		if c.wait.block != nil {
			c.wait.block.saw = seq
		}
	}
	if c != nil && c.delays.HasCalls() {
		s.delays.endUnit(c)
	}
	if o.Apart {
		s.scriptEnded()
	}
	if s.pushes.list.len() > 0 {
		if c != nil { // a message depends on all that its client has written or read
			seq = max(seq, c.out.Saw())
		}
		s.pushes.deliver(seq)
	}
	if s.ks.TurnPrepared() {
		s.commit()
	}
	if len(s.waits.ready) > 0 {
		s.waits.serve()
	}
	if o.Apart && !s.freezer.holdsTurn() {
		s.commit() // the next long script can be preempted only if it changes no key that this turn has changed
	}
}

// touched tells clients that watch a key, or are blocked on it, that a unit has changed it. A nil key
// stands for the whole database.
func (s *Server) touched(db int, key []byte) {
	if key == nil {
		s.watches.flushed(db)
		s.waits.flushed(db)
		return
	}
	s.watches.changed(db, key)
	s.waits.changed(db, key)
}

// continueClient retries the postponed command of c, if it has one, and then runs the commands in its input buffer.
func (s *Server) continueClient(c *conn) {
	if args := c.wait.args; c.wait.postponed() {
		if c.wait.slow && s.scripts.SlowMustWait() {
			s.preempt.waits = append(s.preempt.waits, yielded{c, args, s.preempt.depth})
			return
		}
		if c.wait.reason == forBatch {
			s.commit()
		}
		s.running.toldBefore, c.wait = c.wait.told, waitState{passed: c.wait.passed}
		s.env.Mark = s.env.Nanotime() // the run time of the retry starts here
		s.delays.Resume(&c.delays, s.env.Mark)
		s.execute(c, args)
		s.running.toldBefore = told{}
	} else {
		s.delays.Resume(&c.delays, s.env.Nanotime())
	}
	s.process(c)
}
