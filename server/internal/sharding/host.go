// Package sharding is a server's part in a sharded cluster: routing by slot, forwarding, slot moves, the catalog and backups. It
// connects the protocols in cluster/shard to the event loop.
//
// It reaches the server only through the interfaces in this file. Everything runs on the loop's goroutine unless its comment
// says otherwise.
package sharding

import (
	"log/slog"
	"net"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard/mesh"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/search"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
)

// Host is what a Shard uses of its server.
type Host struct {
	KS      *engine.Keyspace
	Env     *command.Env
	Config  *config.Table
	Clock   *clock.Clock
	Log     *slog.Logger
	Indexes *search.Catalog
	Random  func() uint64
	Mesh    *mesh.Mesh // nil: the server is not a shard

	Loop    Loop
	Store   Store
	Group   Group
	Clients Clients
	Shared  Shared
}

// Loop is the event loop.
type Loop interface {
	// Unit runs f as an execution unit. It returns false if f panicked and was rolled back.
	Unit(f func()) bool
	// Units counts the units that have ended.
	Units() uint64
	// Preempted reports whether a unit is suspended. Moves and the catalog must then leave the keyspace alone.
	Preempted() bool
	// Tick reads the clock. TurnBegan is the uptime in ns at which this iteration began.
	Tick()
	TurnBegan() int64
	// Fail stops the server. Leaving reports whether it is shutting down.
	Fail(error)
	Leaving() bool

	// Any goroutine may call these. Post runs f on the loop, and Done is closed when the loop has ended.
	Wake()
	Post(f func())
	Done() <-chan struct{}
}

// Store makes the loop's turns durable.
type Store interface {
	// Persistent is false for a server without a store.
	Persistent() bool
	// Commit submits what the current turn has changed so far, unless the store is frozen.
	Commit()
	// Committed and Durable return the newest turn that was submitted, and the newest that the store has acknowledged.
	Committed() uint64
	Durable() uint64
	// Synced reports whether a turn is on disk, whatever appendfsync says. If not, it starts a sync, whose end wakes the loop.
	Synced(turn uint64) bool
	// Checkpoint copies the store, with exactly the units so far, and calls done on another goroutine. Until then the store is
	// Frozen: writes are paused.
	Checkpoint(dir string, done func(error))
	Frozen() bool
	// WriteError says why the store takes no writes, or is nil.
	WriteError() error
	UsedMemory() int64
}

// Group is the shard's Raft group. An unreplicated shard is the leader of a group of one.
type Group interface {
	View() *cluster.View
	Leads() bool
	// Fresh reports whether this follower has caught up with its leader.
	Fresh() bool
	// Transfer passes the leadership to a node. Transferring reports whether that is in progress.
	Transfer(to uint64, done func(error))
	Transferring() bool
	// CatchUp returns nil on a leader. On a follower it returns a function, for any goroutine, that calls done once the keyspace
	// has all that is committed by then.
	CatchUp() func(done func())
	// FailingOver reports whether a FAILOVER to a Redis replica is in progress.
	FailingOver() bool
}

// Clients are the server's connections.
type Clients interface {
	// Route chooses the node within the group. SlotOf returns the slot of a command's keys, route.NoSlot or route.CrossSlot.
	Route(x *command.Ctx) error
	SlotOf(spec *command.Spec, args [][]byte) int
	SlotOfTransaction(Client) int
	// Moved returns the redirection to a node, or to this group's leader if to is nil.
	Moved(c Client, slot int, to *cluster.Node) error
	// Unpark retries the commands that got route.ErrPark.
	Unpark()
	// Later blocks the client of x, and replies what work returns. work runs on a goroutine of its own.
	Later(x *command.Ctx, work func() (reply []byte, err error)) error
	// Accept serves a connection from another shard. Any goroutine may call it.
	Accept(net.Conn)
	// SlotsChanged ends what clients have open on keys that have left. gone is nil if none have.
	SlotsChanged(gone func(key string) bool)
	// Split says that other shards own slots, so that Sentinel clients can no longer be served.
	Split()
	// Feeds reports whether the server has a replica by REPLICAOF, or keeps a backlog for one to return.
	Feeds() bool

	// Pause stops writes until an uptime in ms, and Unpause ends that. Paused returns the end of the present pause, or 0, and
	// the number of pauses that have ended.
	Pause(until int64)
	Unpause()
	Paused() (until int64, ended uint64)
}

// A Client is the connection that sent a command.
type Client interface {
	// Slot is that of the running command, transaction or script.
	Slot() int
	SetSlot(int)
	// Queued returns command i of the client's transaction. spec is nil past the last.
	Queued(i int) (spec *command.Spec, args [][]byte)
	// Forwarded reports whether the connection comes from another shard.
	Forwarded() bool
	// HasParts reports whether the replies of all shards to its command have arrived, so that only their merge remains.
	HasParts() bool
	// ReadsReplica reports whether the client has sent READONLY.
	ReadsReplica() bool
	// Forwarding encodes a command for another shard, with the handshake that makes it run as this client.
	Forwarding(args [][]byte) (handshake string, command []byte)
}

// Shared is the state that the catalog changes, beyond what its row sources do.
type Shared interface {
	// DefaultUser returns that user's rules, and whether a file defines them.
	DefaultUser() (rules string, inFile bool)
	// LoadACLFile replaces the users of this process by those of the aclfile.
	LoadACLFile() error
	// Reconcile stores what this node's configuration has changed about users and modules, within a unit of a new leader.
	Reconcile(ownsCatalog bool)
	// SharesParameter reports whether all shards have the same value of p.
	SharesParameter(p *config.Parameter) bool
	FlushScripts()
	// Updated is called within the unit that has applied an update of the catalog. full says that it replaced everything.
	Updated(full bool)
	// Admitted is called once the first catalog has arrived. Clients that connected earlier must then authenticate.
	Admitted()
}
