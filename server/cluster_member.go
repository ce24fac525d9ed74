package server

import (
	"log/slog"
	"net"
	"sync"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/proxy"
	"github.com/evald/evald/server/internal/sharding"
)

// member is this server's place in its cluster. A server without a ClusterStore has none, and leads.
type member struct {
	config  *config.Table
	clock   *clock.Clock
	log     *slog.Logger
	ks      *engine.Keyspace
	clients *clients

	store  ClusterStore    // nil: no cluster
	view   *cluster.View   // as of this turn; never nil in a cluster
	leads  bool            // the keyspace may write, and every turn is proposed to the other nodes; see setLeads
	shards *sharding.Shard // nil: unsharded. A shard has a view even without a store
	following
	memoryWarning clock.Limiter

	lastLeader uint64           // the newest that was known
	leaderSeen int64            // uptime at which that became known
	hasLed     bool             // leads, as of the last time that dismissClients has acted
	hadWon     bool             // won(), as of the last call of dismissClients
	handover   *handover        // nil: none is under way
	relays     proxy.Set[*conn] // of clients that only the leader can serve, each with its stand-in
	handBacks  sync.WaitGroup   // of clients on their way back to a follower
}

// joinCluster looks at the cluster for the first time if the store belongs to one.
func (s *Server) joinCluster() {
	store, ok := s.store.(ClusterStore)
	if !ok {
		s.member.leads = true
		return
	}
	s.member.store, s.member.view = store, store.View()
	s.group.join(store)
	s.member.relays.Dial = func(node uint64) (net.Conn, error) { return s.peers.dialNode(store, node) }
	s.member.relays.CatchUp = store.ReadIndex
	s.flow.store, _ = store.(linkedStore)
	_ = s.flow.applyClusterTuning() // applyAll reports a bad value
	// A proxied client keeps its ID at the leader, so each node has its own range. IDs stay below 2^53, for JavaScript and Lua.
	s.clients.lastID += s.member.view.Self % (1 << 16) << 36
	store.Accept(s.peers.acceptNode)
	if group, ok := store.(clock.Group); ok {
		s.clock.Join(group)
	}
	s.env.Redirect = s.router.redirect
	s.setLeads(false)
}

// InCluster reports whether the server is a node of a cluster, which never changes. Any goroutine may call it.
func (s *Server) InCluster() bool { return s.opts.AwaitStore != nil || s.member.inCluster() }

func (m *member) inCluster() bool { return m.store != nil }

// refreshView takes the present view of the cluster. The loop does so whenever it reads the clock.
func (s *Server) refreshView() {
	if s.member.store == nil {
		return
	}
	if view := s.member.store.View(); view != s.member.view {
		s.member.view = view
		s.viewChanged()
		s.group.viewChanged()
	}
}

// setLeads says whether this node leads from now on.
func (s *Server) setLeads(leads bool) {
	s.member.leads, s.ks.Following = leads, !leads
	s.ks.RestartRecognition()
	s.repl.LeadershipChanged()
	s.live.disconnectAll()
	s.clock.SetLeads(leads)
	s.applyStoresTime()
	s.viewChanged()
}

// viewChanged is called when the view has changed, or this node has begun or ceased to lead.
func (s *Server) viewChanged() {
	m, leader := &s.member, s.member.view.Leader
	s.ks.MaxFormat = max(byte(m.view.Format), storeformat.Minimum)
	m.redirectRelays(m.view.Node(m.lastLeader))
	if leader != 0 && leader != m.lastLeader {
		m.lastLeader, m.leaderSeen = leader, s.clock.Uptime
	}
	s.sentinel.announce()
	m.dismissClients()
	if m.leads || leader != 0 && leader != m.view.Self && !m.view.Syncing {
		s.router.unpark()
	}
	if len(s.acks.waiters) > 0 {
		s.acks.serve()
	}
}

// raiseFormat records in the store that all members read a newer format. From then on the features of that format work while members
// are down, under any leader. A module file may have waited for that, or for the other shards.
func (s *Server) raiseFormat() {
	m := &s.member
	if !m.inCluster() || !m.leads || m.handover != nil || s.env.Loading || s.paused.until != 0 || s.freezer.active() ||
		s.env.RefuseWrites != nil || s.ending.leaving {
		return
	}
	if m.view.Format > uint64(s.ks.Format()) {
		s.ks.RaiseFormat()
	}
	if s.scripts.ModuleFilesMayPass() {
		s.ownUnit(func() { deployAsLeader(s.scripts, s.opts.Log) })
	}
}

// fresh reports whether this follower has heard the leader, and had all committed data, within limit ms.
func (m *member) fresh(limit int) bool {
	leader := m.view.Node(m.view.Leader)
	return leader != nil && !m.view.Syncing && max(leader.Lag, m.view.Stale).Milliseconds() <= int64(limit)
}

// won reports whether this node has won the latest election. Every Sentinel port names it from then on, but it leads only after it has
// applied the log. Commands on data wait for that.
func (m *member) won() bool { return m.view.Leader == m.view.Self }

// leader returns the node that leads, or nil.
func (m *member) leader() *cluster.Node { return m.view.Node(m.view.Leader) }
