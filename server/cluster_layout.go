package server

// The shards as clients see them. An unsharded Raft group is one shard with all slots.

import (
	"encoding/json"
	"net"
	"slices"
	"strings"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/command"
	"github.com/evald/evald/internal/base/slots"
	"github.com/evald/evald/internal/feature/shard"
)

// shownShard is a shard with the slots for which clients are sent to it.
type shownShard struct {
	shard.Shard
	master, entrance *cluster.Node // see the methods of member; nil if Nodes is empty
}

// layout returns the shards that have not been removed. Every slot is in exactly one.
func (m *member) layout() []shownShard {
	own := shownShard{shard.Shard{Term: m.view.Term, Leader: m.view.Leader, Nodes: m.view.Nodes, Slots: slots.All()},
		m.master(), m.entrance()}
	if m.shards == nil {
		return []shownShard{own}
	}
	t, self := m.shards.Network().Topology(), m.shards.Network().Self()
	list := make([]shownShard, len(t.Shards))
	for i, s := range t.Shards {
		list[i] = shownShard{s, s.Node(s.Leader), s.Entrance()}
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
	return slices.DeleteFunc(list, func(s shownShard) bool { return s.Removed })
}

// reachable returns the shards of layout whose addresses are known.
func (m *member) reachable() []shownShard {
	return slices.DeleteFunc(m.layout(), func(s shownShard) bool { return s.master == nil })
}

// findAnyNode is findNode over all shards.
func (m *member) findAnyNode(name []byte) (*shownShard, *cluster.Node, error) {
	for _, s := range m.reachable() {
		if i := slices.IndexFunc(s.Nodes, func(n cluster.Node) bool { return n.Name() == string(name) }); i >= 0 {
			return &s, &s.Nodes[i], nil
		}
	}
	return nil, nil, command.Error("ERR Unknown node " + string(name))
}

// hostFor returns the host of a node for c. Unless the operator has named this machine, c gets the address that it dialled.
func (m *member) hostFor(c *conn, n *cluster.Node) string {
	if m.shards == nil || m.inCluster() || n.Host != m.view.Nodes[0].Host {
		return n.Host
	}
	if host := m.config.ClusterAnnounceIP; host != "" {
		return host
	}
	if i := strings.LastIndexByte(c.laddr, ':'); i > 0 {
		if host := strings.Trim(c.laddr[:i], "[]"); net.ParseIP(host) != nil {
			return host
		}
	}
	return n.Host
}

func (m *member) shardCommands() []command.Spec {
	return []command.Spec{
		{Name: "topology", Arity: 2, Since: "7.2.0", Do: m.clustered(m.clusterTopology),
			Flags:      command.Loading | command.Stale | command.NodeLocal,
			Summary:    "Returns the number, nodes and slots of every shard as JSON. An extension.",
			Complexity: "O(N) where N is the number of nodes",
			Tips:       []string{"nondeterministic_output"}},
	}
}

// clusterTopology replies a []shard.Shard, with the addresses for this client.
func (m *member) clusterTopology(x *command.Ctx) error {
	c, list := x.Client.(*conn), m.layout()
	for i := range list {
		if m.shards != nil && list[i].Number == m.shards.Network().Self() {
			list[i].Local = m.shards.Local()
		}
		list[i].Nodes = slices.Clone(list[i].Nodes)
		for j := range list[i].Nodes {
			n := &list[i].Nodes[j]
			n.Host, n.Port = m.hostFor(c, n), m.portFor(c, n)
		}
	}
	text, _ := json.Marshal(list) // plain data
	x.Reply.Bulk(text)
	return nil
}
