package server

// The subscribers of a leader that steps down. Those that take the group for one server move to the next leader, where a placeholder
// waits for each (pubsub/move.go). The others stay, and continue with the stream. The loop runs this file.
//
//	RESUMES term number    precedes the handshake of the client's new connection, and names its placeholder

import (
	"slices"
	"strconv"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/feature/output"
	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/server/internal/rest"
	"github.com/evald/evald/server/internal/transport"
)

// arrivals are the subscribers that a new leader expects.
type arrivals struct {
	placeholders []*conn // by the number of RESUMES. One is closed when its client arrives, or at a limit
	missing      int     // clients
	latest       int64   // uptime of the latest arrival, or of the term's start
	refusedOne   bool
}

// A ticket is what RESUMES has said. The zero value stands for none.
type ticket struct{ term, number uint64 }

func parseTicket(args [][]byte) (t ticket) {
	t.term, _ = strconv.ParseUint(string(args[1]), 10, 64)
	t.number, _ = strconv.ParseUint(string(args[2]), 10, 64)
	return t
}

// resign ends the leader's stream, and sends its subscribers on their way. clean says that all writes are committed.
func (g *groupStream) resign(clean bool) {
	s := g.s
	g.dropPlaceholders()
	if g.items != nil {
		s.clients.flush(g.items)
	}
	complete := clean && (g.items == nil || g.items.out.Unsent() == 0)
	var moving []*conn
	// Other shards and old nodes send their messages to each node directly. A client on its way would miss those, or get them twice.
	if complete && !s.hub.Empty() && !g.Mixed() && !(s.shards.Enabled() && s.shards.Distributed()) {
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
		c.peer.leaving = respclient.AppendCommand(nil, []byte(rest.Resumes), decimal(s.member.term), decimal(uint64(i)))
		g.departures = append(g.departures, departure{c, s.waits.suspend(c)})
		c.wait = waitState{reason: forTask}
	}
}

// A departure is a subscriber that waits to be moved, with the command that it has not run, or nil.
type departure struct {
	c    *conn
	args [][]byte
}

// departuresPerTurn bounds the loop's work: each takes a new connection.
const departuresPerTurn = 64

// mayDepart waits for the next leader's stream. Until then, the subscribers would only compete with the end of this node's.
func (g *groupStream) mayDepart() bool { return g.departures != nil && (!g.Ended() || g.Overdue()) }

// depart moves some of the subscribers.
func (g *groupStream) depart() {
	s, n := g.s, min(len(g.departures), departuresPerTurn)
	for _, d := range g.departures[:n] {
		c := d.c
		switch c.wait = (waitState{}); {
		case c.flags&closed != 0:
		case !c.portable(): // its input has ended meanwhile
			s.clients.close(c)
		case c.request != nil:
			c.out.Append(c.peer.leaving)
			c.dismiss()
		case c.socket == nil:
			s.peers.handBack(c, d.args)
		case s.ending.draining: // no relay may start
			c.dismiss()
		default:
			s.peers.startRelay(c, d.args)
		}
	}
	if g.departures = g.departures[n:]; len(g.departures) == 0 {
		g.departures = nil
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
		g.placeholders = append(g.placeholders, c)
	})
	g.missing, g.latest = len(g.placeholders), g.Now()
}

func (g *groupStream) dropPlaceholders() {
	for _, c := range g.placeholders {
		g.s.clients.close(c)
	}
	g.arrivals = arrivals{}
}

// expirePlaceholders gives up on the clients that have not come for as long as a relay looks for a leader.
func (g *groupStream) expirePlaceholders() {
	if g.placeholders != nil && (g.missing == 0 || g.Now()-g.latest > relayTimeouts*g.Timeout()) {
		g.dropPlaceholders()
	}
}

// awaitsArrivals reports whether subscribers are still coming in. A further handover would close the rest.
func (g *groupStream) awaitsArrivals() bool { return g.missing > 0 && g.Now()-g.latest < g.Timeout() }

// awaitsLeader deals with the handshake of a moving subscriber on a node that is not the leader, and reports whether it has.
func (g *groupStream) awaitsLeader(c *conn, handshake [][]byte) bool {
	s, v, term := g.s, g.View(), c.peer.arriving.term
	switch {
	case s.member.leads && s.member.term > term && !s.member.transferring():
		return false
	case v.Term <= term, v.Term == term+1 && (v.Leader == 0 || v.Leader == v.Self):
		s.router.park(c, handshake)
	case v.Term == term+1 && string(handshake[0]) == rest.Handshake:
		c.endRequest(rest.Redirect, "0")
	default:
		s.clients.close(c)
	}
	return true
}

// resume gives a client that has arrived at the leader the subscriptions and the output of its placeholder, or closes it.
func (g *groupStream) resume(c *conn) {
	s, t := g.s, c.peer.arriving
	c.peer.arriving = ticket{}
	if t.term+1 != s.member.term || t.number >= uint64(len(g.placeholders)) || g.placeholders[t.number].flags&closed != 0 {
		if !g.refusedOne {
			s.opts.Log.Warn("closing subscribers of the former leader, because they may have missed messages")
		}
		g.refusedOne = true
		s.clients.close(c)
		return
	}
	p := g.placeholders[t.number]
	defer s.clients.close(p)
	g.missing, g.latest = g.missing-1, g.Now()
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
	if m := &g.s.member; m.leads && m.config.ClusterClientMode != modeStandalone && c.peer.origin.stamps {
		c.stream().Stamp(g.Applied())
	}
}
