package server

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/base/slots"
	"github.com/evald/evald/server/internal/info"
)

// What clients ask about the cluster. In each shard one node leads; the others are its replicas. While no leader is
// known the last one stays in its place, so that a client always gets a whole map.

// master returns the node that clients are shown as master. While this node copies the data of the others it knows no
// members, not even itself, and shows one without an address.
func (m *member) master() *cluster.Node {
	for _, id := range []uint64{m.view.Leader, m.lastLeader, m.view.Self} {
		if n := m.view.Node(id); n != nil {
			return n
		}
	}
	return &cluster.Node{ID: m.view.Self}
}

// entrance returns the node to which clients shall send their commands. While a new leader is being elected that is this
// node, which relays them as soon as there is one: libraries may keep the answer for ten seconds. But if this node does not
// see a majority, the others may well have a leader.
func (m *member) entrance() *cluster.Node {
	if self := m.view.Node(m.view.Self); m.leader() == nil && self != nil && m.alive() >= m.quorum() {
		return self
	}
	return m.master()
}

// alive counts the nodes with a vote that this node hears, itself included.
func (m *member) alive() (n int) {
	for i := range m.view.Nodes {
		if m.view.Nodes[i].Alive && !m.view.Nodes[i].Learner {
			n++
		}
	}
	return n
}

// quorum is how many nodes must agree.
func (m *member) quorum() int {
	voters := 0
	for i := range m.view.Nodes {
		if !m.view.Nodes[i].Learner {
			voters++
		}
	}
	return voters/2 + 1
}

// replicas returns the nodes that can serve reads, but for master: those that are alive and have caught up.
func (m *member) replicas(master *cluster.Node) []*cluster.Node {
	return replicasAmong(m.view.Nodes, master)
}

func replicasAmong(nodes []cluster.Node, master *cluster.Node) (list []*cluster.Node) {
	for i := range nodes {
		if n := &nodes[i]; n != master && n.Alive && !n.Learner {
			list = append(list, n)
		}
	}
	return list
}

// name is this node's id as clients know it.
func (m *member) name() string { return (&cluster.Node{ID: m.view.Self}).Name() }

func (m *member) clusterSlots(x *command.Ctx) error {
	c := x.Client.(*conn)
	m.provesCluster(c)
	type served struct {
		slots.Range
		nodes []*cluster.Node
	}
	var list []served
	for _, s := range m.reachable() {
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
			r.BulkString(m.hostFor(c, n))
			r.Int(int64(m.portFor(c, n)))
			r.BulkString(n.Name())
			r.Map(0)
		}
	}
	return nil
}

func (m *member) clusterShards(x *command.Ctx) error {
	c, list := x.Client.(*conn), m.reachable()
	m.provesCluster(c)
	x.Reply.Array(len(list))
	for i := range list {
		m.replyShard(x.Reply, c, &list[i])
	}
	return nil
}

func (m *member) replyShard(r command.Reply, c *conn, s *shownShard) {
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
		host := m.hostFor(c, n)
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
		if m.config.TLS.Port != 0 {
			fields = slices.Insert(fields, 2, [2]string{"tls-port"})
		}
		r.Map(len(fields))
		for _, field := range fields {
			r.BulkString(field[0])
			switch field[0] {
			case "port":
				r.Int(int64(m.portFor(c, n)))
			case "tls-port":
				r.Int(int64(m.tlsPort(n)))
			case "replication-offset":
				r.Int(int64(m.offset(n)))
			default:
				r.BulkString(field[1])
			}
		}
	}
}

// offset is how far a node has the log, as far as this node knows.
func (m *member) offset(n *cluster.Node) uint64 {
	if n.ID == m.view.Self {
		return m.view.Commit
	}
	return n.Match
}

func (m *member) clusterNodes(x *command.Ctx) error {
	var b strings.Builder
	for _, s := range m.reachable() {
		for i := range s.Nodes {
			b.WriteString(m.describeNode(x.Client.(*conn), &s, &s.Nodes[i]) + "\n")
		}
	}
	x.Reply.Verbatim("txt", b.String())
	return nil
}

