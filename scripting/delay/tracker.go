package delay

// A call passes these points, each reported by a method of Tracker:
//
//	Arrive ---queued---> Ran, EndUnit ---rest of the iteration---> Submit ---commit---> Durable ---> End
//
// A reply that needs no commit goes straight from EndUnit to End. The commit counts as Fsync, Store or Raft. The other intervals
// count as Loop, except where they overlap a stall: a period in which a known cause blocked the loop.

import (
	"sync/atomic"
	"time"
)

const (
	promptPoll = int64(20 * time.Microsecond)  // a poll that returns this soon has found its input waiting
	similar    = int64(100 * time.Microsecond) // calls whose times differ by less share a group
	lookBack   = 4                             // groups that a call tries to join
	maxGroups  = 1 << 14                       // bounds memory while commits stall; further calls are not counted
	keptCalls  = 16                            // a client releases a longer list of calls after its transaction
)

// A Tracker follows the calls of one event loop. The zero value is ready for use.
type Tracker struct {
	iteration    uint64
	began, ended int64 // the latest start and end of an iteration
	arrival      int64 // estimate for the input of this iteration

	stalls  [Causes]stalls
	stalled int64 // end of the latest stall of any cause
	gc      collector

	open      []group      // calls that ran or became durable in this iteration
	submitted []group      // calls that wait for their commit
	committed atomic.Int64 // see Committed; 0 if unknown

	heldFrom, heldTo atomic.Int64 // see HeldBack
}

// A Client is the tracker's state for one connection.
type Client struct {
	at      int64     // waited covers the time from the input's arrival until then
	waited  breakdown // shared by the calls of a pipeline, because each waits for those before it
	replied uint64    // the latest iteration that served the client

	// The calls of the running execution unit. Most units have one, which so needs no copy of waited.
	last    call // stats is nil if there is none
	earlier []earlierCall

	parked, resumed bool
	parkedFor       Cause
}

// A call is a finished run whose unit has not ended.
type call struct {
	stats    *Stats
	resets   uint32
	at       int64 // when it ended
	loop, gc int64 // what it has waited for while it ran
}

type earlierCall struct {
	call
	before breakdown // what it had waited for when it began
}

// A group is calls of one function that waited alike and need the same commit. Counters are updated once per group.
type group struct {
	stats   *Stats
	resets  uint32
	durable bool      // its commit has ended
	seq     uint64    // the commit batch, or 0
	at      int64     // waited is complete until then
	waited  breakdown // of the first call

	calls          int64
	extra, longest int64 // by how much the other calls' Loop waits exceed the first one's: sum and maximum
}

// Begin starts an iteration. If the poller returned at once, the input arrived at an unknown time during the previous iteration,
// and the middle of that is the unbiased estimate. Otherwise the input woke the loop and has not waited, unless the collector has
// kept the loop from waking.
func (t *Tracker) Begin(now int64) {
	late := t.checkPoll(now)
	t.arrival = now - late/2
	if busy := t.ended - t.began; t.began != 0 && now-t.ended < promptPoll+busy/4 {
		t.arrival = t.began + busy/2
	}
	t.began = now
	t.iteration++
}

// BeginNested starts an iteration inside a preempted command. The loop has been busy since the previous one began.
func (t *Tracker) BeginNested(now int64) {
	t.ended = now
	t.Begin(now)
}

// End ends an iteration, and counts the calls whose replies it has sent.
func (t *Tracker) End(now int64) {
	t.checkIteration(now)
	t.ended = now
	for i := range t.open {
		t.finish(&t.open[i], now)
	}
	clear(t.open) // a stale pointer would keep a flushed script in memory
	t.open = t.open[:0]
}

// Stall records that cause blocked the loop. It must be Script, Fsync, Store or GC.
func (t *Tracker) Stall(cause Cause, from, to int64) {
	t.stalls[cause].add(from, to)
	t.stalled = max(t.stalled, to)
}

