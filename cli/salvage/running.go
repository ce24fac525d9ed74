package salvage

// The shards that still run.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/cluster/shard/recovery"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/wire/respclient"
)

const (
	inspectTime = 5 * time.Second
	changeTime  = time.Minute // also for a large catalog
	retryDelay  = 200 * time.Millisecond
	maxAttempts = 50 // of something that settles by itself
)

// A node is a process that has answered.
type node struct {
	recovery.Report
	addr   string
	shards []shard.Shard // with the addresses for this client
}

// A survey has the nodes in the order of their discovery.
type survey struct{ nodes []*node }

func (s *survey) copies() (list []*recovery.Copy) {
	for _, n := range s.nodes {
		if n.Copy != nil {
			list = append(list, n.Copy)
		}
	}
	return list
}

func (s *survey) leader(number int) *node {
	if i := slices.IndexFunc(s.nodes, func(n *node) bool { return n.Copy != nil && n.Number == number }); i >= 0 {
		return s.nodes[i]
	}
	return nil
}

// same reports whether the same shards run with the same ownership.
func (s *survey) same(other *survey) bool {
	return len(s.copies()) == len(other.copies()) && !slices.ContainsFunc(s.copies(), func(c *recovery.Copy) bool {
		n := other.leader(c.Shard)
		return n == nil || !recovery.Same(c.Ownership, n.Copy.Ownership)
	})
}

func (j *Job) do(ctx context.Context, limit time.Duration, addr string, use func(*respclient.Client) error) error {
	return j.Dial.Within(ctx, limit, addr, use)
}

func readJSON(conn *respclient.Client, into any, args ...string) error {
	v, err := conn.Do(args...)
	if err == nil && json.Unmarshal(v.Bytes(), into) != nil {
		err = respclient.Error("malformed reply")
	}
	return err
}

// survey returns the running shards as of one instant: a slot that moves between two of them could otherwise be missed on both.
// Epochs only rise, so two equal rounds prove such an instant.
func (j *Job) survey(ctx context.Context) (*survey, error) {
	if j.Addr == "" {
		return new(survey), nil
	}
	last, err := j.crawl(ctx)
	for attempt := 0; err == nil; attempt++ {
		var next *survey
		if next, err = j.crawl(ctx); err == nil && next.same(last) {
			return next, nil
		}
		if last = next; err == nil && (attempt == maxAttempts || !ctxtime.Sleep(ctx, retryDelay)) {
			err = errors.New("slots keep moving: stop the rebalance first")
		}
	}
	return nil, err
}

