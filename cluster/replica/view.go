package replica

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/evald/evald/cluster"
)

// This file says what is known of the other nodes, and who leads since when and why.

// progress is what a leader knows of a node.
type progress struct {
	id     uint64
	match  uint64
	votes  bool
	active bool // it has answered lately
	probes bool // the end of its log is not known
	copies bool // it was offered a copy of the store
}

// progress returns what this leader knows, in the order of the ids.
func (c *core) progress() (list []progress) {
	c.raw.WithProgress(func(id uint64, t raft.ProgressType, p tracker.Progress) {
		list = append(list, progress{id: id, match: p.Match, votes: t == raft.ProgressTypePeer, active: c.hears(id),
			probes: p.State == tracker.StateProbe, copies: p.State == tracker.StateSnapshot})
	})
	return list
}

// silence is how long this node has not got a message of another one. After a start that counts from there.
func (c *core) silence(id uint64) time.Duration {
	return time.Duration(c.now - max(c.started, c.heard[id]))
}

// hears reports whether a node is alive.
func (c *core) hears(id uint64) bool {
	last := max(c.heard[id], c.pulses[id].reported)
	return id == c.id || last != 0 && c.now-last < int64(c.aliveTime(id))
}

// news is about the present leader.
type news struct {
	leader uint64 // the last one that was known
	since  int64
	why    string
	silent time.Duration // how long the leader before had been silent when this node stopped following it
}

// noteLeader is called when the leader has changed, or is no longer known.
func (c *core) noteLeader() {
	n := &c.news
	if c.leader == 0 {
		n.silent = c.silence(n.leader)
		if n.leader == c.id {
			n.silent = 0
		}
		return
	}
	// A follower can learn of the new leader before its own election timeout has passed.
	if n.leader != c.leader && n.leader != c.id && n.leader != 0 && max(n.silent, c.silence(n.leader)) >= leaseTicks*tickEvery/2 {
		c.noteFailure(n.leader)
	}
	switch {
	case c.leader == n.leader:
		n.why = "it was re-elected"
	case n.leader == 0:
		n.why = "no leader was known before"
	case n.leader == c.id: // noteLoss has said it
	case n.silent >= leaseTicks*tickEvery:
		n.why = fmt.Sprintf("%s was unreachable for %v", c.name(n.leader), n.silent.Round(10*time.Millisecond))
	default:
		n.why = c.name(n.leader) + " transferred leadership or lost its quorum"
	}
	n.leader, n.since = c.leader, c.now
	c.say("%s is the leader in term %d: %s", c.name(c.leader), c.term, n.why)
}

// noteLoss is called when this node has lost the lead. deposed says that there is a newer term.
func (c *core) noteLoss(deposed bool) {
	switch {
	case c.transferring.asked:
		c.news.why = "it transferred leadership"
	case deposed:
		c.news.why = "another node was elected"
	default:
		c.news.why = "it lost its quorum"
	}
	c.news.why = c.name(c.id) + " is no longer the leader: " + c.news.why
	c.say("%s", c.news.why)
}

// name returns the address of a node, for people.
func (c *core) name(id uint64) string {
	if n := c.members.node(id); n != nil {
		return fmt.Sprintf("%s:%d", n.Host, n.Port)
	}
	return fmt.Sprintf("node %016x", id)
}

// view returns what this node knows. start is the wall clock's time when the core's clock was 0.
func (c *core) view(start time.Time) *cluster.View {
	v := &cluster.View{Self: c.id, Leader: c.leader, Term: c.term, Why: c.news.why, Commit: c.commit,
		Elected: c.offersLead(), Stale: c.stale(), Syncing: !c.staleness.synced, ElectionTimeout: c.timing.timeout}
	if c.leader != 0 {
		v.Since = start.Add(time.Duration(c.news.since))
	}
	match := map[uint64]uint64{}
	if c.state == raft.StateLeader {
		v.Format, v.Preferred = c.commonFormat(), c.preferredLeader()
		for _, p := range c.progress() {
			match[p.id] = p.match
		}
	}
	for _, n := range c.members.Nodes {
		node := n.clusterNode()
		node.Match, node.Learner, node.Alive = match[n.ID], !c.members.votes(n.ID), c.hears(n.ID)
		status := c.status(n.ID)
		node.Priority, node.NoVote = status.priority(), status&statusNoVote != 0
		node.Loading, node.Applying, node.Stalled = status&statusLoading != 0, status&statusBehind != 0, status&statusStalled != 0
		if n.ID != c.id {
			node.DiskFull = c.state == raft.StateLeader && c.space.reports[n.ID].low
			node.Lag, node.RoundTrip = c.silence(n.ID), c.timing.roundTrips[n.ID].Truncate(time.Millisecond)
			if n.ID != c.leader { // a leader that does not lead any more may be alive
				node.Lag = min(node.Lag, time.Duration(c.now-c.pulses[n.ID].arrived))
			}
			if c.heard[n.ID] == 0 && c.pulses[n.ID].reported == 0 {
				node.Lag = min(node.Lag, c.listened(n.ID))
			}
			node.Unproven = !node.Alive && c.listened(n.ID) < c.aliveTime(n.ID)
			node.Lag = node.Lag.Truncate(2 * tickEvery)
			if c.state == raft.StateLeader {
				node.Behind = c.behind(node.Match)
			}
		}
		v.Nodes = append(v.Nodes, node)
	}
	c.showStall(v)
	return v
}

// same reports whether two views of a node say the same.
func same(a, b *cluster.View) bool {
	return a.Leader == b.Leader && a.Elected == b.Elected && a.Term == b.Term && a.Why == b.Why && a.Format == b.Format &&
		a.Commit == b.Commit && a.Stale == b.Stale && a.Syncing == b.Syncing && a.ElectionTimeout == b.ElectionTimeout &&
		a.Preferred == b.Preferred && a.Uncommitted == b.Uncommitted && a.LeaderRefuses == b.LeaderRefuses && slices.Equal(a.Nodes, b.Nodes)
}
