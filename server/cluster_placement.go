package server

// The server's part in replica-priority. The store says which node should be the leader (replica/placement.go), and the server transfers
// leadership as for CLUSTER FAILOVER, so that no write is lost or refused.

// A placedStore is a ClusterStore whose nodes have priorities.
type placedStore interface {
	// Prefer takes replica-priority. busy says that this node would be a poor leader now.
	Prefer(priority int, busy bool)
}

// placementRetry is how many ms pass after a transfer to a preferred node has failed.
const placementRetry = 30_000

// placeLeader runs ten times a second.
func (s *Server) placeLeader() {
	m := &s.member
	store, ok := m.store.(placedStore)
	if !ok {
		return
	}
	busy := s.env.Loading || s.ending.leaving || s.indexes.Building() > 0 || s.indexes.Stopped() > 0 // queries would wait or fail
	store.Prefer(s.config.ReplicaPriority, busy)
	to := m.view.Node(m.view.Preferred)
	if to == nil || !m.leads || m.handover != nil || s.clock.Uptime < m.placeAt || s.ending.leaving || s.paused.until != 0 ||
		s.freezer.active() || s.repl.FailingOver() || s.busy.depth+s.preempt.depth > 0 || s.shards.Moving() {
		return
	}
	s.opts.Log.Info("transferring leadership to a preferred node", "host", to.Host, "port", to.Port, "priority", to.Priority)
	s.transferLeadership(to.ID, func(err error) {
		if err != nil {
			m.placeAt = s.clock.Uptime + placementRetry
			s.opts.Log.Warn("the preferred node has not become the leader", "error", err)
		}
	})
}
