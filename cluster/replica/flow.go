package replica

// This file keeps a leader from taking, or sending, far more than its links can carry.

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

const (
	// The window is how many uncommitted bytes a leader takes before it slows bulk writers. It is what the group has committed in about the
	// last half second. That keeps a link busy, and another client's write waits no longer behind it.
	windowTicks = 10
	minWindow   = 1 << 20
	maxWindow   = 24 << 20

	// maxProbeBytes is how many bytes of entries a probe may have.
	maxProbeBytes = 16 << 10

	// slowestLink, in bytes per second, gives one entry its time to be committed. Nothing shows its progress in between.
	slowestLink = 64 << 10
)

type flow struct {
	committed int64 // figures.bytes at the last tick
	recent    int64 // bytes committed, with less weight the longer ago
}

// measureFlow is called at each tick.
func (c *core) measureFlow() {
	f := &c.flow
	f.recent += c.figures.bytes - f.committed - f.recent/windowTicks
	f.committed = c.figures.bytes
}

// inFlight returns how many bytes of the server's rows are in the log, and not committed.
func (c *core) inFlight() (n int64) {
	for _, f := range c.lead.flights {
		n += int64(f.bytes)
	}
	return n
}

// excess returns by how many bytes the uncommitted rows exceed the window.
func (c *core) excess() int64 {
	if !c.leads() {
		return 0
	}
	return max(0, c.inFlight()+c.unproposed()-min(max(c.flow.recent, minWindow), maxWindow))
}

// Excess returns by how many bytes the writers are ahead of what the followers can take. Any goroutine may call it.
func (s *Store) Excess() int64 { return s.excess.Load() }

// shrinkProbe removes large entries from a message to a follower whose log's end is not known. The library repeats such a probe at every
// heartbeat until it is answered, which on a slow link would queue the same megabytes again and again. An empty one gets the same answer.
//
// A follower that is low on space would accept the empty probe, and then drop a whole window of entries instead of one message.
func (c *core) shrinkProbe(m *raftpb.Message) {
	if m.GetType() != raftpb.MsgApp || entryBytes(m) <= maxProbeBytes || c.space.reports[m.GetTo()].low {
		return
	}
	if slices.ContainsFunc(c.progress(), func(p progress) bool { return p.id == m.GetTo() && p.probes }) {
		m.Entries = nil
	}
}

// commitTimeout returns how long the next commit may take before Sync gives up.
func (c *core) commitTimeout() time.Duration {
	d := max(syncTime, 2*c.timing.timeout)
	if len(c.lead.flights) > 0 {
		d += time.Duration(c.lead.flights[0].bytes) * time.Second / slowestLink
	}
	return d
}
