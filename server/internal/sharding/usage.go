package sharding

// What a shard has seen of its clients that a rebalance would break. The leader stores it, so that a restart or a failover does not
// make the rebalance look safe.

import "github.com/evald/evald/cluster/shard/mesh"

// crossingPrecision is by how many seconds the stored time of the last call across slots may be early. It bounds the rate of commits.
const crossingPrecision = 60

// ResetStats forgets the calls across slots, once the operator has corrected them. A leader also forgets the stored time.
func (sh *Shard) ResetStats() {
	r := &sh.routes
	r.crossCalls, r.crossCallbacks, r.crossedAt, r.crossingReset = 0, 0, 0, sh.term != nil
}

// storeUsage runs in every iteration of a leader.
func (sh *Shard) storeUsage() {
	h, stored := &sh.host, sh.state.Usage()
	usage := mesh.Usage{CrossedAt: stored.CrossedAt, Replica: h.Clients.Feeds()}
	if sh.routes.crossingReset || sh.routes.crossedAt >= stored.CrossedAt+crossingPrecision {
		usage.CrossedAt = sh.routes.crossedAt
	}
	if usage.Replica {
		sh.hasFed = true
	} else if ttl := int64(h.Config.Replication.BacklogTTL); !sh.hasFed && (ttl == 0 || h.Clock.Uptime-sh.termBegan < 1000*ttl) {
		usage.Replica = stored.Replica // the replica of an earlier term gets as long to return as it would have had then
	}
	if usage != stored && sh.term != nil && !sh.moves.held() && !h.Loop.Leaving() && h.Store.WriteError() == nil {
		sh.state.SetUsage(usage)
	}
	sh.routes.crossingReset = sh.routes.crossingReset && usage != sh.state.Usage()
}
