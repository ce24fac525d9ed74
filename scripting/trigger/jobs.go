package trigger

// Storing and running jobs. Each registration has a queue, with one record for each key.

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

// The classes of queues.
const (
	timerClass    = 't'
	cronClass     = 'c'
	consumerClass = 's'
	letterClass   = 'd'
)

// kindOf returns the kind of the jobs in a queue, "" if it holds something else.
func kindOf(q *engine.Queue) Kind {
	switch q.Class {
	case timerClass:
		return Timer
	case cronClass:
		return Cron
	case consumerClass:
		return Consumer
	}
	return ""
}

// queue returns the queue of a registration's jobs. db counts only for a timer.
func (d *Dispatcher) queue(r *Registration, db int) *engine.Queue {
	switch r.Kind {
	case Cron:
		return d.ks.Queue(cronClass, engine.NoDatabase, r.Name)
	case Consumer:
		return d.ks.Queue(consumerClass, r.DB, r.Name)
	}
	return d.ks.Queue(timerClass, db, r.Name)
}

// bindingOf returns the registration that runs the jobs of a queue, nil if it is gone.
func (d *Dispatcher) bindingOf(q *engine.Queue) *binding {
	if b := d.byName[q.Name]; b != nil && b.Kind == kindOf(q) && (b.Kind == Cron || d.runsIn(b, q.DB)) {
		return b
	}
	return nil
}

// runsIn reports whether a registration's callback runs in a database.
func (d *Dispatcher) runsIn(b *binding, db int) bool {
	return db == b.DB || b.AnyDB && db < d.ks.Databases()
}

// A job is a decoded record. The record's value has varints for failures and at-due, then each argument after its length. A cron job
// that has not failed has -wall in place of failures. Releases up to 0.3.0 read every negative number there as 0.
type job struct {
	key      []byte
	at       int64 // of the next attempt, unix ms
	due      int64
	wall     int64 // cron: see occurrence
	failures int
	args     [][]byte // cron: the schedule; consumer: the ID of the entry that has failed

	buf []byte
}

// decode copies a record into j.
func (j *job) decode(r engine.Record) {
	j.buf = append(append(j.buf[:0], r.Key...), r.Value...)
	b := j.buf[len(r.Key):]
	next := func() int64 {
		v, n := binary.Varint(b)
		if n <= 0 {
			n = len(b)
		}
		b = b[n:]
		return v
	}
	j.key, j.at, j.args = j.buf[:len(r.Key)], r.Time, j.args[:0]
	first := next()
	j.failures, j.wall = int(min(max(first, 0), MaxRetries)), -max(min(first, 0), -MaxTime)
	j.due = j.at - next()
	for len(b) > 0 {
		n := next()
		n = min(max(n, 0), int64(len(b)))
		j.args, b = append(j.args, b[:n]), b[n:]
	}
}

// put stores a job. One that is overdue goes behind those that wait, so that it cannot starve them.
func (d *Dispatcher) put(q *engine.Queue, j job) {
	at := max(j.at, j.due, d.ks.Now(), 1)
	b := binary.AppendVarint(binary.AppendVarint(d.encoded[:0], cmp.Or(int64(j.failures), -j.wall)), at-j.due)
	for _, a := range j.args {
		b = append(binary.AppendVarint(b, int64(len(a))), a...)
	}
	d.encoded = b
	q.Put(engine.Record{Key: j.key, Value: b, Time: at})
}

// CheckTimer returns an error unless a timer may be used in a database.
func (r *Registration) CheckTimer(db int) error {
	if db != r.DB && !r.AnyDB {
		return command.Error(fmt.Sprintf("ERR the timer %s is registered for database %d, and cannot be used in database %d",
			r.Name, r.DB, db))
	}
	return nil
}

// SetTimer sets or replaces the timer of a key, as part of the running unit. due is in unix ms. Like CancelTimer and
// TimerDue, it needs CheckTimer and can raise engine.Conflict.
func (d *Dispatcher) SetTimer(r *Registration, db int, key []byte, due int64, args [][]byte) {
	d.put(d.queue(r, db), job{key: key, due: due, args: args})
}

// CancelTimer removes the timer of a key, and reports whether there was one.
func (d *Dispatcher) CancelTimer(r *Registration, db int, key []byte) bool {
	return d.queue(r, db).Delete(key)
}

// TimerDue returns when the timer of a key runs next.
func (d *Dispatcher) TimerDue(r *Registration, db int, key []byte) (int64, bool) {
	record, ok := d.queue(r, db).Get(key)
	return record.Time, ok
}

// A lane is a queue whose jobs may run.
type lane struct {
	q         *engine.Queue
	b         *binding // nil: the registration is gone
	notBefore int64    // unix ms
}

// Delays in ms.
const (
	firstBackoff  = 1000
	maxBackoff    = 3_600_000
	afterConflict = 10
	afterPanic    = 1000
)

