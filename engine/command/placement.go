package command

// Where a command runs among shards, and how it reaches replicas. A Spec declares both.

// Placement says which shard runs a command that has no keys. Clients cannot know that, so the server forwards the command.
type Placement uint8

// The placements.
const (
	// OnAnyShard runs where the client is connected.
	OnAnyShard Placement = iota
	// OnCatalog changes what all shards share, and runs on shard 0.
	OnCatalog
	// OnCatalogIfShared is OnCatalog unless the parameters that the command sets belong to one node.
	OnCatalogIfShared
	// HereThenCatalog runs where the client is connected, and then on shard 0 if that is up.
	HereThenCatalog
	// WithIndex runs on the shard with the documents of the index that the first argument names.
	WithIndex
	// WithIndexThenCatalog is OnCatalog. If the second argument is DD, it first runs WithIndex.
	WithIndexThenCatalog
	// WithJob runs on the shard that owns the slot of the job key, the third argument.
	WithJob
	// OnAllShards reads the keys of every shard. The node where the client is connected merges their replies.
	OnAllShards
	// WithCursor is WithIndex for a subcommand, whose first argument names the index. It is never sent twice.
	WithCursor
)

// Replication says how a command takes part in replication from and to Redis. Raft replicates rows, and ignores it.
type Replication uint8

// The replication modes.
const (
	// ByEffects sends replicas the command's changes. A primary may send the command if it writes, and neither administers the
	// server nor runs a script.
	ByEffects Replication = iota
	// Verbatim sends replicas the command itself. It must be a module's, and have the same effect there.
	Verbatim
	// AlwaysAccepted is ByEffects, but a primary may send the command whatever its flags are.
	AlwaysAccepted
	// NeverAccepted is ByEffects, but a primary may not send the command.
	NeverAccepted
)
