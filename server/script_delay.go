package server

// The loop's part in measuring what calls of scripts wait for. scripting/delay does the accounting, on the clock of Env.Nanotime.

import (
	"sync/atomic"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/scripting/delay"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/stats"
)

// delays connects a delay.Tracker with the loop.
type delays struct {
	delay.Tracker
	clock   *clock.Clock
	env     *command.Env
	running *running
	waits   *waits
	config  *config.Table
	member  *member
	latency *stats.Latency
	store   *Store

	offset      int64 // uptime minus Env.Nanotime
	offsetUntil int64 // uptime in ns at which the offset is measured again
	inlineBegan int64 // start of the latest inline commit

	longestHold atomic.Int64 // ns; the longest backpressure that LATENCY has not seen
}

// at converts an uptime that the loop has just read, which saves another reading. A test's clock cannot be converted.
func (d *delays) at(uptime int64) int64 {
	if !d.clock.Real() {
		d.offsetUntil = 0
		return d.env.Nanotime()
	}
	if uptime >= d.offsetUntil {
		before := d.env.Nanotime()
		d.offset = d.clock.Now() - before
		if d.env.Nanotime()-before > int64(5*time.Microsecond) { // the thread was interrupted, so the offset is wrong
			return before
		}
		d.offsetUntil = uptime + int64(time.Second)
	}
	return uptime - d.offset
}

// scriptRan notes a run that has ended. Any run can delay others, but only a client's request has waits of its own.
func (d *delays) scriptRan(stats *delay.Stats, began, nanos int64) {
	r, collected := d.running, int64(0)
	if r.collected != nil {
		collected, r.collected = r.collected.Load(), nil
	}
	if c := r.client; stats != nil && c != nil && !d.waits.serving {
		d.Ran(&c.delays, stats, began, d.env.Mark, nanos, collected)
	}
	d.ScriptRan(began, d.env.Mark)
}

// endUnit passes on which commit the client's reply waits for. Replies keep their order, so that is the one of its latest hold.
func (d *delays) endUnit(c *conn) {
	d.EndUnit(&c.delays, c.out.Awaited())
}

// submit starts the commit wait of this iteration's calls. If confirm is set, reads wait for batch seq too (cluster_reads.go).
func (d *delays) submit(seq uint64, confirm bool) {
	if !confirm {
		seq = 0
	}
	d.Submit(seq, d.env.Nanotime)
}

// park records that c's commands wait for cause from now on.
func (d *delays) park(c *conn, cause delay.Cause) { d.Park(&c.delays, cause, d.env.Nanotime()) }

// endInline records that an inline commit no longer blocks the loop, and returns the time.
func (d *delays) endInline() int64 {
	now := d.env.Nanotime()
	cause := d.commitCause()
	if cause == delay.Raft { // the loop has waited only for its own disk
		cause = delay.Fsync
	}
	d.Stall(cause, d.inlineBegan, now)
	return now
}

// timeCollection wraps a function that waits for the collector, so that it charges the running script. Any goroutine may call the result.
func (d *delays) timeCollection(collect func()) func() {
	if collect == nil {
		return nil
	}
	if d.running.collected == nil {
		d.running.collected = new(atomic.Int64)
	}
	sum, now := d.running.collected, d.env.Nanotime
	return func() {
		began := now()
		collect()
		sum.Add(now() - began)
	}
}

// commitCause returns what a held reply waits for. A Raft commit includes the nodes' fsyncs, which overlap with replication.
func (d *delays) commitCause() delay.Cause {
	switch {
	case d.member.store != nil:
		return delay.Raft
	case d.config.AppendFsync == "always":
		return delay.Fsync
	}
	return delay.Store
}