// describeNode returns a node's line of CLUSTER NODES for c.
func (m *member) describeNode(c *conn, s *shownShard, n *cluster.Node) string {
	flags, of, ranges, host := "slave", s.master.Name(), "", m.hostFor(c, n)
	if n == s.master {
		flags, of = "master", "-"
		ranges = strings.TrimRight(" "+strings.ReplaceAll(s.Slots.String(), ",", " "), " ")
	}
	if n.ID == m.view.Self {
		flags = "myself," + flags
	}
	link, heard := "connected", m.clock.Millis-n.Lag.Milliseconds()
	if !n.Alive {
		flags, link = flags+",fail", "disconnected"
	}
	if n.ID == m.view.Self {
		heard = 0
	}
	addr := fmt.Sprintf("%s:%d@%d", host, m.portFor(c, n), n.Peer())
	if net.ParseIP(host) == nil {
		addr += "," + host
	}
	return fmt.Sprintf("%s %s %s %s 0 %d %d %s%s", n.Name(), addr, flags, of, heard, s.Term+s.Epoch, link, ranges)
}

func (m *member) clusterInfo(x *command.Ctx) error {
	state, id, ok, nodes, size := "ok", m.view.Cluster, 0, 0, 0
	if m.leader() == nil || m.shards != nil && m.shards.Forming() {
		state = "fail"
	}
	if own := m.ks.Ownership(); own != nil {
		id = own.Cluster
	}
	var newest, mine uint64
	for _, s := range m.reachable() {
		local := m.shards == nil || s.Number == m.shards.Network().Self()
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
	x.Reply.Verbatim("txt", b.String())
	return nil
}

func (m *member) clusterMyID(x *command.Ctx) error {
	x.Reply.BulkString(m.name())
	return nil
}

// clusterMyShardID replies the same on every node of a shard.
func (m *member) clusterMyShardID(x *command.Ctx) error {
	x.Reply.BulkString(m.shardID())
	return nil
}

// shardID names the group of nodes that share the data: 40 hex digits made from the cluster's id.
func (m *member) shardID() string {
	sum := sha1.Sum([]byte(m.view.Cluster))
	return hex.EncodeToString(sum[:])
}

func keySlot(x *command.Ctx) error {
	x.Reply.Int(int64(engine.Slot(x.Args[2])))
	return nil
}

// countKeysInSlot counts the keys of the selected database. A shard keeps the counts; an unsharded Raft group looks at
// all keys, like KEYS.
func countKeysInSlot(x *command.Ctx) error {
	slot, err := x.Int(2)
	if err != nil {
		return err
	}
	if slot < 0 || slot >= engine.Slots {
		return command.Error("ERR Invalid slot")
	}
	n, counted := x.DB.SlotLen(int(slot))
	if !counted {
		eachKeyInSlot(x, uint16(slot), func([]byte) bool { n++; return true })
	}
	x.Reply.Int(int64(n))
	return nil
}

// getKeysInSlot replies keys of a slot. CLUSTER GETKEYSINSLOT slot count
func getKeysInSlot(x *command.Ctx) error {
	slot, err := x.Int(2)
	if err != nil {
		return err
	}
	count, err := x.Int(3)
	if err != nil {
		return err
	}
	if slot < 0 || slot >= engine.Slots || count < 0 {
		return command.Error("ERR Invalid slot or number of keys")
	}
	mark, n := x.Reply.DeferArray(), 0
	if count > 0 {
		eachKeyInSlot(x, uint16(slot), func(key []byte) bool {
			x.Reply.Bulk(key)
			n++
			return int64(n) < count
		})
	}
	x.Reply.EndArray(mark, n)
	return nil
}

// eachKeyInSlot calls f for the keys of a slot until it returns false.
func eachKeyInSlot(x *command.Ctx, slot uint16, f func(key []byte) bool) {
	x.KS.ReadAll()
	for cursor, more := uint64(0), true; more; {
		cursor = x.DB.Scan(cursor, func(key []byte, _ engine.Type) {
			if more && engine.Slot(key) == slot {
				more = f(key)
			}
		})
		more = more && cursor != 0
	}
}

// findNode returns the node that an argument names by its id.
func (m *member) findNode(name []byte) (*cluster.Node, error) {
	for i := range m.view.Nodes {
		if n := &m.view.Nodes[i]; n.Name() == string(name) {
			return n, nil
		}
	}
	if s, _, err := m.findAnyNode(name); err == nil {
		return nil, errNodeInShard(s.Number)
	}
	return nil, command.Error("ERR Unknown node " + string(name))
}

func errNodeInShard(number int) error {
	return command.Error(fmt.Sprintf("ERR that node is in shard %d: send the command to a node of that shard", number))
}

func (m *member) clusterReplicas(x *command.Ctx) error {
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
			x.Reply.BulkString(m.describeNode(x.Client.(*conn), s, r))
		}
	}
	return nil
}

