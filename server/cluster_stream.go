package server

// The loop's part in a Raft group's stream of messages (pubsub.Stream): its links, its buffer behind the reply gate, and the commands that
// wait for it.

import (
	"slices"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/server/internal/transport"
)

// An indexedStore is a ClusterStore that tells its position in the Raft log. Without it, messages wait for no entry.
type indexedStore interface {
	// Applied returns the newest committed entry that the keyspace has. On the leader it covers all turns up to Durable.
	Applied() uint64
}

// groupStream implements pubsub.Host, where those methods are described.
type groupStream struct {
	pubsub.Stream
	s *Server

	suspended []suspendedSubscriber // on a former leader
	expected  expectedSubscribers   // on a new leader

	indexed  indexedStore
	items    *conn               // has the leader's items until the gate releases them; nil: none is needed yet
	dialling map[uint64]struct{} // the nodes to which a link is being opened
	loaded   bool                // the first ordinary turn has begun
	parked   []*conn             // by admit

	leader, term uint64 // of the view
	stale        bool   // they have changed since the last Watch
}

func (g *groupStream) join(store ClusterStore) {
	g.indexed, _ = store.(indexedStore)
	g.Host, g.dialling = g, map[uint64]struct{}{}
	g.Start()
}

// viewChanged may run inside a unit, so it leaves the work to the next phase.
func (g *groupStream) viewChanged() {
	v := g.View()
	g.stale = g.stale || v.Leader != g.leader || v.Term != g.term
	g.leader, g.term = v.Leader, v.Term
}

func (g *groupStream) step() {
	if g.Host == nil {
		return
	}
	if !g.loaded {
		g.loaded = true
		g.Loaded()
	}
	g.s.router.releaseStamped()
	if g.mayMoveSuspended() {
		g.moveSuspended()
	}
	if g.stale {
		g.stale = false
		g.Watch()
	}
	g.Step()
}

func (g *groupStream) phase() phase {
	return phase{in: ordinary | nested, step: g.step, deadline: func() int64 { return dueIf(g.stale || g.mayMoveSuspended() || g.Due()) }}
}

func (g *groupStream) View() *cluster.View  { return g.s.member.view }
func (g *groupStream) Now() int64           { return g.s.clock.Uptime }
func (g *groupStream) Timeout() int64       { return g.s.member.electionTimeout().Milliseconds() }
func (g *groupStream) Busy() bool           { return g.s.busy.depth > 0 }
func (g *groupStream) HandsOver() bool      { return g.s.member.handover != nil }
func (g *groupStream) HasSubscribers() bool { return !g.s.hub.Empty() }

func (g *groupStream) Unblocked() {
	for _, c := range g.parked {
		if c.wait.reason == forLeader {
			g.s.clients.resumeLater(c)
		}
	}
	g.parked = nil
}

func (g *groupStream) Applied() uint64 {
	if m := &g.s.member; !m.leads || g.indexed == nil {
		return m.applied
	}
	return g.indexed.Applied()
}

func (g *groupStream) Deliver(m *pubsub.Message) {
	if g.HasSubscribers() {
		g.s.pushes.immediately(func() { g.s.hub.Deliver(m) })
	}
}

func (g *groupStream) Publish(m *pubsub.Message) {
	g.s.pushes.immediately(func() { g.s.hub.sequence(m) })
}

func (g *groupStream) Gap(why string) {
	s := g.s
	if s.hub.Empty() {
		return
	}
	var affected []*conn
	for _, c := range s.clients.all {
		if g.serves(c) {
			affected = append(affected, c)
			c.dismiss()
		}
	}
	s.hub.RemoveAll(affected...) // they must get no later message
	if len(affected) > 0 {
		s.opts.Log.Warn("closing the subscribers, because they may have missed messages", "why", why, "clients", len(affected))
	}
}

// invalidations is the channel of a RESP2 client to which CLIENT TRACKING redirects.
const invalidations = "__redis__:invalidate"

// serves reports whether c has a subscription that depends on the stream. Live queries and invalidations derive from the node's own data.
func (g *groupStream) serves(c *conn) bool {
	n := c.Subs.Count()
	if n == 0 || c.kind == sentinelClient {
		return false
	}
	if c.live != nil {
		n -= len(c.live.Subscriptions)
	}
	return n > 1 || n == 1 && !c.subscribed(invalidations)
}

// itemSink is the transport of groupStream.items.
type itemSink struct {
	transport.None
	stream *groupStream
}

func (t itemSink) Send(b []byte) (int, error) {
	t.stream.Broadcast(b)
	return len(b), nil
}

// Close follows an output limit, or a step-down with items that were not released.
func (t itemSink) Close(bool) {
	t.stream.items = nil
	t.stream.Interrupt()
}

