package trigger

// The TRIGGER command.

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/stream"
)

// Commands declares TRIGGER.
func (d *Dispatcher) Commands() []command.Spec {
	const (
		read   = command.NoScript | command.LeaderOnly | command.ClusterWide
		change = read | command.Admin | command.MayReplicate // not Write: +@write must not grant them
		alone  = change | command.NoMulti                    // they take charge of their unit
	)
	sub := []command.Spec{
		{Name: "backfill", Arity: 4, Do: d.backfill, Flags: alone, Syntax: "name cursor",
			Summary:    "Fires a trigger for some existing keys, or starts a consumer on existing streams.",
			Complexity: "O(1) callbacks for every call"},
		{Name: "cancel", Arity: 4, Do: d.cancel, Flags: change, Syntax: "name job-key", Placement: command.WithJob,
			Summary: "Removes a waiting job.", Complexity: "O(log N) where N is the number of jobs"},
		{Name: "dead", Arity: -4, Do: d.dead, Flags: alone, Syntax: "name <LIST | RETRY | DROP> [id | [AFTER id] [COUNT count]]",
			Summary: "Lists, retries or drops dead letters.", Complexity: "O(N) where N is the number of dead letters"},
		{Name: "jobs", Arity: 4, Do: d.jobs, Flags: read | command.Admin, Syntax: "name cursor",
			Summary: "Iterates over waiting jobs.", Complexity: "O(1) for every call"},
		{Name: "list", Arity: -2, Do: d.list, Flags: read, Syntax: "[name]",
			Summary:    "Describes triggers, timers, cron jobs and stream consumers.",
			Complexity: "O(N) where N is the number of registrations"},
		{Name: "owner", Arity: 4, Do: d.setOwner, Flags: change, Syntax: "library user", Placement: command.OnCatalog,
			Summary: "Sets the user whose permissions a library's callbacks and run-as-owner functions have.", Complexity: "O(1)"},
		{Name: "pause", Arity: 3, Do: d.setPaused, Flags: change, Syntax: "name", Placement: command.OnCatalog,
			Summary: "Stops calling a callback.", Complexity: "O(1)"},
		{Name: "restore", Arity: 5, Do: d.restoreRecord, Flags: change, Syntax: "slot-key name serialized-job",
			Keys:    []command.KeySpec{command.At(2, command.NotKey)},
			Summary: "Stores a job or dead letter of an export, for evald import.", Complexity: "O(log N) where N is the number of jobs"},
		{Name: "resume", Arity: 3, Do: d.setPaused, Flags: change, Syntax: "name", Placement: command.OnCatalog,
			Summary: "Ends the pause of a callback.", Complexity: "O(1)"},
		{Name: "run", Arity: 4, Do: d.runNow, Flags: alone, Syntax: "name job-key", Placement: command.WithJob,
			Summary: "Runs a waiting job now.", Complexity: "Depends on the callback."},
	}
	var usage []string
	for _, s := range sub {
		usage = append(usage, fmt.Sprintf("%s %s", bytes.ToUpper([]byte(s.Name)), s.Syntax), "    "+s.Summary)
	}
	sub = append(sub, command.Spec{Name: "help", Arity: 2, Flags: command.Loading | command.Stale,
		Do:      func(c *command.Ctx) error { command.Help(c, "TRIGGER", usage...); return nil },
		Summary: "Returns helpful text about the different subcommands.", Complexity: "O(1)"})
	for i := range sub {
		sub[i].Since = "extension"
	}
	return command.Family(command.GroupServer, []command.Spec{{Name: "trigger", Arity: -2, Since: "extension", Sub: sub,
		Summary: "A container for commands on triggers and jobs.", Complexity: "Depends on subcommand."}})
}

const (
	errNoName command.Error = "ERR no such trigger, timer, cron job or consumer"
	errNoJobs command.Error = "ERR a trigger has no jobs"
	errCursor command.Error = "ERR invalid cursor"
)

// known checks that the call names a registration, or what one has left behind.
func (d *Dispatcher) known(c *command.Ctx) error {
	name := string(c.Args[2])
	left := func(q *engine.Queue) bool { return q.Name == name && inUse(q) }
	if d.byName[name] == nil && !slices.ContainsFunc(d.ks.Queues(), left) {
		return errNoName
	}
	return nil
}

