package replica

// Disk space in a Raft group. The leader takes data only while it and a majority have room for it, so that a majority always keeps
// the reserve from which deletions commit.

import (
	"math"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/persistence"
)

// space is what the core knows of the disks. A follower reports its own in heartbeat responses, in fields that the Raft library
// neither sets nor reads: Reject is low, and LogTerm is growth plus 1.
type space struct {
	low              bool  // this node would refuse writes as the leader
	growth, removals int64 // see persistence.Tables.Room and RoomForEntries
	throttled        bool  // this node's tables take rows slowly, so that their compactions keep up
	reports          map[uint64]spaceReport
	refusing         int64 // since when this follower has had no room for the leader's entries; 0: it has taken some since

	unapplied []appended // in the order of the log
	bytes     int64      // their sum
	total     int64      // bytes of all entries that were ever appended

	limit   int64 // the value of total at which a majority has no more room
	current bool  // limit includes all reports
}

type spaceReport struct {
	term  uint64
	low   bool
	limit int64 // the value of space.total at which the follower has no more room
}

// appended is a run of entries in the log.
type appended struct {
	last  uint64
	bytes int64
}

const (
	unlimited = math.MaxInt64 - 1
	// smallMessage is the size of entries that a follower takes until its disk is quite full. It covers a FLUSHALL.
	smallMessage = 4 << 10
	// throttledBytes is how far a leader's log may be ahead of its throttled tables.
	throttledBytes = 1 << 20
	// refusalTime is how long a follower waits for its compactions to make room for entries, before it asks for a snapshot instead.
	refusalTime = 10 * time.Second
)

func entryBytes(m *raftpb.Message) (n int64) {
	for _, e := range m.GetEntries() {
		n += int64(len(e.GetData()))
	}
	return n
}

// appending notes entries on their way to the log. They replace those with the same indexes.
func (s *space) appending(m *raftpb.Message) {
	entries := m.GetEntries()
	for n := len(s.unapplied); n > 0 && s.unapplied[n-1].last >= entries[0].GetIndex(); n-- {
		s.bytes, s.unapplied = s.bytes-s.unapplied[n-1].bytes, s.unapplied[:n-1]
	}
	run := appended{entries[len(entries)-1].GetIndex(), entryBytes(m)}
	s.refusing = 0
	s.bytes, s.total, s.unapplied = s.bytes+run.bytes, s.total+run.bytes, append(s.unapplied, run)
}

// applied notes that the tables have the entries up to index.
func (s *space) applied(index uint64) {
	n := 0
	for ; n < len(s.unapplied) && s.unapplied[n].last <= index; n++ {
		s.bytes -= s.unapplied[n].bytes
	}
	s.unapplied = slices.Delete(s.unapplied, 0, n)
}

// unapplied returns how many bytes of rows this node has taken, and not given to its tables.
func (c *core) unapplied() int64 { return c.space.bytes + c.unproposed() }

// unproposed returns how many bytes of rows the leader has taken, and not appended to its log.
func (c *core) unproposed() int64 {
	var n int64
	if c.large.left() {
		n = int64(c.large.Len() - c.large.at)
	}
	if !c.lead.writing && !c.lead.batch.Empty() { // while writing, the server adds to it without the lock
		n += int64(c.lead.batch.Len())
	}
	return n
}

// holdsBack reports whether the leader must wait with its next entry. That passes the pace of its tables on to the writers.
func (s *space) holdsBack() bool { return s.throttled && s.bytes > throttledBytes }

// takes reports whether a follower has room for the entries of a message.
func (c *core) takes(m *raftpb.Message) bool {
	return len(m.GetEntries()) == 0 || !c.full && entryBytes(m) <= max(c.space.removals, smallMessage)
}

// refuseEntries notes that the follower has no room for a message. The deletions that would make room may lie behind those entries in
// the log, where only a snapshot can reach them.
func (c *core) refuseEntries(m *raftpb.Message) {
	if c.space.refusing == 0 {
		c.space.refusing = c.now
	}
	if c.now-c.space.refusing >= int64(refusalTime) && m.GetTerm() >= c.term {
		c.copies = m.GetFrom()
	}
}

func (s *space) report(m *raftpb.Message) {
	if m.LogTerm = new(uint64(s.growth) + 1); s.low {
		m.Reject = new(true)
	}
}