// buffer returns the client whose output are the leader's items. So they wait for their commits and the lease, within the limit of a link.
func (g *groupStream) buffer() *conn {
	if g.items == nil {
		g.items = g.s.newConn()
		g.items.kind, g.items.transport, g.items.shared, g.items.Name = peerLink, itemSink{stream: g}, true, "message-stream"
		g.s.clients.add(g.items)
	}
	return g.items
}

// isLink reports whether c carries messages to or from another process.
func (c *conn) isLink() bool { return c.kind == peerLink && c != c.s.group.items }

// groupConn implements pubsub.Conn.
type groupConn conn

func connOf(l *pubsub.Link) *conn { return (*conn)(l.Conn.(*groupConn)) }

func (c *groupConn) Output() *output.Buffer { return &c.out }
func (c *groupConn) Received() uint64       { return c.received }
func (c *groupConn) Close()                 { c.s.clients.close((*conn)(c)) }
func (c *groupConn) Resume()                { c.s.clients.resumeLater((*conn)(c)) }

func (c *groupConn) Wrote() {
	c.s.clients.wrote((*conn)(c))
	c.s.clients.limitOutput((*conn)(c))
}

// receive handles a command on a link.
func (g *groupStream) receive(c *conn, args [][]byte) {
	if word := args[0]; len(args) == 3 && (string(word) == "PUBLISH" || string(word) == "SPUBLISH") {
		g.Deliver(&pubsub.Message{Sharded: word[0] == 'S', Channel: args[1], Payload: args[2]})
		return
	}
	result := pubsub.Invalid
	if c.peer.link != nil {
		result = g.Receive(c.peer.link, args)
	}
	switch result {
	case pubsub.Wait:
		c.postpone(forStream, args)
	case pubsub.Invalid:
		g.s.clients.close(c)
	}
}

// accept makes c the link of the process that has sent this greeting.
func (g *groupStream) accept(c *conn, greeting string) {
	if c.kind, c.Name = peerLink, greeting; c.peer.forwarded {
		g.s.clients.replaceLink(c)
		return
	}
	var current bool
	if c.peer.link, c.Name, current = pubsub.Accepted((*groupConn)(c), greeting); !current {
		g.s.opts.Log.Error("another node "+cluster.TooOld, "node", c.Name)
	}
}

// tend keeps a link to every other node, and applies the stream's timeouts. The loop calls it ten times a second.
func (g *groupStream) tend() {
	m := &g.s.member
	if m.store == nil || g.s.env.Loading {
		return
	}
	g.Watch()
	g.expirePlaceholders()
	for _, n := range m.view.Nodes {
		if _, dialling := g.dialling[n.ID]; n.ID != m.view.Self && n.Alive && !dialling && !g.Reaches(n.ID) {
			g.dialling[n.ID] = struct{}{}
			go g.dial(m.store, n)
		}
	}
}

// dial opens the link to a node, on a goroutine of its own.
func (g *groupStream) dial(store ClusterStore, n cluster.Node) {
	s := g.s
	nc, err := store.Dial(n.ID)
	if err != nil {
		s.inbox.post(func() { delete(g.dialling, n.ID) })
		return
	}
	s.serveStream(nc, func(c *conn) bool {
		delete(g.dialling, n.ID)
		c.kind, c.shared, c.Name, c.in.Unauthenticated = peerLink, sharesSocket(nc), n.Name(), false
		s.clients.add(c)
		c.peer.link = &pubsub.Link{Conn: (*groupConn)(c)}
		g.Dialled(c.peer.link, n.ID, s.member.name())
		return true
	})
}

// admit returns errPark for a Pub/Sub command that must wait for the stream.
func (g *groupStream) admit(c *conn, x *command.Ctx) error {
	s, waits := g.s, false
	switch {
	case x.Script != nil || x.Mode != command.FromClient || !s.member.inCluster() || s.member.leads:
	case !c.KnowsCluster && s.member.modeOf(c) != modeSentinel: // it runs on the leader
	case x.Spec.Flags&command.MayReplicate != 0:
		if waits = !g.Accepts(); waits && g.Overdue() {
			return errClusterDown
		}
	case x.Spec == s.hub.subscribe || x.Spec == s.hub.psubscribe || x.Spec == s.hub.ssubscribe:
		waits = g.Attaching() && !s.env.Loading && !c.waitedInVain()
	}
	if waits {
		g.parked = append(g.parked, c)
		return errPark
	}
	return nil
}

// flushed reports whether a node that shuts down has sent all of its stream, and has the answers for its publishers. A link that takes
// nothing does not count.
func (g *groupStream) flushed() bool {
	return !g.Submitting() && !slices.ContainsFunc(g.Links(), func(l *pubsub.Link) bool {
		c := connOf(l)
		return c.unsent() > 0 && time.Duration(g.Now()-c.active)*time.Millisecond < g.s.member.electionTimeout()
	})
}
