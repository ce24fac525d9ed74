package server

import (
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/stats"
)

// A blocking command that finds nothing is parked here with its arguments. It runs again, as a new unit,
// whenever one of its keys has changed to the type that it waits for. Clients that wait for the same key
// are served in the order in which they came.

// wait is one parked command.
type wait struct {
	c        *conn
	spec     *command.Spec
	args     [][]byte
	db       *engine.DB
	keys     []string    // see dbKey
	entries  []waitEntry // one for each of keys
	arrived  uint64      // waits.events when it first blocked
	blocked  uint64      // and when it last did
	deadline waitTimer   // uptime
	retry    waitTimer   // unix ms
	timeout  func(r command.Reply)
	shows    bool   // see command.Block.TimeoutShowsData
	saw      uint64 // the newest commit batch that it has read from before that was durable
	claims   bool   // it waits for idle entries of a stream, so changes of consumer groups concern it
	again    bool   // the command has run again and must go on waiting
}

// waits are all parked commands.
type waits struct {
	clock     *clock.Clock
	stats     *stats.Counters
	clients   *clients
	inbox     *inbox
	ks        *engine.Keyspace
	env       *command.Env
	callbacks *callbackHost
	ending    *ending
	member    *member
	paused    *pauser
	running   *running
	contain   func(p any, c *conn, x *command.Ctx, db *engine.DB, from output.Mark, units uint64)
	endUnit   func(c *conn, from output.Mark)
	ownUnit   func(f func()) (ok bool)

	awaited map[string]*awaitedKey
	ready   []string        // keys that have changed, in order
	isReady map[string]bool // the same keys
	timers  waitTimers      // timeouts
	retries waitTimers
	events  uint64 // a logical clock that orders blocking and the changes of keys
	buf     []byte
	serving bool
	count   int
	claims  map[string]int // how many commands with wait.claims each key has
	ctx     command.Ctx    // of the command that runs again
}

// Block parks the client with the command it is running.
func (c *conn) Block(x *command.Ctx, b command.Block) {
	t := &c.s.waits
	t.events++
	if c.wait.block == nil {
		c.beginWait(x, b)
	} else { // the command has run again: it keeps its place and its deadline
		c.wait.block.again = true
	}
	w := c.wait.block
	w.blocked = t.events
	if b.Timeout != nil {
		w.timeout, w.shows = b.Timeout, b.TimeoutShowsData
	}
	if b.RetryAt == 0 || w.behindOthers() {
		t.retries.set(&w.retry, 0)
	} else {
		t.retries.set(&w.retry, max(b.RetryAt, x.KS.Now()+1)) // a time in the past must not make the loop spin
	}
}

func (c *conn) beginWait(x *command.Ctx, b command.Block) {
	s, t := c.s, &c.s.waits
	w := &wait{c: c, spec: x.Spec, args: cloneArgs(x.Args), db: x.DB, arrived: t.events, entries: make([]waitEntry, 0, len(b.Keys))}
	w.deadline.wait, w.retry.wait = w, w
	if b.Wait != 0 && c.Deadline != 0 {
		b.Wait = min(b.Wait, max(1, c.Deadline-s.clock.Millis))
	}
	if b.Wait != 0 {
		t.timers.set(&w.deadline, s.clock.Uptime+min(b.Wait, math.MaxInt64-s.clock.Uptime))
	}
	for i, key := range b.Keys {
		condition := waitCondition{typ: b.Type, onGone: b.OnGone}
		if b.Roles != nil {
			condition.fifo, condition.role = x.Spec, b.Roles[i]
		}
		t.enqueue(w, key, condition)
	}
	t.count++
	w.claims = b.Type == engine.TypeStream && b.RetryAt != 0
	t.countClaims(w, 1)
	if s.monitors.all != nil {
		s.monitors.call(x) // MONITOR shows the command now, and not when it runs again
	}
	c.wait = waitState{reason: forKey, args: w.args, block: w}
}

// remove removes the client's parked command.
func (t *waits) remove(c *conn) {
	w := c.wait.block
	if w == nil {
		return
	}
	for i := range w.entries {
		t.dequeue(&w.entries[i])
	}
	w.entries = nil
	t.timers.set(&w.deadline, 0)
	t.retries.set(&w.retry, 0)
	t.count--
	t.countClaims(w, -1)
	c.wait = waitState{}
}

// suspend ends the wait of a command that must run again elsewhere, and returns its arguments, or nil. The session keeps its deadline.
func (t *waits) suspend(c *conn) (args [][]byte) {
	args = c.wait.args
	if w := c.wait.block; w != nil && w.deadline.at != 0 {
		c.Deadline = t.clock.Millis + min(w.deadline.at-t.clock.Uptime, math.MaxInt64-t.clock.Millis)
	}
	t.remove(c)
	return args
}

// goneKeys returns the number of keys whose deletion would wake a blocked client.
func (t *waits) goneKeys() (n int) {
	for _, k := range t.awaited {
		if slices.ContainsFunc(k.queues, func(q *waitQueue) bool { return q.onGone }) {
			n++
		}
	}
	return n
}

// changed marks a key as ready if a client waits for it.
func (t *waits) changed(db int, key []byte) {
	if t.count == 0 {
		return
	}
	t.buf = dbKey(t.buf[:0], db, key)
	if k := t.awaited[string(t.buf)]; k != nil {
		t.markReady(k)
	}
}

func (t *waits) countClaims(w *wait, delta int) {
	if !w.claims {
		return
	}
	if t.claims == nil {
		t.claims = map[string]int{}
	}
	for _, name := range w.keys {
		t.claims[name] += delta
		if t.claims[name] == 0 {
			delete(t.claims, name)
		}
	}
}

