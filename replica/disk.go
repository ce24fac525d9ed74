package replica

import (
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// This file watches the disk of a leader. The others commit without it, so clients do not notice a disk that stalls. But the
// leader cannot go on like that for ever, because it has to remember what it has not written.

// disk has the writes to the log that are under way, in order.
type disk struct{ writes []write }

type write struct {
	began int64
	last  uint64 // newest entry in it, or in one before
	bytes int
}

func (d *disk) begin(now int64, m *raftpb.Message) {
	w := write{began: now, last: d.last()}
	for _, e := range m.GetEntries() {
		w.last = e.GetIndex()
		w.bytes += len(e.GetData())
	}
	d.writes = append(d.writes, w)
}

func (d *disk) end(now int64) {
	d.writes = d.writes[:copy(d.writes, d.writes[1:])]
	if len(d.writes) > 0 {
		d.writes[0].began = now
	}
}

// last returns the newest entry that is on its way to the disk, 0 if there is none.
func (d *disk) last() uint64 {
	if len(d.writes) == 0 {
		return 0
	}
	return d.writes[len(d.writes)-1].last
}

// lacks returns how many bytes of committed entries are not on disk.
func (d *disk) lacks(commit uint64) (bytes int) {
	for _, w := range d.writes {
		if w.last <= commit {
			bytes += w.bytes
		}
	}
	return bytes
}

// watchDisk gives the lead away if this node's disk stalls while those of the others do not.
func (c *core) watchDisk() {
	if len(c.disk.writes) == 0 || c.disk.writes[0].last > c.commit || c.moving.to != 0 {
		return
	}
	waits := time.Duration(c.now - c.disk.writes[0].began)
	if waits < stallTime && c.disk.lacks(c.commit) < stallBytes {
		return
	}
	if c.successor(0) != 0 {
		c.say("transferring leadership: the disk has stalled for %v", waits.Round(time.Millisecond))
		c.transfer(0, func(error) {})
		c.moving.began -= drainTicks // the server goes on writing, so there is nothing to wait for
	}
}

// space says which nodes are so low on disk space that they would refuse writes as the leader. A follower reports
// that in the Reject field of its heartbeat responses, which the Raft library neither sets nor reads.
type space struct {
	low     bool // this node
	reports map[uint64]spaceReport
}

type spaceReport struct {
	term uint64
	low  bool
}

// watchSpace transfers leadership if this node refuses writes and a follower could take them. If all nodes are low on
// space, the leader stays and serves reads.
func (c *core) watchSpace() {
	if !c.space.low || c.moving.to != 0 || c.ticks%electionTicks != 0 {
		return
	}
	to := c.bestVoter(func(p progress) bool {
		return c.space.reports[p.id] == spaceReport{term: c.term} && p.match >= c.marks[1]
	})
	if to != 0 {
		c.say("transferring leadership to %s: this node is low on disk space", c.name(to))
		c.transfer(to, func(error) {})
	}
}

// setFull says whether the disk has no room for the log. A follower takes no more entries then: otherwise the first write that
// fails would end it, and with it its vote. A leader's server refuses writes long before.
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

func (c *core) say(format string, args ...any) {
	c.lines = append(c.lines, fmt.Sprintf(format, args...))
}
