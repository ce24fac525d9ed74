package delay

// What the garbage collector costs the loop. Go records its stop-the-world pauses, but not for how long its mark workers keep a
// goroutine from running. The tracker infers that. It charges time to the collector if all of these hold:
//
//   - A mark phase was in progress when the time began.
//   - The loop should have run and did not: the poller returned after its timeout, or the loop's thread used no CPU during an
//     iteration in which no slow command or store explains that.
//   - The process's other threads used that much CPU time. This rules out SIGSTOP and a paused host.
//
// The result is a lower bound. It lacks mark assists, which look like the loop's own work.

import (
	"runtime/debug"
	"time"
)

const (
	gcSuspect = int64(500 * time.Microsecond) // shorter delays are ignored, and samples are at least so far apart
	markPoll  = 1                             // ms; the poller's timeout during a mark phase, which tells a late loop from an idle one
	idleAfter = int64(100 * time.Millisecond) // without input for so long, the loop keeps its own timeout
)

// A Sample is the state of the runtime at one moment.
type Sample struct {
	Cycle   float64 // changes when a collection ends
	Marking bool

	Thread                int   // the caller's; 0 if the CPU times are unknown
	ThreadCPU, ProcessCPU int64 // ns
}

// collector is the tracker's view of the garbage collector.
type collector struct {
	sample          func(withCPU bool) Sample // nil: the collector is not watched
	paused, starved func(nanos int64)

	last      Sample
	sampled   int64 // time of last
	explained bool  // a slow command has run since then, in this iteration
	pollUntil int64 // when the poller is due to return; 0 unless the collector marks
	lastInput int64
	stats     debug.GCStats
}

// WatchCollector makes the tracker sample the runtime. It calls paused with the pauses of each collection, and starved with each
// stall that it charges to a mark phase.
func (t *Tracker) WatchCollector(sample func(withCPU bool) Sample, paused, starved func(nanos int64)) {
	t.gc = collector{sample: sample, paused: paused, starved: starved}
}

// Collecting reports whether a collection has been in progress at some time after since.
func (t *Tracker) Collecting(since int64) bool {
	c := &t.gc
	if c.sample == nil || c.sampled == 0 {
		return false
	}
	now := c.sample(false)
	return now.Marking || now.Cycle != c.last.Cycle || t.stalls[GC].end > since // each collection ends with a pause
}

// SlowCommand records that a command took long. It may have slept, so that time is not charged to a mark phase.
func (t *Tracker) SlowCommand() { t.gc.explained = true }

// Poll follows End. It returns the timeout in ms with which to call the poller, given the one that the loop needs.
func (t *Tracker) Poll(timeout int) int {
	if c := &t.gc; c.last.Marking && t.ended-c.lastInput < idleAfter {
		timeout = min(timeout, markPoll)
		c.pollUntil = t.ended + int64(timeout)*int64(time.Millisecond)
	}
	return timeout
}

// checkPoll returns by how much the collector has delayed the poller's return.
func (t *Tracker) checkPoll(now int64) (late int64) {
	c := &t.gc
	due := c.pollUntil
	c.pollUntil = 0
	if c.sample != nil && now-c.sampled > gcSuspect {
		before, since := c.resample(now)
		if due != 0 {
			late = t.starve(now, min(now-due, c.last.ProcessCPU-before.ProcessCPU))
		}
		t.readPauses(before, since, now)
	}
	c.explained = false
	return late
}

// checkIteration looks for stalls by the collector in the running iteration.
func (t *Tracker) checkIteration(now int64) {
	c := &t.gc
	if now-c.sampled <= gcSuspect || c.sample == nil {
		return
	}
	before, since := c.resample(now)
	if before.Marking && !c.explained && before.Thread == c.last.Thread { // the clocks of two threads cannot be compared
		from, own := max(since, t.began), c.last.ThreadCPU-before.ThreadCPU
		absent := now - from - own - t.stalls[Fsync].overlap(from, now) - t.stalls[Store].overlap(from, now)
		t.starve(now, min(absent, c.last.ProcessCPU-before.ProcessCPU-own))
	}
	c.explained = false
	t.readPauses(before, since, now)
}

// resample takes a sample, and returns the previous one with its time.
func (c *collector) resample(now int64) (before Sample, since int64) {
	before, since = c.last, c.sampled
	c.last, c.sampled = c.sample(before.Marking), now
	return before, since
}

// starve charges the nanos before now to a mark phase, unless they are few. It returns what it has charged.
func (t *Tracker) starve(now, nanos int64) int64 {
	if nanos <= gcSuspect {
		return 0
	}
	t.Stall(GC, now-nanos, now)
	t.gc.starved(nanos)
	return nanos
}

// readPauses adds the pauses of the collections that have ended since the previous sample to the stalls. Go reports the two pauses
// of a cycle as one, which ends with the second.
func (t *Tracker) readPauses(before Sample, since, now int64) {
	c := &t.gc
	if c.last.Cycle == before.Cycle {
		return
	}
	known := c.stats.NumGC
	debug.ReadGCStats(&c.stats)
	if since == 0 { // these preceded the loop
		return
	}
	for i := min(int(c.stats.NumGC-known), len(c.stats.Pause)) - 1; i >= 0; i-- {
		end := now - max(0, int64(time.Since(c.stats.PauseEnd[i])))
		t.Stall(GC, end-int64(c.stats.Pause[i]), end)
		c.paused(int64(c.stats.Pause[i]))
	}
}
