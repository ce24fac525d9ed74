package server

import (
	"fmt"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/base/clock"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/route"
)

// Which node of a cluster runs a command. Only the leader writes. What a client sees elsewhere depends on the client:
//
//   - One that knows clusters is told the leader's address by MOVED, or by CLUSTERDOWN that there is no leader. After
//     READONLY its reads run on a follower. Commands with keys of several slots are refused, as in Redis.
//   - To every other client the cluster is one server. Its connection is relayed to the leader (cluster_proxy.go).
//
// Which clients know clusters? Only the connection itself can prove it, by READONLY, READWRITE, ASKING, CLUSTER SLOTS or
// CLUSTER SHARDS. Libraries ask for the map on a connection of its own, so most of their other connections prove nothing and
// are relayed. That costs them one hop until they ask for the map again, which most do every few seconds. The library's
// name and the client's address tell no more: a program that does not follow MOVED may run beside one that does, with the
// same library, and would get errors. The parameter cluster-redirect decides for all.

const (
	errCrossSlot, errClusterDown = route.ErrCrossSlot, route.ErrClusterDown
	errNotLocal, errOtherSlot    = route.ErrNotLocal, route.ErrOtherSlot

	// These three never reach a client. dispatch acts on them.
	errRelay command.Error = "relay the connection to the leader"
	errAsk   command.Error = "let the leader run the command, and reply what it replies"
	errPark                = route.ErrPark
)

// router decides which node runs a command, and holds the commands that wait for a leader.
type router struct {
	config  *config.Table
	clock   *clock.Clock
	clients *clients
	member  *member
	specs   *special
	live    *liveQueries
	ks      *engine.Keyspace
	gate    *gate
	inbox   *inbox
	reject  func(c *conn, spec *command.Spec, text string)

	parked []*conn          // with a command that waits for another view
	asking []*conn          // with a command that waits for a ReadIndex, see cluster_reads.go
	refs   []command.KeyRef // scratch for slotOf
}

// provesCluster notes that the connection has sent what only a client that knows clusters sends.
func (m *member) provesCluster(c *conn) {
	if m.config.ClusterRedirect == "auto" {
		c.flags |= knowsCluster
	}
}

// applyRedirect puts cluster-redirect into effect for the clients that are connected.
func (rt *router) applyRedirect() error {
	for _, c := range rt.clients.all {
		c.flags = c.flags&^knowsCluster | rt.defaultFlags()
	}
	return nil
}

// defaultFlags returns knowsCluster if every client counts as one that does.
func (rt *router) defaultFlags() connFlags {
	if rt.config.ClusterRedirect == "always" {
		return knowsCluster
	}
	return 0
}

// noSlot is the slot of a command without keys.
const noSlot = route.NoSlot

