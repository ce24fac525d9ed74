package replica

// The log is normally cut at a fixed size. A follower that gets a snapshot, and a server that loads its keyspace, need everything that is
// written meanwhile, or they would start again for ever. This file keeps the log for them while they make progress, and while the disk
// has room.

import (
	"maps"
	"math"
	"time"
)

// retainTime is how long the log is kept for a follower that makes no progress. The transport keeps its snapshot as long.
const retainTime = 10 * time.Minute

// A retention is the log that one follower needs.
type retention struct {
	after    uint64 // it needs the entries after this one
	progress int64  // when it was last seen to advance
}

// retain says that a follower is receiving a snapshot which has the entries up to index.
func (c *core) retain(now int64, id, index uint64) { c.retentions[id] = retention{index, now} }

// retained returns the newest entry that may be dropped without making a follower or the server start again.
func (c *core) retained() uint64 {
	least := uint64(math.MaxUint64)
	if c.lead.term == 0 && c.lead.loads {
		least = max(c.lead.loadsFrom, c.lead.lastApplied)
	}
	if len(c.retentions) == 0 {
		return least
	}
	for _, p := range c.progress() {
		switch r, ok := c.retentions[p.id]; {
		case !ok || p.match <= r.after:
		case p.match >= c.marks[1]:
			delete(c.retentions, p.id)
		default:
			c.retentions[p.id] = retention{p.match, c.now}
		}
	}
	maps.DeleteFunc(c.retentions, func(id uint64, r retention) bool {
		return c.now-r.progress > int64(retainTime) || c.members.node(id) == nil
	})
	for _, r := range c.retentions {
		least = min(least, r.after)
	}
	return least
}

// RetainLog keeps the entries after index for a node that is receiving a snapshot.
func (n *Node) RetainLog(id, index uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.core.retain(n.now(), id, index)
}

// logFits reports whether the log is no larger than the room for new data. So it never takes what writes would need.
func (n *Node) logFits() bool {
	if n.measured == nil {
		return true
	}
	growth, _ := n.measured.Room()
	return n.tables.Metrics().LogBytes <= growth
}
