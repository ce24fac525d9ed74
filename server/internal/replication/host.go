// Package replication connects a server with Redis, Valkey or another evald through Redis's replication protocol. It is independent of
// Raft: in a cluster the leader holds the connections, and followers get the resulting rows.
//
//	upstream.go    this server as a replica; replay.go applies the primary's commands
//	downstream.go  this server as a primary; snapshot.go writes full syncs
//	failover.go    exchanging these roles without losing a write
//	history.go     refusing a full sync from a primary that has lost its data
//	abilities.go   refusing a full sync that the replica could not load
//
// Everything runs on the event loop, except the writing of a snapshot. The package reaches the server only through Host.
// server/redisrepl has the wire protocol.
package replication

import (
	"log/slog"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/trigger"
	"github.com/evald/evald/server/certs"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/output"
)

// Host is what replication uses of the server.
type Host struct {
	Config       *config.Table
	Clock        *clock.Clock
	Log          *slog.Logger
	KS           *engine.Keyspace
	Env          *command.Env
	Certs        *certs.InForce
	Triggers     *trigger.Dispatcher
	RedisVersion string // for the header of RDB files
	// CodecsWith returns the codecs of a server that has only the libraries of a FUNCTION DUMP payload. Any goroutine may call it.
	CodecsWith func(libraries []byte) (engine.ModuleCodecs, error)
	// LayoutsWith is the same for the layouts of its types.
	LayoutsWith func(libraries []byte) (engine.ModuleLayouts, error)
	// InspectModules loads the modules among the code of libraries. Any goroutine may call it.
	InspectModules func(sources []string) ([]*scripting.Inspected, error)

	Loop
	Store
	Group
	Clients
}

// Loop is the event loop.
type Loop interface {
	// Wake starts an iteration. Any goroutine may call it.
	Wake()
	// Unit runs f as an execution unit. It returns false if a panic or a conflict has rolled that back.
	Unit(f func()) bool
	// PauseWrites makes clients' writes wait. resume restores the CLIENT PAUSE that was in effect before.
	PauseWrites() (resume func())
	// UsedMemory returns the bytes that maxmemory limits.
	UsedMemory() int64
	// Libraries returns a payload like that of FUNCTION DUMP, with the attributes that the medium holds.
	Libraries(attribute.Medium) []byte
	// ModuleFiles returns such a payload with the libraries of loadmodule lines, or nil.
	ModuleFiles() []byte
}

// Store makes data durable. A turn is the commit batch of one iteration of the loop.
type Store interface {
	// Persistent reports whether there is a store at all.
	Persistent() bool
	// NewestTurn returns the turn whose commit makes all finished units durable, and Durable the newest that is committed.
	NewestTurn() uint64
	Durable() uint64
	// Synced reports whether a turn is on disk, whatever appendfsync says. If not, it starts an fsync that wakes the loop.
	Synced(turn uint64) bool
	// CommitNow commits the open turn, and CommitIfLarge does so if that has reached its size limit.
	CommitNow()
	CommitIfLarge()
	// WriteError returns why the store takes no writes, or nil.
	WriteError() error

	// Freeze keeps the stored rows unchanged until any goroutine calls thaw. CommitWaits reports whether a commit would block on that.
	Freeze() (thaw func())
	Frozen() bool
	CommitWaits() bool
	// FlushAhead returns work for another goroutine that shortens the next freeze, or nil.
	FlushAhead() func()
	// RowReader returns a function with which another goroutine reads the frozen rows. If the store cannot do that, it returns nil once
	// everything is durable, and the caller reads the keyspace instead.
	RowReader() (func(read func(engine.RowScanner) error) error, error)
}

// Group is the server's Raft group or shard. A single server is the leader of none.
type Group interface {
	InCluster() bool
	Leads() bool
	// Transferring reports whether the leader is handing its leadership over.
	Transferring() bool
	// GoodFollowers counts the followers that min-replicas-to-write accepts.
	GoodFollowers() int
	// RaftRole replies to ROLE, and RaftInfo writes Redis's fields of INFO replication.
	RaftRole(x *command.Ctx) error
	RaftInfo(b *strings.Builder)
	// Replayable refuses a primary's command that names a key of another shard.
	Replayable(spec *command.Spec, args [][]byte) error
}

// Clients are the server's connections, and the messages between them.
type Clients interface {
	// ConnOf returns the connection of a command's client.
	ConnOf(c command.Client) Conn
	// UnblockWriters fails and closes the clients that are blocked in a command that writes.
	UnblockWriters()
	// ShowSnapshot tells the clients in MONITOR that a replica's snapshot has the commands so far, and no later ones.
	ShowSnapshot(replica Conn)
	// Acknowledged lets WAIT and WAITAOF count the replicas again.
	Acknowledged()

	// CollectMessages says whether published messages are kept for EachMessage, which visits those of the running unit.
	CollectMessages(on bool)
	EachMessage(visit func(kind string, channel, payload []byte))
	// Mark returns how many messages the running unit has queued, and Unwind drops those after a mark.
	Mark() int
	Unwind(mark int)

	// BeginReplay returns the connection that stands for a primary. It has all permissions, and is the running client until EndReplay.
	BeginReplay(primary string, db int) Conn
	EndReplay()
}

// A Conn is the connection of a replica.
type Conn interface {
	Client() command.Client
	Addr() string
	UserName() string
	DB() *engine.DB
	// Replica returns where the connection keeps its state. That is nil before the first replication command.
	Replica() **Replica
	// Dedicated reports whether the connection gets nothing but replies: no messages, invalidations or MONITOR output.
	Dedicated() bool
	// Protect exempts it from maxmemory-clients.
	Protect()
	// Socket returns its TCP socket, or -1.
	Socket() int
	// LastActive returns the uptime at which it last sent something.
	LastActive() int64

	// Output is its buffer. Wrote must follow an addition that is no reply.
	Output() *output.Buffer
	Wrote()
	// Unsent returns the bytes that its peer has not taken, and Congested whether the socket is full.
	Unsent() int
	Congested() bool

	Close()
	CloseAfterOutput()
	Closed() bool
}
