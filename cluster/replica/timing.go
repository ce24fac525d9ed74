package replica

// This file adapts Raft's timeouts to the parameter cluster-election-timeout and to the network.
//
// The library counts its election timeout in ticks, and that number is fixed. So the core gives it ticks more slowly when the timeout is
// longer. Two things never change: the leader's heartbeats, and the length of its lease. The timeout cannot be shorter than the default,
// for which that lease is safe. So nodes may disagree about it, and may run releases that do not have it.

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

const (
	minElectionTimeout = electionTicks * tickEvery
	// lossTrips is how many round trips are added to a timeout. TCP holds back everything after a lost packet until it has repeated that:
	// for 1.5 round trips, and for 4 if the repetition is lost too.
	lossTrips = 4
	// tripGrain keeps the round trips of a local network from having any effect.
	tripGrain = 5 * time.Millisecond
)

type timing struct {
	configured time.Duration            // the parameter
	roundTrips map[uint64]time.Duration // by node, as the transport has measured them
	timeout    time.Duration            // in effect
	startTerm  uint64                   // the term that the node had on disk
	unticked   time.Duration            // time that the library has not been told of
}

// ticks returns the election timeout in ticks of the core.
func (t *timing) ticks() int64 { return int64(t.timeout / tickEvery) }

// tickRaft is called at each tick of the core.
func (c *core) tickRaft() {
	t := &c.timing
	trips := lossTrips * c.decisiveRoundTrip()
	t.timeout = max(t.configured, minElectionTimeout) + trips
	step := t.timeout / electionTicks
	// The parameter is how long to wait for a silent leader, and a node that has just started knows of none. It may ask for pre-votes
	// early, because nodes that have a leader refuse them. The election itself raises the term, and so gets the whole timeout.
	if c.news.leader == 0 && c.term == t.startTerm {
		step = (minElectionTimeout + trips) / electionTicks
	}
	if t.unticked += tickEvery; t.unticked >= step {
		t.unticked %= step
		c.raw.Tick()
	}
}

// decisiveRoundTrip returns the round trip to the leader, or that in which a majority can answer if that is longer. So one distant node
// does not slow the elections of the others.
func (c *core) decisiveRoundTrip() time.Duration {
	trips := make([]time.Duration, 0, 8)
	for _, id := range c.members.Voters {
		trips = append(trips, c.timing.roundTrips[id])
	}
	longest := c.timing.roundTrips[c.leader]
	if slices.Sort(trips); len(trips) > 0 {
		longest = max(longest, trips[len(trips)/2])
	}
	return longest.Truncate(tripGrain)
}

// heartbeat is called by a leader every heartbeatTicks. A lease round sends heartbeats too, but the library begins none before the
// leader's first commit, and a sole voter needs none. The library's own heartbeats follow its slowed ticks. They are too rare for a
// follower with a shorter timeout, and for one that has restarted and must learn the leader and the commit index.
func (c *core) heartbeat() {
	c.ask()
	if c.timing.timeout == minElectionTimeout || c.first != 0 && c.commit >= c.first && !c.members.alone(c.id) {
		return
	}
	for _, p := range c.progress() {
		if p.id != c.id {
			c.out = append(c.out, &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(c.id), To: new(p.id), Term: new(c.term),
				Commit: new(min(p.match, c.commit))})
		}
	}
}

// aliveTime returns how long a node may give no sign of life until it counts as dead.
func (c *core) aliveTime(id uint64) time.Duration {
	return time.Second + lossTrips*c.timing.roundTrips[id].Truncate(tripGrain)
}

// RoundTrip takes the round trip to another node.
func (n *Node) RoundTrip(id uint64, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.core.timing.roundTrips[id] = d
}

// A tunedTransport is a Transport with parameters and statistics, as that of package peer is.
type tunedTransport interface {
	Tune(electionTimeout time.Duration, snapshotRate int64)
	Stalls() int64
}

// Tune sets the election timeout, and the bytes per second of the snapshots that this node sends; 0 is no limit.
func (s *Store) Tune(electionTimeout time.Duration, snapshotRate int64) {
	if t, ok := s.n.o.Transport.(tunedTransport); ok {
		t.Tune(electionTimeout, snapshotRate)
	}
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	s.n.core.timing.configured = electionTimeout
}

// Stalls returns how many peer connections were reset because they made no progress while the node at their other end was alive.
func (s *Store) Stalls() int64 {
	if t, ok := s.n.o.Transport.(tunedTransport); ok {
		return t.Stalls()
	}
	return 0
}