// ScriptRan records a stall if a script ran for long since it was last preempted.
func (t *Tracker) ScriptRan(from, to int64) {
	if from = max(from, t.ended); to-from > long {
		t.Stall(Script, from, to)
	}
}

// charge adds an interval of waiting for the loop to b.
func (t *Tracker) charge(b *breakdown, from, to int64) {
	left := max(0, to-from)
	if from < t.stalled {
		for _, cause := range [...]Cause{GC, Fsync, Store, Script} { // GC first: a pause can lie within another stall
			n := min(left, t.stalls[cause].overlap(from, to))
			b[cause] += n
			left -= n
		}
	}
	b[Loop] += left
}

// Arrive precedes the commands of a client. They count as new input, except after Resume and while an earlier one is postponed.
func (t *Tracker) Arrive(c *Client, postponed bool) {
	if !c.resumed && !postponed {
		c.at, c.waited = t.arrival, breakdown{}
		if c.replied+1 >= t.iteration { // most clients send only after a reply, and that left at the end of the iteration
			c.at = t.began
		}
	}
	c.resumed, c.replied = false, t.iteration
	t.gc.lastInput = t.began
}

// Replied records that this iteration releases a held reply to c.
func (t *Tracker) Replied(c *Client) { c.replied = t.iteration }

// Park records that the client's commands wait for cause until Resume.
func (t *Tracker) Park(c *Client, cause Cause, now int64) {
	t.charge(&c.waited, c.at, now)
	c.at, c.parked, c.parkedFor = max(c.at, now), true, cause
	c.last.stats, c.earlier = nil, nil
}

// Resume ends a client's wait. A wait without Park, such as that of BLPOP or CLIENT PAUSE, is intended and does not count.
func (t *Tracker) Resume(c *Client, now int64) {
	switch {
	case !c.parked:
		c.waited = breakdown{}
	case c.parkedFor == Loop:
		t.charge(&c.waited, c.at, now)
	default:
		c.waited[c.parkedFor] += max(0, now-c.at)
	}
	c.at, c.parked, c.resumed = now, false, true
}

// Ran records a call that ran for nanos between from and to, and was preempted for the remainder. collected is how long it waited
// for collections that it had asked for.
func (t *Tracker) Ran(c *Client, s *Stats, from, to, nanos, collected int64) {
	if c.at == 0 { // not a client's request
		return
	}
	if to-c.at > gcSuspect {
		t.checkIteration(to)
	}
	if c.HasCalls() {
		c.earlier = append(c.earlier, earlierCall{c.last, c.waited})
	}
	t.charge(&c.waited, c.at, from)
	c.at = max(c.at, from)
	if from < t.stalled {
		collected = max(collected, t.stalls[GC].overlap(from, to))
	}
	l := &c.last
	l.stats, l.resets, l.at, l.loop, l.gc = s, s.resets, to, max(0, to-from-nanos-collected), collected
}

// HasCalls reports whether the client's execution unit has run a script.
func (c *Client) HasCalls() bool { return c.last.stats != nil }

// EndUnit records that the replies to the unit's calls wait for commit batch seq, or for none if that is 0.
func (t *Tracker) EndUnit(c *Client, seq uint64) {
	if len(c.earlier) > 0 {
		for i := range c.earlier {
			t.add(&c.earlier[i].call, &c.earlier[i].before, seq)
		}
		clear(c.earlier)
		c.earlier = c.earlier[:0]
		if cap(c.earlier) > keptCalls {
			c.earlier = nil
		}
	}
	if c.HasCalls() {
		t.add(&c.last, &c.waited, seq)
		c.last.stats = nil
	}
}

