package command

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/hll"
	"github.com/evald/evald/engine/stream"
	"github.com/evald/evald/internal/digits"
)

// Mode says where a call comes from.
type Mode uint8

// The modes.
const (
	FromClient Mode = 0
	InMulti    Mode = 1 << iota >> 1 // inside EXEC
	InScript                         // by redis.call
	Rerun                            // a blocked command is tried again
	Queueing                         // the client is in MULTI
)

// NoBlock are the modes in which a blocking command must not wait.
const NoBlock = InMulti | InScript

// Ctx is one call: the command and its arguments, the data, the client, and the reply. A Ctx is reused from
// call to call.
type Ctx struct {
	KS     *engine.Keyspace
	DB     *engine.DB // the selected database
	Env    *Env
	Client Client
	Spec   *Spec
	Args   [][]byte // Args[0] is the name, Args[1] that of a subcommand. Valid only during the call.
	Reply  Reply
	Mode   Mode
	Script *Script // the script of redis.call, or nil

	// HasID says that a call id follows the name in Args[0]. Call then leaves the command to Env.CallWithID. A handler sees neither.
	HasID bool
	// Counted is set by a handler whose error is in errorstats already, because a command inside a script
	// has thrown it.
	Counted bool
	parked  bool // the handler called Block, and the client waits
	scratch [64]byte
	entries stream.Iterator      // of the stream command that replies; in here it costs no allocation
	hll     *[hll.DenseSize]byte // see editHLL
	popped  []byte               // see popElement
}

// Client is the caller of a command, as far as commands need to know it. It is a connection of the server,
// or the caller of a script.
type Client interface {
	ID() uint64
	// Select changes the database of the connection or, inside a script, that of the script.
	Select(c *Ctx, db int)
	// Block parks the client with the command it is running.
	Block(c *Ctx, b Block)
	// Allowed returns nil, or the NOPERM error of the client's user for this call.
	Allowed(c *Ctx) error
	// Refuses returns an error if the state of the connection or of the server forbids the call now, or
	// nil. Check asks it last.
	Refuses(c *Ctx) error
	// ReadsAllKeys reports whether the client's user may run this call and read every key, whatever its name.
	ReadsAllKeys(c *Ctx) bool
	// Authenticated reports whether the client may run more than AUTH, HELLO, QUIT and RESET.
	Authenticated() bool
}

// Block describes what a blocked client waits for. As soon as one of the keys may serve the command, the
// command runs again.
type Block struct {
	Keys    [][]byte
	Type    engine.Type // only keys of this type can serve the command
	Wait    int64       // ms; 0: for ever
	OnGone  bool        // also run again when a key is deleted or changes type (XREADGROUP)
	Timeout func(r Reply)
	// RetryAt is a time in Unix ms at which the command runs again even if no key has changed, or 0.
	RetryAt int64
	// TimeoutShowsData holds the reply of Timeout until what the command has read is durable.
	TimeoutShowsData bool
	// Roles is nil, or has a number for each key. Calls of one command that have a key in the same role then form a FIFO queue:
	// while the first stays blocked, neither that key nor RetryAt makes the others run.
	Roles []int
}

// Block parks the caller and returns true. In a script or a transaction nothing waits: there it returns
// false, and the handler replies at once as if the time had run out.
func (c *Ctx) Block(b Block) bool {
	if c.Mode&NoBlock != 0 {
		return false
	}
	c.Client.Block(c, b)
	c.parked = true
	return true
}

// Env is the state of the server that calls need to know. The loop owns it and changes it.
type Env struct {
	Table *Table
	// Nanotime is a monotonic clock in ns, for timing calls.
	Nanotime func() int64
	// Mark is the time at which the last call ended, or 0 if the next one does not follow at once. Reading
	// the clock costs as much as a small command, so calls in a row share a reading.
	Mark int64
	// Away is how long, in ns, scripts were set aside so far. The duration of a call leaves that time out.
	Away int64
	// Redis74 says that the server reports version 7.4. Replies then leave out the fields that Redis 8 added.
	Redis74 bool
	// Loading is true until the store has been read.
	Loading bool
	// ReadOnlyReplica refuses writes.
	ReadOnlyReplica bool
	// Redirect returns an error for a call that another node of the cluster must run. nil: there is no cluster.
	Redirect func(c *Ctx) error
	// Split reports whether other shards have some of the keys. nil: this is no shard.
	Split func() bool
	// Standalone lets no-cluster scripts run despite Redirect: the server is an unreplicated shard with all slots.
	Standalone bool
	// HasCallbacks, if set, reports whether a database has triggers or jobs registered.
	HasCallbacks func(db int) bool
	// GuardStream, if set, is called before XADD or XTRIM changes a stream that triggers may watch. It returns the trim without the
	// entries that wait for a consumer. Only a call that adds can be refused.
	GuardStream func(c *Ctx, s *stream.Stream, adds bool, trim stream.TrimSpec) (stream.TrimSpec, error)
	// Unmetered, if set, runs work that does not count for the run-time limit of the running script.
	Unmetered func(work func())
	// Offload, if set, runs work on another goroutine and serves other clients until it has returned. It can raise engine.Conflict.
	// If the running command cannot be preempted, it returns false at once. With nil it only reports that.
	Offload func(work func()) bool
	// Postponed, if set, returns the ns since the running command first raised engine.Conflict, or 0.
	Postponed func() int64
	// OutOfMemory says that the memory was over maxmemory when the client's command began, and that no key could be evicted.
	OutOfMemory bool
	// EvictionHeldUp says that keys can be evicted once a preempted unit has ended: see RefuseForMemory.
	EvictionHeldUp bool
	// Fits reports whether maxmemory allows a command to allocate more bytes, total with its earlier ones. It may be nil.
	Fits func(total, more int64) bool
	// RefuseWrites is the MISCONF or NOREPLICAS error with which writes are refused now, or nil.
	RefuseWrites error
	// Removals says which writes run in spite of RefuseWrites, because they make room on the disk.
	Removals Removals
	// UseReserve reports whether a script with the flag allow-oom may add data while only removals are admitted. It may be nil.
	UseReserve func() bool
	// MaxUnit is max-unit-bytes, the limit for the rows of a command, a script or a transaction. 0 means no
	// limit.
	MaxUnit int
	// Memory answers the MEMORY command. If it is nil, only the keyspace's own count is known.
	Memory Memory
	// MaxBulk is proto-max-bulk-len: the longest string a command may build.
	MaxBulk int
	// QueryMemory is query-max-memory, the base of a Budget. 0 means no limit.
	QueryMemory int
	// CallWithID replays a call that has Ctx.HasID, or runs its handler.
	CallWithID Handler
	// OnError is called with the text of every error reply, for errorstats.
	OnError func(msg string)
	// AfterCall, if set, is called after every finished call with its duration in ns, for SLOWLOG and LATENCY.
	AfterCall func(c *Ctx, nanos int64)

	spareItems *items // see Ctx.items
}

// Notify sends a keyspace event about key in the selected database.
func (c *Ctx) Notify(class engine.EventClass, name string, key []byte) { c.DB.Notify(class, name, key) }

// ReplyDecimal replies n as a string, without allocating.
func (c *Ctx) ReplyDecimal(n int64) { c.Reply.Bulk(digits.AppendInt(c.scratch[:0], n)) }
