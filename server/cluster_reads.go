package server

import (
	"slices"

	"github.com/evald/evald/engine/command"
)

// How a reply to a read is known to show the newest committed data.
//
// The leader holds a lease, for which the store answers. Without one, or with cluster-reads quorum, the replies of a turn
// wait until a majority has confirmed that this node still leads. That is a commit, possibly one without rows.
//
// A follower is a few ms behind. With cluster-reads quorum it asks the leader how far the log is committed, and runs the
// command when it has all of that. One question serves every command that has arrived before it.
//
// A proxied subscriber gets its messages from the leader, so its follower may still lack their writes. The relay notes the log entry on
// which they depend, their stamp. Reads on that follower wait until it has applied the newest stamp that it knew when they arrived.

const (
	errConfirm command.Error = "run the command when the leader has said how far the log is committed"
	errStamp   command.Error = "run the command when the follower has the writes of the messages that it has passed on"
)

// confirmReads holds back the replies of this turn if it is not certain that this node still leads. It returns true if the
// turn must be committed for them. It runs after all commands of the turn.
func (rt *router) confirmReads() bool {
	m := rt.member
	if m.store == nil || !m.leads {
		return false
	}
	leased, held := rt.config.ClusterReads == "lease" && m.store.MayRead(), false
	for _, c := range rt.clients.dirty {
		if from := c.out.Unconfirmed(); !leased && c.out.Grew(from) && c.kind != sentinelClient { // a follower would answer that one too
			rt.gate.hold(c, from, rt.ks.Turn())
			held = true
		}
		if !c.executing() { // else each release of an earlier reply would hold the later ones again, for ever
			c.out.Confirm()
		}
	}
	return held
}

// readConfirmed returns errConfirm if a follower must ask the leader before it runs the command, or errStamp.
func (rt *router) readConfirmed(c *conn, x *command.Ctx) error {
	reads := x.Spec.Flags&command.ReadOnly != 0 || x.Spec.Group == command.GroupScripting || x.Spec == rt.specs.exec
	switch m := rt.member; {
	case !reads || c.Tx.Open && x.Spec != rt.specs.exec:
	case rt.config.ClusterReads == "quorum":
		return c.confirmation()
	case c.received-uint64(c.in.Pending()) <= c.stamped:
	case m.relays.Stamp() > m.applied && m.fresh(rt.config.ReplicaMaxLag):
		return errStamp
	default:
		c.stamped = c.received
	}
	return nil
}

// A stampedRead is a client whose input, up to received, waits until the follower has applied an entry.
type stampedRead struct {
	c               *conn
	index, received uint64
}

// awaitStamp keeps a command until releaseStamped.
func (rt *router) awaitStamp(c *conn, args [][]byte) {
	c.postpone(forReadIndex, args)
	rt.behind = append(rt.behind, stampedRead{c, rt.member.relays.Stamp(), c.received})
}

// releaseStamped resumes the reads whose entry is applied. A follower that lags too far resumes all, and redirects them.
func (rt *router) releaseStamped() {
	m := rt.member
	rt.behind = slices.DeleteFunc(rt.behind, func(r stampedRead) bool {
		switch {
		case r.index <= m.applied:
			r.c.stamped = r.received
		case m.fresh(rt.config.ReplicaMaxLag) && r.c.flags&closed == 0:
			return false
		}
		rt.clients.resumeLater(r.c)
		return true
	})
}

// confirmation returns errConfirm unless the follower has everything that was committed when the command arrived.
func (c *conn) confirmation() error {
	if c.received-uint64(c.in.Pending()) <= c.confirmed {
		return nil
	}
	return errConfirm
}

// confirm keeps a command until askIndex has the leader's answer.
func (rt *router) confirm(c *conn, args [][]byte) {
	c.postpone(forReadIndex, args)
	rt.asking = append(rt.asking, c)
}

// askIndex asks the leader for all commands that confirm has kept in this turn.
func (rt *router) askIndex() {
	if len(rt.asking) == 0 {
		return
	}
	list := rt.asking
	rt.asking = nil
	received := make([]uint64, len(list))
	for i, c := range list {
		received[i] = c.received
	}
	rt.member.store.ReadIndex(func(ok bool) {
		rt.inbox.post(func() {
			for i, c := range list {
				switch {
				case c.wait.reason != forReadIndex:
					continue
				case ok || c.peer.actsFor != 0: // a node that lags must still answer about itself
					c.confirmed = received[i]
				default:
					c.gaveUp = received[i]
					c.refusePostponed(errClusterDown.Error())
				}
				rt.clients.resumeLater(c)
			}
		})
	})
}
