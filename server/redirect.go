package server

import (
	"fmt"
	"strings"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
)

// Which node of a cluster runs a command. Only the leader writes. What a client sees elsewhere depends on the client:
//
//   - One that knows clusters is told the leader's address by MOVED, or by CLUSTERDOWN that there is no leader. After
//     READONLY its reads run on a follower. Commands with keys of several slots are refused, as in Redis.
//   - To every other client the cluster is one server. Its connection is relayed to the leader (relay.go).
//
// Which clients know clusters? Only the connection itself can prove it, by READONLY, READWRITE, ASKING, CLUSTER SLOTS or
// CLUSTER SHARDS. Libraries ask for the map on a connection of its own, so most of their other connections prove nothing and
// are relayed. That costs them one hop until they ask for the map again, which most do every few seconds. The library's
// name and the client's address tell no more: a program that does not follow MOVED may run beside one that does, with the
// same library, and would get errors. The parameter cluster-redirect decides for all.

const (
	errCrossSlot   command.Error = "CROSSSLOT Keys in request don't hash to the same slot"
	errClusterDown command.Error = "CLUSTERDOWN The cluster is down"
	errNotLocal    command.Error = "ERR Script attempted to access a non local key in a cluster node"
	errOtherSlot   command.Error = "ERR Script attempted to access keys that do not hash to the same slot"

	// These three never reach a client. dispatch acts on them.
	errRelay command.Error = "relay the connection to the leader"
	errAsk   command.Error = "let the leader run the command, and reply what it replies"
	errPark  command.Error = "run the command again when there is a leader"
)

// provesCluster notes that the connection has sent what only a client that knows clusters sends.
func (s *Server) provesCluster(c *conn) {
	if s.config.ClusterRedirect == "auto" {
		c.flags |= knowsCluster
	}
}

// applyRedirect puts cluster-redirect into effect for the clients that are connected.
func (s *Server) applyRedirect() error {
	for _, c := range s.clients.all {
		c.flags = c.flags&^knowsCluster | s.redirects()
	}
	return nil
}

// redirects returns knowsCluster if every client counts as one that does.
func (s *Server) redirects() connFlags {
	if s.config.ClusterRedirect == "always" {
		return knowsCluster
	}
	return 0
}

// noSlot is the slot of a command without keys.
const noSlot = -1

// redirect returns an error if the command must not run here. command.Check calls it on a server that belongs to a
// cluster.
func (s *Server) redirect(x *command.Ctx) error {
	c, ok := x.Client.(*conn)
	switch {
	case !ok || c.flags&knowsCluster == 0 && (s.member.leads || x.Script != nil):
		return nil
	case x.Script != nil:
		return s.redirectCall(c, x)
	case c.flags&knowsCluster == 0:
		if s.answersHere(x) {
			return nil
		}
		return s.member.whenSynced(errRelay)
	}
	if !s.member.leads && x.Spec.Flags&command.ClusterWide != 0 && !s.setsThisNode(x) {
		return s.member.whenSynced(errAsk)
	}
	slot, flags := s.slotOf(x.Spec, x.Args), x.Spec.CallFlags(x.Args)
	if x.Spec == s.specs.exec {
		slot, flags = s.slotOfAll(c.tx.queued), c.tx.flags
	}
	if slot == crossSlot {
		return errCrossSlot
	}
	c.slot = slot
	switch {
	case s.member.leads:
		return nil
	case slot == noSlot && c.flags&readsReplica != 0 && flags&command.ReadOnly != 0 && !s.member.fresh(s.config.ReplicaMaxLag):
		return s.moved(c, 0) // SCAN, KEYS and the like
	case slot == noSlot || x.Spec.Flags&command.PubSub != 0: // every node has the messages of every channel
	case c.flags&readsReplica == 0 || flags&command.Write != 0 || !s.member.fresh(s.config.ReplicaMaxLag):
		return s.moved(c, slot)
	}
	return s.readConfirmed(c, x)
}

// whenSynced returns action, or errPark while this node's users may be out of date: the leader trusts a follower to
// have authenticated its clients.
func (m *member) whenSynced(action error) error {
	if m.view.Syncing {
		return errPark
	}
	return action
}

