// Package shard describes a cluster of several shards, and how their processes reach each other.
package shard

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/engine/storeformat"
)

// A Shard is what the leader of one shard has announced. An unreplicated shard has one node.
type Shard struct {
	Number int
	Term   uint64
	Leader uint64
	Nodes  []cluster.Node
	Epoch  uint64 // of two shards that claim a slot, the one with the higher epoch has it
	Slots  slots.Set
	// Format is the newest store format that all its nodes read. It is 0 if that is not known.
	Format byte `json:",omitempty"`
	// Removed is set for a shard that has left for good. In a Topology it has no nodes, and its number is not used again.
	Removed bool `json:",omitempty"`
	// Local is set only in the reply to CLUSTER TOPOLOGY, for the shard of the process that replies.
	Local *Local `json:",omitempty"`
}

// Local is what a process knows of itself, and not from announcements.
type Local struct {
	Incarnation string    // equal in all processes of one cluster, and different in a restored copy; "" while it forms
	Owned       slots.Set // by its store. Shard.Slots also has those that it owned last, and that no shard claims
	Stranger    string    `json:",omitempty"` // a node of another cluster that expects one of its shards at this address
}

// Node returns the member with an id, or nil.
func (s *Shard) Node(id uint64) *cluster.Node { return (&cluster.View{Nodes: s.Nodes}).Node(id) }

// Entrance returns the node to which clients are sent: the leader, or while it is unreachable a follower, which holds
// their commands during the election. It returns nil if no node is known.
func (s *Shard) Entrance() *cluster.Node {
	leader := s.Node(s.Leader)
	for i := range s.Nodes {
		if n := &s.Nodes[i]; (leader == nil || !leader.Alive) && n.Alive && !n.Learner {
			return n
		}
	}
	return leader
}

// CheckFormat returns an error if the shard has announced a format below storeformat.Minimum. A group of 0.7.0 does so too, until its
// leader has seen all members up, because one of them may still run an older release.
func (s *Shard) CheckFormat() error {
	if s.Term == 0 || s.Removed || s.Format >= storeformat.Minimum {
		return nil
	}
	return fmt.Errorf("shard %d does not read store format %d, or has a member that is down and may not: %s",
		s.Number, storeformat.Minimum, storeformat.UpgradeAdvice)
}

// CommonFormat returns the newest store format that the shards read, leaving out the one with the number except. It is at least
// storeformat.Minimum, because a shard that announces less gets no rows.
func CommonFormat(shards []Shard, except int) byte {
	format := byte(storeformat.Current)
	for i := range shards {
		if s := &shards[i]; s.Number != except && !s.Removed {
			format = min(format, max(s.Format, storeformat.Minimum))
		}
	}
	return format
}

// A Topology is what one process knows of all shards. It only directs clients, and may be stale. It is never changed: a new
// one replaces it.
type Topology struct {
	Shards []Shard             // by number
	Owner  [slots.Count]uint16 // a slot that nobody claims stays with its last owner
}

// A Network connects this process to the others. Its connections are authenticated and encrypted, and both ends fail within seconds
// if the other process goes silent, so they need no deadlines for that. Any goroutine may use it.
type Network interface {
	// Self returns the number of this process's shard.
	Self() int
	Topology() *Topology
	// Dial connects to a service of a node. Node 0 stands for the last known leader, so the service must check that it leads.
	Dial(ctx context.Context, shard int, node uint64, service string) (net.Conn, error)
	// RoundTrip returns the longest to a process that is connected.
	RoundTrip() time.Duration
	// Handle sets the function that gets each connection to a service, on a goroutine of its own. nil refuses them.
	Handle(service string, serve func(from int, c net.Conn))
}

// BulkService is the service whose connections do not share a socket with the others: that of slot moves.
const BulkService = "move"

// CatalogService is the service from which the other shards get shard 0's catalog.
const CatalogService = "catalog"

// Timeout extends a timeout that suits a local network by ten round trips.
// That covers an exchange, a commit at the other shard, and lost packets.
func Timeout(n Network, local time.Duration) time.Duration { return local + 10*n.RoundTrip() }
