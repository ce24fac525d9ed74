package bench

// This file adapts a run to evald's shards. Each client then has a connection to every shard, as a cluster client does.

import (
	"cmp"
	"context"
	"fmt"
	"net"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
)

// findShards makes Dial route requests by slot for the servers that are sharded. Errors name the first workload.
func (o *Options) findShards(ctx context.Context, first workload) error {
	direct, clusters := o.Dial, map[string]*remote.Cluster{}
	dialNode := func(server string) remote.Dial {
		return func(ctx context.Context, node string) (net.Conn, error) {
			if o.DialShard != nil {
				return o.DialShard(ctx, server, node)
			}
			return direct(ctx, node)
		}
	}
	for _, addr := range o.Addrs {
		c, err := remote.Open(ctx, addr, dialNode(addr))
		if err != nil {
			return fmt.Errorf("%s on %s: %w", first.name, addr, cmp.Or(ctx.Err(), err))
		}
		if c != nil && len(c.Shards()) > 1 {
			clusters[addr] = c
		}
	}
	o.clusters = clusters
	o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if c := clusters[addr]; c != nil {
			return c.Connect(ctx, dialNode(addr))
		}
		return direct(ctx, addr)
	}
	return nil
}

// everywhere calls use for the server, or for each of its shards.
func (s setup) everywhere(use func(*respclient.Client) error) error {
	if s.shards == nil {
		return use(s.c)
	}
	return s.shards.Each(s.ctx, use)
}

// usage adds up readUsage of all shards.
func (s setup) usage() (sum usage, err error) {
	sum.commands = map[string]runTotal{}
	err = s.everywhere(func(c *respclient.Client) error {
		u, err := readUsage(c)
		for name, row := range u.commands {
			sum.commands[name] = sum.commands[name].plus(row)
		}
		sum.cpu += u.cpu
		return err
	})
	return sum, err
}

// boardInfo returns the second key of the leaderboard. If one server is sharded, all get keys that share a slot.
func boardInfo(o Options) string {
	if len(o.clusters) > 0 {
		return "bench:{bench:board}:info"
	}
	return "bench:board:info"
}

// counterOf returns the counter that a request writes together with key(o).
func counterOf(o Options) arg {
	if len(o.clusters) > 0 {
		return arg{"bench:counter:{bench:str:", same, o.Keyspace, "}"}
	}
	return arg{"bench:counter:", random, o.Keyspace, ""}
}
