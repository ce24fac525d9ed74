package trigger

// The jobs of cron registrations: each has one, for its next time.

// scheduleCrons gives each cron registration its job, and removes the jobs of former schedules. It also moves the jobs whose time
// zone has other rules than when they were scheduled. Among shards, only the one that serves the key does so.
func (d *Dispatcher) scheduleCrons() {
	j := &d.job
	for _, q := range d.ks.Queues() {
		for i := 0; q.Class == cronClass && i < q.Len(); i++ {
			j.decode(q.At(i))
			b := d.bindingOf(q)
			if d.ks.Serves(j.key) && (b == nil || b.Call != nil && (string(j.key) != b.Key || !j.about(b.Schedule.Text))) {
				q.Delete(j.key)
				i = -1 // the order has changed
			}
		}
	}
	for _, b := range d.all {
		if b.Kind != Cron || b.Call == nil || !d.ks.Serves([]byte(b.Key)) {
			continue
		}
		record, ok := d.queue(&b.Registration, 0).Get([]byte(b.Key))
		if !ok {
			d.scheduleCron(b, d.ks.Now())
			continue
		}
		j.decode(record)
		if stored := (occurrence{j.due, j.wall}); j.failures == 0 { // a retry keeps its time
			if current := b.Schedule.relocate(stored, d.ks.Now()); current != stored {
				d.putCron(b, current)
			}
		}
	}
}

// about reports whether text is the job's only argument.
func (j *job) about(text string) bool { return len(j.args) == 1 && string(j.args[0]) == text }

// scheduleCron stores the job for the first time of the schedule that is later than after.
func (d *Dispatcher) scheduleCron(b *binding, after int64) { d.putCron(b, b.Schedule.next(after)) }

func (d *Dispatcher) putCron(b *binding, o occurrence) {
	d.put(d.queue(&b.Registration, 0), job{key: []byte(b.Key), due: o.at, wall: o.wall, args: [][]byte{[]byte(b.Schedule.Text)}})
}

// advanceCron stores the job that follows j, which has run.
func (d *Dispatcher) advanceCron(b *binding, j *job) {
	after := d.ks.Now()
	if j.due <= after { // else TRIGGER RUN has run it early, and it is still to come
		// New rules may place the time that has just run in the future. It must not run again then.
		after = max(after, b.Schedule.relocate(occurrence{j.due, j.wall}, after).at)
	}
	d.scheduleCron(b, after)
}
