package replica

import (
	"encoding/binary"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// This file watches a run while it goes on: no node votes twice in a term, no two nodes hold a lease at once, and a follower's
// keyspace is what the leader's was after the same turn.

// watch is what a run remembers for that.
type watch struct {
	votes  map[voter]uint64   // whom it has voted for
	states map[state][32]byte // digests of leaders' keyspaces after a turn
}

type voter struct{ id, term uint64 }

type state struct{ origin, term, turn uint64 }

// see looks at a vote that leaves a node, or that a node gives to itself.
func (w *watch) see(m *raftpb.Message) (again uint64) {
	if m.GetType() != raftpb.MsgVoteResp || m.GetReject() {
		return 0
	}
	v := voter{m.GetFrom(), m.GetTerm()}
	if before, ok := w.votes[v]; ok && before != m.GetTo() {
		return before
	}
	w.votes[v] = m.GetTo()
	return 0
}

func (w *world) watchVotes(m *raftpb.Message) {
	if before := w.watch.see(m); before != 0 {
		w.violation("replica %x votes twice in term %d, for %x and %x", m.GetFrom(), m.GetTerm(), before, m.GetTo())
	}
}

// watchLeases is called while p holds a lease. Nobody may have been elected after it.
func (w *world) watchLeases(p *process) {
	for _, m := range w.machines {
		if o := m.process; o != nil && o != p && o.core.term > p.core.term && o.core.state == raft.StateLeader {
			w.violation("machine %d holds a lease of term %d, and machine %d was elected in term %d", p.m.number, p.core.term, m.number, o.core.term)
		}
	}
}

// remember keeps the state of a leader's keyspace after some of its turns.
func (w *world) remember(s *simServer, turn uint64) {
	if turn%16 == 0 {
		w.watch.states[state{s.p.m.id, s.p.core.lead.term, turn}] = s.ks.Digest()
	}
}

// compare compares a follower's keyspace with it.
func (w *world) compare(s *simServer) {
	list, err := s.p.log.Entries(s.feed.index, s.feed.index+1, 0)
	if err != nil || len(list) == 0 || len(list[0].GetData()) < entryHead || list[0].GetData()[1] != kindRows {
		return
	}
	d := list[0].GetData()
	after := state{binary.LittleEndian.Uint64(d[2:]), list[0].GetTerm(), binary.LittleEndian.Uint64(d[10:])}
	if sum, ok := w.watch.states[after]; ok && sum != s.ks.Digest() {
		w.violation("machine %d: after entry %d the keyspace is not the leader's after turn %d", s.p.m.number, s.feed.index, after.turn)
	}
}
