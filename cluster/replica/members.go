package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/evald/evald/cluster"
)

// This file has the members of a cluster, and how they change.
//
// A new node is a learner first: it copies the data and has no vote. The leader promotes it when it has nearly caught up. If it
// takes the place of another node, that one loses its vote in the same step.

// members is the row of members in the tables. It is written together with the entry that has changed it.
type members struct {
	Version int `json:"version"`

	// Voters and the fields below are the library's raftpb.ConfState.
	Voters    []uint64 `json:"voters"`
	Learners  []uint64 `json:"learners,omitempty"`
	Outgoing  []uint64 `json:"outgoing,omitempty"`
	Next      []uint64 `json:"next,omitempty"`
	AutoLeave bool     `json:"autoLeave,omitempty"`

	Nodes []member `json:"nodes"` // in the order of their ids
}

type member struct {
	ID       uint64 `json:"id"`
	Host     string `json:"host"`
	Port     int    `json:"port"`
	PeerPort int    `json:"peerPort,omitempty"` // see cluster.Node
	Replaces uint64 `json:"replaces,omitempty"` // the node that loses its vote when this learner gets one
}

func memberOf(n cluster.Node) member {
	return member{ID: n.ID, Host: n.Host, Port: n.Port, PeerPort: n.PeerPort}
}

func (m *member) clusterNode() cluster.Node {
	return cluster.Node{ID: m.ID, Host: m.Host, Port: m.Port, PeerPort: m.PeerPort}
}

const membersVersion = 1

// foundingMembers returns the row of a cluster that has one node.
func foundingMembers(n cluster.Node) []byte {
	m := members{Version: membersVersion, Voters: []uint64{n.ID}, Nodes: []member{memberOf(n)}}
	return m.row()
}

func (m *members) row() []byte {
	b, err := json.Marshal(m)
	if err != nil {
		panic(err) // numbers and strings
	}
	return b
}

func (m *members) read(row []byte) error {
	if row == nil {
		return nil
	}
	if err := json.Unmarshal(row, m); err != nil {
		return fmt.Errorf("the store's membership row is corrupt: %w", err)
	}
	if m.Version != membersVersion {
		return fmt.Errorf("the store's membership row has format %d, and this program reads format %d: %w", m.Version, membersVersion, errNewer)
	}
	return nil
}

func (m *members) conf() *raftpb.ConfState {
	return &raftpb.ConfState{Voters: m.Voters, Learners: m.Learners, VotersOutgoing: m.Outgoing, LearnersNext: m.Next, AutoLeave: &m.AutoLeave}
}

// alone reports whether id is the only voter.
func (m *members) alone(id uint64) bool {
	return len(m.Outgoing) == 0 && slices.Equal(m.Voters, []uint64{id})
}

func (m *members) node(id uint64) *member {
	i := slices.IndexFunc(m.Nodes, func(n member) bool { return n.ID == id })
	if i < 0 {
		return nil
	}
	return &m.Nodes[i]
}

func (m *members) votes(id uint64) bool { return slices.Contains(m.Voters, id) }

// at returns the id of the node that has an address, 0 if none has.
func (m *members) at(host string, port int) uint64 {
	for _, n := range m.Nodes {
		if n.Host == host && n.Port == port {
			return n.ID
		}
	}
	return 0
}

// update takes the library's state after a change. Nodes that have no part in it any more go, and add comes.
func (m *members) update(conf *raftpb.ConfState, add []member) {
	m.Version = membersVersion
	m.Voters, m.Learners, m.Outgoing, m.Next = conf.GetVoters(), conf.GetLearners(), conf.GetVotersOutgoing(), conf.GetLearnersNext()
	m.AutoLeave = conf.GetAutoLeave()
	for _, n := range add {
		if old := m.node(n.ID); old != nil {
			*old = n
		} else {
			m.Nodes = append(m.Nodes, n)
		}
	}
	m.Nodes = slices.DeleteFunc(m.Nodes, func(n member) bool {
		return !slices.Contains(m.Voters, n.ID) && !slices.Contains(m.Learners, n.ID) && !slices.Contains(m.Outgoing, n.ID)
	})
	slices.SortFunc(m.Nodes, func(a, b member) int {
		if a.ID < b.ID {
			return -1
		}
		return 1
	})
}

