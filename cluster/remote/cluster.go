// Package remote is a cluster as the command-line tools see it, through commands that any client may send. It discovers the shards
// of evald and the primaries of a Redis Cluster, and reads and follows redirections.
package remote

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// Dial returns a connection that is logged in.
type Dial func(ctx context.Context, addr string) (net.Conn, error)

// A Cluster remembers the topology that it has read last. It is safe for concurrent use.
type Cluster struct {
	dial   Dial
	shards atomic.Pointer[[]shard.Shard]
	owner  [slots.Count]atomic.Pointer[string] // address
}

// Refused reports whether err is an error reply, after which the connection is still usable.
func Refused(err error) bool { return errors.As(err, new(respclient.Error)) }

// Discover returns the cluster of the server behind conn, or nil if that is not a shard of evald.
func Discover(conn *respclient.Client, dial Dial) (*Cluster, error) {
	info, err := ReadInfo(conn, "cluster")
	if !Refused(err) && info["shards"] == "" {
		return nil, err
	}
	list, err := readTopology(conn)
	if info["shards"] == "" && (Refused(err) && !greetsAsShard(conn) || len(list) == 1) { // the user may not run INFO
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("the server is a shard, and the others cannot be listed: %w", err)
	}
	c := &Cluster{dial: dial}
	c.learn(list)
	return c, nil
}

// IsShard reports whether the server behind conn is one of several shards of evald. Unlike Discover, it needs no permission.
func IsShard(conn *respclient.Client) bool {
	info, err := ReadInfo(conn, "cluster")
	return info.Int("shards") > 1 || Refused(err) && greetsAsShard(conn)
}

// greetsAsShard asks HELLO, which every user may run.
func greetsAsShard(conn *respclient.Client) bool {
	v, _ := conn.Do("HELLO") // a lost connection fails the next command
	_, ok := respclient.Fields(v)["shard"]
	return ok
}

// SeeRaft exempts a connection from cluster-client-mode, so that it sees the true roles, and any node takes it to the leader.
func SeeRaft(conn *respclient.Client) error {
	v, err := conn.Do("HELLO")
	if _, hasMode := respclient.Fields(v)["client-mode"]; hasMode {
		_, err = conn.Do("HELLO", "2", "RAFT")
	} else if Refused(err) && !strings.HasPrefix(err.Error(), "DENIED") && !strings.Contains(err.Error(), "max number of clients") {
		return nil // an old Redis, or a missing login. After those other two errors the server closes the connection
	}
	return err
}

// Open is Discover on a connection of its own.
func Open(ctx context.Context, addr string, dial Dial) (c *Cluster, err error) {
	err = dial.With(ctx, addr, func(conn *respclient.Client) error {
		c, err = Discover(conn, dial)
		return err
	})
	return c, err
}

// Client returns a connection that closes when ctx ends.
func (dial Dial) Client(ctx context.Context, addr string) (*respclient.Client, error) {
	conn, err := dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return respclient.New(conn), nil
}

// With calls use with a new connection, which closes when ctx ends.
func (dial Dial) With(ctx context.Context, addr string, use func(*respclient.Client) error) error {
	conn, err := dial(ctx, addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err = use(respclient.New(conn)); err != nil && ctx.Err() == context.DeadlineExceeded {
		return fmt.Errorf("%s did not answer in time", addr)
	}
	return err
}

// Within is With, but fails if connecting takes longer than timeout, or if the node then makes no progress for that long.
func (dial Dial) Within(ctx context.Context, timeout time.Duration, addr string, use func(*respclient.Client) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(timeout, func() { cancel(os.ErrDeadlineExceeded) })
	defer watchdog.Stop()
	err := Dial(func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		watchdog.Stop()
		return tcpconn.WithProgress(conn, timeout), nil
	}).With(ctx, addr, use)
	if err != nil && (errors.Is(err, os.ErrDeadlineExceeded) || context.Cause(ctx) == os.ErrDeadlineExceeded) {
		return fmt.Errorf("%s did not answer in time", addr)
	}
	return err
}