// groupsChanged wakes XREADGROUP CLAIM after the running unit has delivered, claimed or released entries.
func (t *waits) groupsChanged(ks *engine.Keyspace) {
	if len(t.claims) == 0 {
		return
	}
	ks.TouchedGroups(func(db int, key []byte) {
		t.buf = dbKey(t.buf[:0], db, key)
		if t.claims[string(t.buf)] > 0 {
			t.changed(db, key)
		}
	})
}

func (t *waits) markReady(k *awaitedKey) {
	t.events++
	k.changed = t.events
	if !t.isReady[k.name] {
		t.isReady[k.name] = true
		t.ready = append(t.ready, k.name)
	}
}

// flushed marks as ready every key of the database that a client waits for.
func (t *waits) flushed(db int) {
	for _, name := range sortedNames(t.awaited) {
		if int(name[0]) == db {
			t.markReady(t.awaited[name])
		}
	}
}

// serve runs the parked commands whose keys have changed, until no change is left to serve.
func (t *waits) serve() {
	if t.serving {
		return // an outer call is serving, and goes on with the new keys
	}
	t.serving = true
	for len(t.ready) > 0 {
		name := t.ready[0]
		if len(t.ready) == 1 {
			t.ready = t.ready[:0] // keeps the array for the next key
		} else {
			t.ready = t.ready[1:]
		}
		delete(t.isReady, name)
		if k := t.awaited[name]; k != nil {
			t.serveKey(k)
		}
	}
	t.serving = false
}

// rerun runs a parked command again.
func (t *waits) rerun(w *wait) {
	c := w.c
	from := c.out.Mark()
	x := &t.ctx
	w.spec = c.s.table.Successor(w.spec, w.args) // the old code of a module may not read the values of the new
	x.DB, x.Client, x.Spec, x.Args, x.Reply, x.Mode = w.db, c, w.spec, w.args, c.out.Writer(), command.Rerun
	w.again = false
	outer := t.running.client
	t.running.client = c
	t.rerunUnit(w, x, from)
	t.running.client = outer
	t.clients.wrote(c)
}

// rerunUnit runs the command as a unit. The wait ends unless the command must go on waiting.
func (t *waits) rerunUnit(w *wait, x *command.Ctx, from output.Mark) {
	db, units := w.c.DB, t.running.units
	defer func() { t.contain(recover(), w.c, x, db, from, units) }()
	t.running.replyAt, t.running.asOther = from, false
	t.ks.Begin(true)
	t.ks.RunOnce() // only the end of a script would wake it again
	if w.c.mayResume(x) {
		command.Call(x)
	}
	if t.ks.Watched {
		t.callbacks.fire(w.c, x, w.c.DB)
	}
	if !w.again {
		t.unblock(w.c)
	}
	t.endUnit(w.c, from)
}

// unblock ends a wait and lets the client's next commands run.
func (t *waits) unblock(c *conn) {
	t.remove(c)
	t.clients.resumeLater(c)
}

// expire replies to the parked commands whose time is over.
func (t *waits) expire() {
	for !t.member.transferring() && t.timers.due(t.clock.Uptime) {
		t.timeOut(t.timers[0].wait)
	}
}

// timeOut replies to a parked command as if its time were over, and counts the call.
func (t *waits) timeOut(w *wait) {
	w.spec.Usage().Add(0) // the time of waiting is not counted
	from := w.c.out.Mark()
	w.timeout(w.c.out.Writer())
	if w.shows {
		w.c.s.gate.hold(w.c, from, w.saw)
	}
	t.clients.wrote(w.c)
	t.unblock(w.c)
}

// fail replies an error to a parked command, and counts the call.
func (t *waits) fail(w *wait, text string) {
	u := w.spec.Usage()
	u.Add(0)
	u.Failed++
	t.stats.CountError(text)
	from := w.c.out.Mark()
	w.c.out.Writer().Error(text)
	w.c.markServerError(from)
	t.clients.wrote(w.c)
	t.unblock(w.c)
}

// nextDeadline returns the earliest deadline, 0 if there is none.
func (t *waits) nextDeadline() int64 {
	if len(t.timers) == 0 || t.member.transferring() {
		return 0
	}
	return t.timers[0].at
}

// later replies when start has called done, from any goroutine. The client's next commands wait until then.
func (t *waits) later(x *command.Ctx, start func(done func(reply []byte, err error))) error {
	if x.Mode != command.FromClient {
		return command.Error("ERR " + strings.ToUpper(x.Spec.FullName()) + " is not allowed in transactions and scripts")
	}
	c := x.Client.(*conn)
	c.Block(x, command.Block{Timeout: func(r command.Reply) { r.Nil() }})
	w := c.wait.block
	c.wait.reason = forTask
	start(func(reply []byte, err error) {
		t.inbox.post(func() {
			switch {
			case c.wait.block != w: // gone
			case err != nil:
				t.fail(w, errorText(err))
			default:
				from := c.out.Mark()
				c.out.Append(reply)
				if w.spec.Placement != command.WithJob { // TRIGGER RUN replies the error of a job
					c.markServerError(from)
				}
				t.clients.wrote(c)
				t.unblock(c)
			}
		})
	})
	return nil
}

// laterOK replies OK, or an error, when start has called done.
func (t *waits) laterOK(x *command.Ctx, start func(done func(error))) error {
	return t.later(x, func(done func([]byte, error)) {
		start(func(err error) { done([]byte("+OK\r\n"), err) })
	})
}

// errorText returns err as an error reply.
func errorText(err error) string {
	if e, ok := err.(command.Error); ok {
		return string(e)
	}
	return "ERR " + err.Error()
}
