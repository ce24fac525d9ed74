package topology

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/server/internal/info"
)

// ClusterSlots replies to CLUSTER SLOTS.
func (m Map) ClusterSlots(x *command.Ctx) error {
	type served struct {
		slots.Range
		nodes []*cluster.Node
	}
	var list []served
	for _, s := range m.Reachable() {
		if len(s.Nodes) == 0 {
			continue
		}
		nodes := append([]*cluster.Node{s.entrance}, replicasAmong(s.Nodes, s.entrance)...)
		for _, span := range s.Slots.Ranges() {
			list = append(list, served{span, nodes})
		}
	}
	slices.SortFunc(list, func(a, b served) int { return a.First - b.First })
	r := x.Reply
	r.Array(len(list))
	for _, span := range list {
		r.Array(2 + len(span.nodes))
		r.Int(int64(span.First))
		r.Int(int64(span.Last))
		for _, n := range span.nodes {
			r.Array(4)
			r.BulkString(m.HostFor(n))
			r.Int(int64(m.PortFor(n)))
			r.BulkString(n.Name())
			r.Map(0)
		}
	}
	return nil
}

// ClusterShards replies to CLUSTER SHARDS.
func (m Map) ClusterShards(x *command.Ctx) error {
	list := m.Reachable()
	x.Reply.Array(len(list))
	for i := range list {
		m.replyShard(x.Reply, &list[i])
	}
	return nil
}

func (m Map) replyShard(r command.Reply, s *Shard) {
	ranges := s.Slots.Ranges()
	r.Map(2)
	r.BulkString("slots")
	r.Array(2 * len(ranges))
	for _, span := range ranges {
		r.Int(int64(span.First))
		r.Int(int64(span.Last))
	}
	r.BulkString("nodes")
	r.Array(len(s.Nodes))
	for i := range s.Nodes {
		n := &s.Nodes[i]
		host := m.HostFor(n)
		role, health := "replica", "online"
		if n == s.entrance {
			role = "master"
		}
		switch {
		case !n.Alive:
			health = "fail"
		case n.Learner:
			health = "loading"
		}
		fields := [][2]string{{"id", n.Name()}, {"port"}, {"ip", host}, {"endpoint", host}, {"role", role},
			{"replication-offset"}, {"health", health}}
		if m.Config.TLS.Port != 0 {
			fields = slices.Insert(fields, 2, [2]string{"tls-port"})
		}
		r.Map(len(fields))
		for _, field := range fields {
			r.BulkString(field[0])
			switch field[0] {
			case "port":
				r.Int(int64(m.PortFor(n)))
			case "tls-port":
				r.Int(int64(m.tlsPort(n)))
			case "replication-offset":
				r.Int(int64(m.Offset(n)))
			default:
				r.BulkString(field[1])
			}
		}
	}
}

// ClusterNodes replies to CLUSTER NODES.
func (m Map) ClusterNodes(x *command.Ctx) error {
	var b strings.Builder
	for _, s := range m.Reachable() {
		for i := range s.Nodes {
			b.WriteString(m.describeNode(&s, &s.Nodes[i]) + "\n")
		}
	}
	x.Reply.Verbatim("txt", b.String())
	return nil
}

// describeNode returns a node's line of CLUSTER NODES for the client.
func (m Map) describeNode(s *Shard, n *cluster.Node) string {
	flags, of, ranges, host := "slave", s.master.Name(), "", m.HostFor(n)
	if n == s.master {
		flags, of = "master", "-"
		ranges = strings.TrimRight(" "+strings.ReplaceAll(s.Slots.String(), ",", " "), " ")
	}
	if n.ID == m.View.Self {
		flags = "myself," + flags
	}
	link, heard := "connected", m.Millis-n.Lag.Milliseconds()
	if !n.Alive {
		flags, link = flags+",fail", "disconnected"
	}
	if n.ID == m.View.Self {
		heard = 0
	}
	addr := fmt.Sprintf("%s:%d@%d", host, m.PortFor(n), n.Peer())
	if net.ParseIP(host) == nil {
		addr += "," + host
	}
	return fmt.Sprintf("%s %s %s %s 0 %d %d %s%s", n.Name(), addr, flags, of, heard, s.Term+s.Epoch, link, ranges)
}

