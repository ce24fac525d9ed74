package server

// Where a server meets the other shards (internal/shard/mesh).

import (

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/shard"
	"github.com/evald/evald/internal/shard/mesh"
	"github.com/evald/evald/server/config"
)

// shardMember is this server's place among the shards.
type shardMember struct {
	s       *Server
	network shard.Network // nil: the server is not a shard. It is set before wire runs
	state   mesh.Member
	routes  slotRouter
	// moving reports whether a slot move involves this shard. While state.Leaving, the shard must refuse new ones.
	moving func() bool

	topology *shard.Topology // as of this iteration
	requests []func()        // of other processes, which wait for step
	leadAt   int64           // uptime at which this node asks for the leadership, if it is the preferred one
}

// open runs once the keyspace and the configuration exist.
func (sh *shardMember) open(s *Server) {
	s.ks.RegisterRows(mesh.MemberRow, &sh.state)
	sh.s, sh.moving, sh.state.Mesh = s, func() bool { return false }, s.opts.Shard
	sh.state.Host = mesh.Host{KS: s.ks, Unit: s.ownUnit, Turn: sh.turn, Durable: sh.durable,
		Moving: func() bool { return sh.moving() }}
	if s.opts.Shard == nil || s.opts.Shard.Options().Replicated {
		s.config.Find("cluster-announce-ip").NoEffect = "only unreplicated shards announce it"
	}
	if s.opts.Shard == nil {
		return
	}
	sh.network = s.opts.Shard
	sh.routes = slotRouter{router: &s.router, shards: sh, ks: s.ks, env: &s.env, moves: &s.moves}
	for name, shared := range s.opts.SharedValues {
		p := s.config.Find(name)
		p.Mode, p.Rewritten = config.Immutable, &shared
	}
}

// join runs after joinCluster. An unreplicated shard gets the view of a group of one.
func (sh *shardMember) join() {
	if sh.network == nil {
		return
	}
	s, o := sh.s, sh.state.Mesh.Options()
	s.member.shards, s.across = sh, newAcrossShards(s, sh.network)
	if !s.member.inCluster() {
		self := o.Node
		self.Alive = true
		s.member.view = &cluster.View{Cluster: o.Group, Self: self.ID, Leader: self.ID, Elected: true, Term: o.Starts,
			Nodes: []cluster.Node{self}}
	}
	s.gc.Share(o.Processes)
	sh.state.Mesh.Attach(sh)
}

func (sh *shardMember) close() {
	if sh.network != nil {
		sh.state.Mesh.Attach(nil)
		sh.state.Mesh.Resign()
	}
}

// step runs in every iteration of a shard, before its commands. It returns false if the server must stop.
func (sh *shardMember) step() bool {
	s := sh.s
	if s.env.Loading || s.ks.InUnit() {
		return true
	}
	if !s.member.leads {
		sh.state.Follow()
	}
	if s.preempt.depth == 0 {
		for _, decide := range sh.requests {
			decide()
		}
		sh.requests = nil
	}
	if s.member.leads && (s.preempt.depth == 0 || s.ks.Ownership() != nil) {
		if err := sh.state.Lead(s.member.view); err != nil {
			s.ending.err, s.ending.stopped = err, true
			return false
		}
	}
	if t := sh.network.Topology(); t != sh.topology {
		sh.topology = t
		s.router.unpark()
	}
	if s.preempt.depth == 0 {
		s.across.step()
	}
	return true
}

func (sh *shardMember) turn() uint64 {
	if !sh.s.ks.TurnTouched() {
		return sh.s.commits.newest
	}
	sh.s.Wake() // an inline commit wakes nothing
	return sh.s.ks.Turn()
}

func (sh *shardMember) durable(turn uint64) bool {
	s := sh.s
	return s.store == nil || s.gate.durable >= turn &&
		(s.member.inCluster() || s.config.AppendFsync == "always" || s.store.Sync() == nil)
}

// Wake implements mesh.Server.
func (sh *shardMember) Wake() { sh.s.Wake() }

// Decide implements mesh.Server.
func (sh *shardMember) Decide(q mesh.Request) error {
	s, result := sh.s, make(chan error, 1)
	done := func(err error) { result <- err }
	decide := func() {
		switch {
		case !s.member.leads || s.member.handover != nil:
			done(mesh.ErrRetry)
		case q.Lead == 0:
			sh.state.Decide(q, done)
		case !s.member.inCluster() || sh.moving() || s.paused.until != 0:
			done(mesh.ErrRetry)
		default:
			s.transferLeadership(q.Lead, done)
		}
	}
	s.inbox.post(func() { sh.requests = append(sh.requests, decide) })
	select {
	case err := <-result:
		return err
	case <-s.ending.done:
		return mesh.ErrRetry
	}
}

// How many ms the preferred node of a shard follows before it asks for the leadership.
const (
	leadAfterStart    = 3000
	leadAfterFailover = 600_000 // an operator may have moved it on purpose
	leadRetry         = 30_000
)

func (sh *shardMember) cron() {
	s, links := sh.s, sh.state.Mesh
	if s.env.Loading {
		return
	}
	if err := sh.state.Check(); err != nil {
		s.ending.err, s.ending.stopped = err, true
	}
	if links == nil {
		return
	}
	own := s.ks.Ownership()
	s.clock.SetGuide(links.Clock(&s.clock))
	s.clock.Sharded, s.clock.Unobserved = true, own != nil && own.Slots.Len() == 0 && own.Prepared == nil
	if sh.state.Leaving() {
		links.Refresh() // nothing is announced to a removed shard
	}
	if s.sentinel != nil && sh.routes.split() {
		s.opts.Log.Info("Closing the Sentinel port: several shards own slots")
		s.sentinel = nil
		s.listeners.CloseSentinel()
		for i := len(s.clients.all) - 1; i >= 0; i-- {
			if c := s.clients.all[i]; c.flags&asksSentinel != 0 {
				s.clients.close(c)
			}
		}
	}
	switch now := s.clock.Uptime; {
	case !links.Options().Preferred || s.ending.leaving:
	case s.member.leads:
		sh.leadAt = now + leadAfterFailover
	case sh.leadAt == 0 || own == nil || !s.member.fresh(s.config.ReplicaMaxLag):
		sh.leadAt = max(sh.leadAt, now+leadAfterStart)
	case now >= sh.leadAt:
		sh.leadAt = now + leadRetry
		go links.AskToLead()
	}
}
