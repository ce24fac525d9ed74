package cli

// This file has `evald restore`. A single source that has everything as of one instant is restored as it is. All other cases get a plan
// (recover.go).

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cluster/shard/backup"
	"github.com/evald/evald/internal/files"
)

func (a *App) restoreCommand() *cli.Command {
	return &cli.Command{
		Name:  "restore",
		Usage: "create a data directory from the backups, archives, directories and shards that survive",
		Description: "One complete backup or archive is restored at once. Otherwise it prints a plan with what may be lost, and asks before\n" +
			"it applies that. It never changes a --from source. See docs/operate/recovery.md.",
		Flags: slices.Concat([]cli.Flag{
			repeatable("from", "a `SOURCE`: a backup, a stopped node's directory, or an archive (a path or s3://bucket/prefix); repeatable"),
			&cli.StringFlag{Name: "dir", Usage: "the data `DIR` to create; it must not contain a store", Value: "./data"},
			&cli.BoolFlag{Name: "drop-lost-shards", Usage: "with --addr: remove the lost shards and lose their keys, instead of rebuilding them"},
			&cli.StringFlag{Name: "catalog-from", Usage: "return all shards to the users, libraries and parameters of this --from `SOURCE`"},
		}, archiveFlags(), planFlags()),
		Action: a.recoveryAction("restore", a.restore),
	}
}

// An incompleteError says why a source cannot be restored as it is. A plan can still use it.
type incompleteError struct{ error }

func (a *App) restore(c *cli.Context) error {
	r, err := a.recovery(c)
	if err != nil {
		return err
	}
	if c.Bool("drop-lost-shards") {
		if c.IsSet("dir") || len(r.From) > 0 {
			return errors.New("--drop-lost-shards rebuilds nothing, so it takes --addr but neither --from nor --dir")
		}
		r.Dir = ""
	} else if r.Dir == "" {
		return errors.New("--dir is empty: name the data directory to create")
	}
	r.Catalog = c.String("catalog-from")
	if r.Catalog != "" && !slices.Contains(r.From, r.Catalog) {
		return fmt.Errorf("--catalog-from %s is not among the --from sources", r.Catalog)
	}
	archives, err := a.openArchives(c, r.From)
	if err != nil {
		return err
	}
	if c.Bool("list") {
		return a.listArchives(c, archives)
	}
	if err := requireUnused(r.Dir); err != nil {
		return err
	}
	for _, s := range archives {
		if err := s.read(c); err != nil {
			return err
		}
	}
	var incomplete incompleteError
	if len(r.From) == 1 && r.Addr == "" && len(r.Prefer) == 0 {
		if len(archives) == 1 {
			err = a.restoreArchive(c, r, archives[0])
		} else {
			err = a.restoreBackup(r.From[0], r.Dir, c.Bool("dry-run"))
		}
		if !errors.As(err, &incomplete) {
			return err
		}
	}
	return a.restoreByPlan(c, r, archives, func(bool) error {
		err := a.confirm(c, false)
		if errors.Is(err, errNotConfirmed) && incomplete.error != nil {
			return fmt.Errorf("%w. The plan was %w", incomplete.error, err)
		}
		return err
	})
}

func (a *App) restoreByPlan(c *cli.Context, r ShardRecovery, archives []*archiveSource, confirm func(routine bool) error) error {
	if a.RecoverShards == nil {
		return errors.New("this program restores only one complete backup or archive")
	}
	r.Confirm, r.Unsharded = confirm, true
	if err := a.addArchives(&r, archives); err != nil {
		return err
	}
	return a.RecoverShards(c.Context, r)
}

// restoreBackup verifies and copies a complete backup, or the directory of a stopped standalone server.
func (a *App) restoreBackup(from, dir string, dryRun bool) error {
	var r StoreReport
	stores, start := 1, ""
	m, err := backup.Read(from)
	switch {
	case err == nil && m.Missing != nil:
		return incompleteError{fmt.Errorf("%s is a partial backup, which lacks %v: add --from with an older backup", from, m.Missing)}
	case err == nil:
		stores, start = len(m.Shards), fmt.Sprintf("; start it with --shards %d", len(m.Shards))
		err = a.checkBackup(from, m)
	case errors.Is(err, os.ErrNotExist):
		r, err = a.checkStandalone(from)
	}
	if err != nil {
		return err
	}
	if dryRun {
		return errDryRun
	}
	err = installStores(dir, func(scratch string) error {
		for i := range stores {
			if err := files.CopyTree(filepath.Join(backup.Dir(from, i), "store"), filepath.Join(backup.Dir(scratch, i), "store")); err != nil {
				return err
			}
		}
		if r.Primary == "" {
			return nil
		}
		// A resumed link would repeat whatever the backup is meant to undo.
		fmt.Fprintf(a.Out, "the backup is of a replica of %s; the restored server will be a primary\n", r.Primary)
		return r.Promote(scratch)
	})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(a.Out, "restored to "+dir+start)
	return err
}

// checkStandalone verifies and reports a store that needs neither a Raft log nor other shards.
func (a *App) checkStandalone(dir string) (StoreReport, error) {
	if storesOf(dir) == nil && len(shardDirs(dir)) > 0 {
		return StoreReport{}, incompleteError{errNoManifest(dir)}
	}
	r, err := a.Check(dir)
	switch {
	case err != nil:
		return r, err
	case r.Node:
		return r, incompleteError{fmt.Errorf("%s is the directory of a cluster node, which may lack the newest writes", dir)}
	case r.Shard != nil:
		return r, incompleteError{errNoManifest(dir)}
	}
	return r, a.printReport(dir, r)
}

// requireUnused refuses a directory with a store, or with a node's identity: that node would replay its old Raft log over
// the new store. An empty name stands for no directory.
func requireUnused(dir string) error {
	if dir == "" {
		return nil
	}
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

// installStores has build make stores in a scratch directory, and renames them into dir. The first store comes last, so after a crash
// dir either has all of them or does not start.
func installStores(dir string, build func(scratch string) error) (err error) {
	scratch := filepath.Join(dir, "store.part")
	if err := os.RemoveAll(scratch); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	if err := build(scratch); err != nil {
		return err
	}
	for _, from := range append(shardDirs(scratch), filepath.Join(scratch, "store")) {
		if err := cmp.Or(os.Rename(from, filepath.Join(dir, filepath.Base(from))), files.SyncDir(os.Open, dir)); err != nil {
			return err
		}
	}
	return nil
}
