package server

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/search"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/replication"
	"github.com/evald/evald/server/internal/sharding"
)

// A planned change of the leader: CLUSTER FAILOVER, and the shutdown of the leader. No acknowledged write waits for an
// election, and no client sees an error if it follows MOVED:
//
//  1. Writes wait, as with CLIENT PAUSE.
//  2. When they are committed, all commands wait. Reads that need a majority's confirmation might otherwise never end.
//  3. When those are confirmed too, the store gives the lead to another node.
//  4. When the new leader is known the commands go on, and learn where it is.

// handover is a planned change of the leader that is under way.
type handover struct {
	to          uint64 // 0: whoever is furthest
	done        func(error)
	lastWrite   uint64 // the newest turn that can have rows; 0: not known yet
	acksUntil   int64  // uptime until which it waits for clients in WAIT; 0: the writes are not durable yet
	pausesAll   bool
	transferred bool
	until       int64  // uptime when it is given up
	resume      func() // ends its pause
}

// transferring reports whether this leader is about to give up its lease for another node. A reply would then wait for a confirmation
// that may never come, which closes its client. So blocked commands do not time out meanwhile.
func (m *member) transferring() bool { return m.leads && m.handover != nil && m.handover.pausesAll }

// transferTimeouts is how many election timeouts a handover may take. By default that is as long as Redis gives a manual failover.
const transferTimeouts = 10

// leadership runs leadership transfers: on CLUSTER FAILOVER, before a shutdown, and to the node that replica-priority prefers.
type leadership struct {
	config  *config.Table
	clock   *clock.Clock
	log     *slog.Logger
	ks      *engine.Keyspace
	env     *command.Env
	acks    *replicaAcks
	busy    *busy
	commits *commits
	ending  *ending
	freezer *freezer
	inbox   *inbox
	indexes *search.Catalog
	member  *member
	paused  *pauser
	peers   *peers
	preempt *preemption
	repl    *replication.Replicator
	shards  *sharding.Shard
	store   *Store
	waits   *waits
	wake    func()

	placeAt int64 // uptime before which leadership is not passed to a preferred node
	stopAt  int64 // uptime until which a former leader that shuts down still tells its clients of the new one; 0: not set
}

// clusterFailover lets this node lead. The leader itself lets another one lead: the one named, or the one that is furthest.
// FORCE and TAKEOVER change nothing: only a majority can make a leader.
// CLUSTER FAILOVER [FORCE | TAKEOVER | TO node-id]
func (l *leadership) clusterFailover(x *command.Ctx) error {
	m, to := l.member, uint64(0)
	switch {
	case len(x.Args) == 2, len(x.Args) == 3 && (x.Is(2, "force") || x.Is(2, "takeover")):
	case len(x.Args) == 4 && x.Is(2, "to"):
		n, err := m.topology().FindNode(x.Args[3])
		if err != nil {
			return err
		}
		to = n.ID
	default:
		return command.ErrSyntax
	}
	switch {
	case m.leads && to == m.view.Self:
		return command.Error("ERR this node is already the leader")
	case m.leads:
		return l.waits.laterOK(x, func(done func(error)) { l.transfer(to, done) })
	case m.view.Node(m.view.Self) == nil: // this node has not joined yet
		return errClusterDown
	case to == 0:
		to = m.view.Self
	}
	return l.peers.askLeader(x, [][]byte{[]byte("CLUSTER"), []byte("FAILOVER"), []byte("TO"), []byte(m.view.Node(to).Name())})
}

// transfer makes another node the leader. done is called on the loop's goroutine.
func (l *leadership) transfer(to uint64, done func(error)) {
	if l.member.handover != nil {
		done(errors.New("a leadership transfer is already in progress"))
		return
	}
	until := l.clock.Uptime + transferTimeouts*l.member.electionTimeout().Milliseconds()
	l.member.handover = &handover{to: to, done: done, until: until, resume: l.paused.interpose(until)}
	l.wake()
}

// advance is called in every turn.
func (l *leadership) advance() {
	h := l.member.handover
	switch {
	case h == nil && l.stopAt != 0 && l.clock.Uptime >= l.stopAt:
		l.stepDownAndStop()
	case h == nil:
	case !l.member.leads && l.member.leader() != nil:
		l.end(nil)
	case l.member.stalled() && (l.clock.Uptime >= h.until || l.ending.leaving && l.env.Nanotime() >= l.ending.deadline):
		l.end(errors.New("no other node became the leader in time, because commits have stalled: see evald cluster status"))
	case l.clock.Uptime >= h.until:
		l.end(errors.New("no other node became the leader in time"))
	case !h.transferred && !l.ks.TurnTouched() && !l.peers.group.awaitsSubscribers() && l.drain(h):
		h.transferred = true
		l.member.store.Transfer(h.to, func(err error) {
			if err != nil {
				l.inbox.post(func() {
					if l.member.handover == h {
						l.end(err)
					}
				})
			}
		})
	}
}

// drain pauses all commands once the writes are durable, and reports whether every turn is.
func (l *leadership) drain(h *handover) bool {
	durable := (*l.store).Durable()
	h.lastWrite = cmp.Or(h.lastWrite, l.commits.newest)
	if durable >= h.lastWrite && !h.pausesAll {
		h.acksUntil = cmp.Or(h.acksUntil, l.clock.Uptime+l.member.electionTimeout().Milliseconds())
		if l.member.neverProxies() && l.clock.Uptime < h.acksUntil && l.owesAcks() {
			return false
		}
		h.pausesAll = true
		l.paused.pause(h.until, true)
	}
	return durable >= l.commits.newest
}

// owesAcks reports whether a client still waits for the reply to WAIT. That cannot move to the next leader, and Redisson repeats a write
// whose WAIT has failed. A reply of this turn leaves only at the turn's end, and needs the lease until then.
func (l *leadership) owesAcks() bool {
	if len(l.member.clients.dirty) > 0 {
		l.wake()
		return true
	}
	return len(l.acks.waiters) > 0
}

func (l *leadership) end(err error) {
	h := l.member.handover
	l.member.handover = nil
	h.resume()
	h.done(err)
}

// redirectTime is how long, in ms, a leader stays up after it has stepped down for a shutdown. Some drivers look for the new leader only
// after a MOVED or a Sentinel's event, and would otherwise wait for this node's return.
const redirectTime = 1000

// stepDownAndStop ends the server. If it leads, another node takes the lead first.
func (l *leadership) stepDownAndStop() {
	if l.ending.leaving && (l.member.handover != nil || l.clock.Uptime < l.stopAt) {
		return // one signal may ask twice
	}
	l.ending.leaving = true
	if l.env.Loading || l.busy.depth+l.preempt.depth > 0 {
		l.ending.stopped = true
		return
	}
	if l.member.store == nil || !l.member.leads || len(l.member.topology().Replicas()) == 0 {
		l.ending.draining = true
		return
	}
	start := time.Now()
	l.transfer(0, func(err error) {
		if err != nil {
			l.log.Warn("leadership transfer failed before shutdown", "error", err)
		} else {
			l.log.Info("leadership transferred", "took", time.Since(start).Round(time.Millisecond))
		}
		if err == nil && l.stopAt == 0 && l.member.neverProxies() {
			l.stopAt = l.clock.Uptime + redirectTime
			return
		}
		l.ending.draining = true
	})
}