// crawl asks every node that any node knows.
func (j *Job) crawl(ctx context.Context) (*survey, error) {
	s, seen := new(survey), map[string]bool{}
	for addrs := []string{j.Addr}; len(addrs) > 0; {
		nodes, errs := make([]node, len(addrs)), make([]error, len(addrs))
		var asking sync.WaitGroup
		for i, addr := range addrs {
			n := &nodes[i]
			n.addr = addr
			asking.Go(func() {
				errs[i] = j.do(ctx, inspectTime, addr, func(conn *respclient.Client) error {
					if err := readJSON(conn, &n.Report, "CLUSTER", "INSPECT"); err != nil {
						return err
					}
					return readJSON(conn, &n.shards, "CLUSTER", "TOPOLOGY")
				})
			})
		}
		asking.Wait()
		addrs = nil
		for i := range nodes {
			switch n, err := &nodes[i], errs[i]; {
			case remote.Refused(err): // whatever it is, it is not lost
				return nil, fmt.Errorf("%s cannot be examined (it must be a shard of this release that has finished loading): %w", n.addr, err)
			case err != nil && len(seen) == 0:
				return nil, fmt.Errorf("--addr must name a running node: %w", err)
			case err == nil:
				// The first node may have another name in the topology, and is asked again under that one.
				if len(seen) > 0 {
					s.nodes = append(s.nodes, n)
				}
				addrs = append(addrs, n.unseen(seen)...)
			}
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return s, s.check()
}

func (n *node) unseen(seen map[string]bool) (addrs []string) {
	for _, s := range n.shards {
		for _, member := range s.Nodes {
			// Two nodes may know one process under different addresses.
			if addr := remote.Addr(&member); !seen[addr] && !seen[member.Name()] {
				addrs = append(addrs, addr)
				seen[addr], seen[member.Name()] = true, true
			}
		}
	}
	return addrs
}

// check makes sure that the nodes are of one cluster, and that a shard without a leader is really gone.
func (s *survey) check() error {
	var first *node
	for _, n := range s.nodes {
		switch r := n.Known.Registry; {
		case r == nil:
		case first == nil:
			first = n
		case r.Incarnation != first.Known.Registry.Incarnation:
			return fmt.Errorf("%s and %s belong to different clusters: stop the one that was wiped or restored", first.addr, n.addr)
		}
		if n.Copy != nil {
			n.Copy.Name, n.Copy.Running = n.addr, true
		}
	}
	for _, n := range s.nodes {
		if s.leader(n.Number) == nil {
			return fmt.Errorf("shard %d has no leader, but its node %s runs. If its majority is lost for good, stop that machine "+
				"and pass its directory with --from", n.Number, n.addr)
		}
		for _, number := range n.Connected {
			if s.leader(number) == nil {
				return fmt.Errorf("shard %d does not answer here, but is still connected to %s: stop it, or wait until that "+
					"connection has timed out", number, n.addr)
			}
		}
	}
	if len(s.nodes) == 0 {
		return errors.New("no node can be reached at the address that the cluster announces")
	}
	return nil
}

// catalogOf returns the catalog of a copy.
func (j *Job) catalogOf(ctx context.Context, c *recovery.Copy) ([]recovery.Row, error) {
	if !c.Running {
		return j.stores[c].catalog, nil
	}
	var r recovery.Report
	err := j.do(ctx, changeTime, c.Name, func(conn *respclient.Client) error { return readJSON(conn, &r, "CLUSTER", "INSPECT", "CATALOG") })
	if err != nil {
		return nil, fmt.Errorf("read the catalog of %s: %w", c.Name, err)
	}
	return r.Rows, nil
}

func (j *Job) change(ctx context.Context, addr string, args ...string) error {
	return j.do(ctx, changeTime, addr, func(conn *respclient.Client) error {
		_, err := conn.Do(args...)
		return err
	})
}

// changeRunning assigns the slots, and then removes the lost shards.
func (j *Job) changeRunning(ctx context.Context, plan *recovery.Plan) error {
	now, err := j.survey(ctx) // the operator and the new stores have taken time
	if err != nil {
		return err
	}
	if !now.same(j.running) {
		return errors.New("a shard has started, stopped or moved slots since the plan was made")
	}
	for i := range plan.Shards {
		if s := &plan.Shards[i]; s.Action == recovery.Assign {
			text, _ := json.Marshal(s.Assignment()) // plain data
			if err := j.change(ctx, now.leader(s.Shard).addr, "CLUSTER", "ASSIGN", string(text)); err != nil {
				return fmt.Errorf("shard %d: %w", s.Shard, err)
			}
			fmt.Fprintf(j.Out, "shard %d: now serves %d slots\n", s.Shard, s.Slots.Len())
		}
	}
	for _, s := range plan.Shards {
		if s.Action != recovery.Remove {
			continue
		}
		for attempt := 0; ; attempt++ { // shard 0 refuses until it has heard of the slots' new owners
			if err = j.change(ctx, now.leader(0).addr, "CLUSTER", "FORGETSHARD", strconv.Itoa(s.Shard), "FORCE"); err == nil {
				break
			}
			if attempt == maxAttempts || !ctxtime.Sleep(ctx, retryDelay) {
				return fmt.Errorf("remove shard %d: %w", s.Shard, err)
			}
		}
		fmt.Fprintf(j.Out, "shard %d: removed\n", s.Shard)
	}
	return nil
}