// hear takes a report. The heartbeat that it answers may have overtaken the entries in flight, so they count against it.
func (s *space) hear(m *raftpb.Message, inFlight int64) {
	r := spaceReport{term: m.GetTerm(), low: m.GetReject()}
	if !r.low {
		if r.limit = s.total + int64(min(m.GetLogTerm()-1, uint64(unlimited-s.total))); r.limit != unlimited {
			r.limit -= inFlight
		}
	}
	s.reports[m.GetFrom()], s.current = r, false
}

// majorityGrowth returns for how many bytes of new data enough followers have room to make a majority with the leader. It is
// unlimited if too few are alive, because the disks are then not what keeps the group from writing.
func (c *core) majorityGrowth() int64 {
	c.space.limit, c.space.current = unlimited, true
	if limits, needed := c.followerLimits(), len(c.members.Voters)/2; needed > 0 && len(limits) >= needed {
		slices.Sort(limits)
		c.space.limit = limits[len(limits)-needed]
	}
	return c.growthLeft()
}

// followerLimits returns the limits of the voters that can take the leader's entries. One that needs a snapshot cannot.
func (c *core) followerLimits() (limits []int64) {
	if !c.leads() {
		return nil
	}
	first, _ := c.log.FirstIndex() // 0 after an error
	for _, p := range c.progress() {
		r, behind := c.space.reports[p.id], p.copies || p.match != 0 && p.match+1 < first
		if p.votes && !behind && p.id != c.id && r.term == c.term && c.silence(p.id) < c.aliveTime(p.id) {
			limits = append(limits, r.limit)
		}
	}
	return limits
}

// growthLeft is majorityGrowth without a new look at the reports. Rows that the leader has taken since a report count against it: a
// fast writer could otherwise fill the followers' reserve between two heartbeats.
func (c *core) growthLeft() int64 {
	if c.space.limit == unlimited {
		return unlimited
	}
	return max(c.space.limit-c.space.total-c.unproposed(), 0)
}

// watchSpace transfers leadership if this node refuses writes and a follower could take them. If all nodes are low on
// space, the leader stays, and serves reads and deletions.
func (c *core) watchSpace() {
	if !c.space.low || c.transferring.to != 0 || c.ticks%electionTicks != 0 {
		return
	}
	to := c.bestVoter(func(p progress) bool {
		r := c.space.reports[p.id]
		return r.term == c.term && !r.low && p.match >= c.marks[1]
	})
	if to != 0 {
		c.say("transferring leadership to %s: this node is low on disk space", c.name(to))
		c.transfer(to, func(error) {})
	}
}

// setFull says whether the disk has no room for the log. A follower takes no more entries then: otherwise a write would wait for
// space, and the node could not store its vote. A leader's server refuses writes long before.
func (c *core) setFull(full bool) {
	if full == c.full {
		return
	}
	if c.full = full; full {
		c.say("the disk is full: replication to this node pauses until space is freed")
	} else {
		c.say("disk space recovered")
	}
}

// measuredTables are Tables that know how much their disk can take.
type measuredTables interface {
	Room() (growth, removals int64)
	RoomForEntries() int64
	SetUnapplied(bytes int64)
	Throttles() bool
	Quit()
	SkipLastFlush()
}

// exchangeSpace tells the tables what is on its way to them, and the core what they have room for. n.mu is held.
func (n *Node) exchangeSpace() {
	if t := n.measured; t != nil {
		t.SetUnapplied(n.core.unapplied())
		n.core.space.growth, _ = t.Room()
		n.core.space.removals = t.RoomForEntries()
		n.core.space.throttled = t.Throttles()
		if !n.core.space.current {
			n.core.majorityGrowth()
		}
		n.majorityGrowth.Store(n.core.growthLeft())
	}
}

// Room returns how many bytes of rows the group takes now. Any goroutine may call it.
func (s *Store) Room() (growth, removals int64) {
	growth, removals = unlimited, unlimited
	if s.n.measured != nil {
		growth, removals = s.n.measured.Room()
	} else if s.n.tables.WriteError() != nil {
		return 0, 0
	}
	return min(growth, s.n.majorityGrowth.Load()), removals
}

// WriteError returns the error with which writes are refused while this node's disk, or that of too many followers, is nearly full.
func (s *Store) WriteError() error {
	if growth, _ := s.Room(); growth == 0 {
		return persistence.LowDisk{}
	}
	return nil
}

// SnapshotRoom returns how many bytes a snapshot may take on this node's disk, and whether the node is low on space.
func (n *Node) SnapshotRoom() (bytes int64, low bool) {
	if n.measured == nil {
		return unlimited, false
	}
	growth, _ := n.measured.Room()
	return 2 * min(n.measured.RoomForEntries(), unlimited/2), growth == 0 // rows need space twice, and a snapshot's files once
}
