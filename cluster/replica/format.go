package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/engine/storeformat"
)

// newestFormat is the newest store format that this program reads.
const newestFormat uint64 = storeformat.Current

// A formatReport is a follower's newestFormat. It travels in the RejectHint field of heartbeat responses, which the
// Raft library neither sets nor reads.
type formatReport struct {
	term, format uint64
	status       nodeStatus // of the same message
}

// refusesOutdated reports whether m is the response of a member that cannot read storeformat.Minimum, and must be dropped. Such a member
// counts as down.
func (c *core) refusesOutdated(m *raftpb.Message) bool {
	from := m.GetFrom()
	switch m.GetType() {
	case raftpb.MsgAppResp:
		term, found := c.outdated[from]
		return found && term == m.GetTerm()
	case raftpb.MsgHeartbeatResp:
		if m.GetRejectHint() >= storeformat.Minimum {
			delete(c.outdated, from)
			return false
		}
		if c.outdated[from] != m.GetTerm() {
			c.say("refused %s, which does not read store format %d: %s", c.name(from), storeformat.Minimum, storeformat.UpgradeAdvice)
		}
		c.outdated[from] = m.GetTerm()
		return true
	}
	return false
}

// raisesToMinimum reports whether e raises the store to storeformat.Minimum or beyond.
func raisesToMinimum(e *raftpb.Entry) bool {
	return e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0 && e.GetData()[0] >= storeformat.Minimum
}

// mayRaise reports whether the store has storeformat.Minimum, or a majority of the voters is known to read it. A leader serves only
// then, because its first write raises an older store to that format, at which the older members would stop.
func (c *core) mayRaise() bool {
	if c.raised {
		return true
	}
	n := 0
	for _, id := range c.members.Voters {
		if id == c.id || c.formats[id].format >= storeformat.Minimum {
			n++
		}
	}
	return n > len(c.members.Voters)/2
}

// commonFormat returns the newest store format that all members read, learners included. It is 0 while one of them is
// down, because that one may come back with an older release.
func (c *core) commonFormat() uint64 {
	format := newestFormat
	for _, n := range c.members.Nodes {
		if n.ID == c.id {
			continue
		}
		report := c.formats[n.ID]
		if report.term != c.term || c.silence(n.ID) >= c.aliveTime(n.ID) {
			return 0
		}
		format = min(format, report.format)
	}
	return format
}
