package server

// The subscribers of a leader that steps down. Those that take the group for one server move to the next leader, which replays what they
// have missed on their way (pubsub/move.go). The others stay, and continue with the stream. The loop runs this file.

import (
	"slices"

	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/server/internal/rest"
)

// resign ends the leader's stream, and sends its subscribers on their way. clean says that all writes are committed.
func (g *groupStream) resign(clean bool) {
	s := g.s
	if g.items != nil {
		s.clients.flush(g.items)
	}
	complete := clean && (g.items == nil || g.items.out.Unsent() == 0)
	var moving []*conn
	// Other shards and old nodes send their messages to each node directly, so no stream has those for a replay.
	if complete && !s.hub.Empty() && !g.Mixed() && !(s.shards.Enabled() && s.shards.Distributed()) {
		moving = g.movable()
	}
	g.Resign(complete, len(moving))
	for _, c := range moving {
		subscriptions := s.hub.Detach(c, s.member.term)
		if c.request != nil {
			c.out.Append(subscriptions)
			c.dismiss()
			continue
		}
		c.peer.subscriptions = subscriptions
		if args := s.waits.suspend(c); c.socket == nil {
			s.peers.handBack(c, args)
		} else {
			s.peers.startRelay(c, args)
		}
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
		case c.socket == nil, c.KnowsCluster, s.member.modeOf(c) == modeSentinel:
			return true
		}
		c.Subs = nil
		defer func() { c.Subs = subs }()
		return !c.portable()
	})
}

// awaitsLeader deals with the handshake of a moving subscriber on a node that is not the leader, and reports whether it has.
func (g *groupStream) awaitsLeader(c *conn, handshake [][]byte) bool {
	s, v, term := g.s, g.View(), pubsub.DetachedIn(c.peer.resumes)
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

// resume continues the subscriptions of a client that has arrived at the leader, or closes it.
func (g *groupStream) resume(c *conn) {
	s, subscriptions := g.s, c.peer.resumes
	c.peer.resumes = nil
	missed, turn, ok := g.Arrive(pubsub.DetachedIn(subscriptions))
	if !ok || c.flags&closeAfter != 0 || !s.hub.Attach(c, subscriptions) {
		s.clients.close(c)
		return
	}
	if c.request != nil {
		c.out.Append([]byte(rest.Resumed))
	}
	s.pushes.immediately(turn, func() {
		for i := range missed {
			s.hub.DeliverTo(c, &missed[i])
		}
	})
}

// stampMessages tells the follower of a proxied subscriber on which log entry its messages depend. Only the mode auto has both proxied
// clients and reads on followers.
func (g *groupStream) stampMessages(c *conn) {
	if m := &g.s.member; m.leads && m.config.ClusterClientMode == modeAuto && g.Streams(c.peer.origin.node) {
		c.stream().Stamp(g.Applied())
	}
}
