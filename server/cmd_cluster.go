package server

import (
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/help"
	"github.com/evald/evald/server/internal/sharding"
	"github.com/evald/evald/server/internal/topology"
)

// clustered returns the handler of a command that only a member of a cluster has. Other servers reply as a standalone Redis.
func (m *member) clustered(do command.Handler) command.Handler {
	return func(x *command.Ctx) error {
		if m.view == nil || hidesCluster(m.modeOf(x.Client)) {
			return command.Error("ERR This instance has cluster support disabled")
		}
		return do(x)
	}
}

// replicated is clustered for the commands that change a Raft group.
func (m *member) replicated(do command.Handler) command.Handler {
	return m.clustered(func(x *command.Ctx) error {
		if m.store == nil {
			return command.Error("ERR this shard has no replicas: add shards with --join, and remove them with CLUSTER FORGETSHARD")
		}
		return do(x)
	})
}

// never returns the handler of a command that makes no sense here, and the reason.
func (m *member) never(reason string) command.Handler {
	return m.clustered(func(*command.Ctx) error {
		if reason == slotsFixed && m.shards != nil {
			return command.Error("ERR slots move only with their keys: use evald cluster rebalance")
		}
		return command.Error("ERR " + reason)
	})
}

const (
	slotsFixed  = "every node has all slots: there is nothing to assign"
	epochsFixed = "Raft elects the leader: epochs cannot be set"

	// unsupported begins the summary of a command that is always refused.
	unsupported  = "Not supported: "
	slotsSummary = unsupported + "slots move only with their keys, by CLUSTER MIGRATESLOTS or `evald cluster rebalance`."
)

// Flags of the commands for administrators.
const (
	clusterAdmin  = command.Admin | command.Stale
	clusterChange = clusterAdmin | command.NoAsyncLoading
)

// clusterCommands has CLUSTER and the commands around it.
type clusterCommands struct {
	ks         *engine.Keyspace
	leadership *leadership
	member     *member
	peers      *peers
	shards     *sharding.Shard
	waits      *waits
}

// commands declares the CLUSTER commands.
func (cc *clusterCommands) commands() []command.Spec {
	return command.Family(command.GroupCluster, []command.Spec{
		{Name: "cluster", Arity: -2, Since: "3.0.0",
			Summary:    "A container for Redis Cluster commands.",
			Complexity: "Depends on subcommand.",
			Sub: slices.Concat(cc.member.clusterQuestions(), cc.member.clusterSlotCommands(), cc.changes(),
				cc.member.shardCommands(), cc.shards.Commands(cc.member.clustered))},
		{Name: "asking", Arity: 1, Since: "3.0.0", Do: cc.member.clustered(cc.member.asking),
			Flags: command.Fast | command.Diagnostic, Categories: "connection",
			Summary:    "Signals that a cluster client is following an -ASK redirect.",
			Complexity: "O(1)"},
		{Name: "readonly", Arity: 1, Since: "3.0.0", Do: cc.member.clustered(cc.member.readOnly),
			Flags: command.Fast | command.Loading | command.Stale | command.Diagnostic, Categories: "connection",
			Summary:    "Enables read-only queries for a connection to a Redis Cluster replica node.",
			Complexity: "O(1)"},
		{Name: "readwrite", Arity: 1, Since: "3.0.0", Do: cc.member.clustered(cc.member.readWrite),
			Flags: command.Fast | command.Loading | command.Stale | command.Diagnostic, Categories: "connection",
			Summary:    "Enables read-write queries for a connection to a Redis Cluster replica node.",
			Complexity: "O(1)"},
	})
}

