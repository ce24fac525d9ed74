package server

import (
	"bytes"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/bigcopy"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/callid"
	"github.com/evald/evald/server/internal/session"
)

// transactions runs MULTI and EXEC.
type transactions struct {
	callIDs  *callid.Table
	config   *config.Table
	ks       *engine.Keyspace
	env      *command.Env
	monitors *monitors
	pushes   *outbox
	running  *running
	specs    *special
	watches  *watchTable
}

// commands declares MULTI, EXEC, WATCH and their counterparts.
func (t *transactions) commands() []command.Spec {
	const base = command.NoScript | command.Loading | command.Stale | command.Fast | command.AllowBusy
	return command.Family(command.GroupTransactions, []command.Spec{
		{Name: "discard", Arity: 1, Since: "2.0.0", Do: t.watches.discardCmd,
			Flags:      base,
			Summary:    "Discards a transaction.",
			Complexity: "O(N), when N is the number of queued commands"},
		{Name: "exec", Arity: 1, Since: "1.2.0", Do: t.exec,
			Flags:      command.NoScript | command.Loading | command.Stale | command.SkipSlowlog,
			Summary:    "Executes all commands in a transaction.",
			Complexity: "Depends on commands in the transaction"},
		{Name: "multi", Arity: 1, Since: "1.2.0", Do: multi,
			Flags:      base,
			Summary:    "Starts a transaction.",
			Complexity: "O(1)"},
		{Name: "unwatch", Arity: 1, Since: "2.2.0", Do: t.watches.unwatchCmd,
			Flags:      base,
			Summary:    "Forgets about watched keys of a transaction.",
			Complexity: "O(1)"},
		{Name: "watch", Arity: -2, Since: "2.2.0", Do: t.watches.watchCmd,
			Flags: base, Keys: []command.KeySpec{command.From(1, -1, 1, command.RO)},
			Syntax:     "key [key ...]",
			Summary:    "Monitors changes to keys to determine the execution of a transaction.",
			Complexity: "O(1) for every key."},
	})
}

// runsAtOnce tells whether a command runs at once between MULTI and EXEC instead of being queued.
func (t *transactions) runsAtOnce(spec *command.Spec) bool {
	p := t.specs
	return spec == p.exec || spec == p.discard || spec == p.multi || spec == p.watch || spec == p.quit || spec == p.reset
}

func multi(x *command.Ctx) error {
	c := x.Client.(*conn)
	if c.Tx.Open {
		return command.ErrNestedMulti
	}
	c.Tx.Open = true
	x.Reply.Status("OK")
	return nil
}

func (t *watchTable) discardCmd(x *command.Ctx) error {
	c := x.Client.(*conn)
	if !c.Tx.Open {
		return command.Error("ERR DISCARD without MULTI")
	}
	t.discard(c)
	t.unwatch(c)
	x.Reply.Status("OK")
	return nil
}

// discard ends a transaction without running it, and unwatches its keys.
func (t *watchTable) discard(c *conn) {
	c.Tx = session.Transaction{}
	t.unwatch(c)
}

// exec runs the queued commands inside the unit that dispatch has begun for EXEC.
func (t *transactions) exec(x *command.Ctx) error {
	c := x.Client.(*conn)
	if !c.Tx.Open {
		return command.Error("ERR EXEC without MULTI")
	}
	t.running.exec = execution{x.Args, c.Tx, c.Watched}
	if c.Tx.HasScript() {
		t.ks.TrackReads()
	}
	err := t.run(c, x)
	if !t.ks.Watched { // else a trigger may yet conflict, and EXEC run again
		t.running.exec = execution{}
	}
	return err
}

// run ends MULTI and runs its commands, unless a watched key has changed or a command was refused.
func (t *transactions) run(c *conn, x *command.Ctx) error {
	tx := c.Tx
	expired := t.watches.expired(c)
	t.watches.discard(c)
	switch {
	case tx.Aborted:
		return command.ErrExecAbort
	case tx.Conflict || expired:
		t.ks.SawAll() // the reply tells that a watched key has changed
		x.Reply.NilArray()
		return nil
	}
	return t.runWhole(c, x, tx.Queued)
}

