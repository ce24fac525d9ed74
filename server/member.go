package server

import (
	"github.com/evald/evald/cluster"
	"github.com/evald/evald/command"
	"github.com/evald/evald/server/internal/clock"
)

// member is this server's place in its cluster. A server without a ClusterStore has none, and leads.
type member struct {
	store ClusterStore  // nil: no cluster
	view  *cluster.View // as of this turn; never nil in a cluster
	leads bool          // the keyspace may write, and every turn is proposed to the other nodes; see setLeads
	following
	memoryWarning clock.Limiter

	lastLeader uint64           // the newest that was known
	sentinel   *sentinel        // nil: the port is closed
	handover   *handover        // nil: none is under way
	relays     relays           // of clients that only the leader can serve
	links      map[uint64]*conn // to the servers of other nodes, for messages; nil while one is being dialled
	parked     []*conn          // with a command that waits for another view
	waiters    []*waiter        // clients in WAIT
	asking     []*conn          // with a command that waits for the leader's answer, see reads.go
	refs       []command.KeyRef // for slotOf
}

// joinCluster looks at the cluster for the first time if the store belongs to one.
func (s *Server) joinCluster() {
	store, ok := s.store.(ClusterStore)
	if !ok {
		s.member.leads = true
		return
	}
	s.member = member{store: store, view: store.View(), links: map[uint64]*conn{}}
	store.Accept(s.acceptNode)
	s.env.Redirect = s.redirect
	s.setLeads(false)
}

// InCluster reports whether the server is a node of a cluster, which never changes. Any goroutine may call it.
func (s *Server) InCluster() bool { return s.member.store != nil }

// lookAround takes the present view of the cluster. The loop does so whenever it reads the clock.
func (s *Server) lookAround() {
	if s.member.store == nil {
		return
	}
	if view := s.member.store.View(); view != s.member.view {
		s.member.view = view
		s.viewChanged()
	}
}

// setLeads says whether this node leads from now on.
func (s *Server) setLeads(leads bool) {
	s.member.leads, s.ks.Following, s.env.ReadOnlyReplica = leads, !leads, !leads
	if leads {
		s.clock.Lead()
	}
	s.viewChanged()
}

// viewChanged is called when the view has changed, or this node has begun or ceased to lead.
func (s *Server) viewChanged() {
	m, leader := &s.member, s.member.view.Leader
	if leader != 0 && leader != m.lastLeader {
		s.announceMaster(m.view.Node(m.lastLeader), m.leader())
		m.lastLeader = leader
		m.relays.endOthers(leader)
	}
	if m.leads || leader != 0 && leader != m.view.Self && !m.view.Syncing {
		for i, c := range m.parked {
			m.parked[i] = nil
			s.clients.resumeLater(c)
		}
		m.parked = m.parked[:0]
	}
	if len(m.waiters) > 0 {
		s.serveWaiters()
	}
}

// park keeps a command until there is a leader that can run it.
func (s *Server) park(c *conn, args [][]byte) {
	c.postpone(args)
	c.active = s.clock.Uptime
	s.member.parked = append(s.member.parked, c)
}

// parkLimit is how many ms a command waits for a leader.
const parkLimit = 2000

// endParking refuses the commands that have waited too long. The loop calls it ten times a second.
func (s *Server) endParking() {
	kept := s.member.parked[:0]
	for _, c := range s.member.parked {
		switch {
		case c.flags&isPaused == 0: // gone
		case s.clock.Uptime-c.active < parkLimit:
			kept = append(kept, c)
		default:
			c.paused, c.flags = nil, c.flags&^isPaused
			s.reject(c, nil, errClusterDown.Error())
			s.clients.wrote(c)
			s.clients.resumeLater(c)
		}
	}
	clear(s.member.parked[len(kept):])
	s.member.parked = kept
}
