package sentinel

// The events that drivers listen for. Each is a difference between two views of the group, in the words and the order of Redis Sentinel.

import (
	"fmt"
	"slices"
	"time"

	"github.com/evald/evald/cluster"
)

// deposedSilence is the silence from which a leader that is being replaced counts as down. An election begins sooner than a node counts
// as dead, and a driver that is told of the new leader must not take the former one for a usable replica.
const deposedSilence = 300 * time.Millisecond

// An Event is a message for a channel. Most have the master's name, which depends on the subscriber.
type Event struct {
	Channel       string
	before, after string // the name
	named         bool
}

// Payloads returns the messages for a subscriber that knows the master under these names.
func (e Event) Payloads(names []string) []string {
	if !e.named {
		return []string{e.before}
	}
	payloads := make([]string, len(names))
	for i, name := range names {
		payloads[i] = e.before + name + e.after
	}
	return payloads
}

// announced is what the events have said so far.
type announced struct {
	master cluster.Node     // ID 0: no leader has been known
	nodes  []cluster.Node   // including the master
	down   map[uint64]int64 // uptime of +sdown
	oDown  int64            // uptime of +odown; 0: none is in effect
}

// Observe must be called with each new view. It returns the events to publish.
func (t *Sentinel) Observe() []Event {
	view, a := t.Group.View(), &t.announced
	leader := view.Node(view.Leader)
	if a.down == nil {
		a.down = map[uint64]int64{}
	}
	if a.master.ID == 0 && leader != nil {
		a.master, a.nodes = *leader, view.Nodes
	}
	if a.master.ID == 0 {
		return nil
	}
	t.events = nil
	for i := range a.nodes {
		t.observeHealth(&a.nodes[i])
	}
	t.observeQuorum()
	if leader != nil && leader.ID != a.master.ID {
		t.switchMaster(leader)
	}
	for i := range view.Nodes {
		if n := &view.Nodes[i]; !slices.ContainsFunc(a.nodes, func(known cluster.Node) bool { return known.ID == n.ID }) {
			t.emitServer("+slave", n)
			t.emitSentinel("+sentinel", n)
		}
	}
	a.nodes = view.Nodes
	for id := range a.down {
		if view.Node(id) == nil && id != a.master.ID {
			delete(a.down, id)
		}
	}
	return t.events
}

// observeHealth sends +sdown or -sdown for a node. One that was removed is down, so that drivers stop reading from it. One that
// this node has had no time to hear stays as it was: a false alarm makes drivers reconnect.
func (t *Sentinel) observeHealth(known *cluster.Node) {
	view, a := t.Group.View(), &t.announced
	_, was := a.down[known.ID]
	n, deposed := view.Node(known.ID), known.ID == a.master.ID && known.ID != view.Leader
	down := n == nil || !n.Alive && (was || !n.Unproven) || (was || deposed) && n.Lag >= deposedSilence
	if down == was {
		return
	}
	channel := "-sdown"
	if delete(a.down, known.ID); down {
		channel, a.down[known.ID] = "+sdown", t.Clock.Uptime
	}
	t.emitServer(channel, known)
	t.emitSentinel(channel, known)
}

// observeQuorum sends +odown when the master is down and Raft has given it up.
func (t *Sentinel) observeQuorum() {
	a := &t.announced
	_, down := a.down[a.master.ID]
	switch down = down && t.Group.View().Leader != a.master.ID; {
	case down && a.oDown == 0:
		a.oDown = max(1, t.Clock.Uptime)
		alive, quorum := t.Group.Votes()
		if n := t.Group.View().Node(a.master.ID); n != nil && n.Alive && !n.Learner { // see deposedSilence
			alive--
		}
		t.emit("+odown", "master ", fmt.Sprintf(" #quorum %d/%d", alive, quorum))
	case !down && a.oDown != 0:
		a.oDown = 0
		t.emitServer("-odown", &a.master)
	}
}

func (t *Sentinel) switchMaster(leader *cluster.Node) {
	view, a := t.Group.View(), &t.announced
	t.events = append(t.events, Event{Channel: "+new-epoch", before: fmt.Sprint(view.Term)})
	t.emit("+switch-master", "", fmt.Sprintf(" %s %d", leader.Host, leader.Port))
	former := a.master.ID
	a.master, a.oDown = *leader, 0
	for i := range view.Nodes {
		if n := &view.Nodes[i]; n.ID != leader.ID {
			t.emitServer("+slave", n)
		}
	}
	if _, down := a.down[former]; down && view.Node(former) != nil {
		t.emitServer("+sdown", view.Node(former))
	}
}

// emit adds an event that has the master's name, host and port between two texts.
func (t *Sentinel) emit(channel, before, after string) {
	master := &t.announced.master
	t.events = append(t.events, Event{channel, before, fmt.Sprintf(" %s %d%s", master.Host, master.Port, after), true})
}

func (t *Sentinel) emitServer(channel string, n *cluster.Node) {
	if n.ID == t.announced.master.ID {
		t.emit(channel, "master ", "")
	} else {
		t.emit(channel, fmt.Sprintf("slave %[1]s:%[2]d %[1]s %[2]d @ ", n.Host, n.Port), "")
	}
}

func (t *Sentinel) emitSentinel(channel string, n *cluster.Node) {
	if n.ID != t.Group.View().Self {
		t.emit(channel, fmt.Sprintf("sentinel %s %s %d @ ", n.Name(), n.Host, t.portOf(n)), "")
	}
}

// downTime returns for how many ms a node has been down. ok is false if it is up.
func (t *Sentinel) downTime(n *cluster.Node) (ms int64, ok bool) {
	if since, ok := t.announced.down[n.ID]; ok {
		return t.Clock.Uptime - since, true
	}
	return max(0, n.Lag-downAfter).Milliseconds(), !n.Alive && !n.Unproven // there has been no leader, and so no event
}
