package transfer

// This file connects to all servers that a copy or an export must read: one, every primary of a Redis Cluster, or every shard of evald.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/base/slots"
	"github.com/evald/evald/internal/tool/remote"
)

// dataset is the set of servers that together hold all keys.
type dataset struct {
	shards []*source
	slots  remote.SlotMap // of a Redis Cluster

	stamp     string       // of evald's shards
	unchanged func() error // fails if stamp is out of date
	partial   bool         // shards that are down are left out,
	missing   slots.Set    // and these are their slots
}

// openDataset connects to e or, if e is a node of a cluster, to all nodes that own slots. partial leaves out evald's shards that are down.
func openDataset(ctx context.Context, e Server, partial bool) (_ *dataset, err error) {
	d := &dataset{partial: partial}
	defer func() {
		if err != nil {
			d.close()
		}
	}()
	if err := d.connect(ctx, e.Dial, e.Addr); err != nil {
		return nil, err
	}
	first := d.shards[0]
	if !first.sharded {
		return d, d.connectShards(ctx, e)
	}
	if d.partial {
		return nil, errors.New("--partial is for the shards of evald, not for a Redis Cluster")
	}
	if d.slots, err = remote.ReadSlotMap(first.c, e.Addr); err != nil {
		return nil, fmt.Errorf("%s is a Redis Cluster node, and its primaries cannot be listed: %w", e.Addr, err)
	}
	if served := d.slots.Served(); served != slots.Count {
		return nil, fmt.Errorf("only %d of the %d slots have a primary: repair the cluster of %s first", served, slots.Count, e.Addr)
	}
	d.close()
	for _, addr := range d.slots.Primaries() {
		if err := d.connect(ctx, e.Dial, addr); err != nil {
			return nil, err
		}
	}
	return d, d.checkStable()
}

// shardsUnavailable says that not all shards of evald can be read.
type shardsUnavailable struct{ error }

func (e shardsUnavailable) Unwrap() error { return e.error }

// connectShards replaces the connection to a shard of evald by one to each.
func (d *dataset) connectShards(ctx context.Context, e Server) error {
	shards, err := remote.Discover(d.shards[0].c, e.Dial)
	if shards == nil {
		return err
	}
	addrs := shards.Owners()
	if d.partial {
		addrs, d.missing, d.stamp, err = shards.Available(ctx)
		d.unchanged = func() error {
			_, _, now, err := shards.Available(ctx)
			if err == nil && now != d.stamp {
				return remote.ErrMoved
			}
			return err
		}
	} else {
		d.stamp, err = shards.Stamp(ctx)
		d.unchanged = func() error { return shards.Unchanged(ctx, d.stamp) }
	}
	if err != nil {
		return shardsUnavailable{err}
	}
	d.close()
	for _, addr := range addrs {
		if err := d.connect(ctx, e.Dial, addr); err != nil {
			return err
		}
	}
	return nil
}

func (d *dataset) connect(ctx context.Context, dial remote.Dial, addr string) error {
	c, err := dial.Client(ctx, addr)
	if err != nil {
		return err
	}
	s, err := newSource(c, addr)
	if err != nil {
		c.Close()
		return err
	}
	d.shards = append(d.shards, s)
	return nil
}

func (d *dataset) close() {
	for _, s := range d.shards {
		s.c.Close()
	}
	d.shards = nil
}

// checkStable fails if a slot is moving or has moved since openDataset. SCAN misses a key that moves to a primary which it
// has already read.
func (d *dataset) checkStable() error {
	if d.unchanged != nil {
		return d.unchanged()
	}
	if d.slots == nil {
		return nil
	}
	for _, s := range d.shards {
		now, err := remote.ReadSlotMap(s.c, s.addr)
		if err != nil {
			return s.wrap(err)
		}
		nodes, err := remote.ReadNodes(s.c, s.addr)
		if err != nil {
			return s.wrap(err)
		}
		if !slices.Equal(now, d.slots) || slices.ContainsFunc(nodes, func(n remote.Node) bool { return n.Moving }) {
			return s.wrap(remote.ErrMoved)
		}
	}
	return nil
}

// runID identifies the processes and their slots. SCAN cursors are valid as long as it stays the same.
func (d *dataset) runID() string {
	var id strings.Builder
	for _, s := range d.shards {
		id.WriteString(s.runID)
	}
	if d.slots != nil {
		fmt.Fprint(&id, d.slots)
	}
	return id.String() + d.stamp
}

// part is one database of one shard.
type part struct {
	database
	shard int
}

// parts returns the databases that have keys, ordered by number and then by shard, and the total of their keys.
func (d *dataset) parts(only int) (list []part, keys int, err error) {
	for i, s := range d.shards {
		dbs, err := databases(s.c, only)
		if err != nil {
			return nil, 0, s.wrap(err)
		}
		for _, db := range dbs {
			list, keys = append(list, part{db, i}), keys+db.keys
		}
	}
	slices.SortStableFunc(list, func(a, b part) int { return a.number - b.number })
	return list, keys, nil
}

// functions returns the libraries of all shards as a FUNCTION DUMP payload, nil if there are none. Redis Cluster does not
// keep them equal, so they are merged.
func (d *dataset) functions(format RDBFormat) ([]byte, error) {
	code := map[string]string{}
	for _, s := range d.shards {
		payload, err := s.functions()
		if err != nil || len(d.shards) == 1 || d.slots == nil {
			return payload, err
		}
		if payload == nil {
			continue
		}
		list, err := s.c.Do("FUNCTION", "LIST", "WITHCODE")
		if err != nil {
			return nil, s.wrap(err)
		}
		for _, e := range list.Array() {
			lib := respclient.Fields(e)
			name, text := lib["library_name"].String(), lib["library_code"].String()
			if other, ok := code[name]; ok && other != text {
				return nil, s.wrap(fmt.Errorf("library %s differs between the primaries: load one version on all of them", name))
			}
			code[name] = text
		}
	}
	if len(code) == 0 {
		return nil, nil
	}
	return format.DumpCode(slices.Sorted(maps.Values(code))), nil
}
