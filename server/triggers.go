package server

// Where triggers and jobs (scripting/trigger) meet connections, users and the loop.

import (
	"maps"
	"math"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/trigger"
	"github.com/evald/evald/server/acl"
)

// jobBudget is how long jobs run in one turn.
const jobBudget = time.Millisecond

// callbackHost is the server as the dispatcher and the callbacks see it.
type callbackHost struct {
	s       *Server
	client  *conn           // whose user changes with each callback; it is not among the clients
	owner   *command.Spec   // TRIGGER OWNER
	setUser *command.Spec   // ACL SETUSER
	deploys []*command.Spec // the commands that bring the code of libraries

	jobClient  *conn // stands in for the client of a job that is preempted
	preempting bool  // the running job is being preempted

	quietUntil map[string]int64 // by registration: when its dead letters are logged again, unix ms
}

// connect must precede the renaming of commands.
func (h *callbackHost) connect(s *Server) {
	h.s, h.owner, h.setUser = s, s.table.Find([]byte("trigger|owner")), s.table.Find([]byte("acl|setuser"))
	for _, name := range []string{"function|load", "function|restore", "function|rollback", "script|deploy"} {
		h.deploys = append(h.deploys, s.table.Find([]byte(name)))
	}
	h.quietUntil = map[string]int64{}
	s.env.HasCallbacks, s.env.GuardStream = s.triggers.Uses, s.triggers.GuardStream
	s.ks.HasBacklog = s.triggers.HasBacklog
	s.triggers.Init(s.ks, &s.env, s.scripts.Callbacks(), trigger.Host{
		Client: h.clientOf, Deployer: h.deployer, Unit: h.unit, Yield: h.yield, Writable: h.writable,
		Mark: func() int { return s.pushes.list.len() }, Unwind: s.pushes.drop,
		MaxRuntime: func() int64 { return int64(s.config.TriggerMaxRuntime) }, MaxLetterMemory: h.maxLetterMemory,
		MaxBacklogMemory: h.maxBacklogMemory, Muted: h.muted,
		Failed: h.failed, HasUser: func(name string) bool { return s.acl.Users[name] != nil },
	})
}

// CallbackFailure is an error of a timer, cron job or consumer, or of a trigger for an expiry or eviction.
type CallbackFailure = trigger.Failure

// letterLogInterval is the least time between two log lines about one registration's dead letters.
const letterLogInterval = time.Minute

// failed logs dead letters.
func (h *callbackHost) failed(f CallbackFailure) {
	s := h.s
	if s.opts.CallbackFailed != nil {
		s.opts.CallbackFailed(f)
	}
	now := s.ks.Now()
	if !f.Dead || now < h.quietUntil[f.Name] {
		return
	}
	maps.DeleteFunc(h.quietUntil, func(_ string, until int64) bool { return until <= now })
	h.quietUntil[f.Name] = now + letterLogInterval.Milliseconds()
	if s.config.ScriptErrorsRedact {
		f = f.Redacted()
	}
	s.opts.Log.Warn("A callback failed and left a dead letter; further ones are not logged for a minute",
		"name", f.Name, "library", f.Library, "error", f.Error, "see", "TRIGGER DEAD "+f.Name+" LIST")
}

// unit runs f, which may be a job, as a unit of the loop.
func (h *callbackHost) unit(f func()) bool {
	s := h.s
	run := func() {
		h.preempting, s.running.own = false, jobUnit
		if s.ks.Watched {
			s.ks.TrackReads()
		}
		f()
	}
	if s.ownUnit(run) {
		return true
	}
	if c := s.running.conflict; c != nil && c.Await.Need != 0 {
		return s.valueWaits.retryJob(c.Await, run)
	}
	if !h.preempting || s.ending.stopped || s.ks.HasSuspended() {
		return false
	}
	s.commit() // an earlier unit of the turn has changed one of its keys: see conflicts
	return s.ownUnit(run)
}

// triggerDelayFactor multiplies the time after which a command is preempted, for its triggers. Preemption can make a unit
// run again, which a few milliseconds are not worth.
const triggerDelayFactor = 8

