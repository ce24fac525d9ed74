package server

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/command"
	"github.com/evald/evald/internal/base/clock"
	"github.com/evald/evald/server/config"
)

// Clients that find their server by Sentinel can use a cluster as they are. Every node answers their questions on a port
// of its own. There is no Sentinel behind it: the answers describe the cluster.
//
// As with Redis's Sentinels, nobody needs a password there. So these connections have a command table and channels of
// their own. They can learn the nodes' addresses, and nothing else.

// sentinelOffset is the distance between a node's port for clients and the one for questions to a Sentinel.
const sentinelOffset = 20000

// maxMasterNames is how many names of the master are remembered.
const maxMasterNames = 100

// sentinel is the state of the port.
type sentinel struct {
	config *config.Table
	clock  *clock.Clock
	member *member

	port  int
	table *command.Table
	hub   hub
	// tracked keeps the options of CLIENT TRACKING. It is told of no key, so it sends no invalidation.
	tracked tracker
	// names are those that clients have for the master. They choose it, so any will do; events must have it.
	names []string
}

func (s *Server) newSentinel(port int) *sentinel {
	t := &sentinel{port: port, hub: newHub(&s.pushes, s.ks, &s.member), config: s.config, clock: &s.clock, member: &s.member}
	t.tracked = tracker{clients: &s.clients, bcast: map[*conn]struct{}{}}
	t.table = command.NewTable(s.sentinelConnection(t), t.commands(),
		onlySpecs(t.hub.commands(), "subscribe", "unsubscribe", "psubscribe", "punsubscribe"))
	return t
}

func (t *sentinel) commands() []command.Spec {
	return command.Family(command.GroupServer, []command.Spec{
		{Name: "info", Arity: -1, Since: "2.8.4", Do: t.info,
			Summary: "Returns information about the Sentinel."},
		{Name: "role", Arity: 1, Since: "2.8.4", Do: t.role,
			Summary: "Returns the replication role."},
		{Name: "sentinel", Arity: -2, Since: "2.8.4",
			Summary: "A container for Sentinel commands.",
			Sub: []command.Spec{
				{Name: "ckquorum", Arity: 3, Since: "2.8.4", Do: t.ckquorum,
					Summary: "Checks whether another node could become the leader."},
				{Name: "get-master-addr-by-name", Arity: 3, Since: "2.8.4", Do: t.masterAddr,
					Summary: "Returns the address of the leader."},
				{Name: "master", Arity: 3, Since: "2.8.4", Do: t.master,
					Summary: "Returns the state of the leader."},
				{Name: "masters", Arity: 2, Since: "2.8.4", Do: t.masters,
					Summary: "Returns the state of the leader, in a list."},
				{Name: "myid", Arity: 2, Since: "2.8.4", Do: t.member.clusterMyID,
					Summary: "Returns the ID of the node."},
				{Name: "replicas", Arity: 3, Since: "2.8.4", Do: t.replicas,
					Summary: "Returns the state of the other nodes."},
				{Name: "sentinels", Arity: 3, Since: "2.8.4", Do: t.sentinels,
					Summary: "Returns the other nodes as Sentinels."},
				{Name: "slaves", Arity: 3, Since: "2.8.4", Do: t.replicas,
					Summary: "Returns the state of the other nodes."},
			}},
	})
}

func (t *sentinel) info(x *command.Ctx) error {
	var b strings.Builder
	m := t.member
	n, status := m.master(), "ok"
	if m.leader() == nil {
		status = "odown"
	}
	b.WriteString("# Server\r\n")
	writeFields(&b, "redis_version", reportedVersion(t.config), "redis_mode", "sentinel", "run_id", m.name(),
		"tcp_port", t.port)
	b.WriteString("\r\n# Sentinel\r\n")
	master := fmt.Sprintf("name=%s,status=%s,address=%s:%d,slaves=%d,sentinels=%d",
		t.name(), status, n.Host, n.Port, len(m.view.Nodes)-1, len(m.view.Nodes))
	writeFields(&b, "sentinel_masters", 1, "sentinel_tilt", 0, "sentinel_running_scripts", 0,
		"sentinel_scripts_queue_length", 0, "sentinel_simulate_failure_flags", 0, "master0", master)
	x.Reply.Verbatim("txt", b.String())
	return nil
}

func (t *sentinel) role(x *command.Ctx) error {
	x.Reply.Array(2)
	x.Reply.BulkString("sentinel")
	x.Reply.Array(1)
	x.Reply.BulkString(t.name())
	return nil
}

