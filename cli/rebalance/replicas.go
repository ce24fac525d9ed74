package rebalance

// A replica by REPLICAOF follows one shard, so it loses the keys that leave that shard. After `evald migrate --cutover`
// the old server is such a replica.

import (
	"fmt"
	"net"
	"slices"

	"github.com/evald/evald/cluster/remote"
)

// checkReplicas refuses to take slots from a shard that has a replica, or that keeps a backlog for one to return.
func (j *Job) checkReplicas(s *remote.State, plan []*Move) error {
	if j.Force || !slices.ContainsFunc(plan, func(m *Move) bool { return m.From == s.Number }) {
		return nil
	}
	const loss = "would lose the keys that move, and could no longer take over by evald migrate --back"
	switch first := s.Info.Parts("feed_replica0"); {
	case s.Info.Int("feed_replicas") > 0:
		return fmt.Errorf("%s is a replica of shard %d. It %s: shut it down, or send it REPLICAOF NO ONE (--force continues)",
			net.JoinHostPort(first["ip"], first["port"]), s.Number, loss)
	case s.Info.Int("feed_offset") > 0 || s.Info.Int("shard_expects_replica") > 0:
		return fmt.Errorf("shard %d has had a replica within repl-backlog-ttl. If that reconnects, it %s (--force continues)", s.Number, loss)
	}
	return nil
}
