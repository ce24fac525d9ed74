package pubsub

// Who has subscribed to what.

import (
	"maps"
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/glob"
	"github.com/evald/evald/server/internal/live"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/session"
)

// A Space is one of the three name spaces of subscriptions.
type Space int

// The spaces.
const (
	Channels Space = iota
	Patterns
	Shards
	spaces
)

// words are the first words of each space's confirmations and messages.
var words = [spaces]struct{ subscribe, unsubscribe, message string }{
	{"subscribe", "unsubscribe", "message"},
	{"psubscribe", "punsubscribe", "pmessage"},
	{"ssubscribe", "sunsubscribe", "smessage"},
}

// A Client is a connection that can subscribe.
type Client interface {
	comparable
	State() *session.Session
	Output() *output.Buffer
	// CountName adds (1) or removes (-1) a name of that length in the client's memory usage.
	CountName(length, sign int)
}

// A Message is published on a channel, or on a shard channel.
type Message struct {
	Sharded          bool
	Channel, Payload []byte
	Saved            bool // Hub.Send has replaced both by copies, which serve all receivers
}

// Live has the channels of live queries. The hub lists their subscribers too, but sends them nothing.
type Live[C Client] interface {
	Owns(channel []byte) bool
	// Calls returns the calls of the live channels in a SUBSCRIBE or SSUBSCRIBE, in order. An error refuses the whole command.
	Calls(x *command.Ctx, space Space) ([]live.Call, error)
	Add(c C, space Space, channel []byte, call live.Call)
	Remove(c C, space Space, name string)
	// Describe replies to PUBSUB LIVE.
	Describe(x *command.Ctx) error
}

// A Hub has the subscribers of each channel and pattern.
type Hub[C Client] struct {
	// Send queues a message for a subscriber. kind is its first word.
	Send func(c C, kind, pattern string, m *Message)
	// Publish runs PUBLISH or SPUBLISH, and returns the number of receivers.
	Publish func(m *Message) int
	Live    Live[C] // nil: there are no live queries

	tables  [spaces]map[string][]C
	message Message // of the running command. A local variable would escape
}

// Len returns how many names of a space have subscribers.
func (h *Hub[C]) Len(space Space) int { return len(h.tables[space]) }

// Empty reports whether there is no subscriber.
func (h *Hub[C]) Empty() bool { return h.Len(Channels)+h.Len(Patterns)+h.Len(Shards) == 0 }

func (h *Hub[C]) isLive(channel []byte) bool { return h.Live != nil && h.Live.Owns(channel) }

func namesOf(s *session.Session, space Space) map[string]struct{} {
	if s.Subs == nil {
		s.Subs = session.NewSubscriptions()
	}
	return [...]map[string]struct{}{s.Subs.Channels, s.Subs.Patterns, s.Subs.Shards}[space]
}

func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// Add subscribes c, without a confirmation.
func (h *Hub[C]) Add(c C, space Space, name []byte) {
	own := namesOf(c.State(), space)
	if _, ok := own[string(name)]; ok {
		return
	}
	if h.tables[space] == nil {
		h.tables[space] = map[string][]C{}
	}
	own[string(name)] = struct{}{}
	h.tables[space][string(name)] = append(h.tables[space][string(name)], c)
	c.CountName(len(name), 1)
}

// Remove unsubscribes c, without a confirmation.
func (h *Hub[C]) Remove(c C, space Space, name string) {
	if _, ok := namesOf(c.State(), space)[name]; ok {
		h.forget(c, space, name)
		h.unlist(space, name, func(other C) bool { return other == c })
	}
}

// forget is the client's part of Remove, and unlist the hub's.
func (h *Hub[C]) forget(c C, space Space, name string) {
	delete(namesOf(c.State(), space), name)
	if h.Live != nil {
		h.Live.Remove(c, space, name)
	}
	c.CountName(len(name), -1)
}

func (h *Hub[C]) unlist(space Space, name string, gone func(C) bool) {
	all := h.tables[space]
	if all[name] = slices.DeleteFunc(all[name], gone); len(all[name]) == 0 {
		delete(all, name)
	}
}

// RemoveAll ends all subscriptions of the clients. It passes over each channel's subscribers only once.
func (h *Hub[C]) RemoveAll(clients ...C) {
	var names [spaces]map[string]struct{}
	for _, c := range clients {
		s := c.State()
		if s.Subs == nil {
			continue
		}
		for space := range spaces {
			for _, name := range sorted(namesOf(s, space)) {
				if names[space] == nil {
					names[space] = map[string]struct{}{}
				}
				names[space][name] = struct{}{}
				h.forget(c, space, name)
			}
		}
		s.Subs = nil
	}
	gone := func(c C) bool { return c.State().Subs == nil }
	if len(clients) == 1 { // which is quicker
		gone = func(c C) bool { return c == clients[0] }
	}
	for space := range spaces {
		for name := range names[space] {
			h.unlist(space, name, gone)
		}
	}
}

// RemoveShardChannels ends the subscriptions of the shard channels that have left this shard. It calls told after each confirmation.
func (h *Hub[C]) RemoveShardChannels(gone func(channel string) bool, told func(C)) {
	for channel, subscribers := range h.tables[Shards] {
		if !gone(channel) {
			continue
		}
		for _, c := range slices.Clone(subscribers) {
			h.Remove(c, Shards, channel)
			h.ConfirmEnd(c, Shards, []byte(channel))
			told(c)
		}
	}
}

// Deliver sends m to its subscribers, and returns how many there are.
func (h *Hub[C]) Deliver(m *Message) int { return h.Match(m, h.Send) }

// Count returns how many subscribers m has.
func (h *Hub[C]) Count(m *Message) int { return h.Match(m, func(C, string, string, *Message) {}) }

// Match calls send for each subscription that m matches, and returns how many there are.
func (h *Hub[C]) Match(m *Message, send func(c C, kind, pattern string, m *Message)) int {
	if h.Empty() || h.isLive(m.Channel) {
		return 0
	}
	space := m.space()
	list := h.tables[space][string(m.Channel)]
	for _, c := range list {
		send(c, words[space].message, "", m)
	}
	n := len(list)
	if m.Sharded || h.Len(Patterns) == 0 {
		return n
	}
	for _, pattern := range matching(make([]string, 0, 8), h.tables[Patterns], m.Channel) {
		for _, c := range h.tables[Patterns][pattern] {
			send(c, words[Patterns].message, pattern, m)
			n++
		}
	}
	return n
}

func (m *Message) space() Space {
	if m.Sharded {
		return Shards
	}
	return Channels
}

// Word returns plain, or sharded for a message on a shard channel.
func (m *Message) Word(plain, sharded string) string {
	if m.Sharded {
		return sharded
	}
	return plain
}

// matching appends the patterns that match channel, in order.
func matching[C Client](list []string, patterns map[string][]C, channel []byte) []string {
	for pattern := range patterns {
		if glob.Match([]byte(pattern), channel) {
			list = append(list, pattern)
		}
	}
	slices.Sort(list)
	return list
}
