package prompt

// This file makes the reports cover all shards of evald.

import (
	"context"
	"net"
	"strconv"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// dialNode logs in to a node as the session has. It speaks RESP2, so no push message comes between the replies.
func (c *client) dialNode(ctx context.Context, addr string) (net.Conn, error) {
	s := session{Server: c.session.Server, warn: func(string) {}}
	s.Addr, s.RESP3 = addr, false
	err := s.connect(ctx)
	return s.conn, err
}

// findShards returns nil unless the server is one of several shards. If INFO rules that out, it opens no second connection.
func (c *client) findShards(ctx context.Context) (*remote.Cluster, error) {
	if info, err := c.do("INFO", "cluster"); err != nil || !isError(info) && reply.ParseInfo(info.Text).Int("shards") <= 1 {
		return nil, err
	}
	return remote.Open(ctx, c.Addr, c.dialNode)
}

// onShard reports whether the server is one of several shards.
func (c *client) onShard(ctx context.Context) (yes bool) {
	_ = remote.Dial(c.dialNode).With(ctx, c.Addr, func(conn *respclient.Client) error { // after an error, the user gets the MOVED
		yes = remote.IsShard(conn)
		return nil
	})
	return yes
}

// visit is visitServer for every shard. It fails if slots move meanwhile.
func (c *client) visit(ctx context.Context, f func(keys []string) error) error {
	if c.shards == nil {
		return c.visitServer(ctx, f)
	}
	stamp, err := c.shards.Stamp(ctx)
	if err != nil {
		return err
	}
	for _, c.Addr = range c.shards.Owners() {
		if err := c.connect(ctx); err != nil {
			return err
		}
		if err := c.visitServer(ctx, f); err != nil || ctx.Err() != nil {
			return err
		}
	}
	return c.shards.Unchanged(ctx, stamp)
}

// countKeys returns the size of the selected database.
func (c *client) countKeys(ctx context.Context) (keys int64, err error) {
	if c.shards == nil {
		v, err := c.ask("DBSIZE")
		keys, _ = strconv.ParseInt(v.Text, 10, 64)
		return keys, err
	}
	err = c.shards.Each(ctx, func(conn *respclient.Client) error {
		v, err := conn.Do("DBSIZE")
		keys += int64(v.Integer())
		return err
	})
	return keys, err
}

// totals returns the fields of INFO, or their sums over all shards, and the number of keys.
func (c *client) totals(ctx context.Context) (info reply.Info, keys int64, err error) {
	if c.shards == nil {
		v, err := c.ask("INFO")
		info = reply.ParseInfo(v.Text)
		return info, info.Keys(), err
	}
	states, err := c.shards.Survey(context.WithoutCancel(ctx))
	info = reply.Info{}
	for _, s := range states {
		keys += s.Info.Keys()
		for name := range s.Info {
			info[name] = strconv.FormatInt(info.Int(name)+s.Info.Int(name), 10)
		}
	}
	return info, keys, err
}