// execution is the state of a connection before EXEC.
type execution struct {
	args    [][]byte // nil: no EXEC is running
	tx      session.Transaction
	watched []*session.Watch
}

// resume takes a connection back to where it was before EXEC, which has been undone.
func (t *transactions) resume(c *conn, e execution) {
	t.running.exec = execution{}
	c.Tx, c.Watched = e.tx, e.watched
	for _, w := range e.watched {
		t.watches.byKey[w.Key] = append(t.watches.byKey[w.Key], w)
		c.usage.names += nameSize(len(w.Key))
	}
}

// maxHeld bounds the memory that a transaction holds for undo and for messages, as a multiple of max-unit-bytes.
const maxHeld = 8

// runQueue runs the commands of a transaction and writes their replies. It stops when the transaction
// becomes too large and, if stop is set, at the first error reply. Then it returns the reason.
func (t *transactions) runQueue(c *conn, x *command.Ctx, queue []session.Command, stop bool) (failed string) {
	spec, args := x.Spec, x.Args
	x.Reply.Array(len(queue))
	for _, q := range queue {
		from := c.out.Mark()
		x.Spec, x.Args, x.HasID, x.Mode = q.Spec, q.Args, q.HasID, command.InMulti
		err := c.Allowed(x)
		if err != nil {
			x.Reply.Error(c.User.Check(q.Spec, q.Args).Revoked())
		} else {
			t.monitors.script(c, q.Spec, q.Args)
			err = command.Call(x)
		}
		if t.env.MaxUnit > 0 && (err == command.ErrUnitTooLarge ||
			t.ks.UnitExceeds(t.env.MaxUnit) || t.ks.Held() > maxHeld*t.env.MaxUnit) {
			failed = "ERR the transaction exceeds max-unit-bytes"
			break
		}
		if reply := c.out.Reply(from); stop && len(reply) > 0 && reply[0] == '-' {
			failed = string(reply[1:bytes.IndexByte(reply, '\r')])
			break
		}
	}
	x.Spec, x.Args, x.HasID, x.Mode = spec, args, false, command.FromClient
	return failed
}

// runWhole runs the commands of a transaction. If runQueue stops early, runWhole undoes all that they did
// to the data, and drops their messages and replies.
func (t *transactions) runWhole(c *conn, x *command.Ctx, queue []session.Command) error {
	save, mark, db, from := t.ks.Savepoint(), t.pushes.list.len(), c.DB, c.out.Mark()
	failed := t.runQueue(c, x, queue, t.config.MultiRollback)
	if failed == "" {
		t.ks.Release(save)
		return nil
	}
	t.ks.RollbackTo(save)
	t.pushes.drop(mark)
	c.out.TakeBack(from)
	c.DB, x.DB = db, db
	reason := command.Error(execAborted + failed[skipCode(failed):])
	t.refuseCalls(x, queue, reason)
	return reason
}

// refuseCalls records reason for the stamped calls of a transaction that was rolled back, so that their late copies do not run. All are
// recorded for the database in which it began: a copy that follows a SELECT gets a CALLID error instead of reason.
func (t *transactions) refuseCalls(x *command.Ctx, queue []session.Command, reason command.Error) {
	spec, args := x.Spec, x.Args
	for _, q := range queue {
		x.Spec, x.Args, x.HasID = q.Spec, q.Args, q.HasID
		t.callIDs.Refuse(x, reason)
	}
	x.Spec, x.Args, x.HasID = spec, args, false
}

// cloneArgs copies arguments out of the connection's buffer.
func cloneArgs(args [][]byte) [][]byte {
	n := 0
	for _, a := range args {
		n += len(a)
	}
	all, out := bigcopy.Uncleared(n)[:0], make([][]byte, len(args))
	for i, a := range args {
		from := len(all)
		all = bigcopy.Append(all, a)
		out[i] = all[from:len(all):len(all)]
	}
	return out
}
