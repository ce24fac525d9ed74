package server

// The handover of subscribers in a planned failover. The loop runs this file.
//
// A client that takes the group for one server must be subscribed on the leader, where PUBLISH and PUBSUB count it. So it moves to the next
// leader, and must neither miss a message on the way nor get one twice. Other subscribers stay, and continue with the next leader's stream.
//
//  1. The old leader steps down (resign). It delivers its last messages, picks the subscribers that move, and describes each in a MOVES
//     at the end of its stream (pubsub/move.go). It unsubscribes and suspends them.
//  2. The new leader reads that stream to its end. Before it runs a command, it subscribes a placeholder for each MOVES (lead): a client
//     without a socket, whose output collects the messages.
//  3. When the new leader's stream begins, the old leader proxies each suspended subscriber there, or hands it back to the follower that
//     proxies it (moveSuspended). "RESUMES term index" precedes the handshake of the new connection, and names the placeholder.
//  4. That handshake waits if it arrives before its node leads (awaitsLeader). Then the client takes over the placeholder's subscriptions
//     and output (resume).
//  5. The new leader drops the placeholders whose clients do not come (expirePlaceholders). While they are still coming, it does not hand
//     over again (awaitsSubscribers).
//
// A subscriber that finds no placeholder may have missed messages, and is closed. That happens if it comes too late, if its placeholder has
// reached an output limit, or if the leader has changed once more.

import (
	"slices"
	"strconv"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/server/internal/rest"
	"github.com/evald/evald/server/internal/transport"
)

// A suspendedSubscriber waits on the old leader until it is moved.
type suspendedSubscriber struct {
	c    *conn
	args [][]byte // the command that it has not run, or nil
}

// expectedSubscribers is the new leader's side of a handover.
type expectedSubscribers struct {
	placeholders []*conn // by placeholderID.index. One is closed when its client arrives, or at a limit
	missing      int     // how many clients have not arrived
	lastArrival  int64   // uptime; at first that of the term's start
	warned       bool    // that a client has found no placeholder
}

// A placeholderID holds the arguments of RESUMES: the old leader's term, and the position of the subscriber's MOVES. The zero value
// stands for none.
type placeholderID struct{ term, index uint64 }

func parsePlaceholderID(args [][]byte) (id placeholderID) {
	id.term, _ = strconv.ParseUint(string(args[1]), 10, 64)
	id.index, _ = strconv.ParseUint(string(args[2]), 10, 64)
	return id
}

// resign ends the leader's stream, and suspends the subscribers that move. clean says that all writes are committed.
func (g *groupStream) resign(clean bool) {
	s := g.s
	g.dropPlaceholders()
	if g.items != nil {
		s.clients.flush(g.items)
	}
	complete := clean && (g.items == nil || g.items.out.Unsent() == 0)
	var moving []*conn
	// Other shards send their messages to each node directly. A client on its way would miss those, or get them twice.
	if complete && !s.hub.Empty() && !(s.shards.Enabled() && s.shards.Distributed()) {
		moving = g.movable()
	}
	moves := make([]pubsub.Move, len(moving))
	for i, c := range moving {
		moves[i] = s.hub.Describe(c)
	}
	g.Resign(complete, moves)
	s.hub.RemoveAll(moving...)
	for i, c := range moving {
		if c.peer.origin.node != 0 {
			g.stampMessages(c)
		}
		c.peer.resumes = respclient.AppendCommand(nil, []byte(rest.Resumes), decimal(s.member.term), decimal(uint64(i)))
		g.suspended = append(g.suspended, suspendedSubscriber{c, s.waits.suspend(c)})
		c.wait = waitState{reason: forTask}
	}
}

// movesPerTurn bounds the loop's work: each takes a new connection.
const movesPerTurn = 64

// mayMoveSuspended waits for the next leader's stream. Until then, the subscribers would only compete with the end of this node's.
func (g *groupStream) mayMoveSuspended() bool {
	return g.suspended != nil && (!g.Ended() || g.Overdue())
}

// moveSuspended sends some of the suspended subscribers to the next leader.
func (g *groupStream) moveSuspended() {
	s, n := g.s, min(len(g.suspended), movesPerTurn)
	for _, sub := range g.suspended[:n] {
		c := sub.c
		c.wait = waitState{}
		switch {
		case c.flags&closed != 0:
		case !c.portable(): // its input has ended meanwhile
			s.clients.close(c)
		case c.request != nil: // the HTTP gateway reads RESUMES, and connects again with it
			c.out.Append(c.peer.resumes)
			c.dismiss()
		case c.socket == nil:
			s.peers.handBack(c, sub.args)
		case s.ending.draining: // no relay may start
			c.dismiss()
		default:
			s.peers.startRelay(c, sub.args)
		}
	}
	if g.suspended = g.suspended[n:]; len(g.suspended) == 0 {
		g.suspended = nil
	}
}

