package replica

// Leadership transfer, as in section 3.10 of the Raft dissertation: the leader waits for its entries to commit, and sends TimeoutNow.

import (
	"cmp"
	"errors"
	"slices"

	"go.etcd.io/raft/v3"
)

var (
	errNotLeader    = errors.New("this node is not the leader")
	errLost         = errors.New("leadership lost, outcome unknown: check evald cluster status")
	errNobody       = errors.New("no other node is ready to become the leader")
	errLearner      = errors.New("that node has no vote, so it cannot become the leader")
	errRefused      = errors.New("leadership transfer timed out")
	errTransferring = errors.New("a leadership transfer is already in progress")
)

// drainTicks is how long a leader waits for its turns to commit before it transfers leadership.
const drainTicks = 4

type transferState struct {
	to     uint64 // the transferee; 0: there is no transfer
	began  int64  // tick
	asked  bool   // the library knows
	failed uint64 // the transferee of the last transfer, if that failed
	done   []func(error)
}

// report calls done when no lock is held.
func (c *core) report(done func(error), err error) { c.calls = append(c.calls, func() { done(err) }) }

// transfer passes leadership to a node, or to the best one if to is 0. The server does not write meanwhile.
func (c *core) transfer(to uint64, done func(error)) {
	t := &c.transferring
	switch {
	case c.state != raft.StateLeader:
		c.report(done, errNotLeader)
	case to == c.id: // it is the leader already
		c.report(done, nil)
	case t.to != 0 && (to == 0 || to == t.to):
		t.done = append(t.done, done)
	case t.to != 0:
		c.report(done, errTransferring)
	case slices.Contains(c.members.Learners, to):
		c.report(done, errLearner)
	case c.successor(to) == 0:
		c.report(done, errNobody)
	default:
		*t = transferState{to: c.successor(to), began: c.ticks, done: []func(error){done}, failed: t.failed}
	}
}

// successor returns to if that node can become the leader, or the best of all if to is 0.
func (c *core) successor(to uint64) uint64 {
	if to != 0 {
		return c.bestVoter(func(p progress) bool { return p.id == to })
	}
	return cmp.Or(c.bestVoter(func(p progress) bool { return !c.space.reports[p.id].low }),
		c.bestVoter(func(progress) bool { return true }))
}

func (c *core) advanceTransfer() {
	t := &c.transferring
	switch {
	case t.to == 0:
	case c.state != raft.StateLeader:
		if c.leader != 0 && c.leader != c.id {
			c.finishTransfer(nil)
		} else if c.ticks-t.began > 4*c.timing.ticks() {
			c.finishTransfer(errRefused)
		}
	case !t.asked && (c.drained() || c.ticks-t.began >= drainTicks):
		t.asked, t.began = true, c.ticks
		c.endLeases() // only now: this node may have been deposed and re-elected since the request
		c.noteTransfer(t.to)
		c.raw.TransferLeader(t.to)
	case t.asked && c.ticks-t.began > c.timing.ticks(): // the library has given up
		c.finishTransfer(errRefused)
	}
}

func (c *core) finishTransfer(err error) {
	for _, done := range c.transferring.done {
		c.report(done, err)
	}
	failed := uint64(0)
	if err != nil {
		failed = c.transferring.to
		c.noteFailure(failed)
	}
	c.transferring = transferState{failed: failed}
}
