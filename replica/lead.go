package replica

import (
	"cmp"
	"errors"

	"go.etcd.io/raft/v3"
)

// This file has the turns of a server that leads, from the server to a majority of the nodes.
//
// The server's keyspace runs ahead of what is committed. Nobody has seen that, because replies wait for durable. If the lead
// is lost with turns that are not committed, the keyspace must be loaded anew.

// lead is the server's part in a core.
type lead struct {
	term    uint64 // in which the server took the lead, 0: it follows
	batch   batch  // rows that no entry has yet
	writing bool   // the server writes to batch
	flights []flight
	durable uint64 // turn
	newest  uint64 // turn handed over
	last    uint64 // the newest committed entry that its keyspace has
	lost    bool   // another leader has overwritten entries with rows of the server
	slowest int64  // ns that the longest commit took

	loads     bool   // the server has begun to load its keyspace,
	loadsFrom uint64 // which has at least the entries up to this one
}

// attach begins with a new server, which has no keyspace yet.
func (c *core) attach() {
	b := c.lead.batch
	b.reset()
	c.lead = lead{batch: b}
	c.reads.turns = nil
	c.fit = false
	c.resetStaleness()
	if c.state == raft.StateLeader {
		c.transfer(0, func(error) {}) // others need not wait until the new server has loaded its keyspace
	}
}

// setFit says whether the server has a keyspace. Without one this node does not want to lead.
func (c *core) setFit(fit bool) { c.fit = fit }

// takeLead lets the server lead. followed is the newest entry that its keyspace has: it must have all that is in the log, also
// the last entries of a server that led before in this process.
func (c *core) takeLead(followed uint64) bool {
	last, err := c.log.LastIndex()
	if err != nil || !c.elected() || c.large.left() || followed < max(last, c.disk.last()) {
		return false
	}
	c.lead.term, c.lead.last = c.term, followed
	c.ask() // for the first lease
	return true
}

// leads reports whether the server's turns are proposed.
func (c *core) leads() bool {
	return c.lead.term != 0 && c.lead.term == c.term && c.state == raft.StateLeader
}

// resign ends the server's lead. clean reports whether all its turns were committed. Then its keyspace goes on behind entry
// followed.
func (c *core) resign() (clean bool, followed uint64) {
	l := &c.lead
	clean = c.drained() && !l.writing && !l.lost
	l.term = 0
	c.reads.turns = nil
	return clean, l.last
}

// Giving the lead away.

var (
	errNotLeader = errors.New("this node is not the leader")
	errLost      = errors.New("leadership lost, outcome unknown: check evald cluster status")
	errNobody    = errors.New("no other node is ready to become the leader")
	errRefused   = errors.New("leadership transfer timed out")
	errMoving    = errors.New("a leadership transfer is already in progress")
)

// drainTicks is how long a leader waits until its turns are committed before it gives the lead away.
const drainTicks = 4

// moving is the lead on its way to another node.
type moving struct {
	to    uint64 // 0: no
	began int64  // tick
	asked bool   // the library knows
	idle  uint64 // the node that was asked last, and did not take the lead: its server may be loading
	done  []func(error)
}

// transfer gives the lead to a node, or to the one with the longest log if to is 0. The server does not write meanwhile.
func (c *core) transfer(to uint64, done func(error)) {
	refuse := func(err error) { c.calls = append(c.calls, func() { done(err) }) }
	switch {
	case c.state != raft.StateLeader:
		refuse(errNotLeader)
		return
	case to == c.id:
		refuse(nil)
		return
	case c.moving.to != 0 && (to == 0 || to == c.moving.to):
		c.moving.done = append(c.moving.done, done)
		return
	case c.moving.to != 0:
		refuse(errMoving)
		return
	}
	if to = c.successor(to); to == 0 {
		refuse(errNobody)
		return
	}
	c.moving = moving{to: to, began: c.ticks, done: []func(error){done}, idle: c.moving.idle}
}

// successor returns to if that node can lead, or the best of all if to is 0.
func (c *core) successor(to uint64) uint64 {
	if to != 0 {
		return c.bestVoter(func(p progress) bool { return p.id == to })
	}
	return cmp.Or(c.bestVoter(func(p progress) bool { return !c.space.reports[p.id].low }),
		c.bestVoter(func(progress) bool { return true }))
}

// bestVoter returns the eligible live voter with the longest log, 0 if there is none.
func (c *core) bestVoter(eligible func(progress) bool) uint64 {
	best := progress{}
	for _, p := range c.progress() {
		if p.id == c.id || !p.votes || !p.active || !eligible(p) {
			continue
		}
		if best.id == 0 || best.id == c.moving.idle || p.match > best.match && p.id != c.moving.idle {
			best = p
		}
	}
	return best.id
}

// move goes on with giving the lead away.
func (c *core) move() {
	m := &c.moving
	if m.to == 0 {
		return
	}
	switch {
	case c.state != raft.StateLeader:
		if c.leader != 0 && c.leader != c.id {
			c.endMove(nil)
		} else if c.ticks-m.began > 4*c.timing.ticks() {
			c.endMove(errRefused)
		}
	case !m.asked && (c.drained() || c.ticks-m.began >= drainTicks):
		m.asked, m.began = true, c.ticks
		c.endLeases() // here: this node may have lost the lead and won it again since it was asked
		c.raw.TransferLeader(m.to)
	case m.asked && c.ticks-m.began > c.timing.ticks(): // the library has given up
		c.endMove(errRefused)
	}
}

func (c *core) endMove(err error) {
	for _, done := range c.moving.done {
		c.calls = append(c.calls, func() { done(err) })
	}
	idle := uint64(0)
	if err != nil {
		idle = c.moving.to
	}
	c.moving = moving{idle: idle}
}
