package server

import "time"

// The leader of a cluster commits the writes of many clients together: a commit costs every node the same, whatever is in it.
// So a turn stays open over several rounds of the loop:
//
//   - While the commit before it is under way. On a slow network the next one follows after gatherTime all the same.
//   - Then until most of the clients that have just got their replies are back with their next commands. Without that, two
//     groups of clients would take turns, each with a commit of its own.

const (
	gatherTime  = 5 * time.Millisecond
	gatherBytes = 64 << 10               // a turn of this size does not wait
	comeBack    = 300 * time.Microsecond // the loop waits no longer for the next client
	crowd       = 8                      // so many clients come back in one round of the loop, if it sleeps meanwhile
	maxPatience = 3                      // commits take so long that a turn waits no longer for all clients
)

// gathering decides when an open turn is committed. Its times are uptimes in ns.
type gathering struct {
	handed  int64 // when the newest turn was handed to the store
	durable int64 // when it became durable, 0: it is not
	clients int   // so many waited for replies then
	waits   bool  // for clients to come back
	pause   int64 // the loop sleeps so long, whoever comes

	// Clients that pause between their commands do not come back in time. After each vain wait, more commits do without one.
	vain, skip int
}

// maxVain bounds the commits without a wait: 1 << maxVain follow each other at most.
const maxVain = 6

// begin says that a turn was handed to the store.
func (g *gathering) begin(now int64) { g.handed, g.durable = now, 0 }

// end says that the newest turn is durable.
func (g *gathering) end(now int64, clients int) {
	if g.durable == 0 {
		g.durable, g.clients = now, clients
	}
}

// keeps reports whether the turn stays open. waiting clients wait for replies. idle says that nothing came while the loop waited.
func (g *gathering) keeps(now int64, waiting int, idle bool) bool {
	g.waits = false
	switch {
	case g.durable == 0:
		return now-g.handed < int64(gatherTime)
	case g.skip > 0:
		g.skip--
		return false
	case waiting >= g.clients, idle && 4*waiting >= 3*g.clients:
		g.vain = 0
		return false
	case idle || now-g.durable > min(maxPatience*(g.durable-g.handed), int64(gatherTime)):
		g.vain = min(g.vain+1, maxVain)
		g.skip = 1 << g.vain
		return false
	}
	g.waits, g.pause = true, 0
	if g.clients-waiting >= crowd {
		g.pause = int64(time.Microsecond) // the system makes 50 of it
	}
	return true
}

// gathers reports whether the turn stays open for the next round of the loop.
func (s *Server) gathers() bool {
	g := &s.commits.gathering
	idle, waiting := g.waits && len(s.sockets.events) == 0, len(s.gate.held)
	if !s.mayGather() {
		g.waits = false
		return false
	}
	return g.keeps(s.clock.Now(), waiting, idle)
}

// mayGather reports whether the turn has rows that nobody needs at once. A turn beside a script must be committed before the
// script goes on: it may change the same keys.
func (s *Server) mayGather() bool {
	return s.member.store != nil && s.member.leads && s.preempt.depth == 0 &&
		s.member.handover == nil && !s.ending.leaving && !s.saving.asked &&
		s.commits.newest > 0 && s.ks.TurnTouched() && s.ks.TurnBytes() < gatherBytes
}
