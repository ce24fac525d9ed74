package pubsub

// Subscribers that move to the next leader. A client that takes the group for one server must be subscribed where PUBLISH and PUBSUB count.
//
// The former leader has delivered all of its stream, so the subscriber needs all of the next one. END tells the next leader how many
// subscribers to expect. It delays writes and Pub/Sub commands until they have arrived, but only briefly. For those that come later, it
// keeps its first items.
//
//	SUBSCRIPTIONS term [space name ...]    precedes the handshake of the client's new connection

import (
	"bytes"
	"strconv"
)

// Subscriptions is the first word of what Detach returns.
const Subscriptions = "SUBSCRIPTIONS"

const (
	maxHistoryBytes = 4 << 20
	historyTimeouts = 10 // election timeouts: as long as a relay looks for a leader
)

// arrivals are the subscribers that a new leader expects.
type arrivals struct {
	expected int
	began    int64 // the term
	latest   int64 // that, or the latest arrival
	delays   bool  // commands wait

	history []Message
	bytes   int
	turn    uint64 // on which the history depends
}

// Detach ends the subscriptions of c, which has all items up to the end of a term. It returns the command that continues them.
func (h *Hub[C]) Detach(c C, term uint64) []byte {
	s := c.State()
	out := appendNumber(appendBulk(appendCount(nil, '*', 2+2*s.Subs.Count()), Subscriptions), term)
	for space := range spaces {
		for _, name := range sorted(namesOf(s, space)) {
			out = appendBulk(appendBulk(out, strconv.Itoa(int(space))), name)
		}
	}
	h.RemoveAll(c)
	return out
}

// DetachedIn returns the term in a command of Detach.
func DetachedIn(args [][]byte) uint64 { return number(args[1]) }

// Attach subscribes c as a command of Detach says. It returns false if that is malformed, or if the client may no longer hear a channel.
func (h *Hub[C]) Attach(c C, args [][]byte) bool {
	for pairs := args[2:]; len(pairs) > 0; pairs = pairs[2:] {
		space := Space(min(number(pairs[0]), uint64(spaces)))
		if len(pairs) < 2 || space == spaces || space != Patterns && h.isLive(pairs[1]) ||
			!c.State().User.MayHear(string(pairs[1]), space == Patterns) {
			return false
		}
		h.Add(c, space, pairs[1])
	}
	return true
}

// Gathers reports whether a new leader delays commands until the subscribers have arrived.
func (s *Stream) Gathers() bool { return s.arrivals.delays }

// Record keeps one of the leader's items, which depends on a turn, while subscribers are on their way.
func (s *Stream) Record(m *Message, turn uint64) {
	a := &s.arrivals
	if a.expected == 0 {
		return
	}
	if a.bytes += len(m.Channel) + len(m.Payload) + submissionBytes; a.bytes > maxHistoryBytes {
		s.endArrivals()
		return
	}
	a.history = append(a.history, Message{Sharded: m.Sharded, Channel: bytes.Clone(m.Channel), Payload: bytes.Clone(m.Payload), Saved: true})
	a.turn = max(a.turn, turn)
}

// Arrive returns the items that a subscriber has missed since the end of a term, and the turn on which they depend. ok is false if this
// node does not have them.
func (s *Stream) Arrive(term uint64) (missed []Message, turn uint64, ok bool) {
	a := &s.arrivals
	if a.expected == 0 || term+1 != s.term {
		return nil, 0, false
	}
	missed, turn = a.history, a.turn
	if a.expected, a.latest = a.expected-1, s.Host.Now(); a.expected == 0 {
		s.endArrivals()
	}
	return missed, turn, true
}

func (s *Stream) endArrivals() {
	s.arrivals = arrivals{}
	s.Host.Unblocked()
}

func (s *Stream) watchArrivals(now, timeout int64) {
	switch a := &s.arrivals; {
	case a.expected == 0:
	case now-a.latest >= historyTimeouts*timeout:
		s.endArrivals()
	case a.delays && (now-a.latest >= timeout/2 || now-a.began >= patience*timeout/2): // well before the commands would be refused
		a.delays = false
		s.Host.Unblocked()
	}
}
