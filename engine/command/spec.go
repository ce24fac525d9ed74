package command

// Flags are a command's flags, as COMMAND INFO lists them.
type Flags uint32

// The flags that a Spec declares. Names follow Redis's command JSON.
const (
	Write Flags = 1 << iota
	ReadOnly
	DenyOOM
	Admin
	PubSub
	NoScript
	Blocking
	Loading // allowed while loading
	Stale
	SkipMonitor
	SkipSlowlog
	Asking
	Fast
	NoAuth
	MayReplicate
	SentinelOnly
	NoMandatoryKeys
	Protected
	NoAsyncLoading
	NoMulti
	AllowBusy
	MovableKeys // derived: some keys are found by a count or keyword
	TouchesArbitraryKeys
	Internal // extension commands: left out of comparisons with Redis
	// Derives marks commands whose writes may be larger than their arguments, because they come from other keys
	// or are packed. NewTable sets it where the keys show it.
	Derives
	// Subscribed marks the commands that a RESP2 client may run while it is subscribed to a channel.
	Subscribed
	// LeaderOnly marks commands that only the leader of a cluster can answer, although they touch no key.
	LeaderOnly
	// ClusterWide marks the commands that change settings of all nodes of a cluster.
	ClusterWide
	// NodeLocal marks the commands that show or change one node of a cluster. They act on the node that the client has dialled, even if
	// its other commands are proxied to the leader. Together with ClusterWide, the arguments decide.
	NodeLocal
	// Diagnostic marks statistics and settings of the connection that are not NodeLocal. See Spec.IsDiagnostic.
	Diagnostic
)

// Grows are the flags of commands that may add data. Deleting is never refused.
const Grows = Write | DenyOOM

var flagNames = [...]string{"write", "readonly", "denyoom", "admin", "pubsub", "noscript", "blocking", "loading", "stale",
	"skip_monitor", "skip_slowlog", "asking", "fast", "no_auth", "may_replicate", "sentinel", "no_mandatory_keys", "protected",
	"no_async_loading", "no_multi", "allow_busy", "movablekeys", "touches_arbitrary_keys"}

// hiddenFlags are flags that COMMAND INFO does not show, as in Redis.
const hiddenFlags = SentinelOnly | Protected | MayReplicate | Internal | TouchesArbitraryKeys | Derives |
	Subscribed | LeaderOnly | ClusterWide | NodeLocal | Diagnostic

// Group is the group of COMMAND DOCS.
type Group string

// The groups.
const (
	GroupGeneric      Group = "generic"
	GroupString       Group = "string"
	GroupBitmap       Group = "bitmap"
	GroupHash         Group = "hash"
	GroupList         Group = "list"
	GroupSet          Group = "set"
	GroupSortedSet    Group = "sorted-set"
	GroupStream       Group = "stream"
	GroupGeo          Group = "geo"
	GroupHyperLogLog  Group = "hyperloglog"
	GroupPubSub       Group = "pubsub"
	GroupTransactions Group = "transactions"
	GroupScripting    Group = "scripting"
	GroupConnection   Group = "connection"
	GroupServer       Group = "server"
	GroupCluster      Group = "cluster"
	GroupModule       Group = "module"
)

// Handler runs one command: parse, look up, validate, mutate, reply. It returns an error only before it has
// mutated or replied.
type Handler func(c *Ctx) error

// Spec declares one command, or one subcommand.
type Spec struct {
	Name        string // lower case
	Arity       int    // number of arguments with the name; negative: at least
	Flags       Flags
	Keys        []KeySpec
	Group       Group
	Categories  string // extra ACL categories, space-separated, that the flags and group don't imply
	Module      string // the name of its module, if it has one
	Since       string
	Complexity  string
	Summary     string
	Syntax      string      // arguments after the name, as redis.io prints them
	ArgTypes    [][2]string // names in Syntax with their types in COMMAND DOCS; nil: the names imply the types
	Tips        []string
	Placement   Placement
	Replication Replication
	Do          Handler
	// CallsFunction marks FCALL and FCALL_RO: see Script.CallsFunctions.
	CallsFunction bool
	// FlagsOf, if set, returns the flags of one call, for commands whose refusals depend on the arguments.
	// Their number fits Arity.
	FlagsOf func(s *Spec, args [][]byte) Flags
	// FindKeys, if set, returns the keys of one call. Keys then only documents them.
	FindKeys func(args [][]byte) []KeyRef
	After    func(c *Ctx, nanos int64) // called after every finished call with its duration; may be nil
	Sub      []Spec                    // subcommands; Do is then nil or runs for the container alone

	id     int
	full   string // "config|get" for a subcommand
	parent *Spec
	sub    map[string]*Spec
	usage  Usage

	bundled bool  // it belongs to a module that comes with the server
	hides   *Spec // the bundled command whose name it has taken
}

// CallFlags returns the flags of a call with these arguments.
func (s *Spec) CallFlags(args [][]byte) Flags {
	if s.FlagsOf == nil {
		return s.Flags
	}
	return s.FlagsOf(s, args)
}

// IsDiagnostic reports whether the command concerns a node or the connection, and so must answer while commits stall. Its reply waits only
// for the keys and rows that its handler reads.
func (s *Spec) IsDiagnostic() bool {
	return s.Flags&(NodeLocal|Diagnostic) != 0 || s.Group == GroupConnection
}

// ID is the command's number in its table, dense from 0, subcommands included.
func (s *Spec) ID() int { return s.id }

// FullName is the name that errors, stats and ACL rules use: "get", "config|get".
func (s *Spec) FullName() string { return s.full }

// Parent is the container of a subcommand, or nil.
func (s *Spec) Parent() *Spec { return s.parent }

// Usage returns the counters behind INFO commandstats and latencystats.
func (s *Spec) Usage() *Usage { return &s.usage }

// Usage counts a command's calls. Times are in ns.
type Usage struct {
	Calls, Rejected, Failed uint64
	Nanos                   uint64
	Buckets                 []uint32 // latency histogram, made at the first timed call
}
