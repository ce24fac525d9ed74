package server

import (
	"net"
	"slices"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/command"
)

// CLUSTER MEET, FORGET and FAILOVER change the cluster. Only the leader can; a follower passes them on to it.

// clusterMeet adds a node, which must already run and wait for its cluster. CLUSTER MEET host port [bus-port]
func (s *Server) clusterMeet(x *command.Ctx) error {
	if len(x.Args) > 5 {
		return command.SubcommandSyntax(x)
	}
	host, port := string(x.Args[2]), string(x.Args[3])
	n, ok := command.ParseInt(x.Args[3])
	if !ok {
		return command.Error("ERR Invalid TCP base port specified: " + port)
	}
	if host == "" || n <= 0 || n > 65535-busPort {
		return command.Error("ERR Invalid node address specified: " + net.JoinHostPort(host, port))
	}
	if len(x.Args) == 5 {
		if bus, ok := command.ParseInt(x.Args[4]); !ok || bus != n+busPort {
			return command.Error("ERR Invalid TCP bus port specified: other nodes use the port for clients plus 10000")
		}
	}
	for _, sh := range s.member.reachable() {
		if sh.Node(s.member.view.Self) == nil &&
			slices.ContainsFunc(sh.Nodes, func(node cluster.Node) bool { return node.Host == host && node.Port == int(n) }) {
			return errNodeInShard(sh.Number)
		}
	}
	return s.changeCluster(x, cluster.Change{Add: cluster.Node{Host: host, Port: int(n)}})
}

func (s *Server) clusterForget(x *command.Ctx) error {
	n, err := s.member.findNode(x.Args[2])
	if err != nil {
		return err
	}
	if n.ID == s.member.view.Leader {
		return command.Error("ERR this node is the leader: transfer leadership first with CLUSTER FAILOVER")
	}
	return s.changeCluster(x, cluster.Change{Remove: n.ID})
}

// changeCluster changes the cluster, and replies when that is done. A follower passes the command on.
func (s *Server) changeCluster(x *command.Ctx, c cluster.Change) error {
	if !s.member.leads {
		return s.askLeader(x, x.Args)
	}
	return s.waits.laterOK(x, func(done func(error)) { s.member.store.Change(c, done) })
}