var (
	errChanging   = errors.New("another membership change is in progress; try again")
	errSelf       = errors.New("this node is the leader; transfer leadership first")
	errLastVoter  = errors.New("the last node that has the data cannot be removed")
	errNoSuchNode = errors.New("the cluster has no such node")
)

// change is a change of the members that this leader has proposed.
//
// A node that restarts takes the members from its tables, and from the entries behind them that it knows to be committed. If too
// few nodes knew that of a change, and one of these was lost for good, nobody could be elected any more. So a change ends when
// another entry is committed that was proposed after it: entries carry the commit index, and come to the disk together with it.
type change struct {
	open   bool
	done   func(error)
	last   uint64 // entry of the newest change
	seal   uint64 // the change ends when an entry behind this one is committed, 0: there is none to end
	sealed bool   // that entry is proposed
}

func (g *change) end(c *core, err error) {
	if g.done != nil {
		done := g.done
		c.calls = append(c.calls, func() { done(err) })
	}
	*g = change{last: g.last}
}

// changeCluster adds or removes a node. done is called when the change is committed; for a new node, when it is a learner.
func (c *core) changeCluster(g cluster.Change, done func(error)) {
	single := func(t raftpb.ConfChangeType, id uint64) *raftpb.ConfChangeSingle {
		return &raftpb.ConfChangeSingle{Type: &t, NodeId: &id}
	}
	var err error
	if g.Add.ID != 0 {
		n := memberOf(g.Add)
		n.Replaces = g.Remove
		if old := c.members.at(n.Host, n.Port); old != 0 && n.Replaces == 0 && old != n.ID {
			n.Replaces = old // its directory was lost: nobody else can have that address
		}
		switch old := c.members.node(n.ID); {
		case old != nil:
			c.calls = append(c.calls, func() { done(nil) })
			return
		case n.Replaces == c.id:
			err = errSelf
		case n.Replaces != 0 && c.members.node(n.Replaces) == nil:
			err = errNoSuchNode
		default:
			err = c.proposeChange([]member{n}, single(raftpb.ConfChangeAddLearnerNode, n.ID))
		}
	} else {
		switch {
		case c.members.node(g.Remove) == nil:
			err = errNoSuchNode
		case g.Remove == c.id:
			err = errSelf
		case len(c.members.Voters) == 1 && c.members.Voters[0] == g.Remove:
			err = errLastVoter
		default:
			err = c.proposeChange(nil, single(raftpb.ConfChangeRemoveNode, g.Remove))
		}
	}
	if err != nil {
		c.calls = append(c.calls, func() { done(err) })
		return
	}
	c.change.done = done
}

// membersSettled reports whether no change of the members is on its way in the log of this leader.
func (c *core) membersSettled() bool {
	return !c.change.open && c.change.seal == 0 && c.first != 0 && c.applied >= max(c.first, c.change.last) && len(c.members.Outgoing) == 0
}

// proposeChange proposes a change of the members. The library would drop one that comes too early without a word.
func (c *core) proposeChange(add []member, list ...*raftpb.ConfChangeSingle) error {
	switch {
	case c.state != raft.StateLeader:
		return errNotLeader
	case !c.membersSettled() || c.large.left() || c.transferring.to != 0:
		return errChanging
	}
	context, err := json.Marshal(add)
	if err != nil {
		return err
	}
	if err := c.raw.ProposeConfChange(&raftpb.ConfChangeV2{Changes: list, Context: context}); err != nil {
		return err
	}
	c.change.open = true
	return nil
}

// changesMembers reports whether e is to be given to changeMembers.
func changesMembers(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryNormal }

