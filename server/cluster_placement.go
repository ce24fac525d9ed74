package server

// The server's part in replica-priority. The store says which node should be the leader (cluster/replica/placement.go), and the
// server transfers leadership as for CLUSTER FAILOVER, so that no write is lost or refused.

// A placedStore is a ClusterStore whose nodes have priorities.
type placedStore interface {
	// Prefer takes replica-priority. busy says that this node would be a poor leader now.
	Prefer(priority int, busy bool)
}

// placementRetry is how many ms pass after a transfer to a preferred node has failed.
const placementRetry = 30_000

// place runs ten times a second.
func (l *leadership) place() {
	m := l.member
	store, ok := m.store.(placedStore)
	if !ok {
		return
	}
	busy := l.env.Loading || l.ending.leaving || l.indexes.Building() > 0 || l.indexes.Stopped() > 0 // queries would wait or fail
	store.Prefer(l.config.ReplicaPriority, busy)
	to := m.view.Node(m.view.Preferred)
	if to == nil || !m.leads || m.handover != nil || l.clock.Uptime < l.placeAt || l.ending.leaving || l.paused.until != 0 ||
		l.freezer.active() || l.repl.FailingOver() || l.busy.depth+l.preempt.depth > 0 || l.shards.Moving() {
		return
	}
	l.log.Info("transferring leadership to a preferred node", "host", to.Host, "port", to.Port, "priority", to.Priority)
	l.transfer(to.ID, func(err error) {
		if err != nil {
			l.placeAt = l.clock.Uptime + placementRetry
			l.log.Warn("the preferred node has not become the leader", "error", err)
		}
	})
}
