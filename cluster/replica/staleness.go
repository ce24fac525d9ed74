package replica

import (
	"slices"
	"time"
)

// This file measures how far a follower is behind. Heartbeats cannot tell it: their commit index never exceeds what
// the follower has. So the follower probes the leader with ReadIndex. Once its keyspace has reached the index in the
// answer, it has everything that was committed when it asked.

const (
	probeTicks = 4
	maxProbes  = 64
)

// staleness is what a node knows about the age of its server's keyspace.
type staleness struct {
	synced bool  // the keyspace has caught up at least once
	asOf   int64 // it has all entries that were committed at this time
	probes []ask // oldest first

	// resume, unless it is nil, is how current the previous keyspace of this process was. A reloaded keyspace that has got as far is like
	// that of any follower that lags. It need not catch up on a whole partition before its server proxies clients again.
	resume *ask
}

// resetStaleness begins with a new keyspace.
func (c *core) resetStaleness() {
	s := &c.staleness
	if s.synced {
		s.resume = &ask{index: c.commit, began: s.asOf}
	}
	*s = staleness{asOf: c.now, resume: s.resume}
}

// probe is called after every tick.
func (c *core) probe() {
	s := &c.staleness
	s.probes = slices.DeleteFunc(s.probes, func(a ask) bool { return a.index == 0 && a.until <= c.ticks })
	if c.leader == 0 || c.leader == c.id || !c.hasKeyspace || c.ticks%probeTicks != 0 && s.synced {
		return
	}
	s.probes = append(s.probes[:min(len(s.probes), maxProbes-1)],
		ask{round: c.ask(), began: c.now, until: c.ticks + 2*c.timing.ticks()})
}

// settleProbes drops the probes that the keyspace has caught up with.
func (c *core) settleProbes() {
	s := &c.staleness
	if c.leads() {
		*s = staleness{synced: true, asOf: c.now}
	}
	if s.resume != nil && c.hasKeyspace && c.answered(s.resume) {
		s.synced, s.asOf, s.resume = true, s.resume.began, nil
	}
	for i, a := range slices.Backward(s.probes) {
		if c.answered(&a) {
			*s = staleness{synced: true, asOf: a.began, probes: slices.Delete(s.probes, 0, i+1)}
			return
		}
	}
}

// stale returns how long the next probe has been overdue: 0 on a follower that keeps up.
func (c *core) stale() time.Duration {
	return max(0, time.Duration(c.now-c.staleness.asOf)-probeTicks*tickEvery).Truncate(2 * tickEvery)
}

// behind returns, on a leader, the age of the oldest committed entry after match, in whole seconds.
func (c *core) behind(match uint64) time.Duration {
	seconds := 0
	for seconds+1 < len(c.marks) && c.marks[seconds+1] > match {
		seconds++
	}
	// A new leader has match 0 for every follower until it answers.
	return min(time.Duration(seconds)*time.Second, time.Duration(c.now-c.news.since).Truncate(time.Second))
}
