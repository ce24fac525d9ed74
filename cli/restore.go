package cli

// This file has `evald restore`, which creates a data directory from a backup.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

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
