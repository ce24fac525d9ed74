// Package topology answers what clients ask about the cluster. An unsharded Raft group is one shard with all slots. In each shard one node
// leads, and the others are its replicas. While no leader is known the last one stays in its place, so a client always gets a whole map.
package topology

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/sharding"
)

// A Map is what this node knows of the cluster at one moment.
type Map struct {
	Config     *config.Table
	View       *cluster.View
	Shards     *sharding.Shard // nil: unsharded
	Replicated bool            // the node belongs to a Raft group
	LastLeader uint64          // the newest that was known
	Millis     int64           // the time

	// Of the client that asks.
	TLS       bool
	LocalAddr string
}

func (m Map) leader() *cluster.Node { return m.View.Node(m.View.Leader) }

// Master returns the node that clients are shown as master. While this node copies the data of the others it knows no
// members, not even itself, and shows one without an address.
func (m Map) Master() *cluster.Node {
	for _, id := range []uint64{m.View.Leader, m.LastLeader, m.View.Self} {
		if n := m.View.Node(id); n != nil {
			return n
		}
	}
	return &cluster.Node{ID: m.View.Self}
}

// entrance returns the node to which clients shall send their commands. While a new leader is being elected that is this
// node, which relays them as soon as there is one: libraries may keep the answer for ten seconds. But if this node does not
// see a majority, the others may well have a leader.
func (m Map) entrance() *cluster.Node {
	if self := m.View.Node(m.View.Self); m.leader() == nil && self != nil && m.Alive() >= m.Quorum() {
		return self
	}
	return m.Master()
}

// Alive counts the nodes with a vote that this node hears, itself included.
func (m Map) Alive() (n int) {
	for i := range m.View.Nodes {
		if m.View.Nodes[i].Alive && !m.View.Nodes[i].Learner {
			n++
		}
	}
	return n
}

// Quorum is how many nodes must agree.
func (m Map) Quorum() int {
	voters := 0
	for i := range m.View.Nodes {
		if !m.View.Nodes[i].Learner {
			voters++
		}
	}
	return voters/2 + 1
}

// Replicas returns the nodes that can serve reads, but for Master: those that are alive and have caught up.
func (m Map) Replicas() []*cluster.Node { return replicasAmong(m.View.Nodes, m.Master()) }

func replicasAmong(nodes []cluster.Node, master *cluster.Node) (list []*cluster.Node) {
	for i := range nodes {
		if n := &nodes[i]; n != master && n.Alive && !n.Learner {
			list = append(list, n)
		}
	}
	return list
}

// Offset is how far a node has the log, as far as this node knows.
func (m Map) Offset(n *cluster.Node) uint64 {
	if n.ID == m.View.Self {
		return m.View.Commit
	}
	return n.Match
}

// ShardID names the group of nodes that share the data: 40 hex digits made from the cluster's id.
func (m Map) ShardID() string {
	sum := sha1.Sum([]byte(m.View.Cluster))
	return hex.EncodeToString(sum[:])
}

// FindNode returns the node that an argument names by its id.
func (m Map) FindNode(name []byte) (*cluster.Node, error) {
	for i := range m.View.Nodes {
		if n := &m.View.Nodes[i]; n.Name() == string(name) {
			return n, nil
		}
	}
	if s, _, err := m.findAnyNode(name); err == nil {
		return nil, ErrNodeInShard(s.Number)
	}
	return nil, command.Error("ERR Unknown node " + string(name))
}

// ErrNodeInShard refuses a command about a node of another shard.
func ErrNodeInShard(number int) error {
	return command.Error(fmt.Sprintf("ERR that node is in shard %d: send the command to a node of that shard", number))
}

// Shard is a shard with the slots for which clients are sent to it.
type Shard struct {
	shard.Shard
	master, entrance *cluster.Node // see the methods of Map; nil if Nodes is empty
}

// layout returns the shards that have not been removed. Every slot is in exactly one.
func (m Map) layout() []Shard {
	own := Shard{shard.Shard{Term: m.View.Term, Leader: m.View.Leader, Nodes: m.View.Nodes, Slots: slots.All()},
		m.Master(), m.entrance()}
	if m.Shards == nil {
		return []Shard{own}
	}
	t, self := m.Shards.Network().Topology(), m.Shards.Network().Self()
	list := make([]Shard, len(t.Shards))
	for i, s := range t.Shards {
		list[i] = Shard{s, s.Node(s.Leader), s.Entrance()}
		if i == self && len(own.Nodes) > 0 {
			own.Number, own.Epoch = i, s.Epoch
			list[i] = own
		}
		list[i].Slots = slots.Set{}
	}
	for slot, owner := range &t.Owner {
		if len(list[owner].Nodes) == 0 {
			owner = 0
		}
		list[owner].Slots.Add(slot)
	}
	return slices.DeleteFunc(list, func(s Shard) bool { return s.Removed })
}

// Reachable returns the shards of layout whose addresses are known.
func (m Map) Reachable() []Shard {
	return slices.DeleteFunc(m.layout(), func(s Shard) bool { return s.master == nil })
}

// findAnyNode is FindNode over all shards.
func (m Map) findAnyNode(name []byte) (*Shard, *cluster.Node, error) {
	for _, s := range m.Reachable() {
		if i := slices.IndexFunc(s.Nodes, func(n cluster.Node) bool { return n.Name() == string(name) }); i >= 0 {
			return &s, &s.Nodes[i], nil
		}
	}
	return nil, nil, command.Error("ERR Unknown node " + string(name))
}

// HostFor returns the host of a node for the client. Unless the operator has named this machine, it gets the address that it dialled.
func (m Map) HostFor(n *cluster.Node) string {
	if m.Shards == nil || m.Replicated || n.Host != m.View.Nodes[0].Host {
		return n.Host
	}
	if host := m.Config.ClusterAnnounceIP; host != "" {
		return host
	}
	if i := strings.LastIndexByte(m.LocalAddr, ':'); i > 0 {
		if host := strings.Trim(m.LocalAddr[:i], "[]"); net.ParseIP(host) != nil {
			return host
		}
	}
	return n.Host
}

// PortFor returns the port of a node for the client. The nodes are known by their plain ports, if they have any. The port
// for TLS is as far from it on every node as on this one.
func (m Map) PortFor(n *cluster.Node) int {
	if !m.TLS {
		return n.Port
	}
	return m.tlsPort(n)
}

// tlsPort returns a node's port for TLS, or its only port.
func (m Map) tlsPort(n *cluster.Node) int {
	if m.Config.Port == 0 || m.Config.TLS.Port == 0 {
		return n.Port
	}
	return n.Port + m.Config.TLS.Port - m.Config.Port
}
