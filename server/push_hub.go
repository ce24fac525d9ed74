package server

import (
	"slices"
	"sort"
	"strconv"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/glob"
	"github.com/evald/evald/internal/feature/live"
	"github.com/evald/evald/server/internal/session"
)

// hub has the subscribers of each channel and pattern. Messages are collected while a unit runs and
// delivered when it ends. They follow the publisher's own reply and wait for the same commit.
type hub struct {
	// replicas addresses the messages for the replication stream, which so roll back with their unit. nil: no stream.
	replicas *conn
	// otherShards returns the same for the processes of other shards. It is nil unless this is a shard.
	otherShards func() *conn

	pushes *outbox
	ks     *engine.Keyspace
	member *member
	live   *liveQueries // nil for a Sentinel

	subscribe, ssubscribe *command.Spec

	channels map[string][]*conn
	patterns map[string][]*conn
	shards   map[string][]*conn

	event, name []byte // scratch for a keyspace event's channel and name
}

func newHub(pushes *outbox, ks *engine.Keyspace, m *member) hub {
	return hub{pushes: pushes, ks: ks, member: m,
		channels: map[string][]*conn{}, patterns: map[string][]*conn{}, shards: map[string][]*conn{}}
}

// space is one of the three name spaces: channels, patterns and shard channels.
type space struct {
	all                    map[string][]*conn
	subscribe, unsubscribe string // the first words of the confirmations
	message                string
}

const (
	channelSpace = iota
	patternSpace
	shardSpace
)

func (h *hub) space(i int) space {
	switch i {
	case channelSpace:
		return space{h.channels, "subscribe", "unsubscribe", "message"}
	case patternSpace:
		return space{h.patterns, "psubscribe", "punsubscribe", "pmessage"}
	}
	return space{h.shards, "ssubscribe", "sunsubscribe", "smessage"}
}

// subscribedNames returns the channels or patterns of space i to which the connection is subscribed.
func (c *conn) subscribedNames(i int) map[string]struct{} {
	if c.Subs == nil {
		c.Subs = session.NewSubscriptions()
	}
	return [...]map[string]struct{}{c.Subs.Channels, c.Subs.Patterns, c.Subs.Shards}[i]
}

// subscriptionCount returns the number of subscriptions that a confirmation shows. Shard channels are counted apart.
func (c *conn) subscriptionCount(i int) int {
	if c.Subs == nil {
		return 0
	}
	if i == shardSpace {
		return len(c.Subs.Shards)
	}
	return len(c.Subs.Channels) + len(c.Subs.Patterns)
}

func (h *hub) add(c *conn, i int, name []byte) {
	own, sp := c.subscribedNames(i), h.space(i)
	if _, ok := own[string(name)]; ok {
		return
	}
	own[string(name)] = struct{}{}
	sp.all[string(name)] = append(sp.all[string(name)], c)
	c.usage.names += nameSize(len(name))
}

func (h *hub) remove(c *conn, i int, name string) {
	own, sp := c.subscribedNames(i), h.space(i)
	if _, ok := own[name]; !ok {
		return
	}
	delete(own, name)
	if c.live != nil && i != patternSpace {
		h.live.Unsubscribe(c.live, live.Channel{Name: name, Sharded: i == shardSpace})
	}
	c.usage.names -= nameSize(len(name))
	list := sp.all[name]
	k := slices.Index(list, c)
	if list = slices.Delete(list, k, k+1); len(list) == 0 {
		delete(sp.all, name)
	} else {
		sp.all[name] = list
	}
}

func (h *hub) unsubscribeAll(c *conn) {
	for i := range 3 {
		if c.Subs != nil {
			for _, name := range sortedNames(c.subscribedNames(i)) {
				h.remove(c, i, name)
			}
		}
	}
	c.Subs = nil
}

func sortedNames[V any](m map[string]V) []string {
	names := make([]string, 0, len(m))
	for name := range m {
		names = append(names, name)
	}
	sort.Strings(names)
	return names
}

// publish collects a message for every subscriber of channel and returns how many there are.
func (h *hub) publish(channel, payload []byte) int {
	if len(h.channels) == 0 && len(h.patterns) == 0 || h.live.owns(channel) {
		return 0
	}
	n, m := 0, message{channel: channel, payload: payload}
	for _, c := range h.channels[string(channel)] {
		h.pushes.send(c, "message", "", &m)
		n++
	}
	if len(h.patterns) == 0 {
		return n
	}
	matches := make([]string, 0, 8)
	for pattern := range h.patterns {
		if glob.Match([]byte(pattern), channel) {
			matches = append(matches, pattern)
		}
	}
	slices.Sort(matches)
	for _, pattern := range matches {
		for _, c := range h.patterns[pattern] {
			h.pushes.send(c, "pmessage", pattern, &m)
			n++
		}
	}
	return n
}

// publishShard is publish for shard channels.
func (h *hub) publishShard(channel, payload []byte) int {
	if h.live.owns(channel) {
		return 0
	}
	list, m := h.shards[string(channel)], message{channel: channel, payload: payload}
	for _, c := range list {
		h.pushes.send(c, "smessage", "", &m)
	}
	return len(list)
}

// awaitsEvents reports whether c has subscribed to keyspace events.
func (c *conn) awaitsEvents() bool { return c.kind != sentinelClient && c.Subs.HasEvents() }

func appendEventChannel(dst []byte, prefix string, db int) []byte {
	dst = append(dst, prefix...)
	dst = strconv.AppendInt(dst, int64(db), 10)
	return append(dst, "__:"...)
}

// publishEvent sends a keyspace event to its channels.
func (h *hub) publishEvent(e engine.Event, key []byte) {
	selected := h.ks.Events().Selected
	if selected&engine.EventKeyspace != 0 {
		h.event = appendEventChannel(h.event[:0], "__keyspace@", e.DB)
		h.event = append(h.event, key...)
		h.name = append(h.name[:0], e.Name...)
		h.sendEvent(h.name)
	}
	if selected&engine.EventKeyevent != 0 {
		h.event = appendEventChannel(h.event[:0], "__keyevent@", e.DB)
		h.event = append(h.event, e.Name...)
		h.sendEvent(key)
	}
	if e.Class == engine.EventHash {
		h.publishFields(e, key)
	}
}
