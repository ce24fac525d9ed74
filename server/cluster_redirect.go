package server

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/route"
	"github.com/evald/evald/server/internal/session"
)

// Which node of a cluster runs a command. Only the leader writes. What a client sees elsewhere depends on the client:
//
//   - One that knows clusters is told the leader's address by MOVED, or by CLUSTERDOWN that there is no leader. After
//     READONLY its reads run on a follower. Commands with keys of several slots are refused, as in Redis, unless
//     they all have the empty hash tag {}: those of a pattern with an empty name, which other clients of the group use too.
//   - To every other client the cluster is one server. Its connection is relayed to the leader (cluster_proxy.go).
//
// Which clients know clusters? Only the connection itself can prove it, by READONLY, READWRITE, ASKING, CLUSTER SLOTS or
// CLUSTER SHARDS. Libraries ask for the map on a connection of its own, so most of their other connections prove nothing and
// are relayed. That costs them one hop until they ask for the map again, which most do every few seconds. The library's
// name and the client's address tell no more: a program that does not follow MOVED may run beside one that does, with the
// same library, and would get errors. cluster-redirect or cluster-client-mode (cluster_mode.go) decides for all.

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
	group   *groupStream
	ks      *engine.Keyspace
	gate    *gate
	inbox   *inbox

	parked []*conn          // with a command that waits for another view
	asking []*conn          // with a command that waits for a ReadIndex, see cluster_reads.go
	behind []stampedRead    // see cluster_reads.go
	refs   []command.KeyRef // scratch for slotOf
}

// provesCluster notes that the connection has sent what only a client that knows clusters sends.
func (m *member) provesCluster(c *conn) {
	if m.config.ClusterRedirect == "auto" || c.login != nil { // a console shows its own node in every mode
		c.KnowsCluster = true
	}
}

// noSlot is the slot of a command without keys.
const noSlot = route.NoSlot

// redirect returns an error if the command must not run here. command.Check calls it on a server that belongs to a
// cluster.
func (rt *router) redirect(x *command.Ctx) error {
	c, ok := x.Client.(*conn)
	if ok && x.Spec.Flags&command.PubSub != 0 {
		if err := rt.group.admit(c, x); err != nil {
			return err
		}
	}
	switch {
	case ok && x.Spec == rt.specs.time && x.Script == nil && !rt.clock.Known() && !x.Env.Loading:
		return errPark // the group's time may be behind this machine's
	case !ok || c.kind == queryClient || (!c.KnowsCluster || c.login != nil) && rt.member.leads: // a console may use any keys together
		return nil
	case rt.member.modeOf(c) == modeSentinel && !rt.member.leads:
		return rt.asReplica(c, x)
	case !c.KnowsCluster && x.Script != nil:
		return nil
	case x.Script != nil:
		return rt.redirectCall(c, x)
	case !c.KnowsCluster:
		if rt.answersHere(x) || x.Spec == rt.specs.discard && c.Tx.Open || x.Spec == rt.specs.unwatch && !c.Tx.Open {
			return nil
		}
		if c.Tx.Doomed() { // no leader could run it, and the connection can move only after its EXEC
			return errClusterDown
		}
		return rt.member.whenSynced(errRelay)
	}
	if !rt.member.leads && x.Spec.Flags&command.ClusterWide != 0 && !rt.setsThisNode(x) {
		return rt.member.whenSynced(errAsk)
	}
	slot, flags := rt.slotOf(x.Spec, x.Args), x.Spec.CallFlags(x.Args)
	if x.Spec == rt.specs.exec {
		slot, flags = rt.slotOfAll(c.Tx.Queued), c.Tx.Flags
	} else if slot == crossSlot && rt.haveEmptyTags(x.Args) {
		slot = int(engine.Slot(x.Args[rt.refs[0].Arg]))
	}
	if slot == crossSlot {
		return errCrossSlot
	}
	c.slot = slot
	switch {
	case rt.member.leads:
		return nil
	case slot == noSlot && c.ReadOnly && flags&command.ReadOnly != 0 && !rt.member.fresh(rt.config.ReplicaMaxLag):
		return rt.moved(c, 0) // SCAN, KEYS and the like
	case rt.live.subscribes(x) && !rt.member.fresh(rt.config.ReplicaMaxLag):
		return rt.moved(c, max(slot, 0))
	case rt.live.subscribes(x): // its first value must be current
		return c.confirmation()
	case slot == noSlot || x.Spec.Flags&command.PubSub != 0: // every node has the messages of every channel
	case !c.ReadOnly || flags&command.Write != 0 || !rt.member.fresh(rt.config.ReplicaMaxLag):
		return rt.moved(c, slot)
	}
	return rt.readConfirmed(c, x)
}

