package replica

import "github.com/evald/evald/internal/base/storeformat"

// newestFormat is the newest store format that this program reads.
const newestFormat uint64 = storeformat.Current

// A formatReport is a follower's newestFormat. It travels in the RejectHint field of heartbeat responses, which the
// Raft library neither sets nor reads. Releases up to store format 4 leave it 0.
type formatReport struct {
	term, format uint64
	status       nodeStatus // of the same message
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
