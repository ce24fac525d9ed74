package server

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/trigger"
)

// Figures are what a monitoring system reads of a server.
type Figures struct {
	Info     string // INFO without the statistics of commands
	Commands []CommandFigures
	Scripts  []scripting.Figures // of those that have run for the longest time
	Triggers []*trigger.Status
	Memory   []command.MemoryShare
	Turns    command.Usage // of the command loop: how often, and how long a client may have waited for others
	Turn     int64         // ns of the iteration in progress, which Turns lacks. A long script runs within one
	Running  []scripting.ActiveRun
	Group    *cluster.View // of this node's Raft group; nil without one
	Shards   []shard.Shard // the other shards
}

// CommandFigures are the statistics of one command that was called.
type CommandFigures struct {
	Name string
	command.Usage
}

// Figures returns the present figures. It takes less than a millisecond of the command loop's time. Any goroutine may call
// it; false means that the server has ended.
func (s *Server) Figures() (f Figures, ok bool) {
	ok = s.Do(func() {
		f.Info = s.infoText(func(name string, extra bool) bool { return !extra || name == "scriptusers" || name == "shares" })
		for _, spec := range s.table.All() {
			if u := spec.Usage(); u.Calls > 0 || u.Rejected > 0 {
				f.Commands = append(f.Commands, CommandFigures{spec.FullName(), copyUsage(u)})
			}
		}
		f.Memory, f.Triggers = s.memory.shares(), s.triggers.Statuses()
		f.Scripts, f.Turns = s.scripts.Busiest(), copyUsage(&s.stats.Turns)
		if f.Running = s.scripts.ActiveRuns(); s.turnBegan != 0 {
			f.Turn = s.clock.Now() - s.turnBegan
		}
		if s.member.inCluster() {
			f.Group = s.member.store.View() // the loop's own view stays as it is while a script is busy
		}
		if s.shards.Enabled() {
			n := s.shards.Network()
			omitted := func(o shard.Shard) bool { return o.Removed || o.Number == n.Self() }
			f.Shards = slices.DeleteFunc(slices.Clone(n.Topology().Shards), omitted)
		}
	})
	return f, ok
}

// Follows reports whether this node is a Raft follower or a Redis replica, so that another one runs the clients' writes. leader is the
// address of the Raft leader, or "". Any goroutine may call it.
func (s *Server) Follows() (leader string, follows bool) {
	s.Do(func() {
		m := &s.member
		if follows = s.follows(); m.inCluster() && m.leader() != nil {
			leader = m.leader().Addr()
		}
	})
	return leader, follows
}

func (s *Server) follows() bool { return s.member.inCluster() && !s.member.leads || s.ks.Linked() }

func copyUsage(u *command.Usage) command.Usage {
	c := *u
	c.Buckets = slices.Clone(u.Buckets)
	return c
}

// Trouble returns why clients should use another server now, "" if there is no reason. ok is false if the server has ended.
func (s *Server) Trouble() (why string, ok bool) {
	ok = s.Do(func() { why = s.unready() })
	return why, ok
}

func (s *Server) unready() (why string) {
	m := &s.member
	switch {
	case s.ending.deadline != 0:
		why = "the server is shutting down"
	case m.awaitsStore():
		why = "waiting for the cluster to form, for a snapshot or for the store to open"
	case s.env.Loading:
		why = fmt.Sprintf("loading the data: %d of about %d rows", s.progress.done, s.progress.total)
	case s.shards.Enabled() && !s.shards.Admitted():
		why = "the catalog has not arrived from shard 0 yet"
	case s.repl.Loading():
		why = "the full sync from the primary is incomplete"
	case m.store != nil && m.leader() == nil:
		why = "the cluster has no leader"
	case s.shards.Forming():
		why = "some slots belong to a shard that has not started yet"
	case s.disk.err != nil && !m.leads && !m.view.LeaderRefuses: // else a balancer might reach no node, to read or to free space
		why = "writes are refused: " + strings.TrimPrefix(s.disk.err.Error(), "MISCONF ")
	case m.store != nil && (m.rest && m.view.Elected || !m.leads && !m.fresh(s.config.ReplicaMaxLag)):
		why = "this node is still catching up with the cluster"
	}
	return why
}
