// Package sentinel lets clients that find their server through Redis Sentinel use a cluster unchanged. Every node answers their questions
// on a port of its own. No Sentinel runs behind it: the answers describe the Raft group, whose leader is the master. It runs on the
// event loop.
package sentinel

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/info"
)

// downAfter is the silence after which a node counts as dead.
const downAfter = time.Second

// Group is this node's view of its Raft group.
type Group interface {
	View() *cluster.View
	// Master returns the leader, or the node that clients should try while there is none. It is never nil.
	Master() *cluster.Node
	// Votes returns how many voters are alive, and how many make a majority.
	Votes() (alive, quorum int)
	// Offset returns how much of the log a node has.
	Offset(n *cluster.Node) uint64
	// Priority returns a node's replica-priority.
	Priority(n *cluster.Node) int
	// FailoverTimeout returns how long a transfer of leadership may take.
	FailoverTimeout() time.Duration
}

// A Sentinel answers INFO, ROLE and SENTINEL.
type Sentinel struct {
	Config  *config.Table
	Clock   *clock.Clock
	Group   Group
	Port    int
	Version string // of Redis, as the server reports it
	// Failover transfers leadership, and then replies what translate makes of the reply to CLUSTER FAILOVER.
	Failover func(x *command.Ctx, translate func(reply []byte) []byte) error
	// Address returns the IP address of a client.
	Address func(command.Client) netip.Addr

	learned   learned
	announced announced
	events    []Event // of the running Observe
}

func (t *Sentinel) hasLeader() bool { return t.Group.View().Node(t.Group.View().Leader) != nil }
func (t *Sentinel) id() string      { return (&cluster.Node{ID: t.Group.View().Self}).Name() }

func (t *Sentinel) myID(x *command.Ctx) error {
	x.Reply.BulkString(t.id())
	return nil
}

// Commands declares the commands.
func (t *Sentinel) Commands() []command.Spec {
	return command.Family(command.GroupServer, []command.Spec{
		{Name: "info", Arity: -1, Since: "2.8.4", Do: t.info,
			Summary: "Returns information about the Sentinel."},
		{Name: "role", Arity: 1, Since: "2.8.4", Do: t.role,
			Summary: "Returns the replication role."},
		{Name: "sentinel", Arity: -2, Since: "2.8.4",
			Summary: "A container for Sentinel commands.",
			Sub: append(t.adminCommands(), []command.Spec{
				{Name: "ckquorum", Arity: 3, Since: "2.8.4", Do: t.ckquorum,
					Summary: "Checks whether another node could become the leader."},
				{Name: "get-master-addr-by-name", Arity: 3, Since: "2.8.4", Do: t.masterAddr,
					Summary: "Returns the address of the leader."},
				{Name: "master", Arity: 3, Since: "2.8.4", Do: t.master,
					Summary: "Returns the state of the leader."},
				{Name: "masters", Arity: 2, Since: "2.8.4", Do: t.masters,
					Summary: "Returns the state of the leader, in a list."},
				{Name: "myid", Arity: 2, Since: "2.8.4", Do: t.myID,
					Summary: "Returns the ID of the node."},
				{Name: "replicas", Arity: 3, Since: "2.8.4", Do: t.replicas,
					Summary: "Returns the state of the other nodes."},
				{Name: "sentinels", Arity: 3, Since: "2.8.4", Do: t.sentinels,
					Summary: "Returns the other nodes as Sentinels."},
				{Name: "slaves", Arity: 3, Since: "2.8.4", Do: t.replicas,
					Summary: "Returns the state of the other nodes."},

				// Valkey's names.
				{Name: "get-primary-addr-by-name", Arity: 3, Since: "8.0.0", Do: t.masterAddr,
					Summary: "Returns the address of the leader."},
				{Name: "primaries", Arity: 2, Since: "8.0.0", Do: t.masters,
					Summary: "Returns the state of the leader, in a list."},
				{Name: "primary", Arity: 3, Since: "8.0.0", Do: t.master,
					Summary: "Returns the state of the leader."},
			}...)},
	})
}