// failureReports replies 1 for a node that does not answer: each node judges by itself.
func (m *member) failureReports(x *command.Ctx) error {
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

// asking needs no effect: slots move atomically.
func (m *member) asking(x *command.Ctx) error {
	m.provesCluster(x.Client.(*conn))
	x.Reply.Status("OK")
	return nil
}

func (m *member) readOnly(x *command.Ctx) error {
	x.Client.(*conn).ReadOnly = true
	return m.asking(x)
}

func (m *member) readWrite(x *command.Ctx) error {
	x.Client.(*conn).ReadOnly = false
	return m.asking(x)
}

// clusterLinks lists the connections by which the servers send each other messages.
func (m *member) clusterLinks(x *command.Ctx) error {
	var list []*conn
	for _, c := range m.clients.all {
		if c.kind == peerLink {
			list = append(list, c)
		}
	}
	r := x.Reply
	r.Array(len(list))
	for _, c := range list {
		direction := "from"
		if m.linkTo(c) {
			direction = "to"
		}
		r.Map(6)
		r.BulkString("direction")
		r.BulkString(direction)
		r.BulkString("node")
		r.BulkString(c.Name)
		r.BulkString("create-time")
		r.Int(m.clock.Millis - (m.clock.Uptime - c.created))
		r.BulkString("events")
		r.BulkString("r")
		r.BulkString("send-buffer-allocated")
		r.Int(int64(c.out.Cap()))
		r.BulkString("send-buffer-used")
		r.Int(int64(c.unsent()))
	}
	return nil
}

// mode is what HELLO and INFO call this server.
func (m *member) mode() string {
	if m.view != nil {
		return "cluster"
	}
	return "standalone"
}

func (m *member) infoCluster(b *strings.Builder) {
	if m.view != nil {
		b.WriteString("cluster_enabled:1\r\n")
	} else {
		b.WriteString("cluster_enabled:0\r\n")
	}
	if m.view != nil {
		m.infoUnreachable(b)
	}
	if m.shards != nil {
		info.Fields(b, m.shards.Info()...)
	}
}

// infoUnreachable lists the members of this node's Raft group that it does not hear, and the other shards whose leader it does not hear.
func (m *member) infoUnreachable(b *strings.Builder) {
	var nodes, shards []string
	for _, n := range m.view.Nodes {
		if !n.Alive {
			nodes = append(nodes, net.JoinHostPort(n.Host, strconv.Itoa(n.Port)))
		}
	}
	info.Fields(b, "unreachable_nodes", strings.Join(nodes, ","))
	if m.shards == nil {
		return
	}
	for _, s := range m.shards.Network().Topology().Shards {
		if leader := s.Node(s.Leader); s.Number != m.shards.Network().Self() && leader != nil && !leader.Alive {
			shards = append(shards, strconv.Itoa(s.Number))
		}
	}
	info.Fields(b, "unreachable_shards", strings.Join(shards, ","))
	if offset, follows := m.shards.TimeOffset(); follows {
		info.Fields(b, "shard_time_offset_ms", offset.Milliseconds())
	} else {
		info.Fields(b, "shard_time_offset_ms", "unknown")
	}
}
