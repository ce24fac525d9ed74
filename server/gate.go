package server

import (
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/internal/output"
)

// The reply gate: no client learns of a state that a crash or a change of leader could undo.
//
// A command changes memory at once, and the next command sees that change. The change becomes durable later, with the whole commit batch of
// its event-loop iteration (a turn). The loop does not wait for that. Instead, the output that depends on a turn stays in the client's
// buffer (server/internal/output) until the turn is durable. Turns become durable in order, so one number, gate.durable, says what may be
// sent.
//
// These invariants hold between two commands:
//
//  1. A reply is held for the turn in which its unit wrote, or else for the newest turn whose writes it has read. The engine knows which
//     that is (engine/gate.go). What the unit sends to other clients is held for the same turn.
//  2. A reply never overtakes an earlier one, and a transport gets only the bytes before the first hold.
//  3. Buffer.Saw is the newest turn on which the client depends, even without output: its reply may be off, or its command may block.
//     A leader that steps down closes exactly the clients for which that turn is not durable (cluster_follower.go).
//  4. In a cluster, a reply may also be stale because another node has become the leader. So output leaves only at the end of its turn,
//     after confirmReads has checked the lease or has held it for a commit. It does that once for each byte.
//
// tests/mutations/mutations.txt has a bug for each of them, with the test that notices it.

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

// hold holds back what c has written after from, until turn seq is durable. c depends on that turn even without such
// output, as when its command blocks.
func (g *gate) hold(c *conn, from output.Mark, seq uint64) {
	if !g.enabled || seq <= g.durable {
		return
	}
	if c.flags&closed != 0 {
		from = c.out.Mark()
	}
	c.out.Hold(from, seq)
	g.track(c)
}

// track puts c on the list of connections with held replies, if it has any.
func (g *gate) track(c *conn) {
	if c.flags&(holding|closed) == 0 && c.out.Held() {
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
	s.delays.Durable(durable, s.delays.commitCause(), s.env.Nanotime)
	kept := g.held[:0]
	for _, c := range g.held {
		if c.acknowledge(durable) {
			s.clients.wrote(c)
			s.delays.Replied(&c.delays)
		}
		if c.out.Held() && c.flags&closed == 0 {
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
	if c.peer.settings != 0 {
		c.awaitOrigin(durable)
	}
	return c.out.Release(durable)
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
		if c.out.Unsent() > 0 && !c.out.Held() {
			g.lastRead = g.clock.Uptime
			return
		}
	}
}

// hadReaders reports whether there was a reader in the last ms.
func (g *gate) hadReaders(ms int64) bool { return g.clock.Uptime-g.lastRead < ms }