// redirect returns an error if the command must not run here. command.Check calls it on a server that belongs to a
// cluster.
func (rt *router) redirect(x *command.Ctx) error {
	c, ok := x.Client.(*conn)
	switch {
	case ok && x.Spec == rt.specs.time && x.Script == nil && !rt.clock.Known() && !x.Env.Loading:
		return errPark // the group's time may be behind this machine's
	case !ok || c.flags&runsLive != 0 || c.flags&knowsCluster == 0 && (rt.member.leads || x.Script != nil):
		return nil
	case x.Script != nil:
		return rt.redirectCall(c, x)
	case !rt.member.leads && rt.mixesParameters(x):
		return errMixedParameters
	case c.flags&knowsCluster == 0:
		if rt.answersHere(x) {
			return nil
		}
		return rt.member.whenSynced(errRelay)
	}
	if !rt.member.leads && x.Spec.Flags&command.ClusterWide != 0 && !rt.setsThisNode(x) {
		return rt.member.whenSynced(errAsk)
	}
	slot, flags := rt.slotOf(x.Spec, x.Args), x.Spec.CallFlags(x.Args)
	if x.Spec == rt.specs.exec {
		slot, flags = rt.slotOfAll(c.tx.queued), c.tx.flags
	}
	if slot == crossSlot {
		return errCrossSlot
	}
	c.slot = slot
	switch {
	case rt.member.leads:
		return nil
	case slot == noSlot && c.flags&readsReplica != 0 && flags&command.ReadOnly != 0 && !rt.member.fresh(rt.config.ReplicaMaxLag):
		return rt.moved(c, 0) // SCAN, KEYS and the like
	case rt.live.subscribes(x) && !rt.member.fresh(rt.config.ReplicaMaxLag):
		return rt.moved(c, max(slot, 0))
	case rt.live.subscribes(x): // its first value must be current
		return c.confirmation()
	case slot == noSlot || x.Spec.Flags&command.PubSub != 0: // every node has the messages of every channel
	case c.flags&readsReplica == 0 || flags&command.Write != 0 || !rt.member.fresh(rt.config.ReplicaMaxLag):
		return rt.moved(c, slot)
	}
	return rt.readConfirmed(c, x)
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
func (rt *router) redirectCall(c *conn, x *command.Ctx) error {
	slot := rt.slotOf(x.Spec, x.Args)
	switch {
	case slot == noSlot:
		return nil
	case slot == crossSlot, !rt.member.leads && c.flags&readsReplica == 0:
		return errNotLocal
	case c.slot == noSlot && !rt.member.leads && !rt.member.fresh(rt.config.ReplicaMaxLag): // the script declared no keys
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
const crossSlot = route.CrossSlot

// slotOf returns the slot of a command's keys, noSlot or crossSlot.
func (rt *router) slotOf(spec *command.Spec, args [][]byte) int {
	rt.refs, _ = spec.KeyRefs(rt.refs[:0], args)
	if len(rt.refs) == 0 && rt.member.shards != nil && spec.Placement == command.WithJob {
		return int(engine.Slot(args[3]))
	}
	if rt.member.shards != nil && spec == rt.live.hub.subscribe {
		return rt.live.slotOf(args[1:])
	}
	slot := noSlot
	for _, r := range rt.refs {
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
func (rt *router) slotOfAll(list []queued) int {
	slot := noSlot
	for _, q := range list {
		k := rt.slotOf(q.spec, q.args)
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
func (rt *router) moved(c *conn, slot int) error {
	m := rt.member
	switch leader := m.view.Node(m.view.Leader); {
	case leader == nil:
		return errClusterDown
	case leader.ID == m.view.Self:
		return errPark // elected, and about to lead
	default:
		return command.Error(fmt.Sprintf("MOVED %d %s:%d", slot, leader.Host, rt.member.portFor(c, leader)))
	}
}

// answersHere reports whether a follower itself answers a client that knows no cluster. It does so if the command is about
// the connection or this node, and not about data, users or anything else that the nodes share.
func (rt *router) answersHere(x *command.Ctx) bool {
	const shared = command.Write | command.ReadOnly | command.MayReplicate | command.LeaderOnly
	switch {
	case x.Spec.CallFlags(x.Args)&shared != 0, x.Spec.Flags&command.ClusterWide != 0 && !rt.setsThisNode(x):
		return false
	case x.Spec.Group == command.GroupPubSub, x.Spec.Group == command.GroupTransactions, x.Spec.Group == command.GroupScripting:
		return false
	}
	return true
}

// setsThisNode reports whether the command is a CONFIG SET of parameters that each node has for itself.
func (rt *router) setsThisNode(x *command.Ctx) bool {
	own, shared := rt.parameterScopes(x)
	return own && !shared
}

// mixesParameters reports whether the command is a CONFIG SET that no single node could run.
func (rt *router) mixesParameters(x *command.Ctx) bool {
	own, shared := rt.parameterScopes(x)
	return own && shared
}

// isRedirection reports whether an error reply tells where to run the command. Clients look at its first word.
func isRedirection(text string) bool {
	return strings.HasPrefix(text, "MOVED ") || text == string(errCrossSlot) || text == string(errClusterDown)
}

// park keeps a command until there is a leader that can run it.
func (rt *router) park(c *conn, args [][]byte) {
	c.postpone(args)
	c.active = rt.clock.Uptime
	rt.parked = append(rt.parked, c)
}

// unpark lets the parked commands try again.
func (rt *router) unpark() {
	for _, c := range rt.parked {
		rt.clients.resumeLater(c)
	}
	rt.parked = nil
}

// parkLimit returns how many ms a command waits for a leader.
func (m *member) parkLimit() int64 { return 4 * m.electionTimeout().Milliseconds() }

// endParking refuses the commands that have waited too long. The loop calls it ten times a second.
func (rt *router) endParking() {
	kept := rt.parked[:0]
	for _, c := range rt.parked {
		switch {
		case c.flags&isPaused == 0: // gone
		case rt.clock.Uptime-c.active < rt.member.parkLimit():
			kept = append(kept, c)
		default:
			c.paused, c.flags = nil, c.flags&^isPaused
			rt.reject(c, c.last, errClusterDown.Error())
			rt.clients.wrote(c)
			rt.clients.resumeLater(c)
		}
	}
	clear(rt.parked[len(kept):])
	rt.parked = kept
}