// ClusterInfo replies to CLUSTER INFO.
func (m Map) ClusterInfo(x *command.Ctx) error {
	state, id, ok, nodes, size := "ok", m.View.Cluster, 0, 0, 0
	if m.leader() == nil || m.Shards != nil && m.Shards.Forming() {
		state = "fail"
	}
	if own := x.KS.Ownership(); own != nil {
		id = own.Cluster
	}
	var newest, mine uint64
	for _, s := range m.Reachable() {
		local := m.Shards == nil || s.Number == m.Shards.Network().Self()
		if local {
			mine = s.Term + s.Epoch
		}
		if local && m.leader() != nil || !local && s.master.Alive {
			ok += s.Slots.Len()
		}
		nodes, size, newest = nodes+len(s.Nodes), size+min(1, s.Slots.Len()), max(newest, s.Term+s.Epoch)
	}
	var b strings.Builder
	info.Fields(&b, "cluster_state", state, "cluster_slots_assigned", engine.Slots, "cluster_slots_ok", ok,
		"cluster_slots_pfail", engine.Slots-ok, "cluster_slots_fail", 0, "cluster_known_nodes", nodes, "cluster_size", size,
		"cluster_current_epoch", newest, "cluster_my_epoch", mine, "cluster_id", id)
	if m.Shards != nil && m.wasSplit(x.KS.Ownership()) {
		info.Fields(&b, "cluster_was_split", 1)
	}
	x.Reply.Verbatim("txt", b.String())
	return nil
}

// wasSplit reports whether several shards own slots, or have done so. The client packages name some keys by it (client/keys.go), so unlike
// cluster_size it must not change back after a drain, or while a shard is unreachable. Shard 0 has epoch 1 until its slots first change.
func (m Map) wasSplit(own *engine.Ownership) bool {
	split := func(number, slots int, epoch uint64) bool {
		return number == 0 && epoch > 1 || slots > 0 && (number != 0 || slots < engine.Slots)
	}
	return own != nil && split(own.Shard, own.Slots.Len(), own.Epoch) ||
		slices.ContainsFunc(m.layout(), func(s Shard) bool { return split(s.Number, s.Slots.Len(), s.Epoch) })
}

// ClusterMyShardID replies the same on every node of a shard.
func (m Map) ClusterMyShardID(x *command.Ctx) error {
	x.Reply.BulkString(m.ShardID())
	return nil
}

// ClusterReplicas replies to CLUSTER REPLICAS.
func (m Map) ClusterReplicas(x *command.Ctx) error {
	s, n, err := m.findAnyNode(x.Args[2])
	if err != nil {
		return err
	}
	if n != s.master {
		return command.Error("ERR The specified node is not a master")
	}
	x.Reply.Array(len(s.Nodes) - 1)
	for i := range s.Nodes {
		if r := &s.Nodes[i]; r != n {
			x.Reply.BulkString(m.describeNode(s, r))
		}
	}
	return nil
}

// FailureReports replies 1 for a node that does not answer: each node judges by itself.
func (m Map) FailureReports(x *command.Ctx) error {
	_, n, err := m.findAnyNode(x.Args[2])
	if err != nil {
		return err
	}
	if n.Alive {
		x.Reply.Int(0)
	} else {
		x.Reply.Int(1)
	}
	return nil
}

// InfoCluster writes that section of INFO.
func (m Map) InfoCluster(b *strings.Builder) {
	if m.View != nil {
		b.WriteString("cluster_enabled:1\r\n")
	} else {
		b.WriteString("cluster_enabled:0\r\n")
	}
	if m.View != nil {
		m.infoUnreachable(b)
	}
	if m.Shards != nil {
		info.Fields(b, m.Shards.Info()...)
	}
}

// infoUnreachable lists the members of this node's Raft group that it does not hear, and the other shards whose leader it does not hear.
func (m Map) infoUnreachable(b *strings.Builder) {
	var nodes, shards []string
	for _, n := range m.View.Nodes {
		if !n.Alive {
			nodes = append(nodes, net.JoinHostPort(n.Host, strconv.Itoa(n.Port)))
		}
	}
	info.Fields(b, "unreachable_nodes", strings.Join(nodes, ","))
	if m.Shards == nil {
		return
	}
	for _, s := range m.Shards.Network().Topology().Shards {
		if leader := s.Node(s.Leader); s.Number != m.Shards.Network().Self() && leader != nil && !leader.Alive {
			shards = append(shards, strconv.Itoa(s.Number))
		}
	}
	info.Fields(b, "unreachable_shards", strings.Join(shards, ","))
	if offset, follows := m.Shards.TimeOffset(); follows {
		info.Fields(b, "shard_time_offset_ms", offset.Milliseconds())
	} else {
		info.Fields(b, "shard_time_offset_ms", "unknown")
	}
}

// ClusterTopology replies a []shard.Shard, with the addresses for this client.
func (m Map) ClusterTopology(x *command.Ctx) error {
	list := m.layout()
	for i := range list {
		if m.Shards != nil && list[i].Number == m.Shards.Network().Self() {
			list[i].Local = m.Shards.Local()
		}
		list[i].Nodes = slices.Clone(list[i].Nodes)
		for j := range list[i].Nodes {
			n := &list[i].Nodes[j]
			n.Host, n.Port = m.HostFor(n), m.PortFor(n)
		}
	}
	text, _ := json.Marshal(list) // plain data
	x.Reply.Bulk(text)
	return nil
}
