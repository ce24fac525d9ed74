package remote

// Whether the nodes that a cluster lists all belong to it, and reach each other.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// memberTimeout is short, because a node that does not answer passes the check.
const memberTimeout = 2 * time.Second

// An identity says to which cluster a node belongs. Its fields are "" if the node cannot tell yet.
type identity struct{ cluster, incarnation, stranger string }

func identify(conn *respclient.Client) (id identity, list []shard.Shard, err error) {
	if list, err = readTopology(conn); err != nil {
		if Refused(err) && strings.Contains(err.Error(), "cluster support disabled") {
			return identity{cluster: "none", incarnation: "none"}, nil, nil
		}
		return id, nil, err
	}
	if i := slices.IndexFunc(list, func(s shard.Shard) bool { return s.Local != nil }); i >= 0 {
		return identity{incarnation: list[i].Local.Incarnation, stranger: list[i].Local.Stranger}, list, nil
	}
	if len(list) == 1 {
		v, _ := conn.Do("CLUSTER", "INFO") // the user may lack the permission
		id.cluster = reply.ParseInfo(v.String())["cluster_id"]
	}
	return id, list, nil
}

// A member is what one node says of itself. It is empty if the node does not answer.
type member struct {
	identity
	shards []shard.Shard
	info   reply.Info
}

func (dial Dial) askMember(ctx context.Context, addr string) (m member) {
	_ = dial.Within(ctx, memberTimeout, addr, func(conn *respclient.Client) (err error) { // whether enough nodes answer is another check
		m.info, _ = ReadInfo(conn, "cluster", "replication", "persistence") // the user may lack the permission
		m.identity, m.shards, err = identify(conn)
		return err
	})
	return m
}

// ErrPartitioned says that the leaders of two shards cannot reach each other.
var ErrPartitioned = errors.New("the shards cannot all reach each other")

// seesLoading reports whether m is a leader that has heard that the node at addr is loading. That node may be too busy to answer.
func (m member) seesLoading(addr string) bool {
	for _, line := range m.info {
		if node, ok := strings.CutSuffix(line, " loads its data"); ok && ParseAddr("", node) == addr {
			return true
		}
	}
	return false
}

// Stall returns an error if INFO replication says that commits have stalled.
func Stall(info reply.Info) error {
	if info["commit_waits_for"] == "" {
		return nil
	}
	which, age := "commits", time.Duration(info.Int("oldest_uncommitted_ms"))*time.Millisecond
	if info["shard"] != "" {
		which = "the commits of shard " + info["shard"]
	}
	return fmt.Errorf("%s have stalled for %v: they wait for %s", which, age, info["commit_waits_for"])
}

// CheckMembers asks every node that the one at addr lists. It returns a line for each node that cannot reach another. It returns an
// error if that one knows no leader, if writes stall or are refused, or if any is loading, belongs to another cluster, is wanted by another
// one, or leads a shard and cannot reach another shard or follow shard 0's time.
func (dial Dial) CheckMembers(ctx context.Context, addr string) (unreachable []string, err error) {
	differ := func(a, b string) bool { return a != "" && b != "" && a != b }
	own := dial.askMember(ctx, addr)
	var addrs []string
	for _, s := range own.shards {
		for _, n := range s.Nodes {
			addrs = append(addrs, Addr(&n))
		}
	}
	members := make([]member, len(addrs))
	var asking sync.WaitGroup
	for i, other := range addrs {
		asking.Go(func() { members[i] = dial.askMember(ctx, other) })
	}
	asking.Wait()
	if own.info["leader"] == "nobody" {
		err = fmt.Errorf("%s knows no leader", addr)
	}
	var partitioned error
	stalled := map[string]bool{} // by shard
	for i, m := range members {
		if stall := Stall(m.info); stall != nil && !stalled[m.info["shard"]] {
			stalled[m.info["shard"]], err = true, errors.Join(err, stall)
		}
		switch {
		case differ(m.cluster, own.cluster) || differ(m.incarnation, own.incarnation):
			err = errors.Join(err, fmt.Errorf("%s belongs to another cluster than %s", addrs[i], addr))
		case m.stranger != "":
			err = errors.Join(err, fmt.Errorf("%s belongs to another cluster, which also claims %s", m.stranger, addrs[i]))
		}
		if m.info["role"] == "master" && m.info["aof_last_write_status"] == "err" {
			err = errors.Join(err, fmt.Errorf("%s refuses writes: its disk is full, or those of too many followers are", addrs[i]))
		}
		if m.info["loading"] == "1" || slices.ContainsFunc(members, func(other member) bool { return other.seesLoading(addrs[i]) }) {
			err = errors.Join(err, fmt.Errorf("%s is loading its data", addrs[i]))
		}
		if m.info["shard_time_offset_ms"] == "unknown" && m.info["unreachable_shards"] == "" {
			err = errors.Join(err, fmt.Errorf("%s cannot follow the time of shard 0, so slots may fail to move", addrs[i]))
		}
		peers := strings.FieldsFunc(m.info["unreachable_nodes"], func(r rune) bool { return r == ',' })
		if shards := m.info["unreachable_shards"]; shards != "" {
			peers = append(peers, "shard "+strings.ReplaceAll(shards, ",", ", shard "))
			if m.info["role"] == "master" {
				partitioned = ErrPartitioned
			}
		}
		if len(peers) > 0 {
			unreachable = append(unreachable, addrs[i]+" cannot reach "+strings.Join(peers, ", "))
		}
	}
	return unreachable, errors.Join(err, partitioned)
}
