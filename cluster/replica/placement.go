package replica

// This file decides which node should be the leader, and which nodes vote.
//
// Priorities never affect an election, so they cannot leave a majority without a leader. The winner then transfers leadership to a better
// node that has been ready for a while. Two delays prevent flapping. A node that has passed leadership to a worse one, for example on
// request, tells that leader to keep it for a while. And the others distrust a node that has failed as the leader, for longer each time.

import (
	"cmp"
	"math"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

const (
	defaultPriority = 100

	readyStale  = time.Second     // a follower that lags by more is not ready
	reportTime  = time.Second     // in which a new leader hears from all nodes
	steadyTime  = 3 * time.Second // for which a node must have been ready
	minDistrust = 10 * time.Second
	maxDistrust = 10 * time.Minute // also how long a worse node keeps leadership that it was given
)

// A nodeStatus is what a follower says of itself. It travels in the Index field of heartbeat responses, which the Raft library neither sets
// nor reads. It is 0 until the first one arrives.
type nodeStatus uint64

const (
	statusKnown   nodeStatus = 1 << iota
	statusLoading            // it has no keyspace
	statusBehind             // its keyspace lags
	statusWilling            // to become the leader
	statusNoVote
	statusHolds   // it has made this node the leader although another one is better
	statusStalled // its disk

	priorityShift = 32
)

func (s nodeStatus) priority() int {
	if s&statusKnown == 0 {
		return defaultPriority
	}
	return int(s >> priorityShift)
}

// rank is lower for a better leader.
func (s nodeStatus) rank() int64 {
	switch {
	case s&statusNoVote != 0:
		return math.MaxInt64
	case s.priority() == 0:
		return math.MaxInt64 - 1
	}
	return int64(s.priority())
}

type placement struct {
	priority int
	noVote   bool
	starting bool  // the server does not serve yet: after the rows, it compiles the libraries
	busy     bool  // the server would be a poor leader now
	willing  int64 // when this node becomes willing, if it stays ready
	distrust map[uint64]distrust

	chosen    uint64 // the node for which statusHolds is set,
	holdUntil int64  // until then
}

type distrust struct {
	until  int64
	period time.Duration
}

// status returns what a node has last said of itself in this term.
func (c *core) status(id uint64) nodeStatus {
	if id != c.id {
		if r := c.formats[id]; r.term == c.term {
			return r.status
		}
		return 0
	}
	p := &c.placement
	s := statusKnown | nodeStatus(p.priority)<<priorityShift
	switch {
	case !c.hasKeyspace || p.starting:
		s |= statusLoading
	case !c.staleness.synced || c.stale() > readyStale:
		s |= statusBehind
	case c.now >= p.willing && !p.noVote:
		s |= statusWilling
	}
	if p.noVote {
		s |= statusNoVote
	}
	if c.leader == p.chosen && c.now < p.holdUntil {
		s |= statusHolds
	}
	if c.diskWait() >= suspectTime {
		s |= statusStalled
	}
	return s
}

// watchReadiness is called at each tick.
func (c *core) watchReadiness() {
	if p := &c.placement; c.status(c.id)&(statusLoading|statusBehind) != 0 || p.busy || c.space.low {
		p.willing = c.now + int64(steadyTime)
	}
}

// noteTransfer is called when this node passes leadership to another one.
func (c *core) noteTransfer(to uint64) {
	better := func(id uint64) bool {
		s := c.status(id)
		return s.rank() < c.status(to).rank() && (id == c.id || s&statusWilling != 0 && c.hears(id))
	}
	if c.placement.chosen = 0; slices.ContainsFunc(c.members.Voters, better) {
		c.placement.chosen, c.placement.holdUntil = to, c.now+int64(maxDistrust)
	}
}

// noteFailure is called when a node has failed as the leader, or to become it.
func (c *core) noteFailure(id uint64) {
	d := c.placement.distrust[id]
	if c.now-d.until > int64(maxDistrust) {
		d.period = 0
	}
	d.period = min(max(2*d.period, minDistrust), maxDistrust)
	c.placement.distrust[id] = distrust{c.now + int64(d.period), d.period}
}

// preferredLeader returns the node to which the leader should transfer leadership, or 0.
func (c *core) preferredLeader() uint64 {
	own := c.status(c.id).rank()
	better := func(id uint64) bool { return c.status(id).rank() < own }
	holds := func(id uint64) bool { return c.status(id)&statusHolds != 0 && c.hears(id) }
	if !c.leads() || c.transferring.to != 0 || !slices.ContainsFunc(c.members.Voters, better) {
		return 0
	}
	if c.now-c.news.since < int64(reportTime) || slices.ContainsFunc(c.members.Voters, holds) {
		return 0
	}
	return c.bestVoter(func(p progress) bool {
		s := c.status(p.id)
		return s&statusWilling != 0 && s.rank() < own && p.match >= c.marks[1] && c.now >= c.placement.distrust[p.id].until
	})
}

// bestVoter returns the eligible live voter that would be the best leader, or 0.
func (c *core) bestVoter(eligible func(progress) bool) uint64 {
	list := slices.DeleteFunc(c.progress(), func(p progress) bool { return p.id == c.id || !p.votes || !p.active || !eligible(p) })
	if len(list) == 0 {
		return 0
	}
	handicap := func(p progress) int {
		switch s := c.status(p.id); {
		case s&statusLoading != 0:
			return 3
		case p.id == c.transferring.failed:
			return 2
		case s&statusBehind != 0 || p.match < c.marks[1]:
			return 1
		}
		return 0
	}
	return slices.MinFunc(list, func(a, b progress) int {
		return cmp.Or(handicap(a)-handicap(b), cmp.Compare(c.status(a.id).rank(), c.status(b.id).rank()), cmp.Compare(b.match, a.match))
	}).id
}

// demote takes the vote from a follower that wants none, if the other voters have a live majority.
func (c *core) demote() {
	for _, id := range c.members.Voters {
		if id == c.id || c.status(id)&statusNoVote == 0 {
			continue
		}
		alive := slices.DeleteFunc(slices.Clone(c.members.Voters), func(other uint64) bool { return other == id || !c.hears(other) })
		if len(alive) > (len(c.members.Voters)-1)/2 && c.state == raft.StateLeader {
			change := &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddLearnerNode.Enum(), NodeId: &id}
			_ = c.proposeChange(nil, change) // else at the next tick
		}
		return
	}
}

// Prefer takes the parameter replica-priority. A server calls it regularly once it serves. busy says that it would be a poor leader now.
func (s *Store) Prefer(priority int, busy bool) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	c := s.n.core
	if p := &c.placement; p.priority != priority { // the operator's decision ends a delay
		p.priority, p.holdUntil = priority, 0
	}
	c.placement.starting, c.placement.busy = false, busy
}
