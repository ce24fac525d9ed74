package migrate

// A Redis Cluster moves as one Migration per primary, each to a shard with the same slots.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/evald/evald/cli/rebalance"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/slots"
)

type pair struct {
	Migration
	slots  slots.Set // of the source
	shard  remote.State
	linked bool
}

type clusterMigration struct {
	*Migration
	shards    *remote.Cluster
	primaries []remote.Node
	standbys  []remote.Node // the nodes without slots
	pairs     []*pair
	mark      int64 // see fence.go
}

var errResharded = errors.New("the source has been resharded: when that has finished, start over with --replace")

// Run does whatever is left to do. The connections that it opens close when ctx ends.
func (m *Migration) Run(ctx context.Context) error {
	from, err := m.From.info("default")
	to, failed := m.To.info("default")
	isCluster := func(f fields) bool { return f["cluster_enabled"] == "1" && f["evald_version"] == "" }
	isPart := func(f fields) bool { return f["shards"] != "" && f.number("shard_slots") < slots.Count }
	switch {
	case err != nil || failed != nil:
		return cmp.Or(err, failed)
	case isCluster(to):
		return errors.New("there is no live way back to a Redis Cluster, whose nodes refuse REPLICAOF and FAILOVER: " +
			"stop the writers and use evald export")
	case isPart(from):
		return fmt.Errorf("%s is one of several shards: drain the others first, or stop the writers and use evald import --from",
			m.From.Addr)
	case isCluster(from) && (m.LinkAddr != "" || m.Back):
		return errors.New("--link-addr and --back do not apply to a Redis Cluster")
	case isCluster(from):
		return (&clusterMigration{Migration: m}).run(ctx)
	case isPart(to):
		return fmt.Errorf("%s is one of several shards, and the source is a single server: migrate to an unsharded evald, "+
			"then restart that with --shards and run evald cluster rebalance. Or stop the writers and use evald import --from", m.To.Addr)
	}
	return m.runPair(ctx)
}

// node connects to another node of the server's cluster.
func (s *Server) node(ctx context.Context, addr string) (*Server, error) {
	conn, err := s.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return &Server{Addr: addr, Conn: conn, User: s.User, Password: s.Password, TLS: s.TLS}, nil
}

// clusterNodes returns the primaries in the order of their slots, and the other nodes.
func (s *Server) clusterNodes() (primaries, others []remote.Node, err error) {
	v, err := s.do("CLUSTER", "NODES")
	if err != nil {
		return nil, nil, err
	}
	nodes, err := remote.ParseNodes(s.Addr, v.String())
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", s.Addr, err)
	}
	var all slots.Set
	for _, n := range nodes {
		switch {
		case n.Moving:
			return nil, nil, fmt.Errorf("the source is resharding on %s: wait until that has finished", n.Addr)
		case len(n.Slots) == 0:
			others = append(others, n)
		default:
			primaries, all = append(primaries, n), all.With(n.Owned)
		}
	}
	if all.Len() < slots.Count {
		return nil, nil, fmt.Errorf("only %d slots of the source have a primary: repair it first", all.Len())
	}
	slices.SortFunc(primaries, func(a, b remote.Node) int { return a.Owned.Ranges()[0].First - b.Owned.Ranges()[0].First })
	return primaries, others, nil
}

// each stops at the first error. Shard 0 comes last: its libraries reach the others, which then no longer look empty.
func (c *clusterMigration) each(step func(*pair) error) error {
	for _, p := range slices.Backward(c.pairs) {
		if err := step(p); err != nil {
			return fmt.Errorf("shard %d: %w", p.shard.Number, err)
		}
	}
	return nil
}

func (c *clusterMigration) run(ctx context.Context) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	switch fenced, promoted, err := c.cutoverState(); {
	case err != nil:
		return err
	case fenced && (!c.Cutover || c.CheckOnly):
		return errors.New("a cutover has fenced the source: run the command with --cutover to make sure that it is complete")
	case promoted || fenced && !slices.ContainsFunc(c.pairs, (*pair).misplaced):
		return c.finish(ctx)
	}
	if err := c.check(); err != nil || c.CheckOnly {
		return err
	}
	if err := c.assignSlots(ctx); err != nil {
		return err
	}
	err := c.each(func(p *pair) error {
		up := p.linked && p.shard.Info["link_state"] == "up"
		p.linked = true
		return p.follow(up)
	})
	for _, step := range []func(*pair, context.Context) error{(*pair).CatchUp, (*pair).awaitCatalog, (*pair).synchronize} {
		if err == nil {
			err = c.each(func(p *pair) error { return step(p, ctx) })
		}
	}
	if err = cmp.Or(c.each(c.stable), err); err != nil {
		for _, p := range c.pairs {
			err = p.abandon(err)
		}
		return err
	}
	c.say("all %d shards are in sync", len(c.pairs))
	return c.finish(ctx)
}