func (t *sentinel) ckquorum(x *command.Ctx) error {
	alive := t.member.alive()
	if alive < t.member.quorum() {
		return command.Error(fmt.Sprintf("NOQUORUM %d usable Sentinels. "+
			"Not enough available Sentinels to reach the majority and authorize a failover", alive))
	}
	x.Reply.Status(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", alive))
	return nil
}

func (t *sentinel) masterAddr(x *command.Ctx) error {
	t.learn(string(x.Args[2]))
	n := t.member.master()
	if n.Host == "" { // this node does not know the others yet
		x.Reply.NilArray()
		return nil
	}
	x.Reply.Array(2)
	x.Reply.BulkString(n.Host)
	x.Reply.BulkString(strconv.Itoa(n.Port))
	return nil
}

func (t *sentinel) master(x *command.Ctx) error {
	t.learn(string(x.Args[2]))
	t.replyMaster(x.Reply, string(x.Args[2]))
	return nil
}

func (t *sentinel) masters(x *command.Ctx) error {
	names := t.withConfigured(t.name())
	x.Reply.Array(len(names))
	for _, name := range names {
		t.replyMaster(x.Reply, name)
	}
	return nil
}

func (t *sentinel) replicas(x *command.Ctx) error {
	t.learn(string(x.Args[2]))
	t.replyNodes(x.Reply, t.member.master().ID, t.replyReplica)
	return nil
}

func (t *sentinel) sentinels(x *command.Ctx) error {
	t.learn(string(x.Args[2]))
	t.replyNodes(x.Reply, t.member.view.Self, t.replySentinel)
	return nil
}

// learn remembers a name that clients have for the master. The newest is the last one.
func (t *sentinel) learn(name string) {
	if i := slices.Index(t.names, name); i >= 0 {
		t.names = slices.Delete(t.names, i, i+1)
	} else if len(t.names) == maxMasterNames {
		t.names = slices.Delete(t.names, 0, 1)
	}
	t.names = append(t.names, name)
}

// name returns the newest name, else the first configured one, else the one that Redis's documentation uses.
func (t *sentinel) name() string {
	if len(t.names) == 0 {
		return append(t.withConfigured(), "mymaster")[0]
	}
	return t.names[len(t.names)-1]
}

// withConfigured returns names and the configured ones, each once. A client that searches SENTINEL MASTERS never
// sends its name, so that name cannot be learned.
func (t *sentinel) withConfigured(names ...string) []string {
	names = slices.Clone(names)
	for name := range strings.FieldsSeq(t.config.SentinelMasterNames) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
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
func (t *sentinel) replyNode(r command.Reply, name string, n *cluster.Node, port int, flags string, more ...any) {
	if !n.Alive {
		flags += ",s_down,disconnected"
	}
	silent := n.Lag.Milliseconds()
	fields(r, append([]any{"name", name, "ip", n.Host, "port", port, "runid", n.Name(), "flags", flags,
		"link-pending-commands", 0, "link-refcount", 1, "last-ping-sent", 0, "last-ok-ping-reply", silent,
		"last-ping-reply", silent, "down-after-milliseconds", 1000}, more...)...)
}

func (t *sentinel) replyMaster(r command.Reply, name string) {
	m := t.member
	n := m.master()
	flags := "master"
	if m.leader() == nil {
		flags = "master,o_down"
	}
	led := max(0, t.clock.Millis-m.view.Since.UnixMilli())
	t.replyNode(r, name, n, n.Port, flags, "info-refresh", n.Lag.Milliseconds(),
		"role-reported", "master", "role-reported-time", led, "config-epoch", m.view.Term,
		"num-slaves", len(m.view.Nodes)-1, "num-other-sentinels", len(m.view.Nodes)-1, "quorum", m.quorum(),
		"failover-timeout", transferTimeouts*m.electionTimeout().Milliseconds(), "parallel-syncs", 1)
}

// priority returns that of a node if this one knows it, and else the default.
func (t *sentinel) priority(n *cluster.Node) int {
	if _, ok := t.member.store.(placedStore); ok {
		return n.Priority
	}
	return 100
}

func (t *sentinel) replyReplica(r command.Reply, n *cluster.Node) {
	m := t.member
	master, status := m.master(), "ok"
	if m.leader() == nil {
		status = "err"
	}
	t.replyNode(r, fmt.Sprintf("%s:%d", n.Host, n.Port), n, n.Port, "slave", "info-refresh", n.Lag.Milliseconds(),
		"role-reported", "slave", "role-reported-time", max(0, t.clock.Millis-m.view.Since.UnixMilli()),
		"master-link-down-time", 0, "master-link-status", status, "master-host", master.Host, "master-port", master.Port,
		"slave-priority", t.priority(n), "slave-repl-offset", m.offset(n), "replica-announced", 1)
}

func (t *sentinel) replySentinel(r command.Reply, n *cluster.Node) {
	t.replyNode(r, n.Name(), n, n.Port+t.port-t.config.AnyPort(), "sentinel",
		"last-hello-message", n.Lag.Milliseconds(), "voted-leader", "?", "voted-leader-epoch", 0)
}

// replyNodes writes a list of all nodes but one.
func (t *sentinel) replyNodes(r command.Reply, but uint64, write func(command.Reply, *cluster.Node)) {
	mark, n := r.DeferArray(), 0
	for i := range t.member.view.Nodes {
		if node := &t.member.view.Nodes[i]; node.ID != but {
			write(r, node)
			n++
		}
	}
	r.EndArray(mark, n)
}

// announceMaster tells the port's subscribers that another node leads.
func (t *sentinel) announceMaster(old, now *cluster.Node) {
	if t == nil || old == nil || now == nil || old.ID == now.ID {
		return
	}
	t.hub.pushes.immediately(func() {
		for _, name := range t.withConfigured(t.names...) {
			text := fmt.Appendf(nil, "%s %s %d %s %d", name, old.Host, old.Port, now.Host, now.Port)
			t.hub.publish([]byte("+switch-master"), text)
		}
	})
}

// listenSentinel opens the port, on the same addresses as the port for clients. It speaks TLS if clients must.
// If it cannot be opened and sentinel-port is not configured, the server runs without it.
func (s *Server) listenSentinel() error {
	port := s.config.SentinelPort
	if port < 0 && s.config.AnyPort() != 0 {
		port = s.config.AnyPort() + sentinelOffset
	}
	if s.member.store == nil || port <= 0 || port > 65535 {
		return nil
	}
	err := s.listeners.OpenSentinel(port)
	switch {
	case err == nil:
	case s.config.SentinelPort < 0:
		s.opts.Log.Warn("cannot serve Sentinel clients", "error", err)
		return nil
	default:
		return err
	}
	s.sentinel = s.newSentinel(port)
	return nil
}
