package remote

// Whether a node can stop without loss of service. Each node is asked about itself.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/internal/wire/respclient"
)

// A NeededError says why a node cannot stop now, although it may later.
type NeededError struct{ error }

// CanStop returns nil if each shard with a process in the `evald serve` at node has a majority of ready voters without it. It asks the node
// at addr for the members.
func (dial Dial) CanStop(ctx context.Context, addr, node string) error {
	var shards []shard.Shard
	err := dial.Within(ctx, replyTimeout, addr, func(conn *respclient.Client) (err error) {
		shards, err = readTopology(conn)
		return err
	})
	switch {
	case Refused(err) && !strings.Contains(err.Error(), "LOADING") && !strings.Contains(err.Error(), "CLUSTERDOWN"):
		return err
	case err != nil:
		return NeededError{err}
	case len(shards) == 0 || len(shards[0].Nodes) == 0:
		return NeededError{fmt.Errorf("%s does not know the members yet", addr)}
	}
	stopping := processesAt(shards, node)
	if len(stopping) == 0 {
		return errors.New("the cluster has no such node: name it as evald cluster status does")
	}
	errs := make([]error, len(shards))
	var asking sync.WaitGroup
	for i, s := range shards {
		if own, ok := stopping[s.Number]; ok {
			asking.Go(func() { errs[i] = dial.survives(ctx, s, own) })
		}
	}
	asking.Wait()
	if err := errors.Join(errs...); err == nil || errors.Is(err, errNoMajority) || errors.Is(err, errPermission) {
		return err
	}
	return NeededError{errors.Join(errs...)}
}

// processesAt returns the addresses of one `evald serve`, by shard. Its processes have consecutive ports.
func processesAt(shards []shard.Shard, node string) map[int]string {
	shardAt := map[string]int{}
	for _, s := range shards {
		for _, n := range s.Nodes {
			shardAt[Addr(&n)] = s.Number
		}
	}
	host, text, _ := net.SplitHostPort(node)
	port, _ := strconv.Atoi(text)
	at := func(port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }
	for ; ; port-- {
		if before, ok := shardAt[at(port-1)]; !ok || before != shardAt[at(port)]-1 {
			break
		}
	}
	found := map[int]string{}
	for ; ; port++ {
		number, ok := shardAt[at(port)]
		if _, twice := found[number]; !ok || twice {
			return found
		}
		found[number] = at(port)
	}
}

var (
	errNoMajority = errors.New("add voters first")
	errPermission = errors.New("the user needs +info, +cluster|topology and +cluster|myid")
)

// awaitsVote reports whether a learner may still be promoted.
func (dial Dial) awaitsVote(ctx context.Context, n cluster.Node) bool {
	for _, value := range dial.askMember(ctx, Addr(&n)).info {
		if node, _, ok := strings.Cut(value, " follows without a vote"); ok && ParseAddr("", node) == Addr(&n) {
			return false
		}
	}
	return true
}

// survives returns nil if a shard has a ready majority without the process at addr.
func (dial Dial) survives(ctx context.Context, s shard.Shard, addr string) error {
	voters := slices.DeleteFunc(slices.Clone(s.Nodes), func(n cluster.Node) bool { return n.Learner })
	others := slices.DeleteFunc(slices.Clone(voters), func(n cluster.Node) bool { return Addr(&n) == addr })
	quorum := len(voters)/2 + 1
	switch {
	case len(others) == len(voters), len(s.Nodes) == 1 && s.Slots.Len() == 0 && s.Number != 0: // nothing depends on it
		return nil
	case len(others) < quorum && !slices.ContainsFunc(s.Nodes, func(n cluster.Node) bool { return n.Learner && dial.awaitsVote(ctx, n) }):
		return fmt.Errorf("shard %d has %d of the %d voters that it needs without this node: %w", s.Number, len(others), quorum, errNoMajority)
	}
	reasons := make([]string, len(others))
	var asking sync.WaitGroup
	for i, n := range others {
		asking.Go(func() {
			if err := dial.Within(ctx, memberTimeout, Addr(&n), func(conn *respclient.Client) error { return isReady(conn, &n) }); err != nil {
				reasons[i] = fmt.Sprintf("; %s: %v", Addr(&n), err)
			}
		})
	}
	asking.Wait()
	reasons = slices.DeleteFunc(reasons, func(why string) bool { return why == "" })
	ready := len(others) - len(reasons)
	if slices.ContainsFunc(reasons, func(why string) bool { return strings.Contains(why, "NOPERM") }) {
		return errPermission
	}
	if len(others) < quorum {
		reasons = append(reasons, "; a new node has no vote yet")
	}
	if ready < quorum {
		return fmt.Errorf("shard %d would have %d of the %d ready voters that it needs%s", s.Number, ready, quorum, strings.Join(reasons, ""))
	}
	return nil
}

// isReady returns why the server behind conn cannot serve as n, or nil.
func isReady(conn *respclient.Client, n *cluster.Node) error {
	info, err := ReadInfo(conn, "persistence", "replication")
	switch {
	case err != nil:
		return err
	case info["unready_because"] != "":
		return errors.New(info["unready_because"])
	case Stall(info) != nil:
		return Stall(info)
	case info["store_refusing_writes"] == "1":
		return errors.New("its disk is full")
	case info.Int("replica_stale_ms") > 1000:
		return errors.New("it is still catching up")
	}
	id, err := conn.Do("CLUSTER", "MYID")
	if err == nil && id.String() != n.Name() {
		return errors.New("its replacement has no vote yet")
	}
	return err
}
