// Package cluster says what a node knows of its cluster. The server shows it to clients, and package replica finds it out.
package cluster

import (
	"errors"
	"fmt"
	"time"
)

// ErrMayBeStale is why a node refuses a backup or a snapshot of its data.
var ErrMayBeStale = errors.New("this node may lack acknowledged writes: it cannot confirm its data with a leader and a majority")

// A View is what a node knows of its cluster at one moment. It is never changed: a new one takes its place.
type View struct {
	Cluster string    // UUID of the cluster
	Self    uint64    // the id of this node
	Leader  uint64    // 0: not known
	Elected bool      // this node has won the election of Term, and a majority has its first entry
	Term    uint64    // of the leader: it rises with every election
	Since   time.Time // since when Leader leads
	Why     string    // why the leader changed last, in plain words
	Commit  uint64    // the newest log entry that a majority has
	Nodes   []Node    // in the order of their ids

	// Stale is how far this node's keyspace is behind the leader's, or may be if the leader does not answer.
	Stale time.Duration
	// Syncing is true until the keyspace has caught up with the leader for the first time since the store was opened, and after a reload
	// until it is as current as it was before.
	Syncing bool
	// Format is the newest store format that every member is known to read, or 0. Only the leader knows.
	Format uint64
	// ElectionTimeout is the one in effect: the parameter, plus what the round trips require.
	ElectionTimeout time.Duration
	// Preferred is a ready node with a better priority, to which the leader should transfer leadership, or 0.
	Preferred uint64
	// Uncommitted is the age of the leader's oldest write that is not committed. Followers have it from the leader.
	Uncommitted time.Duration
	// LeaderRefuses says that the leader takes no new data, because its disk or those of too many followers are full.
	LeaderRefuses bool
}

// A Node is one member of a cluster.
type Node struct {
	ID      uint64 // never used again, not even by the same machine after its directory was lost
	Host    string
	Port    int           // for clients
	Learner bool          // it does not vote: it still copies the data, or has NoVote
	Match   uint64        // the newest log entry that it has on disk. Only the leader knows
	Lag     time.Duration // since this node heard from it
	Alive   bool          // this node heard from it within the last second
	Behind  time.Duration // age of the oldest committed entry that it lacks, up to a minute. Only the leader knows

	PeerPort int `json:",omitempty"` // for other nodes; 0: Port + PeerOffset. See Peer and WithPeer

	RoundTrip time.Duration `json:"-"` // from this node, in whole ms
	Awaited   Cause         `json:"-"` // why an old uncommitted write waits for it; 0: none does
	// Unproven says that it is not Alive, but may be: this node has only just started, resumed or learnt of it.
	Unproven bool `json:"-"`

	// What the node says of itself. Only the leader knows that of others.
	Priority int  `json:"-"` // replica-priority
	NoVote   bool `json:"-"` // it wants none
	Loading  bool `json:"-"` // it has no keyspace
	Applying bool `json:"-"` // its keyspace lags
	DiskFull bool `json:"-"`
	Stalled  bool `json:"-"` // its disk
}

// Node returns the node with an id, nil if the view has none.
func (v *View) Node(id uint64) *Node {
	for i := range v.Nodes {
		if v.Nodes[i].ID == id {
			return &v.Nodes[i]
		}
	}
	return nil
}

// Outranks reports whether n has a better priority than other. As in Redis, lower is better, and 0 is the worst.
func (n *Node) Outranks(other *Node) bool {
	return n.Priority != 0 && (other.Priority == 0 || n.Priority < other.Priority)
}

// Name is the id as clients know it: 40 hex digits, of which people see the first.
func (n *Node) Name() string { return fmt.Sprintf("%016x%024d", n.ID, 0) }

// A Change adds a node, removes one, or lets the new node take the place of the old one. Fields that are zero change nothing.
type Change struct {
	Add    Node   // Its ID and address. It copies the data first, and votes when it has nearly caught up
	Remove uint64 // with Add: removed in the moment when the new node gets its vote
}

// TooOld follows the name of a node whose release cannot run in one cluster with this one.
const TooOld = "runs an older evald: a rolling upgrade starts from 0.7.0. Upgrade all nodes to 0.7.0 first, or stop all and upgrade them"