// redirectCall is redirect for a command that a script calls.
func (s *Server) redirectCall(c *conn, x *command.Ctx) error {
	slot := s.slotOf(x.Spec, x.Args)
	switch {
	case slot == noSlot:
		return nil
	case slot == crossSlot, !s.member.leads && c.flags&readsReplica == 0:
		return errNotLocal
	case c.slot == noSlot && !s.member.leads && !s.member.fresh(s.config.ReplicaMaxLag): // the script declared no keys
		return errNotLocal
	case x.Script.AnySlot:
		return nil
	case c.slot == noSlot:
		c.slot = slot
	case c.slot != slot:
		return errOtherSlot
	}
	return nil
}

// crossSlot stands for keys of several slots.
const crossSlot = -2

// slotOf returns the slot of a command's keys, noSlot or crossSlot.
func (s *Server) slotOf(spec *command.Spec, args [][]byte) int {
	s.member.refs, _ = spec.KeyRefs(s.member.refs[:0], args)
	slot := noSlot
	for _, r := range s.member.refs {
		if r.Arg == 0 { // SORT reads keys that its arguments do not name
			continue
		}
		if k := int(engine.Slot(args[r.Arg])); slot == noSlot {
			slot = k
		} else if k != slot {
			return crossSlot
		}
	}
	return slot
}

// slotOfAll returns the slot of all keys of a transaction.
func (s *Server) slotOfAll(list []queued) int {
	slot := noSlot
	for _, q := range list {
		k := s.slotOf(q.spec, q.args)
		if k == crossSlot || k != noSlot && slot != noSlot && k != slot {
			return crossSlot
		}
		if k != noSlot {
			slot = k
		}
	}
	return slot
}

// moved returns the error that sends a client to the leader.
func (s *Server) moved(c *conn, slot int) error {
	m := &s.member
	switch leader := m.view.Node(m.view.Leader); {
	case leader == nil:
		return errClusterDown
	case leader.ID == m.view.Self:
		return errPark // elected, and about to lead
	default:
		return command.Error(fmt.Sprintf("MOVED %d %s:%d", slot, leader.Host, s.portFor(c, leader)))
	}
}

// portFor returns the port of a node for clients like c. The nodes are known by their plain ports, if they have any. The port
// for TLS is as far from it on every node as on this one.
func (s *Server) portFor(c *conn, n *cluster.Node) int {
	if c.flags&overTLS == 0 || s.config.Port == 0 || s.config.TLS.Port == 0 {
		return n.Port
	}
	return n.Port + s.config.TLS.Port - s.config.Port
}

// fresh reports whether this follower has heard the leader, and had all committed data, within limit ms.
func (m *member) fresh(limit int) bool {
	leader := m.view.Node(m.view.Leader)
	return leader != nil && !m.view.Syncing && max(leader.Lag, m.view.Stale).Milliseconds() <= int64(limit)
}

// leader returns the node that leads, or nil.
func (m *member) leader() *cluster.Node { return m.view.Node(m.view.Leader) }

// answersHere reports whether a follower itself answers a client that knows no cluster. It does so if the command is about
// the connection or this node, and not about data, users or anything else that the nodes share.
func (s *Server) answersHere(x *command.Ctx) bool {
	const shared = command.Write | command.ReadOnly | command.MayReplicate | command.LeaderOnly
	switch {
	case x.Spec.CallFlags(x.Args)&shared != 0, x.Spec.Flags&command.ClusterWide != 0 && !s.setsThisNode(x):
		return false
	case x.Spec.Group == command.GroupPubSub, x.Spec.Group == command.GroupTransactions, x.Spec.Group == command.GroupScripting:
		return false
	}
	return true
}

// setsThisNode reports whether the command is a CONFIG SET of parameters that each node has for itself.
func (s *Server) setsThisNode(x *command.Ctx) bool {
	if x.Spec.FullName() != "config|set" {
		return false
	}
	for i := 2; i < len(x.Args); i += 2 {
		if p := s.config.Find(strings.ToLower(string(x.Args[i]))); p == nil || !p.PerNode {
			return false
		}
	}
	return true
}

// isRedirection reports whether an error reply tells where to run the command. Clients look at its first word.
func isRedirection(text string) bool {
	return strings.HasPrefix(text, "MOVED ") || text == string(errCrossSlot) || text == string(errClusterDown)
}