func (d *Dispatcher) writable() error {
	if !d.leads() {
		return command.ErrReadOnly
	}
	return d.env.Refuses(command.Write)
}

// runnable returns the registration whose callback the call is to run.
func (d *Dispatcher) runnable(c *command.Ctx) (*binding, error) {
	switch b := d.byName[string(c.Args[2])]; {
	case b == nil:
		return nil, errNoName
	case b.Call == nil:
		return nil, d.quarantined(b)
	default:
		return b, d.writable()
	}
}

// amend replaces a row. It works on the replica of a primary too, as a preparation for the cutover.
func (d *Dispatcher) amend(c *command.Ctx, library string, row libraryRow) error {
	switch {
	case d.ks.Following:
		return command.ErrReadOnly
	case d.env.RefuseWrites != nil:
		return d.env.RefuseWrites
	}
	d.store(library, &row)
	c.Reply.Status("OK")
	return nil
}

// setPaused is TRIGGER PAUSE name and TRIGGER RESUME name.
func (d *Dispatcher) setPaused(c *command.Ctx) error {
	for library, row := range d.catalog.rows {
		if i := slices.IndexFunc(row.Entries, func(e entryRow) bool { return e.Name == string(c.Args[2]) }); i >= 0 {
			next := *row
			next.Entries = slices.Clone(row.Entries)
			next.Entries[i].Paused = c.Is(1, "pause")
			return d.amend(c, library, next)
		}
	}
	return errNoName
}

// scan repeats step from the call's cursor until it has found about 100 items, and returns the next cursor.
func scan(c *command.Ctx, step func(cursor uint64) (next uint64, found int)) (string, error) {
	const items, steps = 100, 2000
	cursor, err := strconv.ParseUint(string(c.Args[3]), 10, 64)
	if err != nil {
		return "", errCursor
	}
	taken := 0
	cursor = c.KS.ScanPage(cursor, func(position uint64) (uint64, bool) {
		next, found := step(position)
		taken++
		return next, found >= items || taken >= steps
	})
	return strconv.FormatUint(cursor, 10), nil
}

// jobs is TRIGGER JOBS name cursor.
func (d *Dispatcher) jobs(c *command.Ctx) error {
	if err := d.known(c); err != nil {
		return err
	}
	type listed struct {
		job
		q *engine.Queue
	}
	var list []listed
	next, err := scan(c, func(cursor uint64) (uint64, int) {
		cursor = d.ks.ScanQueues(cursor, func(q *engine.Queue, r engine.Record) {
			if q.Name == string(c.Args[2]) && kindOf(q) != "" {
				j := listed{q: q}
				j.decode(r)
				list = append(list, j)
			}
		})
		return cursor, len(list)
	})
	if err != nil {
		return err
	}
	c.Reply.Array(2)
	c.Reply.BulkString(next)
	c.Reply.Array(len(list))
	for _, j := range list {
		key, _ := shownKey(c, j.key)
		fields := []any{"key", key, "due", j.at, "attempt", int64(j.failures + 1), "args", shownArgs(c, j.args)}
		if j.q.Class == timerClass {
			fields = withDatabase(fields, j.q)
		}
		replyMap(c.Reply, fields...)
	}
	return nil
}

// withDatabase adds the database of a timer's job or dead letter to the fields of a reply, unless it is 0.
func withDatabase(fields []any, q *engine.Queue) []any {
	if q.DB == 0 {
		return fields
	}
	return append(fields, "db", int64(q.DB))
}

// runNow is TRIGGER RUN name key. A failure leaves the job as it was.
func (d *Dispatcher) runNow(c *command.Ctx) error {
	b, err := d.runnable(c)
	if err != nil {
		return err
	}
	if b.Kind == Trigger {
		return errNoJobs
	}
	d.open(0, 0)
	if d.cronsStale {
		d.scheduleCrons()
	}
	q := d.queue(&b.Registration, b.Database(&Event{DB: c.DB.Index()}))
	record, ok := q.Get(c.Args[3])
	if !ok {
		c.Reply.Int(0)
		return nil
	}
	if err := d.run(b, q, record, false); err != nil {
		return command.Error(shownError(c, err.Error()))
	}
	c.Reply.Int(1)
	return nil
}

