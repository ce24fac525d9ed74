package server

// cluster-client-mode: the kind of Redis that a Raft group presents to its clients. Drivers choose how to route from INFO, HELLO, ROLE and
// CLUSTER, so those must agree with each other and with what a follower does. The loop runs this file.
//
//	mode        describes itself as        a follower
//	auto        a cluster                  redirects or proxies, by cluster-redirect
//	standalone  a primary on every node    proxies
//	sentinel    a primary with replicas    reads, and refuses writes
//	cluster     a cluster                  redirects
//
// HTTP, the console and connections that have sent HELLO with RAFT, as our tools do, always get auto.

import (
	"errors"
	"strings"

	"github.com/evald/evald/engine/command"
)

const (
	modeAuto       = "auto"
	modeStandalone = "standalone"
	modeSentinel   = "sentinel"
	modeCluster    = "cluster"
)

// modeOf returns the mode that applies to a client.
func (m *member) modeOf(client command.Client) string {
	if c, ok := client.(*conn); !ok || m.view == nil || c.SeesRaft || c.request != nil {
		return modeAuto
	}
	return m.config.ClusterClientMode
}

func hidesCluster(mode string) bool { return mode == modeStandalone || mode == modeSentinel }

// redirects reports whether c counts as a client that knows clusters before it has proved that.
func (m *member) redirects(c *conn) bool {
	mode := m.config.ClusterClientMode
	return mode == modeAuto && m.config.ClusterRedirect == "always" || mode == modeCluster && !c.SeesRaft
}

// neverProxies reports whether clients stay on the node that they have dialled, and must find the leader themselves.
func (m *member) neverProxies() bool {
	mode := m.config.ClusterClientMode
	return mode == modeSentinel || mode == modeCluster || mode == modeAuto && m.config.ClusterRedirect == "always"
}

// applyClientMode puts cluster-client-mode and cluster-redirect into effect, also for the clients that are connected.
func (s *Server) applyClientMode() error {
	switch mode := s.config.ClusterClientMode; {
	case s.opts.Shard == nil:
		s.env.Standalone = hidesCluster(mode)
	case hidesCluster(mode):
		return errors.New("shards need cluster clients: set cluster-client-mode to cluster or auto")
	}
	for _, c := range s.clients.all {
		c.KnowsCluster = c.request == nil && s.member.redirects(c) || c.login != nil && c.ReadOnly
	}
	return nil
}

// presentInfo changes the text of INFO to what a client in that mode sees. The fields that only evald has keep their true values.
func presentInfo(text, mode string) string {
	if !hidesCluster(mode) {
		return text
	}
	var b strings.Builder
	for line := range strings.Lines(text) {
		switch name, _, _ := strings.Cut(line, ":"); {
		case name == "redis_mode":
			line = "redis_mode:standalone\r\n"
		case name == "cluster_enabled":
			line = "cluster_enabled:0\r\n"
		case mode == modeSentinel:
		case name == "role":
			line = "role:master\r\n"
		case name == "connected_slaves":
			line = "connected_slaves:0\r\n"
		case namesOtherNode(name):
			continue
		}
		b.WriteString(line)
	}
	return b.String()
}

// namesOtherNode reports whether Redis has a field of INFO only on a replica, or for one.
func namesOtherNode(field string) bool {
	switch strings.TrimRight(field, "0123456789") {
	case "slave", "master_host", "master_port", "master_link_status", "master_last_io_seconds_ago", "master_sync_in_progress",
		"slave_read_repl_offset", "slave_repl_offset", "slave_priority", "slave_read_only", "replica_announced":
		return true
	}
	return false
}

// asReplica is redirect on a follower in the mode sentinel. command.Check then refuses the writes.
func (rt *router) asReplica(c *conn, x *command.Ctx) error {
	m, flags := rt.member, x.Spec.CallFlags(x.Args)
	if x.Spec == rt.specs.exec {
		flags = c.Tx.Flags
	}
	usesData := flags&(command.Write|command.ReadOnly) != 0 || len(x.Spec.Keys) > 0 || rt.live.subscribes(x)
	switch {
	case x.Script != nil:
	case x.Spec.Flags&command.ClusterWide != 0 && !rt.setsThisNode(x):
		return m.whenSynced(errAsk)
	case usesData && (m.view.Leader == m.view.Self || !m.fresh(rt.config.ReplicaMaxLag)):
		return errPark
	case rt.live.subscribes(x): // its first value must be current
		return c.confirmation()
	case flags&command.Write == 0:
		return rt.readConfirmed(c, x)
	}
	// A Sentinel may have named this node shortly before it heard of the new leader. Some drivers ask again only after a disconnect.
	if flags&command.Write != 0 && c.created <= m.leaderSeen+m.electionTimeout().Milliseconds() {
		c.flags |= closeAfter
	}
	return nil
}

// dismissClients closes the clients that must notice a change of this node's role. In the mode sentinel that is all of them, as with Redis
// Sentinel, except the subscribers that are on the new leader or have moved there. A former leader waits until the next one is known, or
// they would be sent back here. A new leader keeps the clients that have come since it won the election: a Sentinel has sent them to it.
//
// In the mode cluster, MOVED tells the clients. But StackExchange.Redis sends no write to a node that it knows as a replica, and reads the
// role again only once a minute, or when it reconnects (TestPromotionClosesClients).
func (m *member) dismissClients() {
	if m.won() && !m.hadWon {
		for _, c := range m.clients.all {
			if c.last != nil {
				c.flags |= metFollower
			}
		}
	}
	m.hadWon = m.won()
	if m.hasLed == m.leads || !m.leads && (m.view.Leader == 0 || m.view.Leader == m.view.Self) {
		return
	}
	m.hasLed = m.leads
	for _, c := range m.clients.all {
		mode, knowsRole := m.modeOf(c), !m.leads || c.last != nil
		if c.socket != nil && c.kind != sentinelClient && c.peer.resumes == nil && knowsRole &&
			(mode == modeSentinel && (!m.leads || c.flags&metFollower != 0 && c.Subs.Count() == 0) ||
				(mode == modeSentinel || mode == modeCluster) && m.leads && c.remembersRole()) {
			c.dismiss()
		}
	}
}

// remembersRole reports whether the client's library keeps a node's role for as long as it is connected.
func (c *conn) remembersRole() bool { return c.LibName == "SE.Redis" }

// mayMislead reports whether this node has heard of no leader since its start. It would then name itself, which only works for clients that
// it proxies.
func (m *member) mayMislead(client command.Client) bool {
	mode := m.modeOf(client)
	return m.inCluster() && m.lastLeader == 0 && (mode == modeSentinel || mode == modeCluster)
}

// namingLeader is clustered for the commands that show the slot map. After their error, drivers ask another node.
func (m *member) namingLeader(do command.Handler) command.Handler {
	return m.clustered(func(x *command.Ctx) error {
		if m.mayMislead(x.Client) {
			return errClusterDown
		}
		return do(x)
	})
}