// add puts a call into a recent group that matches, or into a new one. b is what the call had waited for when it began.
func (t *Tracker) add(c *call, b *breakdown, seq uint64) {
	recent := t.open[max(0, len(t.open)-lookBack):]
	for i := len(recent) - 1; i >= 0; i-- {
		g := &recent[i]
		if c.at-g.at > similar || g.stats != c.stats || g.durable || g.seq != seq || g.resets != c.resets {
			continue
		}
		a := &g.waited
		extra := b[Loop] + c.loop - a[Loop] - (c.at - g.at) // the group will be charged from g.at on
		if -similar <= extra && extra <= similar && a[Script] == b[Script] && a[Fsync] == b[Fsync] && a[Raft] == b[Raft] &&
			a[GC] == b[GC]+c.gc && a[Store] == b[Store] {
			g.calls++
			g.extra += extra
			g.longest = max(g.longest, extra)
			return
		}
	}
	if len(t.open) < maxGroups {
		t.open = append(t.open, group{})
		g := &t.open[len(t.open)-1]
		g.stats, g.resets, g.seq, g.at, g.waited, g.calls = c.stats, c.resets, seq, c.at, *b, 1
		g.waited[Loop] += c.loop
		g.waited[GC] += c.gc
	}
}

// Submit starts the commit wait of this iteration's calls. All of them wait at least for batch floor, unless that is 0.
// It reads the clock only if a call waits.
func (t *Tracker) Submit(floor uint64, clock func() int64) {
	kept, now := t.open[:0], int64(0)
	for i := range t.open {
		g := &t.open[i]
		if !g.durable {
			g.seq = max(g.seq, floor)
		}
		if g.seq == 0 {
			kept = append(kept, *g)
		} else if len(t.submitted) < maxGroups {
			if now == 0 {
				now = clock()
			}
			t.advance(g, now)
			t.submitted = append(t.submitted, *g)
		}
	}
	clear(t.open[len(kept):])
	t.open = kept
}

// Committed records when the store finished a commit, so that a busy loop that notices it late is not mistaken for a slow disk.
// Any goroutine may call it.
func (t *Tracker) Committed(now int64) { t.committed.Store(now) }

// HeldBack records the latest interval in which backpressure let no commit begin. Any goroutine may call it.
func (t *Tracker) HeldBack(from, to int64) {
	t.heldFrom.Store(from) // Durable reads in the other order, so a torn interval is empty
	t.heldTo.Store(to)
}

// Durable ends the wait for the batches up to seq. cause is Fsync, Store or Raft. It reads the clock only if calls wait.
func (t *Tracker) Durable(seq uint64, cause Cause, clock func() int64) {
	committed := t.committed.Swap(0)
	for i := range t.open {
		if g := &t.open[i]; g.seq <= seq { // committed in the middle of the iteration
			g.seq = 0
		}
	}
	if len(t.submitted) == 0 {
		return
	}
	kept, now := t.submitted[:0], clock()
	if committed == 0 {
		committed = now
	}
	heldTo, heldFrom := t.heldTo.Load(), t.heldFrom.Load()
	for i := range t.submitted {
		g := &t.submitted[i]
		if g.seq > seq {
			kept = append(kept, *g)
			continue
		}
		end := committed
		if end < g.at { // that was an earlier commit
			end = now
		}
		held := max(0, min(end, heldTo)-max(g.at, heldFrom))
		g.waited[Store] += held
		g.waited[cause] += max(0, end-g.at) - held
		g.at, g.seq, g.durable = end, 0, true
		t.open = append(t.open, *g) // the reply leaves at the end of this iteration
	}
	clear(t.submitted[len(kept):])
	t.submitted = kept
}

// advance charges a group for waiting for the loop until now.
func (t *Tracker) advance(g *group, now int64) {
	if now-g.at > gcSuspect {
		t.checkIteration(now)
	}
	t.charge(&g.waited, g.at, now)
	g.at = now
}

// finish adds a group to its function's counters.
func (t *Tracker) finish(g *group, now int64) {
	if g.resets != g.stats.resets {
		return
	}
	t.advance(g, now)
	for cause := range Causes {
		total, longest := g.waited[cause]*g.calls, g.waited[cause]
		if cause == Loop {
			total, longest = max(0, total+g.extra), longest+g.longest
		}
		c := &g.stats.By[cause]
		c.Total += total
		c.Max = max(c.Max, longest)
		if total > long*g.calls {
			c.Long += g.calls
		} else if longest > long {
			c.Long++
		}
	}
}
