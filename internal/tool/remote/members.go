package remote

// Whether the nodes that a cluster lists all belong to it.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/reply"
	"github.com/evald/evald/internal/shard"
)

// memberTimeout is short, because a node that does not answer passes the check.
const memberTimeout = 2 * time.Second

// An identity says to which cluster a node belongs. Its fields are "" if the node cannot tell yet.
type identity struct{ cluster, incarnation, stranger string }

func identify(conn *respclient.Client) (id identity, list []shard.Shard, err error) {
	if list, err = readTopology(conn); err != nil {
		if refused(err) && strings.Contains(err.Error(), "cluster support disabled") {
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

// CheckMembers returns an error if a node that the one at addr lists belongs to another cluster, or is wanted by another one.
func (dial Dial) CheckMembers(ctx context.Context, addr string) error {
	ask := func(addr string) (id identity, list []shard.Shard) {
		ctx, cancel := context.WithTimeout(ctx, memberTimeout)
		defer cancel()
		_ = dial.With(ctx, addr, func(conn *respclient.Client) (err error) { // whether enough nodes answer is another check
			id, list, err = identify(conn)
			return err
		})
		return id, list
	}
	differ := func(a, b string) bool { return a != "" && b != "" && a != b }
	own, list := ask(addr)
	var addrs []string
	for _, s := range list {
		for _, n := range s.Nodes {
			addrs = append(addrs, Addr(&n))
		}
	}
	errs := make([]error, len(addrs))
	var asking sync.WaitGroup
	for i, other := range addrs {
		asking.Go(func() {
			switch id, _ := ask(other); {
			case differ(id.cluster, own.cluster) || differ(id.incarnation, own.incarnation):
				errs[i] = fmt.Errorf("%s belongs to another cluster than %s", other, addr)
			case id.stranger != "":
				errs[i] = fmt.Errorf("%s belongs to another cluster, which also claims %s", id.stranger, other)
			}
		})
	}
	asking.Wait()
	return errors.Join(errs...)
}