// cancel is TRIGGER CANCEL name key. A cron job skips one time.
func (d *Dispatcher) cancel(c *command.Ctx) error {
	if err := d.known(c); err != nil {
		return err
	}
	if err := d.writable(); err != nil {
		return err
	}
	n := int64(0)
	for _, q := range d.ks.Queues() {
		b := d.bindingOf(q)
		if q.Name != string(c.Args[2]) || kindOf(q) == "" || b != nil && b.AnyDB && q.DB != c.DB.Index() {
			continue
		}
		if record, ok := q.Get(c.Args[3]); ok {
			n++
			q.Delete(c.Args[3])
			if b != nil && b.Kind == Cron && b.Call != nil {
				d.scheduleCron(b, max(record.Time, d.ks.Now()))
			}
		}
	}
	c.Reply.Int(n)
	return nil
}

// restoreRecord is TRIGGER RESTORE slot-key name body. The first argument only leads the call to the shard of the record.
func (d *Dispatcher) restoreRecord(c *command.Ctx) error {
	name, body := c.Args[3], c.Args[4]
	slot, ok := engine.RecordSlot(name, body)
	if !ok || !Exported(name) || slot != int(engine.Slot(c.Args[2])) {
		return command.Error("ERR not a job or dead letter of that slot")
	}
	if db := int(name[1]); db >= d.ks.Databases() {
		return command.Error(fmt.Sprintf("ERR the job or dead letter belongs to database %d, which is out of range", db))
	}
	if err := d.writable(); err != nil {
		return err
	}
	if d.env.OutOfMemory {
		return d.env.RefuseForMemory()
	}
	if err := d.ks.SetRecord(name, body); err != nil {
		return command.Error("ERR " + err.Error())
	}
	if name[0] == letterClass {
		d.CheckLetters()
	}
	c.Reply.Status("OK")
	return nil
}

// Exported reports whether TRIGGER RESTORE takes the record of that name. A server schedules its cron jobs itself.
func Exported(name []byte) bool {
	return len(name) > 0 && (name[0] == timerClass || name[0] == consumerClass || name[0] == letterClass)
}

// backfill is TRIGGER BACKFILL name cursor. A failure undoes the whole step.
func (d *Dispatcher) backfill(c *command.Ctx) error {
	b, err := d.runnable(c)
	switch {
	case err != nil:
		return err
	case b.Kind != Trigger && b.Kind != Consumer || b.Ignores[Create]:
		return command.Error("ERR only a consumer, or a trigger on create, can be backfilled")
	case d.env.OutOfMemory:
		return d.env.RefuseForMemory()
	}
	d.open(0, 0)
	var keys [][]byte
	next, err := scan(c, func(cursor uint64) (uint64, int) {
		cursor = d.ks.DB(b.DB).Scan(cursor, func(key []byte, t engine.Type) {
			if bytes.HasPrefix(key, []byte(b.Prefix)) && (b.Kind == Trigger || t == engine.TypeStream) {
				keys = append(keys, bytes.Clone(key))
			}
		})
		return cursor, len(keys)
	})
	if err != nil {
		return err
	}
	_ = d.drain(0, 0) // the scan has expired keys, which cannot be refused
	err = d.try(0, func() error {
		for _, key := range keys {
			if err := d.adopt(b, key); err != nil {
				return command.Error(fmt.Sprintf("%s, for key %.200q", err, key))
			}
		}
		return nil
	})
	if err != nil {
		return command.Error(shownError(c, err.Error()))
	}
	reply(c.Reply, []any{next, int64(len(keys))})
	return nil
}

// adopt treats an existing key as new.
func (d *Dispatcher) adopt(b *binding, key []byte) error {
	if !d.expire(b.DB, key) {
		return nil
	}
	if b.Kind == Consumer {
		d.follow(b, key, stream.Meta{})
		return nil
	}
	return d.try(0, func() error {
		d.new.Set(d.history, d.history.Key(d.ks.DB(b.DB), key), d.history.Now())
		return d.deliver(b, &Event{Key: key, Change: Create, New: Value{live: &d.new}, Attempt: 1})
	})
}
