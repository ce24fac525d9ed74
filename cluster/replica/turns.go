package replica

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/persistence"
)

// This file has the way of turns from a server that leads to a majority of the nodes.

// flight is an entry that is in the log and not known to be committed.
type flight struct {
	index uint64
	turn  uint64 // the last whose rows are in it, 0 for a part of a large batch
	bytes int
	began int64
}

// figures count the turns of this node's servers, for INFO. Times are in ns.
type figures struct {
	turns, commits, bytes int64
	loads, repairs        int64 // of the keyspace
	last, longest, sum    int64 // times that commits took
	times                 persistence.CommitTimes
}

func (g *figures) committed(took int64) {
	g.commits++
	g.times.Add(time.Duration(took))
	g.last, g.longest, g.sum = took, max(g.longest, took), g.sum+took
}

// large is a batch that goes out in parts. They follow each other in the log, so that a reader can put them together: until the
// last one is proposed, nothing else is. Once it has begun the batch goes out whole, also if its server ends.
type large struct {
	batch
	at int // offset of the next part
}

// left reports whether there are parts to propose.
func (g *large) left() bool { return g.Builder != nil }

// drained reports whether every turn of the server is committed. While the server writes a turn it holds no lock, so the batch must
// not be read.
func (c *core) drained() bool {
	return !c.lead.writing && c.lead.batch.Empty() && !c.large.left() && len(c.lead.flights) == 0
}

// takesRows reports whether there is room for the rows of another turn. A server that has lost the lead will soon notice.
func (c *core) takesRows() bool { return c.lead.batch.Len() < maxGathered || !c.leads() }

// begin returns the writer for the rows of the next turn. No entry is made of them before commitTurn.
func (c *core) begin() *batch {
	c.lead.writing = true
	return &c.lead.batch
}

// commitTurn ends a turn. clock is the wall clock in unix us. A turn without rows is durable when the others have confirmed
// that this node still leads.
func (c *core) commitTurn(now int64, turn uint64, clock int64) {
	c.now = now
	l := &c.lead
	l.writing, l.newest = false, turn
	if l.batch.Empty() {
		c.reads.add(turn)
		return
	}
	c.figures.turns++
	l.batch.turn, l.batch.clock = turn, uint64(clock)
}

// propose makes an entry of the turns that have gathered, or of the next part of a large batch.
func (c *core) propose() {
	l, g := &c.lead, &c.large
	switch {
	case len(l.flights) >= maxInFlight:
	case g.left():
		c.proposePart()
	case l.writing || l.batch.Empty() || !c.leads() || c.space.holdsBack():
	case !l.batch.parts():
		if data, _ := l.batch.entry(c.id, 0); c.proposeRows(data) {
			l.batch.reset()
		}
	case c.membersSettled(): // the library might put an entry of its own between the parts
		*g, l.batch = large{batch: l.batch}, batch{size: l.batch.size}
		l.batch.reset()
		c.proposePart()
	}
}

// proposePart proposes the next part of the large batch.
func (c *core) proposePart() {
	g := &c.large
	if data, next := g.entry(c.id, g.at); c.proposeRows(data) {
		if g.at = next; next == 0 {
			*g = large{}
		}
	}
}

// proposeRows gives the library an entry with rows. It copies them. It refuses them while it gives the lead away.
func (c *core) proposeRows(data []byte) (ok bool) {
	return c.raw.Step(&raftpb.Message{Type: raftpb.MsgProp.Enum(), From: &c.id, Entries: []*raftpb.Entry{{Data: data}}}) == nil
}

// overwritten says that the log gets new entries from index on.
func (l *leaderState) overwritten(index uint64) {
	for i, f := range l.flights {
		if f.index >= index {
			l.flights, l.lost = l.flights[:i], true
			return
		}
	}
}

// settle looks which turns have become durable. The commit index says it, and not the library's message to apply an entry: that
// one waits for this node's own disk.
func (c *core) settle() {
	l := &c.lead
	n := 0
	for ; n < len(l.flights) && l.flights[n].index <= c.commit; n++ {
		f := l.flights[n]
		if c.figures.bytes += int64(f.bytes); f.turn != 0 {
			l.durable, l.lastApplied, l.slowest = f.turn, f.index, max(l.slowest, c.now-f.began)
			c.figures.committed(c.now - f.began)
			l.proposed = slices.Delete(l.proposed, 0, 1+slices.IndexFunc(l.proposed, func(e *raftpb.Entry) bool { return e.GetIndex() == f.index }))
		}
	}
	l.flights = l.flights[:copy(l.flights, l.flights[n:])]
	c.settleReads()
}