// clusterQuestions declares what tells of the nodes.
func (m *member) clusterQuestions() []command.Spec {
	return []command.Spec{
		{Name: "info", Arity: 2, Since: "3.0.0", Do: m.clustered(m.shows(topology.Map.ClusterInfo)),
			Flags:      command.Stale | command.NodeLocal,
			Summary:    "Returns information about the state of a node.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "nodes", Arity: 2, Since: "3.0.0", Do: m.namingLeader(m.shows(topology.Map.ClusterNodes)),
			Flags:      command.Stale | command.NodeLocal,
			Summary:    "Returns the cluster configuration for a node.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "shards", Arity: 2, Since: "7.0.0", Do: m.namingLeader(m.slotMap(topology.Map.ClusterShards)),
			Flags:      command.Loading | command.Stale | command.Diagnostic,
			Summary:    "Returns the mapping of cluster slots to shards.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "slots", Arity: 2, Since: "3.0.0", Do: m.namingLeader(m.slotMap(topology.Map.ClusterSlots)),
			Flags:      command.Loading | command.Stale | command.Diagnostic,
			Summary:    "Returns the mapping of cluster slots to nodes.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "links", Arity: 2, Since: "7.0.0", Do: m.clustered(m.clusterLinks),
			Flags:      command.Stale | command.NodeLocal,
			Summary:    "Returns a list of all TCP links to and from peer nodes.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "myid", Arity: 2, Since: "3.0.0", Do: m.clustered(m.clusterMyID),
			Flags:      command.Stale | command.NodeLocal,
			Summary:    "Returns the ID of a node.",
			Complexity: "O(1)"},
		{Name: "myshardid", Arity: 2, Since: "7.2.0", Do: m.clustered(m.shows(topology.Map.ClusterMyShardID)),
			Flags:      command.Stale | command.Diagnostic,
			Summary:    "Returns the shard ID of a node.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "replicas", Arity: 3, Since: "5.0.0", Do: m.clustered(m.shows(topology.Map.ClusterReplicas)),
			Flags:      clusterAdmin | command.Diagnostic,
			Syntax:     "node-id",
			Summary:    "Lists the replica nodes of a master node.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "slaves", Arity: 3, Since: "3.0.0", Do: m.clustered(m.shows(topology.Map.ClusterReplicas)),
			Flags:      clusterAdmin,
			Syntax:     "node-id",
			Summary:    "Lists the replica nodes of a master node.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "count-failure-reports", Arity: 3, Since: "3.0.0", Do: m.clustered(m.shows(topology.Map.FailureReports)),
			Flags:      clusterAdmin | command.NodeLocal,
			Syntax:     "node-id",
			Summary:    "Returns the number of active failure reports active for a node.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "help", Arity: 2, Since: "5.0.0", Do: m.clustered(clusterHelp),
			Flags:      command.Loading | command.Stale,
			Summary:    "Returns helpful text about the different subcommands.",
			Complexity: "O(1)"},
	}
}

// clusterSlotCommands declares what concerns slots and their keys.
func (m *member) clusterSlotCommands() []command.Spec {
	return []command.Spec{
		{Name: "keyslot", Arity: 3, Since: "3.0.0", Do: m.clustered(keySlot),
			Flags:      command.Stale,
			Syntax:     "key",
			Summary:    "Returns the hash slot for a key.",
			Complexity: "O(1)"},
		{Name: "countkeysinslot", Arity: 3, Since: "3.0.0", Do: m.clustered(countKeysInSlot),
			Flags:      command.Stale,
			Syntax:     "slot",
			Summary:    "Returns the number of keys in a hash slot.",
			Complexity: "O(1)"},
		{Name: "getkeysinslot", Arity: 4, Since: "3.0.0", Do: m.clustered(getKeysInSlot),
			Flags:      command.Stale,
			Syntax:     "slot count",
			Summary:    "Returns the key names in a hash slot.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "addslots", Arity: -3, Since: "3.0.0", Do: m.never(slotsFixed),
			Flags:      clusterChange,
			Syntax:     "slot [slot ...]",
			Summary:    slotsSummary,
			Complexity: "O(1)"},
		{Name: "addslotsrange", Arity: -4, Since: "7.0.0", Do: m.never(slotsFixed),
			Flags:      clusterChange,
			Syntax:     "start-slot end-slot [start-slot end-slot ...]",
			Summary:    slotsSummary,
			Complexity: "O(1)"},
		{Name: "delslots", Arity: -3, Since: "3.0.0", Do: m.never(slotsFixed),
			Flags:      clusterChange,
			Syntax:     "slot [slot ...]",
			Summary:    slotsSummary,
			Complexity: "O(1)"},
		{Name: "delslotsrange", Arity: -4, Since: "7.0.0", Do: m.never(slotsFixed),
			Flags:      clusterChange,
			Syntax:     "start-slot end-slot [start-slot end-slot ...]",
			Summary:    slotsSummary,
			Complexity: "O(1)"},
		{Name: "flushslots", Arity: 2, Since: "3.0.0", Do: m.never(slotsFixed),
			Flags:      clusterChange,
			Summary:    slotsSummary,
			Complexity: "O(1)"},
		{Name: "setslot", Arity: -4, Since: "3.0.0", Do: m.never(slotsFixed),
			Flags:      clusterChange,
			Syntax:     "slot <IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE>",
			Summary:    slotsSummary,
			Complexity: "O(1)"},
	}
}

