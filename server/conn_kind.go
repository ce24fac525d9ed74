package server

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/pubsub"
)

// A clientKind says who is at the other end of a conn.
type clientKind uint8

const (
	directClient   clientKind = iota
	relayedClient             // is connected to another node
	internalClient            // works for this server, or is an HTTP request to it
	queryClient               // runs live queries, which this node has admitted: see push_live.go

	// These have their own commands: see converse.
	sentinelClient // came to the port of conn_sentinel.go
	newPeer        // another server, during the handshake of cluster_proxy_handshake.go
	peerLink       // carries messages between nodes: see cluster_stream.go
	placeholder    // has no input, and collects the messages of a subscriber that is on its way here: see cluster_subscribers.go
)

func (k clientKind) isPeer() bool { return k == newPeer || k == peerLink }

// isListed reports whether the connection is one that CLIENT LIST may show.
func (k clientKind) isListed() bool { return k < peerLink }

// peerState is what another server has said about a connection that it has dialled.
type peerState struct {
	forwarded bool   // it belongs to another shard
	origin    origin // zero: the client is not proxied by a follower
	actsFor   uint64 // the ID of the proxied client whose command runs here, or 0: see cluster_local.go
	settings  uint64 // the turn in which the proxied client has changed a user or parameter, until that is durable
	merging   merging

	link        *pubsub.Link  // nil: it is none within the group
	resumes     []byte        // the RESUMES command of a subscriber that moves to the next leader
	placeholder placeholderID // what that command has named, at that leader, until the handshake is complete
}

// runsCommands reports whether the client's input is for the command table.
func (c *conn) runsCommands() bool { return c.kind < sentinelClient && !c.isReplica() }

// converse handles the input of the other clients.
func (s *Server) converse(c *conn, x *command.Ctx, from output.Mark) {
	db, units := c.DB, s.running.units
	defer func() { s.contain(recover(), c, x, db, from, units) }()
	switch {
	case c.kind == peerLink:
		s.group.receive(c, x.Args)
	case c.kind == newPeer:
		s.peers.fromNode(c, x.Args)
	case c.kind == sentinelClient:
		s.sentinel.call(x, c, x.Args)
	default:
		s.repl.Hear(c.replica, x.Args)
	}
}
