package migrate

// The cutover from a Redis Cluster, which has no FAILOVER. Every node gets a min-replicas-to-write that it cannot meet.
// That number is also the only record of the cutover: its middle digits name the target, and its last three are the
// previous setting. So a later run can tell a promoted shard from one that was never linked.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	fenceParameter = "min-replicas-to-write"
	fenceBase      = 1_000_000_000
	fenceStep      = 1000
)

func (c *clusterMigration) chooseMark() error {
	id, err := c.pairs[0].To.do("CLUSTER", "MYSHARDID")
	c.mark = fenceBase + int64(crc32.ChecksumIEEE(id.Bytes()))*fenceStep%fenceBase
	return err
}

// cutoverState reports whether any primary is fenced, and whether the shard of such a primary accepts writes.
func (c *clusterMigration) cutoverState() (fenced, promoted bool, err error) {
	err = c.each(func(p *pair) error {
		config, err := p.From.config()
		n := config.number(fenceParameter)
		if err != nil || n < fenceBase {
			return err
		}
		if n-n%fenceStep != c.mark {
			return fmt.Errorf("%s is fenced by a cutover to another target: to discard that, set %s to %d on all its nodes",
				p.From.Addr, fenceParameter, n%fenceStep)
		}
		to, err := p.To.role()
		fenced, promoted = true, promoted || to.primary == ""
		return err
	})
	return fenced, promoted, err
}

// A fence has the nodes of the source, and their previous settings. Replicas are among them: a failover may promote one.
type fence map[*Server]int64

func (c *clusterMigration) prepareFence(ctx context.Context) (fence, error) {
	f := fence{}
	for _, p := range c.pairs {
		f[p.From] = 0
	}
	for _, n := range c.standbys {
		if n.Failed {
			c.say("warning: %s is down and cannot be fenced: do not start it again", n.Addr)
			continue
		}
		s, err := c.From.node(ctx, n.Addr)
		if err != nil {
			return nil, err
		}
		f[s] = 0
	}
	for s := range f {
		config, err := s.config()
		if err != nil {
			return nil, err
		}
		if config.number("min-replicas-max-lag") == 0 {
			return nil, fmt.Errorf("min-replicas-max-lag is 0 on %s, which disables the fence: set it to 10", s.Addr)
		}
		f[s] = config.number(fenceParameter) % fenceStep
	}
	return f, nil
}

// set raises the fence, or with mark 0 removes it.
func (f fence) set(mark int64) (err error) {
	for s, previous := range f {
		err = errors.Join(err, s.run("CONFIG", "SET", fenceParameter, strconv.FormatInt(mark+previous, 10)))
	}
	return err
}

// fencedCutover promotes no shard until all primaries are fenced and all shards have caught up.
func (c *clusterMigration) fencedCutover(ctx context.Context) error {
	const unfinished = "%w. The cutover is incomplete, and the source may refuse writes: run the command again"
	f, err := c.prepareFence(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	defer c.each(func(p *pair) error { return p.From.run("CLIENT", "UNPAUSE") }) // the pause also ends by itself
	if err := c.stopWrites(ctx, f); err != nil {
		if _, promoted, failed := c.cutoverState(); promoted || failed != nil || f.set(0) != nil {
			return fmt.Errorf(unfinished, err)
		}
		for s := range f {
			_ = s.run("CONFIG", "REWRITE") // an earlier run may have stored the fence
		}
		return fmt.Errorf("the cutover was aborted, and the source still accepts writes: %w", err)
	}
	for s := range f {
		if err := s.run("CONFIG", "REWRITE"); err != nil {
			c.say("warning: %s accepts writes again if it restarts (%v)", s.Addr, err)
		}
	}
	if err := c.each(func(p *pair) error { return p.To.run("REPLICAOF", "NO", "ONE") }); err != nil {
		return fmt.Errorf(unfinished, err)
	}
	c.say("writes were paused for at most %d ms", time.Since(began).Milliseconds()+1)
	for _, p := range c.pairs {
		c.persist(p.To)
	}
	c.say("cutover complete: point the clients at %s. The source refuses writes, and does not follow evald", c.To.Addr)
	n, err := f.disconnect()
	if err != nil {
		return fmt.Errorf("blocked and subscribed clients may still wait on the source: %w. Run the command again", err)
	}
	c.say("disconnected %d blocked, subscribed or caching client(s) from the source. "+
		"If they reconnect to it, run this command again once they are configured for evald", n)
	return nil
}

// disconnect closes the clients that wait for a write, which the source will never have again: those that are blocked,
// subscribed, or that cache values until they are invalidated.
func (f fence) disconnect() (n int, err error) {
	for s := range f {
		_ = s.run("CLIENT", "UNPAUSE") // paused writers look blocked, and are to get their error instead
		list, failed := s.do("CLIENT", "LIST")
		var kills [][]string
		for line := range strings.Lines(list.String()) {
			client := fields{}
			for _, word := range strings.Fields(line) {
				name, value, _ := strings.Cut(word, "=")
				client[name] = cmp.Or(client[name], value)
			}
			if strings.ContainsAny(client["flags"], "bPt") && !strings.ContainsAny(client["flags"], "MS") {
				kills = append(kills, []string{"CLIENT", "KILL", "ID", client["id"]})
			}
		}
		err = errors.Join(err, failed)
		for page := range slices.Chunk(kills, pageKeys) {
			replies, failed := s.pipeline(page)
			for _, killed := range replies {
				n += killed.Integer()
			}
			err = errors.Join(err, failed)
		}
	}
	return n, err
}

// stopWrites fences the source and waits for the links. The pause spares clients any error if the cutover is aborted.
func (c *clusterMigration) stopWrites(ctx context.Context, f fence) error {
	pause := strconv.FormatInt((c.MaxPause + handshakeTime).Milliseconds(), 10)
	err := c.each(func(p *pair) error {
		if other := p.shard.Info["link_primary"]; !p.linked && other != "" {
			return fmt.Errorf("%s follows another server, %s", p.To.Addr, other)
		}
		config, err := p.From.config()
		if err == nil && !p.linked && config.number(fenceParameter) < fenceBase {
			return fmt.Errorf("%s has lost its fence, and may have writes that evald lacks", p.From.Addr)
		}
		timers, failed := p.hasTimers(p.From, p.To)
		if err := cmp.Or(err, failed); err != nil || timers {
			return err
		}
		return p.From.run("CLIENT", "PAUSE", pause, "WRITE")
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, c.MaxPause)
	defer cancel()
	if err := f.set(c.mark); err != nil {
		return err
	}
	return c.each(func(p *pair) error {
		if !p.linked { // an earlier run has promoted it
			return nil
		}
		err := p.CatchUp(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			err = errors.New("it has not caught up within --max-pause")
		}
		return cmp.Or(c.stable(p), err)
	})
}