// whenSynced returns action, or errPark while this node's users may be out of date: the leader trusts a follower to
// have authenticated its clients. A node that is about to lead has no other leader to ask, so the command waits for that too.
func (m *member) whenSynced(action error) error {
	if m.view.Syncing || action == errAsk && m.view.Leader == m.view.Self {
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
	case slot != c.slot && c.slot != noSlot && (rt.member.leads || c.ReadOnly) && rt.haveEmptyTags(x.Args):
		return nil
	case slot == crossSlot, !rt.member.leads && !c.ReadOnly:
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

// haveEmptyTags reports whether all keys that slotOf has just found begin their hash tag with {}. Among shards that does not help:
// their own router has refused the command by then.
func (rt *router) haveEmptyTags(args [][]byte) bool {
	return len(rt.refs) > 0 && !slices.ContainsFunc(rt.refs, func(r command.KeyRef) bool {
		_, rest, _ := bytes.Cut(args[r.Arg], []byte("{"))
		return !bytes.HasPrefix(rest, []byte("}"))
	})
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
func (rt *router) slotOfAll(list []session.Command) int {
	slot := noSlot
	for _, q := range list {
		k := rt.slotOf(q.Spec, q.Args)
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
	case leader == nil && (m.topology().Alive() >= m.topology().Quorum() || m.mayMislead(c)):
		return errPark // an election or a leadership transfer is in progress, or this node has just started
	case leader == nil:
		return errClusterDown
	case leader.ID == m.view.Self:
		return errPark // elected, and about to lead
	default:
		return command.Error(fmt.Sprintf("MOVED %d %s:%d", slot, leader.Host, rt.member.topologyFor(c).PortFor(leader)))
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

// setsThisNode reports whether the command is a CONFIG SET of parameters that each node has for itself. Outside a transaction it may name
// shared ones too: see setOnBoth.
func (rt *router) setsThisNode(x *command.Ctx) bool {
	own, shared := rt.splitParameters(x)
	return own != nil && (shared == nil || x.Mode == command.FromClient)
}

// isRedirection reports whether an error reply tells where to run the command. Clients look at its first word.
func isRedirection(text string) bool {
	return strings.HasPrefix(text, "MOVED ") || text == string(errCrossSlot) || text == string(errClusterDown)
}

// park keeps a command until there is a leader that can run it.
func (rt *router) park(c *conn, args [][]byte) {
	c.postpone(forLeader, args)
	c.active, c.wait.deadline = rt.clock.Uptime, rt.clock.Uptime+rt.member.parkLimit()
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
		case c.wait.reason != forLeader:
		case rt.clock.Uptime < c.wait.deadline:
			kept = append(kept, c)
		case c.kind == newPeer: // a subscriber has found no leader
			rt.clients.close(c)
		default:
			c.gaveUp = c.received
			c.refusePostponed(errClusterDown.Error())
			if rt.member.modeOf(c) == modeSentinel { // the other Sentinels may know a leader
				c.flags |= closeAfter
			}
		}
	}
	clear(rt.parked[len(kept):])
	rt.parked = kept
}
