package server

import (
	"fmt"
	"strings"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/info"
)

// What clients see of replication: ROLE, INFO replication, WAIT and WAITAOF. The offsets that Redis counts in bytes are
// numbers of log entries here.

// role says master from the moment at which a Sentinel port can name this node. A driver that hears otherwise distrusts that Sentinel, and
// turns to the next one, which may be the frozen former leader.
func (m *member) role(x *command.Ctx) error {
	m, r := m, x.Reply
	if alone := m.modeOf(x.Client) == modeStandalone; m.leads || m.won() || alone {
		r.Array(3)
		r.BulkString("master")
		r.Int(int64(m.view.Commit))
		replicas := m.topology().Replicas()
		if alone {
			replicas = nil
		}
		r.Array(len(replicas))
		for _, n := range replicas {
			r.Array(3)
			r.BulkString(n.Host)
			r.BulkString(fmt.Sprint(n.Port))
			r.BulkString(fmt.Sprint(n.Match))
		}
		return nil
	}
	r.Array(5)
	r.BulkString("slave")
	master, state := m.topology().Master(), "connected"
	if m.leader() == nil || master.ID == m.view.Self {
		state = "connect"
	}
	r.BulkString(master.Host)
	r.Int(int64(master.Port))
	r.BulkString(state)
	r.Int(int64(m.view.Commit))
	return nil
}

func (m *member) infoReplication(b *strings.Builder) {
	id, offset := m.topology().ShardID(), m.view.Commit
	if m.leads {
		m.infoReplicas(b)
	} else {
		m.infoMaster(b)
	}
	failover := "no-failover"
	if m.handover != nil {
		failover = "failover-in-progress"
	}
	info.Fields(b,
		"master_failover_state", failover, "master_replid", id, "master_replid2", strings.Repeat("0", 40), "master_repl_offset", offset,
		"second_repl_offset", -1, "repl_backlog_active", 0, "repl_backlog_size", 1048576,
		"repl_backlog_first_byte_offset", 0, "repl_backlog_histlen", 0,
	)
	m.infoLead(b)
}

// infoReplicas writes the leader's lines about its followers.
func (m *member) infoReplicas(b *strings.Builder) {
	replicas := m.topology().Replicas()
	info.Fields(b, "role", "master", "connected_slaves", len(replicas))
	for i, n := range replicas {
		info.Fields(b, fmt.Sprint("slave", i), info.Parts{"ip", n.Host, "port", n.Port, "state", "online", "offset", n.Match,
			"lag", int(lag(n).Seconds())})
	}
	m.infoFollowers(b)
}

// infoFollowers writes a line for every other member. Redis's slaveN lines omit those that are down.
func (m *member) infoFollowers(b *strings.Builder) {
	i, digit := 0, map[bool]int{true: 1}
	for _, n := range m.view.Nodes {
		if n.ID != m.view.Self {
			info.Fields(b, fmt.Sprint("follower", i), info.Parts{"ip", n.Host, "port", n.Port, "up", digit[n.Alive], "voter", digit[!n.Learner],
				"offset", n.Match, "lag", int(lag(&n).Seconds()), "rtt_ms", n.RoundTrip.Milliseconds()})
			i++
		}
	}
}

// lag is how long a follower has been silent or has lacked committed entries, whichever is longer.
func lag(n *cluster.Node) time.Duration { return max(n.Lag, n.Behind) }

// infoMaster writes a follower's lines about the leader.
func (m *member) infoMaster(b *strings.Builder) {
	master, link := m.topology().Master(), "up"
	if m.leader() == nil || !master.Alive {
		link = "down"
	}
	info.Fields(b, "role", "slave", "master_host", master.Host, "master_port", master.Port, "master_link_status", link,
		"master_last_io_seconds_ago", int(master.Lag.Seconds()), "master_sync_in_progress", 0, "slave_read_repl_offset", m.view.Commit,
		"slave_repl_offset", m.view.Commit, "slave_priority", m.config.ReplicaPriority, "slave_read_only", 1,
		"replica_announced", 1, "connected_slaves", 0,
		"replica_stale_ms", m.view.Stale.Milliseconds())
}

// infoLead says in plain words who leads, since when and why, and how far each node is. Redis has no such lines.
func (m *member) infoLead(b *strings.Builder) {
	leader, since := "nobody", "unknown"
	if n := m.leader(); n != nil {
		leader = fmt.Sprintf("%s:%d", n.Host, n.Port)
		since = m.view.Since.UTC().Format(time.RFC3339)
	}
	above, stalls := 0, int64(0)
	if store, ok := m.store.(linkedStore); ok {
		stalls = store.Stalls()
	}
	if m.aboveLimit() {
		above = 1
	}
	info.Fields(b, "leader", leader, "leader_since", since, "leader_because", m.view.Why, "relayed_clients", m.relays.Len(),
		"election_timeout_ms", m.electionTimeout().Milliseconds(), "peer_connection_stalls", stalls, "above_maxmemory", above)
	for i := range m.view.Nodes {
		n := &m.view.Nodes[i]
		info.Fields(b, fmt.Sprint("node", i), fmt.Sprintf("%s:%d %s", n.Host, n.Port, m.condition(n)))
	}
}

// condition says how a node is.
func (m *member) condition(n *cluster.Node) string {
	switch {
	case n.ID == m.view.Leader:
		return "leads"
	case !n.Alive:
		return fmt.Sprintf("is silent for %v", n.Lag.Round(time.Second))
	case n.Loading:
		return "loads its data"
	case n.DiskFull:
		return "follows, but its disk is full"
	case n.Stalled:
		return "follows, but its disk has stalled"
	case n.Learner && n.NoVote && !n.Applying:
		return "follows without a vote"
	case n.Learner && n.NoVote:
		return "follows without a vote, and is catching up"
	case n.Learner:
		return "copies the data, and has no vote yet"
	case n.Applying && (!m.leads || n.Match >= m.view.Commit):
		return "follows, and is catching up"
	case !m.leads:
		return "follows"
	case n.Match >= m.view.Commit:
		return "follows, and has everything"
	}
	return fmt.Sprintf("follows, and lacks %d entries", m.view.Commit-n.Match)
}

// copies counts the replicas that have everything the waiter waits for. It returns 0 as long as no majority has it.
func (t *waiter) copies(m *member) (replicas int, local bool) {
	if t.redis != nil {
		return t.redis(), false
	}
	if t.index == 0 && m.store.Durable() >= t.turn {
		t.index = max(1, m.store.View().Commit) // in this order: the view is at least as new
	}
	if t.index == 0 {
		return 0, false
	}
	for _, n := range m.store.View().Nodes {
		if n.Match >= t.index && n.ID == m.view.Self {
			local = true
		} else if n.Match >= t.index {
			replicas++
		}
	}
	return replicas, local
}

const errWaitReplica command.Error = "ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if " +
	"a replica is configured to be writable (which is not the default) writes to replicas are just local and are not propagated."

func replyWaitaof(r command.Reply, replicas int, local bool) {
	r.Array(2)
	if local {
		r.Int(1)
	} else {
		r.Int(0)
	}
	r.Int(int64(replicas))
}

// goodReplicas counts the replicas that min-replicas-to-write counts.
func (m *member) goodReplicas() (n int) {
	limit := time.Duration(m.config.MinReplicasLag) * time.Second
	for i := range m.view.Nodes {
		if r := &m.view.Nodes[i]; r.ID != m.view.Self && r.Alive && !r.Learner && lag(r) <= limit {
			n++
		}
	}
	return n
}
