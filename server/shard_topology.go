package server

// The shards as clients see them. An unsharded Raft group is one shard with all slots.

import (
	"encoding/json"
	"net"
	"slices"
	"strings"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/command"
	"github.com/evald/evald/internal/shard"
	"github.com/evald/evald/internal/slots"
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
	t, self := m.shards.network.Topology(), m.shards.network.Self()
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

// forming reports whether some slots belong to a shard that this process has never heard.
func (sh *shardMember) forming() bool {
	if sh.network == nil || !sh.routes.split() {
		return false
	}
	var claimed slots.Set
	unheard := sh.s.ks.Ownership() == nil
	for _, s := range sh.network.Topology().Shards {
		claimed, unheard = claimed.With(s.Slots), unheard || s.Term == 0 && !s.Removed
	}
	return unheard && claimed.Len() < slots.Count
}

func (sh *shardMember) info(b *strings.Builder) {
	owned, count, r := 0, 0, &sh.routes
	if own := r.ks.Ownership(); own != nil {
		owned = own.Slots.Len()
	} else if !r.split() {
		owned = slots.Count
	}
	for _, s := range sh.network.Topology().Shards {
		if !s.Removed {
			count++
		}
	}
	writeFields(b, "shard", sh.network.Self(), "shards", count, "shard_slots", owned, "cross_slot_calls", r.crossCalls,
		"cross_slot_callbacks", r.crossCallbacks, "cross_slot_last_time", r.crossedAt)
	writeFields(b, sh.s.moves.info()...)
}

func (m *member) shardCommands() []command.Spec {
	return []command.Spec{
		{Name: "topology", Arity: 2, Since: "7.2.0", Do: m.clustered(m.clusterTopology),
			Flags:      command.Loading | command.Stale,
			Summary:    "Returns the number, nodes and slots of every shard as JSON. An extension.",
			Complexity: "O(N) where N is the number of nodes",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "forgetshard", Arity: -3, Since: "7.2.0", Do: m.clustered(m.forgetShard),
			Flags:      clusterChange | command.NoScript | command.NoMulti,
			Syntax:     "number [FORCE]",
			Summary:    "Removes a shard without slots for good. An extension.",
			Complexity: "O(1)"},
	}
}

// clusterTopology replies a []shard.Shard, with the addresses for this client.
func (m *member) clusterTopology(x *command.Ctx) error {
	c, list := x.Client.(*conn), m.layout()
	for i := range list {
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

func (m *member) forgetShard(x *command.Ctx) error {
	number, err := x.Int(2)
	force := len(x.Args) == 4 && x.Is(3, "force")
	switch {
	case err != nil:
		return err
	case len(x.Args) > 3 && !force:
		return command.ErrSyntax
	case number == 0:
		return command.Error("ERR shard 0 holds the catalog and cannot be removed")
	case m.shards == nil || number < 0 || number >= int64(len(m.shards.network.Topology().Shards)):
		return command.Error("ERR Unknown shard " + string(x.Args[2]))
	case m.shards.network.Topology().Shards[number].Removed:
		x.Reply.Status("OK")
		return nil
	}
	return m.shards.s.waits.laterOK(x, func(done func(error)) {
		go func() { done(m.shards.state.Mesh.Remove(int(number), force)) }()
	})
}
