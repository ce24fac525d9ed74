package server

// Backpressure for writers that outrun the links to the followers. Their commands wait, and their sockets are not read, while readers and
// clients with one small write at a time continue. Without it the backlog would grow until the store blocks the whole loop.
//
// A single server makes all writers wait in the same way while its disk has stalled, and its queue is full. The loop runs this file.

import (
	"slices"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/delay"
	"github.com/evald/evald/server/config"
)

const (
	// smallWrite is the size of a command, in bytes, from which on it waits for the backlog even if it is its client's only one.
	smallWrite = 16 << 10
	// maxExcess is the excess at which all writes wait.
	maxExcess = 24 << 20
)

// A linkedStore is a ClusterStore on a network.
type linkedStore interface {
	// Excess returns by how many bytes the uncommitted rows exceed what keeps the links busy. Notify's function is called when it falls.
	Excess() int64
	// Tune takes cluster-election-timeout and cluster-snapshot-rate.
	Tune(electionTimeout time.Duration, snapshotRate int64)
	// Stalls counts the peer connections that were reset for lack of progress while their node was alive.
	Stalls() int64
}

type backpressure struct {
	clients *clients
	gate    *gate
	commits *commits
	delays  *delays
	specs   *special
	config  *config.Table

	store   linkedStore // nil: there are no followers
	jammed  bool        // see Server.queueIsJammed
	waiting []*conn     // in the order of their arrival
	turn    uint64      // the first of them is admitted when this one is durable, so that small writes cannot starve large ones
	seen    [2]int64    // the durable turn and the excess at the last release
}

func (b *backpressure) excess() int64 {
	switch {
	case b.jammed:
		return maxExcess + 1
	case b.store != nil:
		return b.store.Excess()
	}
	return 0
}

// delaysWrite postpones a command that must wait for the followers, and reports whether it has.
func (b *backpressure) delaysWrite(c *conn, x *command.Ctx) bool {
	if c.wait.skips(forBacklog) {
		return false
	}
	excess := b.excess()
	if excess == 0 || c.flags&hungUp != 0 || x.Mode != command.FromClient && x.Spec != b.specs.exec || !b.specs.mayWriteNow(c, x) {
		return false
	}
	size := c.Tx.Bytes
	for _, arg := range x.Args {
		size += len(arg)
	}
	switch {
	case excess > maxExcess || size >= smallWrite:
		b.delay(c, x.Args, forBacklog)
	case c.out.Held():
		b.delay(c, x.Args, forOwnCommit)
	default:
		return false
	}
	return true
}

func (b *backpressure) delay(c *conn, args [][]byte, reason waitReason) {
	if len(b.waiting) == 0 {
		b.turn = b.commits.newest
	}
	c.postpone(reason, args)
	b.waiting = append(b.waiting, c)
	if b.jammed {
		b.delays.park(c, delay.Store)
	} else {
		b.delays.park(c, delay.Raft)
	}
}

// release resumes the clients whose wait is over.
func (b *backpressure) release() {
	if len(b.waiting) == 0 {
		return
	}
	excess := b.excess()
	now := [2]int64{int64(b.gate.durable), excess}
	if now == b.seen && excess > 0 {
		return
	}
	b.seen = now
	b.waiting = slices.DeleteFunc(b.waiting, func(c *conn) bool {
		switch {
		case !c.delayed(): // gone, or resumed by the end of a pause
			return true
		case c.wait.reason == forOwnCommit && c.out.Saw() <= b.gate.durable, c.wait.reason == forBacklog && excess == 0:
			c.proceed()
		case c.wait.reason == forBacklog && excess <= maxExcess && b.gate.durable > b.turn:
			b.turn = b.commits.newest
			c.pass()
		default:
			return false
		}
		return true
	})
}

// delayed reports whether c is on the list of backpressure.
func (c *conn) delayed() bool { return c.wait.reason == forOwnCommit || c.wait.reason == forBacklog }

// paceInput stops reading from a client that has enough commands waiting, and resumes later. The rest then waits in the client's socket.
func (l *clients) paceInput(c *conn) {
	full := c.in.Pending() >= readSize && (c.delayed() || c.wait.reason == forStream || c.wait.reason == forIndexes ||
		c.wait.reason == forValue || c.flags&isResumed != 0 && (c.inputPaused || c.socket == nil))
	if full == c.inputPaused {
		return
	}
	c.inputPaused = full
	c.watch()
}

// applyClusterTuning passes the parameters of Raft and the transport on.
func (b *backpressure) applyClusterTuning() error {
	if rate := b.config.SnapshotRate; rate != 0 && rate < minSnapshotRate {
		return config.Error("argument must be 0 or at least 64kb")
	}
	if store := b.store; store != nil {
		store.Tune(time.Duration(b.config.ElectionTimeout)*time.Millisecond, int64(b.config.SnapshotRate))
	}
	return nil
}

// minSnapshotRate keeps the pauses of a paced snapshot well below the receiver's timeout.
const minSnapshotRate = 64 << 10
