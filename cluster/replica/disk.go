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
	if len(c.disk.writes) == 0 || c.disk.writes[0].last > c.commit || c.transferring.to != 0 {
		return
	}
	waits := c.diskWait()
	if waits < stallTime && c.disk.lacks(c.commit) < stallBytes {
		return
	}
	if c.successor(0) != 0 {
		c.say("transferring leadership: the disk has stalled for %v", waits.Round(time.Millisecond))
		c.transfer(0, func(error) {})
		c.transferring.began -= drainTicks // the server keeps writing, so there is nothing to wait for
	}
}

func (c *core) say(format string, args ...any) {
	c.lines = append(c.lines, fmt.Sprintf(format, args...))
}
