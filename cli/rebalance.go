package cli

// This file has `evald cluster rebalance`, and `evald cluster status` for shards.

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cli/rebalance"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/slots"
)

func (a *App) rebalanceCommand(flags []cli.Flag) *cli.Command {
	return &cli.Command{
		Name:        "rebalance",
		Usage:       "spread the slots evenly over the shards, or empty a shard",
		Description: "Clients keep working meanwhile. It is safe to interrupt the command, and to run it again.",
		Flags: append([]cli.Flag{
			&cli.BoolFlag{Name: "dry-run", Usage: "check and print the plan, and move nothing"},
			repeatable("drain", "move all slots off these comma-separated `SHARDS`"),
			&cli.BoolFlag{Name: "force", Usage: "move slots despite calls across slots, indexes without a hash tag, or a Redis replica"},
			&cli.DurationFlag{Name: "timeout", Value: time.Minute, Usage: "give up after this `TIME` without progress"},
		}, flags...),
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			if err := a.rebalance(c); err != nil {
				return fmt.Errorf("rebalance: %w", err)
			}
			return nil
		},
	}
}

func (a *App) rebalance(c *cli.Context) error {
	var drain []int
	for _, list := range repeated(c, "drain") {
		for text := range strings.SplitSeq(list, ",") {
			n, err := strconv.Atoi(text)
			if err != nil {
				return fmt.Errorf("--drain: %q is not a shard number", text)
			}
			drain = append(drain, n)
		}
	}
	if c.Duration("timeout") <= 0 {
		return errors.New("--timeout must be positive")
	}
	e, err := a.server(c, "addr")
	if err != nil {
		return err
	}
	shards, err := e.shardsPromptly(c.Context)
	if err != nil {
		return err
	}
	if shards == nil {
		return fmt.Errorf("%s is not sharded: restart it, or every node of its cluster, with evald serve --shards N", e.addr)
	}
	job := rebalance.Job{Cluster: shards, Goal: rebalance.Even(drain...), Out: a.Out,
		DryRun: c.Bool("dry-run"), Force: c.Bool("force"), Timeout: c.Duration("timeout")}
	return job.Run(c.Context)
}

// shardsPromptly is endpoint.shards with infoTimeout. A Raft group is not a shard until it has announced its slots, which
// it does once every node runs with --shards.
func (e endpoint) shardsPromptly(ctx context.Context) (*remote.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	shards, err := e.shards(ctx)
	if err != nil && ctx.Err() == context.DeadlineExceeded {
		err = fmt.Errorf("%s did not answer within %v", e.addr, infoTimeout)
	}
	if shards != nil {
		if list := shards.Shards(); len(list) == 1 && list[0].Epoch == 0 && len(list[0].Nodes) > 1 {
			return nil, nil
		}
	}
	return shards, err
}

// shardStatus prints every shard. With check, it is an error unless all are of one cluster and serve every slot once.
func (a *App) shardStatus(ctx context.Context, e endpoint, shards *remote.Cluster, check bool) error {
	states, trouble := shards.Survey(ctx)
	if trouble == nil && checkOwners(states) != nil { // the survey may have crossed the commit of a move
		time.Sleep(200 * time.Millisecond)
		states, trouble = shards.Survey(ctx)
	}
	if trouble == nil {
		trouble = checkOwners(states)
	}
	unreachable, err := remote.Dial(e.openNode).CheckMembers(ctx, e.addr)
	if trouble == nil && errors.Is(err, remote.ErrPartitioned) { // a new leader may still be dialling
		time.Sleep(time.Second)
		unreachable, err = remote.Dial(e.openNode).CheckMembers(ctx, e.addr)
	}
	trouble = errors.Join(trouble, err)
	var text, details strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "shard\tslots\tkeys\tmemory\tleader\tcatalog lag")
	for i := range states {
		s := &states[i]
		if s.Err != nil {
			fmt.Fprintf(table, "%d\t%d\t?\t?\tnone\t?\n", s.Number, s.Slots.Len())
			continue
		}
		memory, lag := s.Info["used_memory_human"], "?"
		if s.Info.Int("maxmemory") > 0 {
			memory += " of " + s.Info["maxmemory_human"]
		}
		if states[0].Err == nil {
			lag = fmt.Sprint(max(0, states[0].Info.Int("catalog_version")-s.Info.Int("catalog_version")))
		}
		if s.Info["loading"] == "1" {
			trouble = errors.Join(trouble, fmt.Errorf("shard %d is loading", s.Number))
		}
		fmt.Fprintf(table, "%d\t%s\t%d\t%s\t%s\t%s\n", s.Number, s.Info["shard_slots"], s.Info.Keys(), memory, s.Addr, lag)
		a.describeShard(&details, s)
	}
	table.Flush()
	for _, line := range unreachable {
		fmt.Fprintln(&details, line)
	}
	if trouble != nil && !check {
		fmt.Fprintln(&details, trouble)
		trouble = nil
	}
	fmt.Fprintf(a.Out, "%s\n%s", &text, &details)
	return trouble
}

// checkOwners returns an error unless exactly one shard claims each slot.
func checkOwners(states []remote.State) (err error) {
	unowned, disputed := slots.All(), slots.Set{}
	for i := range states {
		s := &states[i]
		disputed, unowned = disputed.With(s.Owned().Without(unowned)), unowned.Without(s.Owned())
		if n := s.Info.Int("shard_slots"); s.Local == nil && s.Info != nil && n != int64(s.Slots.Len()) {
			err = errors.Join(err, fmt.Errorf("shard %d owns %d slots, but clients are sent to it for %d", s.Number, n, s.Slots.Len()))
		}
	}
	if n := unowned.Len(); n > 0 {
		err = errors.Join(err, fmt.Errorf("%d slots have no owner: %.200s", n, unowned))
	}
	if n := disputed.Len(); n > 0 {
		err = errors.Join(err, fmt.Errorf("%d slots have more than one owner: %.200s", n, disputed))
	}
	return err
}

// describeShard lists the slots, the nodes, the moves in flight, and the last move if it has failed.
func (a *App) describeShard(b *strings.Builder, s *remote.State) {
	fmt.Fprintf(b, "shard %d: slots %v\n", s.Number, s.Owned().Ranges())
	a.printNodes(b, s.Info)
	for i, m := range s.Moves {
		if m.Active() || i == 0 && m.State == "failed" {
			fmt.Fprintf(b, "  move of %v\n", m)
		}
	}
}