// yield lets other clients be served between two callbacks of a unit. It returns false if the unit cannot be preempted.
func (h *callbackHost) yield() bool {
	s, c := h.s, h.s.running.client
	if !s.config.ScriptConcurrency || !s.ks.TracksReads() || s.waits.serving || c != nil && c.wait.block != nil {
		return false
	}
	now := s.env.Mark
	if now == 0 {
		now = s.env.Nanotime()
	}
	if s.yieldIsDue(now, triggerDelayFactor*s.scripts.Limits.AsideAfter) {
		h.preempt(now)
	}
	return !s.running.yielding.whole
}

func (h *callbackHost) preempt(now int64) {
	s := h.s
	if s.preempt.depth >= maxNesting {
		panic(engine.Conflict{Slow: true})
	}
	if s.running.client == nil {
		if h.jobClient == nil {
			h.jobClient = s.newConn()
		}
		s.running.client, h.preempting = h.jobClient, true
		defer func() { s.running.client = nil }()
	}
	s.preemptUnit(now, 0, func() { s.triggers.Preempted(s.nestedTurn) })
	h.preempting = false
}

func (h *callbackHost) maxLetterMemory() int64 {
	if limit := h.s.config.TriggerLetterMemory; limit >= 0 {
		return int64(limit)
	}
	return math.MaxInt64
}

// lettersStopEviction reports whether failing evict triggers have filled a twentieth of the memory for data with dead letters.
// Further eviction would turn the whole cache into letters, which take more memory than their keys.
func (m *memoryUse) lettersStopEviction() bool {
	return m.ks.Watched && m.triggers.EvictionLetterMemory() > max(0, int64(m.config.MaxMemory)-m.startup)/20
}

// maxBacklogMemory is 256 MB, or a tenth of the memory for data if that is less.
func (h *callbackHost) maxBacklogMemory() int64 {
	const most = 256 << 20
	if forData := int64(h.s.config.MaxMemory) - h.s.memory.startup; forData > 0 {
		return min(most, forData/10)
	}
	return most
}

// muted reports whether a call comes from a connection with CLIENT TRIGGERS OFF.
func (h *callbackHost) muted(x *command.Ctx) bool {
	c := h.s.running.client
	return c != nil && c.Triggers != 0 && x.Client != command.Client(h.client)
}

// applyLetterMemory applies a new limit to the stored dead letters. A start does not, so an upgrade drops none while memory lasts.
func (h *callbackHost) applyLetterMemory() error {
	if s := h.s; !s.env.Loading && len(s.ks.Queues()) > 0 {
		s.triggers.CheckLetters()
	}
	return nil
}

func (h *callbackHost) clientOf(name string) command.Client {
	user := h.s.acl.DefaultUser
	if name != user.Name {
		user = h.s.acl.Users[name]
	}
	if user == nil {
		return nil
	}
	if h.client == nil {
		h.client = h.s.newConn()
		h.client.Name, h.client.Addr, h.client.laddr, h.client.flags = "callback", "callback:0", "callback:0", 0
	}
	h.client.setUser(user, true)
	return h.client
}

func (h *callbackHost) deployer() trigger.Deployer {
	c := h.s.running.client
	if c == nil { // an RDB file is being loaded
		return trigger.Deployer{User: "default", Permitted: true, Admin: true}
	}
	by := trigger.Deployer{User: c.User.Name, Permitted: c.User.Check(h.owner, [][]byte{[]byte("trigger"), []byte("owner")}) == nil,
		Admin: c.User.Check(h.setUser, [][]byte{[]byte("acl"), []byte("setuser")}) == nil}
	if !by.Permitted {
		h.s.acl.logRefusal(c, command.FromClient, acl.Command, h.owner.FullName(), c.User.Name)
	}
	return by
}

func (h *callbackHost) writable() bool {
	s := h.s
	return s.paused.until == 0 && s.env.RefuseWrites == nil && !s.ending.stopped && !h.full() && !s.memory.pendingIndexWork().Wait
}

// drainShare lets jobs exceed maxmemory by one part in so many while eviction waits for consumers. Otherwise each would wait for the other.
const drainShare = 8

// full reports whether memory, with what index builds still need, exceeds maxmemory, and eviction will not change that.
func (h *callbackHost) full() bool {
	m := &h.s.memory
	limit := int64(m.config.MaxMemory)
	if limit == 0 || m.policy != engine.NoEviction && !m.stuck {
		return false
	}
	if m.policy != engine.NoEviction && m.ks.EvictAwaitsConsumers() {
		limit += limit / drainShare
	}
	return m.used()+m.pendingIndexWork().Reserved > limit
}

