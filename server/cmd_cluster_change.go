package server

import (
	"net"
	"slices"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/topology"
)

// CLUSTER MEET, FORGET and FAILOVER change the cluster. Only the leader can; a follower passes them on to it.

// meet adds a node, which must already run and wait for its cluster. CLUSTER MEET host port [peer-port]
func (cc *clusterCommands) meet(x *command.Ctx) error {
	if len(x.Args) > 5 {
		return command.SubcommandSyntax(x)
	}
	n, err := cc.member.parseNode(x.Args[2:])
	if err != nil {
		return err
	}
	for _, sh := range cc.member.topology().Reachable() {
		if sh.Node(cc.member.view.Self) == nil && slices.ContainsFunc(sh.Nodes, func(node cluster.Node) bool { return node.Addr() == n.Addr() }) {
			return topology.ErrNodeInShard(sh.Number)
		}
	}
	store, ok := cc.member.store.(meetStore)
	if !ok || !cc.member.leads {
		return cc.change(x, cluster.Change{Add: n})
	}
	return cc.waits.laterOK(x, func(done func(error)) { store.Meet(n, done) })
}

// parseNode reads a host, a port and an optional peer port. Without the last, the two ports are as far apart as this node's.
func (m *member) parseNode(args [][]byte) (cluster.Node, error) {
	if _, ok := command.ParseInt(args[1]); !ok {
		return cluster.Node{}, command.Error("ERR Invalid TCP base port specified: " + string(args[1]))
	}
	addr, offset := net.JoinHostPort(string(args[0]), string(args[1])), cluster.PeerOffset
	if self := m.view.Node(m.view.Self); self != nil {
		offset = self.Peer() - self.Port
	}
	if len(args) == 3 {
		if peer, ok := command.ParseInt(args[2]); !ok || peer <= 0 || peer > 65535 {
			return cluster.Node{}, command.Error("ERR Invalid TCP bus port specified: " + string(args[2]))
		}
		addr += "@" + string(args[2])
	}
	n, err := cluster.ParseAddr(addr, offset)
	if err != nil {
		return n, command.Error("ERR Invalid node address specified: " + addr)
	}
	return n, nil
}

func (cc *clusterCommands) forget(x *command.Ctx) error {
	n, err := cc.member.topology().FindNode(x.Args[2])
	if err != nil {
		return err
	}
	if n.ID == cc.member.view.Leader {
		return command.Error("ERR this node is the leader: transfer leadership first with CLUSTER FAILOVER")
	}
	return cc.change(x, cluster.Change{Remove: n.ID})
}

// change changes the cluster, and replies when that is done. A follower passes the command on.
func (cc *clusterCommands) change(x *command.Ctx, c cluster.Change) error {
	if !cc.member.leads {
		return cc.peers.askLeader(x, x.Args)
	}
	return cc.waits.laterOK(x, func(done func(error)) { cc.member.store.Change(c, done) })
}