// changes declares what changes the nodes, or would in Redis.
func (cc *clusterCommands) changes() []command.Spec {
	return []command.Spec{
		{Name: "failover", Arity: -2, Since: "3.0.0", Do: cc.member.replicated(cc.leadership.clusterFailover),
			Flags:      clusterChange | command.NodeLocal,
			Syntax:     "[FORCE | TAKEOVER]",
			Summary:    "Forces a replica to perform a manual failover of its master.",
			Complexity: "O(1)"},
		{Name: "forget", Arity: 3, Since: "3.0.0", Do: cc.member.replicated(cc.forget),
			Flags:      clusterChange,
			Syntax:     "node-id",
			Summary:    "Removes a node from the nodes table.",
			Complexity: "O(1)"},
		{Name: "meet", Arity: -4, Since: "3.0.0", Do: cc.member.replicated(cc.meet),
			Flags:      clusterChange,
			Syntax:     "ip port [cluster-bus-port]",
			Summary:    "Forces a node to handshake with another node.",
			Complexity: "O(1)"},
		{Name: "replicate", Arity: 3, Since: "3.0.0", Do: cc.member.never("every follower replicates the leader automatically"),
			Flags:      clusterChange,
			Syntax:     "node-id",
			Summary:    unsupported + "every follower replicates the leader automatically.",
			Complexity: "O(1)"},
		{Name: "reset", Arity: -2, Since: "3.0.0", Do: cc.member.never("to remove a node, send CLUSTER FORGET to the leader"),
			Flags:      clusterAdmin | command.NoScript,
			Syntax:     "[HARD | SOFT]",
			Summary:    unsupported + "to remove a node, send CLUSTER FORGET to the leader.",
			Complexity: "O(1)"},
		{Name: "saveconfig", Arity: 2, Since: "3.0.0", Do: cc.member.clustered(func(x *command.Ctx) error { x.Reply.Status("OK"); return nil }),
			Flags:      clusterChange,
			Summary:    "Does nothing: the cluster configuration is always saved.",
			Complexity: "O(1)"},
		{Name: "bumpepoch", Arity: 2, Since: "3.0.0", Do: cc.member.never(epochsFixed),
			Flags:      clusterChange,
			Summary:    unsupported + "Raft elects the leader, without epochs.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "set-config-epoch", Arity: 3, Since: "3.0.0", Do: cc.member.never(epochsFixed),
			Flags:      clusterChange,
			Syntax:     "config-epoch",
			Summary:    unsupported + "Raft elects the leader, without epochs.",
			Complexity: "O(1)"},
	}
}

var clusterUsage = strings.Split(`ASSIGN <assignment>
    Set this shard's slots. Used by evald cluster recover.
CANCELSLOTMIGRATIONS
    Cancel the slot moves from this shard that have not committed.
COUNTKEYSINSLOT <slot>
    Return the number of keys in <slot>.
FAILOVER [FORCE|TAKEOVER]
    Make this node the leader. On the leader: transfer leadership to another node.
FORGET <node-id>
    Remove a node from the cluster.
FORGETSHARD <number> [FORCE]
    Remove a shard that has no slots. FORCE: even if it is down.
GETKEYSINSLOT <slot> <count>
    Return key names stored by current node in a slot.
GETSLOTMIGRATIONS
    List the active and recent slot moves of this shard.
INFO
    Return information about the cluster.
INSPECT [CATALOG]
    Return this shard's state as JSON. Used by evald cluster recover.
KEYSLOT <key>
    Return the hash slot for <key>.
LINKS
    Return information about all network links between this node and its peers.
    Output format is an array where each array element is a map containing attributes of a link
MEET <host> <port> [<peer-port>]
    Add a node to the cluster.
MIGRATESLOTS SLOTSRANGE <start> <end> [<start> <end> ...] NODE <node-id>
    Move slots to the shard of a node.
MYID
    Return the node id.
MYSHARDID
    Return the node's shard id.
NODES
    Return cluster configuration seen by node. Output format:
    <id> <ip:port> <flags> <master> <pings> <pongs> <epoch> <link> <slot> ...
REPLICAS <node-id>
    Return <node-id> replicas.
SLOT-STATS (SLOTSRANGE <start> <end> | ORDERBY (key-count|memory-bytes) [LIMIT <n>] [ASC|DESC] | RULES <cursor>)
    Return the number of keys and bytes per slot, or scan for compaction rules across slots.
SLOTS
    Return information about slots range mappings. Each range is made of:
    start, end, master and replicas IP addresses, ports and ids
SHARDS
    Return information about slot range mappings and the nodes associated with them.
TOPOLOGY
    Return the number, nodes and slots of every shard as JSON.`, "\n")

func clusterHelp(x *command.Ctx) error { return help.Reply(x.Reply, "cluster", clusterUsage) }
