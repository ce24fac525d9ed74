package cli

// This file has what `evald restore` needs to get a plan confirmed, and the older front for that, `evald cluster recover`.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/internal/textfile"
)

// Recovery describes the store that App.Recover has made.
type Recovery struct {
	Term, Index uint64 // of the newest Raft entry in it
	Replayed    uint64 // entries taken from the Raft log
	Unconfirmed uint64 // those among them that the node did not know to be committed
	Committed   int64  // server time of the newest write that it knew to be committed, in unix us
}

// ShardRecovery is the argument of App.RecoverShards.
type ShardRecovery struct {
	From    []string
	Prefer  []string // among copies that have diverged
	Dir     string   // "" removes the lost shards
	SkipLog bool
	Addr    string // of a running node, or ""
	Dial    func(ctx context.Context, addr string) (net.Conn, error)
	Out     io.Writer
	// Confirm returns nil to apply the printed plan. routine says that it involves no running shard and gives up no slot.
	Confirm func(routine bool) error

	// Archives has the entries of From that are archives. Each function restores its archive's stores into a new directory.
	Archives  map[string]func(ctx context.Context, dir string) error
	Until     time.Time // unless it is zero, directories that were written at or after it are refused
	Catalog   string    // the entry of From to whose catalog all shards return, or "" for the newest
	Unsharded bool      // also accept the data of an unsharded server or Raft group
}

// ErrNotSharded is what App.RecoverShards returns, before any output, for the directory of an unsharded node, unless
// ShardRecovery.Unsharded is set.
var ErrNotSharded = errors.New("not the directory of a shard")

var (
	errDryRun       = errors.New("dry run")
	errNotConfirmed = errors.New("not confirmed, so nothing was changed (--yes confirms)")
)

func planFlags() []cli.Flag {
	return append([]cli.Flag{
		&cli.StringFlag{Name: "addr", Usage: "a node of any shard that still runs: " + addressForms},
		repeatable("prefer", "the `SOURCE` to keep if copies have diverged, as the plan names it; repeatable"),
		&cli.BoolFlag{Name: "skip-log", Usage: "ignore a corrupt or missing Raft log, and lose the writes that only it has"},
		&cli.BoolFlag{Name: "dry-run", Usage: "print the plan, and change nothing"},
		&cli.BoolFlag{Name: "yes", Usage: "apply the plan without asking"},
	}, accessFlags()...)
}

func (a *App) recoveryAction(name string, run cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		if err := noArgs(c); err != nil {
			return err
		}
		err := run(c)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, errDryRun):
			_, err = fmt.Fprintln(a.Out, "dry run: nothing was changed")
			return err
		case c.Context.Err() != nil:
			err = errInterrupted
		}
		return fmt.Errorf("%s: %w", name, err)
	}
}

// recovery reads the flags that both commands have.
func (a *App) recovery(c *cli.Context) (ShardRecovery, error) {
	r := ShardRecovery{From: repeated(c, "from"), Dir: c.String("dir"), SkipLog: c.Bool("skip-log"), Out: a.Out,
		Prefer: repeated(c, "prefer")}
	if c.String("addr") != "" {
		e, err := a.server(c, "addr")
		r.Addr, r.Dial = e.addr, e.openNode
		return r, err
	}
	if len(r.From) == 0 {
		return r, errors.New("name what survives: --from for a directory or a backup, --addr for a running shard")
	}
	return r, nil
}

// confirm returns nil to apply the printed plan.
func (a *App) confirm(c *cli.Context, withoutAsking bool) error {
	switch {
	case c.Bool("dry-run"):
		return errDryRun
	case c.Bool("yes"), withoutAsking:
		return nil
	}
	return a.confirmPlan(c.Context)
}

func (a *App) recoverCommand() *cli.Command {
	return &cli.Command{
		Name:  "recover",
		Usage: "an older form of evald restore, which takes no archives",
		Description: "Use it when a majority of the nodes, or a whole shard, is lost for good. It does not change the --from directories.\n" +
			"For shards it prints a plan with what may be lost, and asks before it applies that. See docs/operate/recovery.md.",
		Flags: append([]cli.Flag{
			repeatable("from", "the data `DIR` of a stopped survivor; for shards also a backup, and repeatable"),
			&cli.StringFlag{Name: "dir", Usage: "the data `DIR` to create; without it, the running shards take over from the lost ones"},
		}, planFlags()...),
		Action: a.recoveryAction("cluster recover", a.recover),
	}
}

func (a *App) recover(c *cli.Context) error {
	r, err := a.recovery(c)
	if err != nil {
		return err
	}
	if len(r.From) > 0 && r.Dir == "" {
		return errors.New("--from needs --dir, the data directory to create")
	}
	if err := requireUnused(r.Dir); err != nil {
		return err
	}
	// Scripts written for release 0.2 expect no question.
	r.Confirm = func(routine bool) error { return a.confirm(c, routine && len(r.From) == 1) }
	if a.RecoverShards != nil {
		if err := a.RecoverShards(c.Context, r); !errors.Is(err, ErrNotSharded) {
			return err
		}
	}
	if len(r.From) != 1 || r.Addr != "" || c.Bool("dry-run") || len(r.Prefer) > 0 {
		return errors.New("--prefer, --addr, --dry-run and a second --from are for shards. " +
			"Recover an unsharded cluster from one stopped node, or use evald restore")
	}
	return a.recoverNode(r.From[0], r.Dir, r.SkipLog)
}

func (a *App) confirmPlan(ctx context.Context) error {
	answer := make(chan string, 1)
	fmt.Fprint(a.Out, "Apply this plan? Type yes: ")
	go func() {
		line := ""
		if a.In != nil {
			line, _ = textfile.NewLines(a.In).Next() // no answer is a refusal
		}
		answer <- line
	}()
	select {
	case <-ctx.Done():
		return errInterrupted
	case line := <-answer:
		if !isTerminal(a.In) {
			fmt.Fprintln(a.Out)
		}
		if !strings.EqualFold(strings.TrimSpace(line), "yes") {
			return errNotConfirmed
		}
		return nil
	}
}

func (a *App) recoverNode(from, dir string, skipLog bool) error {
	var r Recovery
	var result StoreReport
	err := installStores(dir, func(scratch string) (err error) {
		if r, err = a.Recover(from, scratch, skipLog); err != nil {
			return err
		}
		if result, err = a.Check(scratch); err != nil || len(result.Faults) == 0 {
			return err
		}
		return a.printReport(from, result)
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(a.Out, "recovered %d keys to %s\nposition: term %d, index %d (%d entries replayed from the Raft log)\n",
		result.Keys, dir, r.Term, r.Index, r.Replayed)
	missing := "all writes; this node has recorded none"
	if !result.LastWrite.IsZero() {
		missing = "writes acknowledged after " + result.LastWrite.UTC().Format(time.RFC3339Nano) + ", the newest one recovered"
	}
	fmt.Fprintf(a.Out, "may be missing: %s\n", missing)
	if r.Unconfirmed > 0 {
		fmt.Fprintf(a.Out, "may be extra: the last %d entries were not known to be committed, so clients may have had no reply\n",
			r.Unconfirmed)
	}
	_, err = fmt.Fprintf(a.Out, "next: start one node with --dir %s and the others with empty directories. "+
		"Never start an old node's directory again\n", dir)
	return err
}