// finish cuts over if that is asked for, and names what has not moved.
func (c *clusterMigration) finish(ctx context.Context) error {
	if c.Cutover {
		if err := c.fencedCutover(ctx); err != nil {
			return err
		}
	}
	var left []omission
	err := c.each(func(p *pair) error {
		list, err := p.omissions(true, false)
		left = append(left, list...)
		return err
	})
	if err == nil {
		c.conclude(left)
	}
	return err
}

func (c *clusterMigration) connect(ctx context.Context) (err error) {
	if c.primaries, c.standbys, err = c.From.clusterNodes(); err != nil {
		return err
	}
	if c.shards, err = remote.Open(ctx, c.To.Addr, c.To.Dial); err != nil {
		return err
	}
	if c.shards == nil || len(c.shards.Shards()) != len(c.primaries) {
		return fmt.Errorf("the source is a Redis Cluster with %d primaries, and the target needs one shard for each: "+
			"start it with --shards %[1]d, or use evald import --from", len(c.primaries))
	}
	states, err := c.shards.Survey(ctx)
	if err != nil {
		return err
	}
	routed, err := c.shards.Connect(ctx, c.To.Dial)
	if err != nil {
		return err
	}
	c.anyShard = &Server{Addr: c.To.Addr, Conn: routed}
	for i, n := range c.primaries {
		p := &pair{Migration: *c.Migration, slots: n.Owned, shard: states[i]}
		p.LinkAddr = n.Addr
		if p.From, err = c.From.node(ctx, n.Addr); err != nil {
			return err
		}
		if p.To, err = c.To.node(ctx, p.shard.Addr); err != nil {
			return err
		}
		from, to, err := p.roles()
		if err != nil {
			return err
		}
		p.linked = p.isLinked(from, to)
		c.pairs = append(c.pairs, p)
	}
	return c.chooseMark()
}

// awaitCatalog gives the libraries time to arrive from shard 0. Verify reports a lasting difference.
func (p *pair) awaitCatalog(ctx context.Context) error {
	began := time.Now()
	return poll(ctx, func() (bool, error) {
		l, err := p.librarySets()
		return maps.Equal(l.from, l.to) || time.Since(began) > p.Timeout, err
	})
}

func (p *pair) misplaced() bool { return p.shard.Slots != p.slots }

// stable fails unless a primary still sees the layout that the migration began with.
func (c *clusterMigration) stable(p *pair) error {
	now, _, err := p.From.clusterNodes()
	switch {
	case err != nil:
		return err
	case !slices.EqualFunc(now, c.primaries, func(a, b remote.Node) bool { return a.Owned == b.Owned }):
		return errResharded
	case !slices.EqualFunc(now, c.primaries, func(a, b remote.Node) bool { return a.Addr == b.Addr && a.Failed == b.Failed }):
		return errors.New("a primary of the source has failed: run the command again")
	}
	return nil
}

// check runs the preflight of all pairs.
func (c *clusterMigration) check() error {
	var shared map[string]string
	return c.each(func(p *pair) error {
		if p.linked && p.misplaced() && !c.Replace {
			return errResharded
		}
		code, err := p.From.libraries()
		if err := cmp.Or(c.stable(p), p.preflight(p.linked), err); err != nil {
			return err
		}
		if shared != nil && !maps.Equal(shared, code) {
			return fmt.Errorf("%s has other libraries than the next primary, and shards share theirs: load the same on all", p.From.Addr)
		}
		shared = code
		return nil
	})
}

// assignSlots gives each shard the slots of its primary.
func (c *clusterMigration) assignSlots(ctx context.Context) error {
	if !slices.ContainsFunc(c.pairs, (*pair).misplaced) {
		return nil
	}
	want := new(rebalance.Assignment)
	err := c.each(func(p *pair) error {
		for slot := range want {
			if p.slots.Has(slot) {
				want[slot] = p.shard.Number
			}
		}
		if !c.Replace || !p.misplaced() {
			return nil
		}
		p.linked = false
		return cmp.Or(p.To.run(p.To.unlinkCommand()...), p.To.run("FLUSHALL"))
	})
	if err != nil {
		return err
	}
	c.say("giving the shards the slots of the source")
	job := rebalance.Job{Cluster: c.shards, Out: c.Out, Force: true, Timeout: c.Timeout,
		Goal: func(*rebalance.Layout) (*rebalance.Assignment, error) { return want, nil }}
	return job.Run(ctx)
}