func readTopology(conn *respclient.Client) ([]shard.Shard, error) {
	v, err := conn.Do("CLUSTER", "TOPOLOGY")
	if err != nil {
		return nil, err
	}
	return parseTopology(v.Bytes())
}

func parseTopology(text []byte) (list []shard.Shard, err error) {
	if err := json.Unmarshal(text, &list); err != nil {
		return nil, fmt.Errorf("malformed reply to CLUSTER TOPOLOGY: %w", err)
	}
	var all slots.Set
	for i := range list {
		all = all.With(list[i].Slots)
	}
	if all.Len() < slots.Count {
		return nil, errors.New("CLUSTER TOPOLOGY lacks some slots")
	}
	return list, nil
}

func (c *Cluster) learn(list []shard.Shard) {
	c.shards.Store(&list)
	for i := range list {
		addr := Addr(list[i].Entrance())
		for _, r := range list[i].Slots.Ranges() {
			for slot := r.First; slot <= r.Last; slot++ {
				c.owner[slot].Store(&addr)
			}
		}
	}
}

// Shards returns the shards in the order of their numbers, which may have gaps.
func (c *Cluster) Shards() []shard.Shard { return *c.shards.Load() }

// Owners returns the address of each shard that has slots.
func (c *Cluster) Owners() (addrs []string) {
	for _, s := range c.Shards() {
		if s.Slots.Len() > 0 {
			addrs = append(addrs, Addr(s.Entrance()))
		}
	}
	return addrs
}

// Each calls use with a new connection to each of Owners, and stops at the first error.
func (c *Cluster) Each(ctx context.Context, use func(*respclient.Client) error) error {
	for _, addr := range c.Owners() {
		if err := c.dial.With(ctx, addr, use); err != nil {
			return fmt.Errorf("shard at %s: %w", addr, err)
		}
	}
	return nil
}

// ErrMoved says that a scan of all shards may be incomplete.
var ErrMoved = errors.New("slots are moving, so keys could be missed: try again when resharding or failover has finished")

// Stamp describes the leaders and their slots. If it is equal before and after a scan of Owners, the scan was complete.
// It has the epochs, since a slot may move away and back.
func (c *Cluster) Stamp(ctx context.Context) (stamp string, err error) {
	var owned int64
	err = c.Each(ctx, func(conn *respclient.Client) error {
		s, _, err := readState(conn)
		owned += s.Info.Int("shard_slots")
		stamp += fmt.Sprintln(s.Number, s.Term, s.Epoch, s.Info["shard_slots"])
		return err
	})
	if err == nil && owned != slots.Count {
		err = ErrMoved
	}
	return stamp, err
}

// Available returns the leaders that own slots, the slots that none of them has, and a stamp as Stamp does.
func (c *Cluster) Available(ctx context.Context) (addrs []string, missing slots.Set, stamp string, err error) {
	states, _ := c.Survey(ctx) // each state has its own error
	missing = slots.All()
	for i := range states {
		switch s := &states[i]; {
		case Refused(s.Err):
			return nil, missing, "", fmt.Errorf("shard %d: %w", s.Number, s.Err)
		case s.Err == nil && s.Info["loading"] != "1" && s.Owned().Len() > 0:
			addrs, missing = append(addrs, s.Addr), missing.Without(s.Owned())
			stamp += fmt.Sprintln(s.Number, s.Term, s.Epoch, s.Owned())
		}
	}
	if addrs == nil {
		err = errors.New("no shard that owns slots is available")
	}
	return addrs, missing, stamp, err
}

// Unchanged returns an error unless Stamp still returns stamp.
func (c *Cluster) Unchanged(ctx context.Context, stamp string) error {
	now, err := c.Stamp(ctx)
	if err == nil && now != stamp {
		return ErrMoved
	}
	return err
}

// ReadInfo runs INFO.
func ReadInfo(conn *respclient.Client, sections ...string) (reply.Info, error) {
	v, err := conn.Do(slices.Concat([]string{"INFO"}, sections)...)
	return reply.ParseInfo(v.String()), err
}