// earliest returns the lane that is due first, or nil.
func (d *Dispatcher) earliest() (first *lane, at int64) {
	for _, q := range d.ks.Queues()[d.queuesSeen:] {
		d.queuesSeen++
		if b := d.bindingOf(q); kindOf(q) != "" && (b == nil || !b.paused && b.Call != nil) {
			d.lanes = append(d.lanes, lane{q: q, b: b})
		}
	}
	for i := range d.lanes {
		l := &d.lanes[i]
		next := max(l.q.Next(), l.notBefore)
		if l.q.Len() > 0 && next != engine.Never && (first == nil || next < at) && (l.b == nil || d.owned(l.b)) {
			first, at = l, next
		}
	}
	return first, at
}

// NextDue returns when RunDue has work, in unix ms; 0 if no job waits or none may run.
func (d *Dispatcher) NextDue() int64 {
	if n := d.ks.SlotChanges(); n != d.slotChanges {
		d.slotChanges, d.cronsStale = n, true
	}
	if !d.leads() {
		d.cronsStale = d.cronsStale || len(d.all) > 0 // the node that schedules them now may have other time zone rules
		return 0
	}
	if !d.cronsStale && len(d.ks.Queues()) == 0 || !d.host.Writable() {
		return 0
	}
	if d.cronsStale && !d.ks.HasSuspended() {
		return d.ks.Now()
	}
	_, at := d.earliest()
	return at
}

// Running reports whether RunDue is in progress, and so whether a job is preempted.
func (d *Dispatcher) Running() bool { return d.inJobs }

// RunDue runs the jobs that are due, each as a unit, until the budget is used.
func (d *Dispatcher) RunDue(budget time.Duration) {
	if at := d.NextDue(); at == 0 || at > d.ks.Now() || d.inJobs { // no job overtakes a preempted one
		return
	}
	d.inJobs = true
	if d.cronsStale && !d.ks.HasSuspended() {
		d.cronsStale = false
		d.host.Unit(d.scheduleCrons)
	}
	d.env.Mark = d.env.Nanotime()
	for end := d.env.Mark + int64(budget); d.env.Mark < end; {
		l, at := d.earliest()
		if l == nil || at > d.ks.Now() {
			break
		}
		d.runEarliest(l, end)
	}
	d.env.Mark, d.inJobs = 0, false
}

// runEarliest runs some jobs of a lane that have the same time, until Env.Mark reaches end.
func (d *Dispatcher) runEarliest(l *lane, end int64) {
	n, i, at := l.q.Earliest(&d.batch), 0, l.q.Next()
	run := func() {
		if l.q.Park(d.batch[i]) {
			return
		}
		if record, ok := l.q.Get(d.batch[i]); ok && record.Time == at { // an earlier job may have changed it
			d.open(0, 0)
			_ = d.run(l.b, l.q, record, true)
		}
	}
	for ; i < n && d.env.Mark < end; i++ {
		began := d.env.Mark
		switch {
		case d.host.Unit(run):
		case d.ks.HasSuspended():
			l.notBefore = d.ks.Now() + afterConflict
		default:
			l.notBefore = d.ks.Now() + afterPanic
		}
		if d.env.Mark <= began { // no callback has read the clock
			d.env.Mark = d.env.Nanotime()
		}
	}
}

// run runs a job within the open unit. If it fails and counts as an attempt, the unit stores a retry or a dead letter.
func (d *Dispatcher) run(b *binding, q *engine.Queue, record engine.Record, counts bool) error {
	j, now := &d.job, d.ks.Now()
	j.decode(record)
	e := Event{Key: j.key, Due: j.due, Attempt: j.failures + 1}
	if q.Class == timerClass {
		e.DB, e.Args = q.DB, j.args
	}
	switch {
	case b == nil:
		d.orphan(q, &e)
		return nil
	case b.Kind == Cron:
		e.Missed = b.Schedule.count(j.due, now)
	case b.Kind == Consumer && !d.nextEntry(b, j, &e):
		q.Delete(j.key)
		return nil
	}
	err := d.try(0, func() error {
		d.complete(b, q, &e)
		d.event = e
		return d.call(b, &d.event)
	})
	switch {
	case err == nil || !counts:
	case e.Attempt > b.Retries:
		d.complete(b, q, &e)
		d.bury(b, &e, err)
	default:
		d.report(b, &e, err, false)
		j.failures, j.at = e.Attempt, now+min(int64(firstBackoff)<<min(e.Attempt-1, 20), maxBackoff)
		d.put(q, *j)
	}
	return err
}

// complete removes or advances a job.
func (d *Dispatcher) complete(b *binding, q *engine.Queue, e *Event) {
	if b.Kind == Consumer {
		d.consumed(b, q, e)
		return
	}
	q.Delete(e.Key)
	if b.Kind == Cron {
		d.advanceCron(b, &d.job)
	}
}

// orphan removes a job whose registration is gone.
func (d *Dispatcher) orphan(q *engine.Queue, e *Event) {
	q.Delete(e.Key)
	if kind := kindOf(q); kind != Cron {
		b := &binding{Registration: Registration{Kind: kind, Name: q.Name, DB: q.DB}, counters: new(counters)}
		d.bury(b, e, command.Error(fmt.Sprintf("ERR the %s %s is no longer registered for db %d", kind, q.Name, q.DB)))
	}
}

// JobClass is the class of the queues that hold the jobs of timers.
const JobClass = timerClass
