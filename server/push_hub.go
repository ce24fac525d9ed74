package server

// Where Pub/Sub (server/internal/pubsub) meets connections: who gets a message or a keyspace event. The loop runs this file.

import (
	"maps"
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/server/internal/session"
)

// hub routes messages. They are collected while a unit runs, so they roll back with it, and the outbox delivers them when it ends.
type hub struct {
	pubsub.Hub[*conn]
	events pubsub.Events

	// replicas addresses the messages for the replication stream. nil: no stream.
	replicas *conn
	// otherShards returns the same for the processes of other shards. It is nil unless this is a shard.
	otherShards func() *conn

	pushes *outbox
	member *member
	group  *groupStream

	subscribe, psubscribe, ssubscribe *command.Spec
}

func (h *hub) init(ks *engine.Keyspace, l *liveQueries) {
	h.Send, h.Publish, h.Live = h.pushes.send, h.publish, l
	h.events = pubsub.Events{KS: ks, Send: h.sendEvent}
}

// State implements pubsub.Client, as do the next two methods.
func (c *conn) State() *session.Session    { return &c.Session }
func (c *conn) Output() *output.Buffer     { return &c.out }
func (c *conn) CountName(length, sign int) { c.usage.names += sign * nameSize(length) }

// publish runs PUBLISH or SPUBLISH.
func (h *hub) publish(m *pubsub.Message) (receivers int) {
	if h.replicas != nil {
		h.pushes.pass(h.replicas, m.Word("PUBLISH", "SPUBLISH"), m)
	}
	if h.otherShards != nil && !m.Sharded {
		h.pushes.pass(h.otherShards(), "PUBLISH", m)
	}
	if h.member.leads || !h.member.inCluster() {
		return h.sequence(m)
	}
	h.pushes.pass(h.pushes.running.client, m.Word(pubsub.Submit, pubsub.ShardSubmit), m)
	return h.Count(m)
}

// sequence sends m from a leader, or a single server, to the subscribers of all nodes.
func (h *hub) sequence(m *pubsub.Message) (receivers int) {
	if h.member.inCluster() {
		h.pushes.pass(h.group.buffer(), m.Word(pubsub.Item, pubsub.ShardItem), m)
	}
	return h.Deliver(m)
}

// sendEvent publishes a keyspace event. A follower applies rows, and so knows only some events: its subscribers get those of the leader.
func (h *hub) sendEvent(m *pubsub.Message) {
	switch {
	case h.member.leads:
		h.sequence(m)
	case !h.member.applying: // a read has missed a key
		h.Deliver(m)
	}
}

func sortedNames[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
