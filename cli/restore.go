package cli

// This file has the two ways to a new data directory: `evald restore` from a backup, and `evald cluster recover` from a
// surviving node.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/internal/base/files"
	"github.com/evald/evald/internal/shard/backup"
)

func (a *App) restoreCommand() *cli.Command {
	return &cli.Command{
		Name:  "restore",
		Usage: "create a data directory from a backup, or from an archive as of any instant",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "from", Usage: "the backup `DIR`, or the archive: file:///path or s3://bucket/prefix", Required: true},
			&cli.StringFlag{Name: "dir", Usage: "the data `DIR` to create; it must not contain a store", Value: "./data"},
		}, archiveFlags()...),
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			if err := a.restoreFrom(c); err != nil {
				return fmt.Errorf("restore: %w", err)
			}
			return nil
		},
	}
}

func (a *App) restore(from, dir string) error {
	if err := requireUnused(dir); err != nil {
		return err
	}
	if m, err := backup.Read(from); err == nil {
		return a.restoreShards(from, dir, m)
	} else if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	r, err := a.Check(from)
	if err != nil {
		return err
	}
	if r.Node {
		return fmt.Errorf("%s is the directory of a cluster node, not a backup: its newest writes are in the Raft log. "+
			"Use evald cluster recover --from %[1]s --dir %s", from, dir)
	}
	if r.Shard != nil {
		return errNoManifest(from)
	}
	if err := a.printReport(from, r); err != nil {
		return err
	}
	err = installStore(dir, func(scratch string) error {
		if err := files.CopyTree(filepath.Join(from, "store"), filepath.Join(scratch, "store")); err != nil || r.Primary == "" {
			return err
		}
		// A resumed link would repeat whatever the backup is meant to undo.
		fmt.Fprintf(a.Out, "the backup is of a replica of %s; the restored server will be a primary\n", r.Primary)
		return r.Promote(scratch)
	})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(a.Out, "restored to "+dir)
	return err
}

// requireUnused refuses a directory with a store, or with a node's identity: that node would replay its old Raft log over
// the new store.
func requireUnused(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, "store")); err == nil {
		return fmt.Errorf("%s holds a store already", dir)
	}
	if _, err := os.Stat(filepath.Join(dir, "replica")); err == nil {
		return fmt.Errorf("%s still belongs to a cluster node: use an empty directory", dir)
	}
	if shards := shardDirs(dir); len(shards) > 0 {
		return fmt.Errorf("%s exists already: use an empty directory", shards[0])
	}
	return nil
}

// installStore has build make a store in a scratch directory, and renames it into dir. A crash leaves all of it or none.
func installStore(dir string, build func(scratch string) error) (err error) {
	scratch := filepath.Join(dir, "store.part")
	if err := os.RemoveAll(scratch); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	if err := build(scratch); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(scratch, "store"), filepath.Join(dir, "store")); err != nil {
		return err
	}
	return files.SyncDir(os.Open, dir)
}

// Recovery describes the store that App.Recover has made.
type Recovery struct {
	Term, Index uint64 // of the newest Raft entry in it
	Replayed    uint64 // entries taken from the Raft log
	Unconfirmed uint64 // those among them that the node did not know to be committed
}

func (a *App) recoverCommand() *cli.Command {
	return &cli.Command{
		Name:  "recover",
		Usage: "create the data directory of a new cluster from one surviving node",
		Description: "Use it when a majority of the nodes is lost for good. Stop the survivor first; its directory is not changed.\n" +
			"Acknowledged writes that never reached the survivor are lost. See docs/recovery.md.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "from", Usage: "the survivor's data `DIR`", Required: true},
			&cli.StringFlag{Name: "dir", Usage: "the data `DIR` to create; it must not contain a store", Required: true},
			&cli.BoolFlag{Name: "skip-log", Usage: "ignore a corrupt or missing Raft log, and lose the writes that only it has"},
		},
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			if err := a.recoverShards(c.String("from"), c.String("dir"), c.Bool("skip-log")); err != nil {
				return fmt.Errorf("cluster recover: %w", err)
			}
			return nil
		},
	}
}

func (a *App) recoverNode(from, dir string, skipLog bool) error {
	var r Recovery
	var result StoreReport
	err := installStore(dir, func(scratch string) (err error) {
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
	fmt.Fprintf(a.Out, "may be missing: %s. Lock fences issued by such writes will be issued again\n", missing)
	if r.Unconfirmed > 0 {
		fmt.Fprintf(a.Out, "may be extra: the last %d entries were not known to be committed, so clients may have had no reply\n",
			r.Unconfirmed)
	}
	return nil
}

// recoverShards recovers every store of a node's directory, the first one last.
func (a *App) recoverShards(from, dir string, skipLog bool) error {
	if err := requireUnused(dir); err != nil {
		return err
	}
	for _, path := range shardDirs(from) {
		if err := a.recoverNode(path, filepath.Join(dir, filepath.Base(path)), skipLog); err != nil {
			return err
		}
	}
	if err := a.recoverNode(from, dir, skipLog); err != nil {
		return err
	}
	shards := ""
	if n := len(shardDirs(from)); n > 0 {
		shards = fmt.Sprintf(", all with --shards %d", n+1)
	}
	_, err := fmt.Fprintf(a.Out, "next: start one node with --dir %s and the others with empty directories%s. "+
		"Never start an old node's directory again\n", dir, shards)
	return err
}
