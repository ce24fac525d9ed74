package remote

// What the leaders say about their own shards. Unlike the topology, that is authoritative.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// A State is one shard. If Err is set, it has only what other shards know.
type State struct {
	shard.Shard
	Addr  string // of the leader
	Info  reply.Info
	Moves []Move // newest first; none if the user may not list them
	Err   error
}

// Owned returns the slots that the shard's store has. For a leader of release 0.2, these are the slots to which it directs clients.
func (s *State) Owned() slots.Set {
	if s.Local == nil {
		return s.Slots
	}
	return s.Local.Owned
}

// A Move is an entry of CLUSTER GETSLOTMIGRATIONS.
type Move struct {
	Name, Slots, State, Message   string
	From, To, Keys, Copied, Bytes int
}

// Active reports whether the move has not ended.
func (m Move) Active() bool {
	return m.State != "success" && m.State != "failed" && m.State != "cancelled"
}

func (m Move) String() string {
	text := fmt.Sprintf("slots %.60s from shard %d to shard %d: %s", m.Slots, m.From, m.To, m.State)
	if m.Keys > 0 && m.Active() {
		text += fmt.Sprintf(", %d of %d keys", m.Copied, m.Keys)
	}
	if m.Message != "" {
		text += ", " + m.Message
	}
	return text
}

// replyTimeout keeps a frozen node from blocking a survey.
const replyTimeout = 5 * time.Second

var errNoLeader = errors.New("no leader")

// readState asks a leader. It also returns that node's topology.
func readState(conn *respclient.Client) (s State, list []shard.Shard, err error) {
	if s.Info, err = ReadInfo(conn); err != nil {
		return s, nil, err
	}
	if list, err = readTopology(conn); err != nil {
		return s, nil, err
	}
	i := slices.IndexFunc(list, func(sh shard.Shard) bool { return fmt.Sprint(sh.Number) == s.Info["shard"] })
	if i < 0 || s.Info["leader"] != "" && s.Info["role"] != "master" {
		return s, nil, errNoLeader
	}
	s.Shard = list[i]
	return s, list, nil
}

func readMoves(conn *respclient.Client) (list []Move, err error) {
	v, err := conn.Do("CLUSTER", "GETSLOTMIGRATIONS")
	if Refused(err) {
		return nil, nil
	}
	for _, e := range v.Array() {
		f := respclient.Fields(e)
		list = append(list, Move{Name: f["name"].String(), Slots: f["slot_ranges"].String(), State: f["state"].String(),
			Message: f["message"].String(), From: f["source_shard"].Integer(), To: f["target_shard"].Integer(),
			Keys: f["keys_total"].Integer(), Copied: f["keys_copied"].Integer(), Bytes: f["bytes_copied"].Integer()})
	}
	return list, err
}

// Survey finds and asks the leader of every shard, and refreshes the topology. The error joins those of the states.
func (c *Cluster) Survey(ctx context.Context) (states []State, err error) {
	shards := c.Shards()
	states = make([]State, len(shards))
	views := make([][]shard.Shard, len(shards))
	var asking sync.WaitGroup
	for i := range shards {
		asking.Go(func() { states[i], views[i] = c.findLeader(ctx, &shards[i]) })
	}
	asking.Wait()
	if i := slices.IndexFunc(views, func(v []shard.Shard) bool { return v != nil }); i >= 0 {
		c.learn(views[i])
	}
	for i := range states {
		if s := &states[i]; s.Err != nil {
			err = errors.Join(err, fmt.Errorf("shard %d is unavailable: %w", s.Number, s.Err))
		}
	}
	return states, err
}

func (c *Cluster) findLeader(ctx context.Context, sh *shard.Shard) (s State, view []shard.Shard) {
	nodes := slices.Clone(sh.Nodes)
	if i := slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.ID == sh.Leader }); i > 0 {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
	var first error
	for _, n := range nodes {
		err := c.ask(ctx, Addr(&n), func(conn *respclient.Client) (err error) {
			if s, view, err = readState(conn); err == nil && Stall(s.Info) == nil { // the list would wait for a commit
				s.Moves, err = readMoves(conn)
			}
			return err
		})
		if err == nil && s.Number == sh.Number {
			s.Addr = Addr(&n)
			return s, view
		}
		first = cmp.Or(first, err)
	}
	return State{Shard: *sh, Err: cmp.Or(first, errNoLeader)}, nil
}

func (c *Cluster) ask(ctx context.Context, addr string, use func(*respclient.Client) error) error {
	return c.dial.Within(ctx, replyTimeout, addr, use)
}

// Do runs one quick command on a node.
func (c *Cluster) Do(ctx context.Context, addr string, args ...string) (v resp.Value, err error) {
	err = c.ask(ctx, addr, func(conn *respclient.Client) error {
		v, err = conn.Do(args...)
		return err
	})
	return v, err
}
