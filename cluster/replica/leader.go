package replica

// This file has the beginning and the end of a server's leadership.
//
// Unlike in the Raft paper, a leader applies a write to its keyspace before the entry is committed. No client sees that, because replies
// wait for the commit. If it steps down with uncommitted entries, the keyspace must be repaired (repair.go).

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// leaderState is what a core knows of its server's writes.
type leaderState struct {
	term    uint64 // in which the server became the leader; 0: it is a follower
	batch   batch  // rows that are not proposed yet
	writing bool   // the server is adding to batch
	flights []flight
	durable uint64 // the newest turn that is committed
	newest  uint64 // the newest turn that the server has handed over
	lost    bool   // some of its turns will never be committed
	slowest int64  // ns that the longest commit took

	proposed []*raftpb.Entry // since the last committed batch, including those that another leader has overwritten
	tail     []byte          // the rows of a large batch that were not proposed when the term ended

	lastApplied uint64 // the newest committed entry that the keyspace has, also on a follower

	loads     bool   // the server has begun to load its keyspace,
	loadsFrom uint64 // which has at least the entries up to this one
}

// attach begins with a new server, which has no keyspace yet.
func (c *core) attach() {
	b := c.lead.batch
	b.reset()
	c.lead = leaderState{batch: b}
	c.reads.turns = nil
	c.hasKeyspace = false
	c.resetStaleness()
	if c.state == raft.StateLeader {
		c.transfer(0, func(error) {}) // the others need not wait for the load
	}
}

// setHasKeyspace says whether the server has a usable keyspace. Without one this node does not become a candidate.
func (c *core) setHasKeyspace(has bool) { c.hasKeyspace = has }

// becomeLeader lets the server of an elected node write. It must have applied the whole log, which may end with entries of an earlier
// server in this process.
func (c *core) becomeLeader(lastApplied uint64) bool {
	last, err := c.log.LastIndex()
	if err != nil || !c.elected() || c.large.left() || lastApplied < max(last, c.disk.last()) {
		return false
	}
	c.lead.term, c.lead.lastApplied = c.term, lastApplied
	c.ask() // for the first lease
	return true
}

// leads reports whether the server's turns are proposed.
func (c *core) leads() bool {
	return c.lead.term != 0 && c.lead.term == c.term && c.state == raft.StateLeader
}

// stepDown makes the server a follower. If all its turns are committed, clean is true, and it continues with the entry after lastApplied.
func (c *core) stepDown() (clean bool, lastApplied uint64) {
	l := &c.lead
	clean = c.drained() && !l.lost
	l.term = 0
	c.reads.turns = nil
	if clean {
		l.newest = l.durable // the turns after it have no rows, and will never be confirmed
	} else {
		c.hasKeyspace = false
		l.flights = nil // they may still commit, but the server's clients are not told
	}
	return clean, l.lastApplied
}
