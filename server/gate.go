package server

import "github.com/evald/evald/internal/base/clock"

// The reply gate: no client learns of a state that a crash could undo.
//
// The reply to a unit waits for the turn in which the unit wrote, or for the newest turn from which it read. Whatever the
// unit sends to other clients waits too. Replies of one connection keep their order, so those behind a held one also wait.

// gate holds replies back until their turn is durable.
type gate struct {
	clock   *clock.Clock
	clients *clients

	enabled bool    // the server has a store
	durable uint64  // newest durable turn that the loop knows of
	held    []*conn // the connections with held replies

	acked    int   // so many of the first connections in clients.dirty were acknowledged in this turn
	lastRead int64 // uptime of the newest turn in which a client got a reply that waits for nothing
}

// hold is a place in a connection's output. What follows it waits until turn seq is durable.
type hold struct {
	from int
	seq  uint64
}

// hold holds back what c has written from offset from on, until turn seq is durable.
func (g *gate) hold(c *conn, from int, seq uint64) {
	if !g.enabled || seq <= g.durable || from == len(c.out.Buf) || c.flags&closed != 0 {
		return
	}
	if n := len(c.holds); n > 0 && c.holds[n-1].seq >= seq {
		return
	}
	c.holds = append(c.holds, hold{from, seq})
	if c.flags&holding == 0 {
		c.flags |= holding
		g.held = append(g.held, c)
	}
}

// acknowledge releases the replies whose commit batches have become durable.
func (s *Server) acknowledge() {
	g := &s.gate
	if s.store == nil {
		return
	}
	durable := s.store.Durable()
	if durable == g.durable {
		return
	}
	if s.member.store != nil && durable >= s.commits.newest {
		s.commits.gathering.end(s.clock.Now(), len(g.held))
	}
	g.durable = durable
	s.ks.Committed(durable)
	s.delays.Durable(durable, s.member.commitCause(), s.env.Nanotime)
	kept := g.held[:0]
	for _, c := range g.held {
		if c.acknowledge(durable) {
			s.clients.wrote(c)
			s.delays.Replied(&c.delays)
		}
		if len(c.holds) > 0 && c.flags&closed == 0 {
			kept = append(kept, c)
		} else {
			c.flags &^= holding
		}
	}
	clear(g.held[len(kept):])
	g.held = kept
	g.acked = len(s.clients.dirty)
}

// acknowledge ends the holds that wait for a turn up to durable, and reports whether there were any.
func (c *conn) acknowledge(durable uint64) bool {
	n := 0
	for n < len(c.holds) && c.holds[n].seq <= durable {
		n++
	}
	c.holds = c.holds[:copy(c.holds, c.holds[n:])]
	if c.settled = len(c.out.Buf); len(c.holds) > 0 {
		c.settled = c.holds[0].from
	}
	return n > 0
}

// A reader is a client that gets replies which wait for no commit. The loop does not wait for a quick fsync until it has seen none for
// readersGone ms, nor for a slower one until readersLongGone.
const (
	readersGone     = 10
	readersLongGone = 250
)

// noteReaders notes whether any client got a reply in this turn that needs no commit. It runs before the turn is
// committed. Replies that were held for an earlier commit do not count.
func (g *gate) noteReaders() {
	for _, c := range g.clients.dirty[g.acked:] {
		if c.sent < len(c.out.Buf) && len(c.holds) == 0 {
			g.lastRead = g.clock.Uptime
			return
		}
	}
}

// hadReaders reports whether there was a reader in the last ms.
func (g *gate) hadReaders(ms int64) bool { return g.clock.Uptime-g.lastRead < ms }
