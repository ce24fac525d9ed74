package replica

// This file finds out whether commits stall, and for which nodes they wait. Heartbeats go on in such an outage, so nothing else shows it.

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/backlog"
)

const (
	// suspectTime is the wait from which causes are reported, so that every node knows them at cluster.StallTime.
	suspectTime = cluster.StallTime / 2
	// pauseTime is a gap between two ticks which means that the process has not run.
	pauseTime = time.Second

	causeBits = 4
)

type stall struct {
	age    backlog.Age // of the log's uncommitted entries
	report stallReport
	heard  int64 // when report was made, or arrived
	logged bool  // that this node's disk has stalled
}

// A stallReport is the leader's. It travels in fields of heartbeats that the Raft library neither sets nor reads.
type stallReport struct {
	age     time.Duration // Index, in ms
	causes  uint64        // RejectHint: a cluster.Cause for each voter, in the order of their ids
	voters  uint64        // LogTerm: the sum of those ids. A follower with a stalled disk may know other members
	refuses bool          // Reject: the leader takes no new data, for lack of disk space
}

// notePause is called at a tick that is gap after the previous one.
func (c *core) notePause(gap time.Duration) {
	if gap < pauseTime {
		return
	}
	c.say("this process did not run for %v: it was suspended, or got no CPU", gap.Round(10*time.Millisecond))
	if len(c.disk.writes) > 0 { // the disk is not to blame
		c.disk.writes[0].began = c.now
	}
}

// diskWait returns how long the present write to this node's log has taken.
func (c *core) diskWait() time.Duration {
	if len(c.disk.writes) == 0 {
		return 0
	}
	return time.Duration(c.now - c.disk.writes[0].began)
}

// watchStall is called at each tick.
func (c *core) watchStall() {
	s := &c.stall
	if stalled := c.diskWait() >= cluster.StallTime; stalled && !s.logged {
		s.logged = true
		c.say("this node's disk has stalled: a write to the Raft log has taken %v so far", c.diskWait().Round(100*time.Millisecond))
	} else if s.logged && c.diskWait() < suspectTime {
		s.logged = false
		c.say("this node's disk has resumed")
	}
	if c.state != raft.StateLeader {
		s.age.Observe(time.Duration(c.now), 0, 0)
		if c.leader == 0 || time.Duration(c.now-s.heard) >= c.aliveTime(c.leader) {
			s.report = stallReport{}
		}
		return
	}
	last, _ := c.log.LastIndex() // 0 after an error
	last = max(last, c.disk.last())
	newest := last
	if c.unproposed() > 0 {
		newest++
	}
	s.age.Observe(time.Duration(c.now), newest, c.commit)
	s.heard = c.now
	s.report = stallReport{age: s.age.Oldest().Truncate(2 * tickEvery), refuses: c.space.low || c.majorityGrowth() == 0}
	if s.report.age >= suspectTime {
		s.report.causes, s.report.voters = c.causes(last > c.commit), c.sumOfVoters()
	}
}

// causes returns stallReport.causes. If the oldest write is not appended yet, it waits for the leader's tables (space.holdsBack).
func (c *core) causes(appended bool) (causes uint64) {
	position := 0
	for _, p := range c.progress() {
		if !c.members.votes(p.id) {
			continue
		}
		if appended && p.match <= c.commit || !appended && p.id == c.id {
			causes |= uint64(c.cause(p.id)) << (causeBits * position)
		}
		position++
	}
	return causes
}

func (c *core) cause(id uint64) cluster.Cause {
	switch {
	case id != c.id && c.silence(id) >= c.aliveTime(id):
		return cluster.Unreachable
	case id == c.id && c.space.low, id != c.id && c.space.reports[id].low:
		return cluster.DiskFull
	case c.status(id)&statusStalled != 0:
		return cluster.DiskStalled
	}
	return cluster.Slow
}

func (c *core) sumOfVoters() (sum uint64) {
	for _, id := range c.members.Voters {
		sum += id
	}
	return sum
}

// attach adds the report to the leader's heartbeats.
func (s *stall) attach(messages []*raftpb.Message) {
	r := &s.report
	if r.age == 0 && !r.refuses {
		return
	}
	for _, m := range messages {
		if m.GetType() == raftpb.MsgHeartbeat {
			m.Index, m.RejectHint, m.LogTerm, m.Reject = new(uint64(r.age.Milliseconds())), new(r.causes), new(r.voters), new(r.refuses)
		}
	}
}

// hear takes the report of a heartbeat.
func (s *stall) hear(now int64, m *raftpb.Message) {
	s.report, s.heard = stallReport{time.Duration(m.GetIndex()) * time.Millisecond, m.GetRejectHint(), m.GetLogTerm(), m.GetReject()}, now
}

// showStall adds the report to a view that has its nodes.
func (c *core) showStall(v *cluster.View) {
	r := c.stall.report
	v.Uncommitted, v.LeaderRefuses = r.age, r.refuses
	for i := range v.Nodes {
		if n := &v.Nodes[i]; !n.Learner && r.voters == c.sumOfVoters() {
			n.Awaited = cluster.Cause(r.causes & (1<<causeBits - 1))
			r.causes >>= causeBits
		}
	}
}
