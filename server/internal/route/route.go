// Package route has what the routing within a Raft group and the routing between shards have in common.
package route

import "github.com/evald/evald/engine/command"

// In place of a slot number.
const (
	NoSlot    = -1 // the command has no keys
	CrossSlot = -2 // its keys are in several slots
)

// Errors for clients, as in Redis Cluster.
const (
	ErrCrossSlot   command.Error = "CROSSSLOT Keys in request don't hash to the same slot"
	ErrClusterDown command.Error = "CLUSTERDOWN The cluster is down"
	ErrNotLocal    command.Error = "ERR Script attempted to access a non local key in a cluster node"
	ErrOtherSlot   command.Error = "ERR Script attempted to access keys that do not hash to the same slot"
)

// These never reach a client. They tell the server's dispatch what to do with a command.
const (
	ErrPark    command.Error = "run the command again when there is a leader"
	ErrForward command.Error = "let another shard run the command"
)
