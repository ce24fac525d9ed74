package server

import (
	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/topology"
)

func (m *member) topology() topology.Map {
	return topology.Map{Config: m.config, View: m.view, Shards: m.shards, Replicated: m.inCluster(), LastLeader: m.lastLeader,
		Millis: m.clock.Millis}
}

// topologyFor has the addresses that suit c.
func (m *member) topologyFor(c *conn) topology.Map {
	t := m.topology()
	t.TLS, t.LocalAddr = c.TLS, c.laddr
	return t
}

// shows makes a handler of a reply about the topology.
func (m *member) shows(reply func(topology.Map, *command.Ctx) error) command.Handler {
	return func(x *command.Ctx) error { return reply(m.topologyFor(x.Client.(*conn)), x) }
}

// slotMap is shows for a reply that only cluster clients ask for.
func (m *member) slotMap(reply func(topology.Map, *command.Ctx) error) command.Handler {
	return m.shows(func(t topology.Map, x *command.Ctx) error {
		m.provesCluster(x.Client.(*conn))
		return reply(t, x)
	})
}

// name is this node's id as clients know it.
func (m *member) name() string { return (&cluster.Node{ID: m.view.Self}).Name() }

func (m *member) clusterMyID(x *command.Ctx) error {
	x.Reply.BulkString(m.name())
	return nil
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
		if c.isLink() {
			list = append(list, c)
		}
	}
	r := x.Reply
	r.Array(len(list))
	for _, c := range list {
		direction := "from"
		if c.peer.link != nil && c.peer.link.Dialled {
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

func (m *member) shardCommands() []command.Spec {
	return []command.Spec{
		{Name: "topology", Arity: 2, Since: "7.2.0", Do: m.clustered(m.shows(topology.Map.ClusterTopology)),
			Flags:      command.Loading | command.Stale | command.NodeLocal,
			Summary:    "Returns the number, nodes and slots of every shard as JSON. An extension.",
			Complexity: "O(N) where N is the number of nodes",
			Tips:       []string{"nondeterministic_output"}},
	}
}