func (h *callbackHost) begins(x *command.Ctx) {
	h.place(x.DB, x.Args[2])
	h.s.monitors.script(h.client, x.Spec, x.Args)
}

// place gives the callbacks' client the database and the slot of a callback's key.
func (h *callbackHost) place(db *engine.DB, key []byte) {
	h.client.DB, h.client.slot = db, noSlot
	if h.s.shards.Enabled() && len(key) > 0 {
		h.client.slot = int(engine.Slot(key))
	}
}

func (h *callbackHost) ended(x *command.Ctx, nanos int64) {
	s := h.s
	s.running.late = s.running.late || nanos >= clockGrain
	s.slow.noteDuration(x, nanos, h.client)
	if c := s.running.client; c != nil && nanos >= clockGrain {
		s.sched.classify(c, nanos)
	}
}

// fire runs the triggers of a client's unit, which began in db. If one fails, it undoes the unit and replaces the reply.
func (h *callbackHost) fire(c *conn, x *command.Ctx, db *engine.DB) {
	s, spec := h.s, x.Spec
	if s.ks.UnitTouched() {
		if err := s.triggers.Fire(0, c.Triggers); err != nil {
			h.refuse(c, x, db, command.Error(h.refusalFor(c, err)))
		}
	}
	if spec == s.specs.exec {
		s.running.exec = execution{}
	}
}

// refuse undoes the unit of x, which began in db. Its stamped calls keep the refusal as their reply.
func (h *callbackHost) refuse(c *conn, x *command.Ctx, db *engine.DB, reason command.Error) {
	s := h.s
	s.disk.undoUnit(c, db)
	x.DB = db
	if x.Spec == s.specs.exec {
		s.transactions.refuseCalls(x, s.running.exec.tx.Queued, reason)
	} else {
		reason = s.callIDs.Refuse(x, reason)
	}
	s.disk.replyRefusal(c, x.Spec, string(reason))
}

func (h *callbackHost) runsAs(owner string) {
	if r := &h.s.running; r.client != nil && r.client.User.Name != owner {
		r.asOther = true
	}
}

// refusalFor returns what c may see of a trigger's error. Triggers see only the net change of a unit, so one function that has run as
// its owner is enough to redact the error of a transaction.
func (h *callbackHost) refusalFor(c *conn, err error) string {
	return trigger.Reply(&command.Ctx{Env: &h.s.env, Client: c}, c.User.Name, h.s.running.asOther, err).Error()
}

// removalBatch returns how many keys one unit expires or evicts. A callback may be slow, so with triggers the loop looks at
// its budget after each key.
func removalBatch(ks *engine.Keyspace, most int) int {
	if ks.Watched {
		return 1
	}
	return most
}

// nextCallback returns when the time alone may next make a callback run, in unix ms, or 0.
func (h *callbackHost) nextCallback() int64 {
	ks, next := h.s.ks, h.s.triggers.NextDue()
	if h.s.triggers.Running() {
		return ks.Now()
	}
	if at := h.s.upkeep.nextWake(); at != 0 && (next == 0 || at < next) {
		next = at
	}
	expires := ks.Watched && ks.ActiveExpire && !ks.ExpirePaused && !ks.Following && !ks.Linked()
	if at := ks.NextExpire(); expires && at != 0 && (next == 0 || at < next) {
		return at + 1
	}
	return next
}

// NextCallback returns when the next job, deadline or watched expiry is due, in unix ms, or 0. Tests that move the clock stop there.
// Any goroutine may call it.
func (s *Server) NextCallback() (at int64) {
	s.Do(func() { at = s.callbacks.nextCallback() })
	return at
}

// clientTriggers is CLIENT TRIGGERS ON | OFF.
func clientTriggers(x *command.Ctx) error {
	switch c := x.Client.(*conn); {
	case x.Is(2, "on"):
		c.Triggers = 0
	case x.Is(2, "off"):
		c.Triggers = trigger.RemovalsOnly
	default:
		return command.ErrSyntax
	}
	x.Reply.Status("OK")
	return nil
}