func (t *Sentinel) info(x *command.Ctx) error {
	var b strings.Builder
	n, status := t.Group.Master(), "ok"
	if !t.hasLeader() {
		status = "odown"
	}
	b.WriteString("# Server\r\n")
	info.Fields(&b, "redis_version", t.Version, "redis_mode", "sentinel", "run_id", t.id(),
		"tcp_port", t.Port)
	b.WriteString("\r\n# Sentinel\r\n")
	master := info.Parts{"name", t.names(x)[0], "status", status, "address", fmt.Sprintf("%s:%d", n.Host, n.Port),
		"slaves", len(t.Group.View().Nodes) - 1, "sentinels", len(t.Group.View().Nodes)}
	info.Fields(&b, "sentinel_masters", 1, "sentinel_tilt", 0, "sentinel_running_scripts", 0,
		"sentinel_scripts_queue_length", 0, "sentinel_simulate_failure_flags", 0, "master0", master)
	x.Reply.Verbatim("txt", b.String())
	return nil
}

func (t *Sentinel) role(x *command.Ctx) error {
	x.Reply.Array(2)
	x.Reply.BulkString("sentinel")
	x.Reply.Array(1)
	x.Reply.BulkString(t.names(x)[0])
	return nil
}

func (t *Sentinel) ckquorum(x *command.Ctx) error {
	alive, quorum := t.Group.Votes()
	if alive < quorum {
		return command.Error(fmt.Sprintf("NOQUORUM %d usable Sentinels. "+
			"Not enough available Sentinels to reach the majority and authorize a failover", alive))
	}
	x.Reply.Status(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", alive))
	return nil
}

func (t *Sentinel) masterAddr(x *command.Ctx) error {
	t.learn(x)
	n := t.Group.Master()
	if n.Host == "" { // this node does not know the others yet
		x.Reply.NilArray()
		return nil
	}
	x.Reply.Array(2)
	x.Reply.BulkString(n.Host)
	x.Reply.BulkString(strconv.Itoa(n.Port))
	return nil
}

func (t *Sentinel) master(x *command.Ctx) error {
	t.learn(x)
	t.replyMaster(x.Reply, string(x.Args[2]))
	return nil
}

func (t *Sentinel) masters(x *command.Ctx) error {
	names := t.names(x)
	x.Reply.Array(len(names))
	for _, name := range names {
		t.replyMaster(x.Reply, name)
	}
	return nil
}

func (t *Sentinel) replicas(x *command.Ctx) error {
	t.learn(x)
	t.replyNodes(x.Reply, t.Group.Master().ID, t.replyReplica)
	return nil
}

func (t *Sentinel) sentinels(x *command.Ctx) error {
	t.learn(x)
	t.replyNodes(x.Reply, t.Group.View().Self, t.replySentinel)
	return nil
}

// learn remembers the name that a SENTINEL subcommand has for the master.
func (t *Sentinel) learn(x *command.Ctx) {
	t.learned.ask(x.Client.ID(), t.Address(x.Client), string(x.Args[2]))
}

// Subscribe must be called before a client without subscriptions subscribes.
func (t *Sentinel) Subscribe(c command.Client) { t.learned.pin(c.ID(), t.Address(c)) }

// Forget must be called when a client's connection closes.
func (t *Sentinel) Forget(c command.Client) { t.learned.forget(c.ID()) }

// EventNames returns the names of the master under which a subscriber gets each event.
func (t *Sentinel) EventNames(c command.Client) []string {
	return t.withConfigured(t.learned.heard(c.ID())...)
}

// names returns the names that replies show: the client's own one first, and none of another client.
func (t *Sentinel) names(x *command.Ctx) []string {
	return t.withConfigured(t.learned.own(x.Client.ID()))
}

// withConfigured returns the names that are not empty and the configured ones, each once. If there is none, it returns the one that
// Redis's documentation uses. A client that searches SENTINEL MASTERS never sends its name, so that name cannot be learned.
func (t *Sentinel) withConfigured(learned ...string) (names []string) {
	for _, name := range slices.Concat(learned, strings.Fields(t.Config.SentinelMasterNames)) {
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if names == nil {
		return []string{"mymaster"}
	}
	return names
}

// fields writes a map of texts.
func fields(r command.Reply, namesAndValues ...any) {
	r.Map(len(namesAndValues) / 2)
	for _, v := range namesAndValues {
		r.BulkString(fmt.Sprint(v))
	}
}

// replyNode writes what Sentinel says of any server, and then more.
func (t *Sentinel) replyNode(r command.Reply, name string, n *cluster.Node, port int, flags string, more ...any) {
	var downTimes []any // rueidis goes by whether the first is present
	if ms, down := t.downTime(n); down {
		downTimes = []any{"s-down-time", ms}
		flags += ",s_down,disconnected"
	}
	if strings.Contains(flags, "o_down") {
		downTimes = append(downTimes, "o-down-time", t.Clock.Uptime-cmp.Or(t.announced.oDown, t.Clock.Uptime))
	}
	silent := n.Lag.Milliseconds()
	fields(r, slices.Concat([]any{"name", name, "ip", n.Host, "port", port, "runid", n.Name(), "flags", flags,
		"link-pending-commands", 0, "link-refcount", 1, "last-ping-sent", 0, "last-ok-ping-reply", silent, "last-ping-reply", silent},
		downTimes, []any{"down-after-milliseconds", downAfter.Milliseconds()}, more)...)
}

func (t *Sentinel) replyMaster(r command.Reply, name string) {
	n := t.Group.Master()
	flags := "master"
	if !t.hasLeader() {
		flags = "master,o_down"
	}
	_, quorum := t.Group.Votes()
	led := max(0, t.Clock.Millis-t.Group.View().Since.UnixMilli())
	t.replyNode(r, name, n, n.Port, flags, "info-refresh", n.Lag.Milliseconds(),
		"role-reported", "master", "role-reported-time", led, "config-epoch", t.Group.View().Term,
		"num-slaves", len(t.Group.View().Nodes)-1, "num-other-sentinels", len(t.Group.View().Nodes)-1, "quorum", quorum,
		"failover-timeout", t.Group.FailoverTimeout().Milliseconds(), "parallel-syncs", 1)
}

func (t *Sentinel) replyReplica(r command.Reply, n *cluster.Node) {
	master, status := t.Group.Master(), "ok"
	if !t.hasLeader() {
		status = "err"
	}
	t.replyNode(r, fmt.Sprintf("%s:%d", n.Host, n.Port), n, n.Port, "slave", "info-refresh", n.Lag.Milliseconds(),
		"role-reported", "slave", "role-reported-time", max(0, t.Clock.Millis-t.Group.View().Since.UnixMilli()),
		"master-link-down-time", 0, "master-link-status", status, "master-host", master.Host, "master-port", master.Port,
		"slave-priority", t.Group.Priority(n), "slave-repl-offset", t.Group.Offset(n), "replica-announced", 1)
}

func (t *Sentinel) replySentinel(r command.Reply, n *cluster.Node) {
	t.replyNode(r, n.Name(), n, t.portOf(n), "sentinel",
		"last-hello-message", n.Lag.Milliseconds(), "voted-leader", "?", "voted-leader-epoch", 0)
}

// portOf returns the Sentinel port of a node.
func (t *Sentinel) portOf(n *cluster.Node) int { return n.Port + t.Port - t.Config.AnyPort() }

// replyNodes writes a list of all nodes but one.
func (t *Sentinel) replyNodes(r command.Reply, but uint64, write func(command.Reply, *cluster.Node)) {
	mark, n := r.DeferArray(), 0
	for i := range t.Group.View().Nodes {
		if node := &t.Group.View().Nodes[i]; node.ID != but {
			write(r, node)
			n++
		}
	}
	r.EndArray(mark, n)
}
