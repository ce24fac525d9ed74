package replica

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// This file proves that reads are not stale.
//
// A leader may not know that another one was elected. So it asks the others now and then whether they still follow it: that is
// a round. A majority that confirms a round refuses other leaders for a while. Until then the leader holds a lease, and answers
// reads alone. This relies on clocks that run, at a speed that differs by less than a tenth.
//
// Without a lease, the replies to reads wait for a round that began after them. Followers can ask the leader for a round, too:
// they learn how far the log was committed then.

// reads has the rounds of a node.
type reads struct {
	rounds uint64 // begun
	lease  int64  // time until which this node may answer reads alone
	after  int64  // rounds that began later give a lease. What others promised before does not bind the present members
	ended  uint64 // term in which there are no leases any more
	turns  []readTurn
	asks   []ask
}

// readTurn is a turn without rows, which waits for a round.
type readTurn struct {
	turn  uint64
	round uint64 // 0: not begun
	ok    bool
}

// ask is a question of the server: when does its keyspace have all that is committed now?
type ask struct {
	round uint64
	began int64
	until int64  // tick at which nobody waits for the answer any more
	index uint64 // the answer, 0: none yet
	ready func(ok bool)

	ofTables bool   // it asks about the tables, which do not depend on the server's loop
	commit   uint64 // this node's commit index at the last tick
}

// ask begins a round.
func (c *core) ask() uint64 {
	c.reads.rounds++
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, 16), c.reads.rounds)
	c.raw.ReadIndex(binary.LittleEndian.AppendUint64(b, uint64(c.now)))
	return c.reads.rounds
}

// confirmed takes the result of a round.
func (c *core) confirmed(s raft.ReadState) {
	round, began := binary.LittleEndian.Uint64(s.RequestCtx), int64(binary.LittleEndian.Uint64(s.RequestCtx[8:]))
	r := &c.reads
	if c.state == raft.StateLeader && began > r.after && r.ended != c.term {
		r.lease = max(r.lease, began+leaseTicks*int64(tickEvery))
	}
	if c.leads() {
		for i := range r.turns {
			if t := &r.turns[i]; t.round != 0 && t.round <= round {
				t.ok = true
			}
		}
		c.settleReads()
	}
	for _, asks := range [...][]ask{r.asks, c.staleness.probes} {
		for i := range asks {
			if a := &asks[i]; a.round == round && a.began == began { // else it is the answer to a process that has ended
				a.index = max(s.Index, c.first, 1) // see raiseAnswers
			}
		}
	}
}

// raiseAnswers makes a leader's answers cover the first entry of its term. The library ensures that only if there are several voters. A sole
// voter answers at once, with a commit index that may have fallen back in a crash.
func (c *core) raiseAnswers(messages []*raftpb.Message) {
	for _, m := range messages {
		if m.GetType() == raftpb.MsgReadIndexResp && m.GetIndex() < c.first {
			m.Index = new(c.first)
		}
	}
}

// leaseEnd returns the time until which the server may send what it has read, 0 if it must wait for a round.
func (c *core) leaseEnd() int64 {
	if !c.leads() {
		return 0
	}
	return c.reads.lease
}

// endLeases ends the lease, for the rest of this term: the node that takes the lead is elected by nodes that refuse all others.
// It may do so late, because the message that asks it to can be under way for long. Reads go on by rounds.
func (c *core) endLeases() { c.reads.lease, c.reads.ended = 0, c.term }

// add lets a turn without rows wait for a round.
func (r *reads) add(turn uint64) {
	if n := len(r.turns); n > 0 && r.turns[n-1].round == 0 {
		r.turns[n-1].turn = turn
		return
	}
	r.turns = append(r.turns, readTurn{turn: turn})
}

// askForTurns begins the round that the newest turns wait for.
func (c *core) askForTurns() {
	if n := len(c.reads.turns); n > 0 && n <= maxInFlight && c.reads.turns[n-1].round == 0 && c.leads() {
		c.reads.turns[n-1].round = c.ask()
	}
}

// settleReads makes turns without rows durable, when all turns before them are.
func (c *core) settleReads() {
	l, r := &c.lead, &c.reads
	if l.lost {
		return // they may have read what was lost
	}
	n := 0
	for ; n < len(r.turns); n++ {
		t := r.turns[n]
		if t.turn > l.durable && (!t.ok || len(l.flights) > 0 && l.flights[0].turn < t.turn || c.large.left() && c.large.turn < t.turn) {
			break
		}
		l.durable = max(l.durable, t.turn)
	}
	r.turns = r.turns[:copy(r.turns, r.turns[n:])]
}

// readIndex calls ready when the server's keyspace has all that is committed now. The server reports what it has by followed.
func (c *core) readIndex(now int64, ready func(ok bool)) {
	c.now = now
	c.reads.asks = append(c.reads.asks, ask{round: c.ask(), began: now, until: c.ticks + 2*c.timing.ticks(), ready: ready})
}

// readIndexOfTables is readIndex for the tables. It does not give up while this node is catching up with the leader's answer,
// or only waits for its own disk.
func (c *core) readIndexOfTables(now int64, ready func(ok bool)) {
	c.readIndex(now, ready)
	c.reads.asks[len(c.reads.asks)-1].ofTables = true
}

// askAgain repeats the open questions for a new leader, in one round. The former one drops them when it steps down.
func (c *core) askAgain() {
	var round uint64
	for i := range c.reads.asks {
		if a := &c.reads.asks[i]; a.index == 0 {
			if round == 0 {
				round = c.ask()
			}
			a.round, a.began = round, c.now
		}
	}
}

// setLastApplied says that the server's keyspace has all entries up to index.
func (c *core) setLastApplied(index uint64) { c.lead.lastApplied = index }

// answered reports whether the server's keyspace, or the tables, have what a was about.
func (c *core) answered(a *ask) bool {
	if a.ofTables {
		return a.index != 0 && a.index <= c.applied
	}
	return a.index != 0 && (a.index <= c.lead.lastApplied || c.leads())
}

// expireReads gives up questions that nobody has answered: messages can be lost.
func (c *core) expireReads() {
	for i := range c.reads.asks {
		if a := &c.reads.asks[i]; a.ofTables && a.index != 0 && (c.commit > a.commit || c.commit >= a.index) {
			a.commit, a.until = c.commit, c.ticks+2*c.timing.ticks()
		}
	}
	c.endAsks(func(a *ask) bool { return a.until <= c.ticks }, false)
}

func (c *core) endAsks(which func(*ask) bool, ok bool) {
	c.reads.asks = slices.DeleteFunc(c.reads.asks, func(a ask) bool {
		if !which(&a) {
			return false
		}
		c.calls = append(c.calls, func() { a.ready(ok) })
		return true
	})
}
