package pubsub

// Subscribers that move to the next leader. A client that takes the group for one server must be subscribed where PUBLISH and PUBSUB count.
//
// The former leader has delivered all of its stream, so the subscriber needs all of the next one. That leader learns of it before END, and
// subscribes a placeholder before it runs a command. The placeholder is counted, and collects the messages until the client arrives.

import "strconv"

const moves = "MOVES"

// A Move is the command that describes one such subscriber: MOVES protocol [space name ...].
type Move [][]byte

// Describe returns the Move of c.
func (h *Hub[C]) Describe(c C) Move {
	s := c.State()
	m := Move{[]byte(moves), []byte("2")}
	if s.RESP3 {
		m[1] = []byte("3")
	}
	for space := range spaces {
		for _, name := range sorted(namesOf(s, space)) {
			m = append(m, strconv.AppendInt(nil, int64(space), 10), []byte(name))
		}
	}
	return m
}

// RESP3 reports whether the subscriber speaks that protocol.
func (m Move) RESP3() bool { return string(m[1]) == "3" }

// Attach gives c the subscriptions of m, without confirmations. It returns false if m is malformed, or if c may not hear a channel.
func (h *Hub[C]) Attach(c C, m Move) bool {
	for pairs := m[2:]; len(pairs) > 0; pairs = pairs[2:] {
		space := Space(min(number(pairs[0]), uint64(spaces)))
		if len(pairs) < 2 || space == spaces || space != Patterns && h.isLive(pairs[1]) ||
			!c.State().User.MayHear(string(pairs[1]), space == Patterns) {
			return false
		}
		h.Add(c, space, pairs[1])
	}
	return true
}