// movable returns the subscribers that can continue at the next leader, and must.
func (g *groupStream) movable() []*conn {
	s, redirected := g.s, map[uint64]bool{}
	for _, c := range s.clients.all {
		if c.Tracking != nil {
			redirected[c.Tracking.Redirect] = true // invalidations come from this node
		}
	}
	return slices.DeleteFunc(slices.Clone(s.clients.all), func(c *conn) bool {
		subs := c.Subs
		switch {
		case subs.Count() == 0, c.kind == sentinelClient, redirected[c.id], c.live != nil && len(c.live.Subscriptions) > 0,
			c.wait.rule().survivesStepDown, c.out.Saw() > s.gate.durable:
			return true
		case s.ending.leaving && (!c.shared || c.peer.origin.node == g.View().Self): // it is connected to this process
			return true
		case c.peer.origin.node != 0, c.request != nil:
		case c.socket == nil, c.KnowsCluster, s.member.modeOf(c) == modeSentinel && c.remembersRole():
			return true
		}
		c.Subs = nil
		defer func() { c.Subs = subs }()
		return !c.portable()
	})
}

// fullTransport takes no output.
type fullTransport struct{ transport.None }

func (fullTransport) Send([]byte) (int, error) { return 0, nil }

// lead begins this node's stream, and subscribes a placeholder for each subscriber of its predecessor. All limits on output apply to those.
func (g *groupStream) lead() {
	s, user := g.s, g.s.acl.NewDefaultUser() // it may hear everything. The client's permissions are checked when it arrives
	g.Lead(s.member.term, func(m pubsub.Move) {
		c := s.newConn()
		c.kind, c.transport, c.shared, c.Name, c.RESP3 = placeholder, fullTransport{}, true, "moving-subscriber", m.RESP3()
		c.setUser(user, true)
		if s.clients.add(c); !s.hub.Attach(c, m) {
			s.clients.close(c)
		}
		g.expected.placeholders = append(g.expected.placeholders, c)
	})
	g.expected.missing, g.expected.lastArrival = len(g.expected.placeholders), g.Now()
}

func (g *groupStream) dropPlaceholders() {
	for _, c := range g.expected.placeholders {
		g.s.clients.close(c)
	}
	g.expected = expectedSubscribers{}
}

// expirePlaceholders gives up on the clients that have not come for as long as a relay looks for a leader.
func (g *groupStream) expirePlaceholders() {
	if e := &g.expected; e.placeholders != nil && (e.missing == 0 || g.Now()-e.lastArrival > relayTimeouts*g.Timeout()) {
		g.dropPlaceholders()
	}
}

// awaitsSubscribers reports whether subscribers are still coming in. A further handover would close the rest.
func (g *groupStream) awaitsSubscribers() bool {
	return g.expected.missing > 0 && g.Now()-g.expected.lastArrival < g.Timeout()
}

// awaitsLeader deals with the handshake of a moving subscriber on a node that is not the leader, and reports whether it has.
func (g *groupStream) awaitsLeader(c *conn, handshake [][]byte) bool {
	s, v, term := g.s, g.View(), c.peer.placeholder.term
	switch {
	case s.member.leads && s.member.term > term && !s.member.transferring():
		return false
	case v.Term <= term, v.Term == term+1 && (v.Leader == 0 || v.Leader == v.Self): // this node may still become that leader
		s.router.park(c, handshake)
	case v.Term == term+1 && string(handshake[0]) == rest.Handshake: // another one has
		c.endRequest(rest.Redirect, "0")
	default:
		s.clients.close(c)
	}
	return true
}

// resume gives a client that has arrived at the leader the subscriptions and the output of its placeholder, or closes it.
func (g *groupStream) resume(c *conn) {
	s, e, id := g.s, &g.expected, c.peer.placeholder
	c.peer.placeholder = placeholderID{}
	if id.term+1 != s.member.term || id.index >= uint64(len(e.placeholders)) || e.placeholders[id.index].flags&closed != 0 {
		if !e.warned {
			s.opts.Log.Warn("closing subscribers of the former leader, because they may have missed messages")
		}
		e.warned = true
		s.clients.close(c)
		return
	}
	p := e.placeholders[id.index]
	defer s.clients.close(p)
	e.missing, e.lastArrival = e.missing-1, g.Now()
	if c.flags&closeAfter != 0 || !s.hub.Attach(c, s.hub.Describe(p)) {
		s.clients.close(c)
		return
	}
	if c.request != nil {
		c.out.Append([]byte(rest.Resumed))
	}
	from := c.out.Mark()
	c.out.Append(p.out.Reply(output.Mark{}))
	s.gate.hold(c, from, p.out.Saw())
}

// stampMessages tells the follower of a proxied subscriber on which log entry its messages depend. The mode standalone has no reads on
// followers.
func (g *groupStream) stampMessages(c *conn) {
	if m := &g.s.member; m.leads && m.config.ClusterClientMode != modeStandalone {
		c.stream().Stamp(g.Applied())
	}
}
