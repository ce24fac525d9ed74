package app

// The peer port of a data directory that has been in a cluster.

import (
	"fmt"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/peer"
	"github.com/evald/evald/cluster/shard/mesh"
	"github.com/evald/evald/server/config"
)

const textIgnoredPort = "Ignoring cluster-port: this node joined its cluster under a release that ignored it too, so its peer port is " +
	"port + 10000. Remove the parameter"

// clusterPort returns the cluster-port that applies, or 0. Releases up to 0.3.0 accepted the parameter without effect, so it must not
// keep one of their nodes from its cluster after an upgrade.
func clusterPort(start *config.Table, rejoin bool) (port int, ignored bool) {
	if start.ClusterPort == 0 || rejoin {
		return start.ClusterPort, false
	}
	var old bool
	if id, err := peer.StoredIdentity(start.Dir); err == nil {
		old = id.PeerPort == 0
	} else if id, err := peer.AbandonedIdentity(start.Dir); err == nil { // no operator has asked for this rejoin
		old = id.PeerPort == 0
	} else if s, err := mesh.ReadState(start.Dir); err == nil { // a later step reports errors
		old = s.Group != "" && !s.Replicated && !s.HasPeerPort
	}
	if old {
		return 0, true
	}
	return start.ClusterPort, false
}

// readIdentity is peer.ReadIdentity for a node with any peer port.
func readIdentity(dir string, self cluster.Node, rejoin bool) (peer.Identity, error) {
	id, err := peer.ReadIdentity(dir, self.Host, self.Port, rejoin)
	if err != nil {
		return id, err
	}
	if id.Cluster == "" {
		id.PeerPort = self.Peer()
	}
	if known := id.Node(); known.PeerPort != self.PeerPort {
		return id, errPeerPort(known, self)
	}
	return id, nil
}

func errPeerPort(known, self cluster.Node) error {
	return fmt.Errorf("the other nodes reach %s at peer port %d, not %d: start it with the old port. To change the port, start once with "+
		"--rejoin, and write every address in --cluster as HOST:PORT@PEERPORT", self.Addr(), known.Peer(), self.Peer())
}