// changeMembers takes a committed change. Its caller writes the row that it returns to the tables, together with the index of e.
func (c *core) changeMembers(now int64, e *raftpb.Entry) (row []byte, err error) {
	c.now = now
	cc := &raftpb.ConfChangeV2{}
	if e.GetType() != raftpb.EntryConfChangeV2 {
		return nil, fmt.Errorf("log entry %d has an unknown membership change: %w", e.GetIndex(), errNewer)
	}
	if err := proto.Unmarshal(e.GetData(), cc); err != nil {
		return nil, fmt.Errorf("log entry %d is corrupt: %w", e.GetIndex(), err)
	}
	var add []member
	if len(cc.GetContext()) > 0 {
		if err := json.Unmarshal(cc.GetContext(), &add); err != nil {
			return nil, fmt.Errorf("log entry %d is corrupt: %w", e.GetIndex(), err)
		}
	}
	c.members.update(c.raw.ApplyConfChange(cc), add)
	c.change.last = e.GetIndex()
	c.reads.lease, c.reads.after = 0, now // the members before have promised it
	if c.state == raft.StateLeader {
		last, err := c.log.LastIndex()
		if err != nil {
			return nil, err
		}
		c.change.seal, c.change.sealed = max(last, c.disk.last()), false
	}
	c.renewed = true
	return c.members.row(), nil
}

// sealChange ends a change when a majority has on disk that it is committed.
func (c *core) sealChange() {
	g := &c.change
	switch {
	case g.seal == 0 || c.state != raft.StateLeader || len(c.members.Outgoing) > 0:
	case c.commit > g.seal:
		g.end(c, nil)
	case !g.sealed && !c.large.left():
		g.sealed = c.proposeRows(nil)
	}
}

// endChange ends the time in which the members before a change and those after it decide together. The library does so itself, but
// not while the lead is being given away.
func (c *core) endChange() {
	applied := c.first != 0 && c.applied >= max(c.first, c.change.last)
	if applied && len(c.members.Outgoing) > 0 && c.transferring.to == 0 && c.ticks%electionTicks == 0 {
		_ = c.raw.ProposeConfChange(&raftpb.ConfChangeV2{}) // else half a second later
	}
}

// takesPlaceOf reports whether old goes when n gets its vote: the node that n replaces, and all former lives of n, whose directories
// were lost. They have its address.
func (n *member) takesPlaceOf(old member) bool {
	return old.ID != n.ID && (old.ID == n.Replaces || old.Host == n.Host && old.Port == n.Port)
}

// promote gives a learner its vote when it has all that was committed one to two seconds ago, and before this node's lead. One
// that wants no vote only takes the place of its predecessors.
func (c *core) promote() {
	past := max(c.marks[1], c.first)
	if len(c.members.Learners) == 0 || c.first == 0 {
		return
	}
	for _, p := range c.progress() {
		n := c.members.node(p.id)
		if p.votes || !p.active || p.match < past || n == nil || c.formats[p.id].term != c.term {
			continue
		}
		if slices.ContainsFunc(c.members.Nodes, func(m member) bool { return m.Replaces == n.ID }) {
			continue // it has only just stopped, and must not remove its successor
		}
		vote, remove := raftpb.ConfChangeAddNode, raftpb.ConfChangeRemoveNode
		var list []*raftpb.ConfChangeSingle
		if c.status(n.ID)&statusNoVote == 0 {
			list = append(list, &raftpb.ConfChangeSingle{Type: &vote, NodeId: &n.ID})
		}
		for _, old := range c.members.Nodes {
			switch {
			case !n.takesPlaceOf(old):
			case old.ID == c.id:
				c.transfer(0, func(error) {}) // the next leader does it
				return
			default:
				list = append(list, &raftpb.ConfChangeSingle{Type: &remove, NodeId: &old.ID})
			}
		}
		if len(list) > 0 {
			_ = c.proposeChange([]member{memberOf(n.clusterNode())}, list...) // else at the next tick
			return
		}
	}
}
