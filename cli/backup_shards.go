package cli

// This file has `evald restore` and `evald check` for several shards.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/internal/base/files"
	"github.com/evald/evald/internal/shard/backup"
)

// ShardReport says which shard a store belongs to.
type ShardReport struct {
	Cluster string
	Number  int
	Slots   string // ranges
}

func errNoManifest(dir string) error {
	return fmt.Errorf("%s has data of a shard, but no %s: it is an unfinished backup or only a part of a cluster. "+
		"Use a whole set that evald backup has made, or evald cluster recover", dir, backup.ManifestFile)
}

// checkBackup verifies that dir has exactly the stores that the manifest lists.
func (a *App) checkBackup(dir string, m *backup.Manifest) error {
	if err := m.Verify(dir); err != nil {
		return err
	}
	for i, part := range m.Shards {
		path := backup.Dir(dir, i)
		r, err := a.Check(path)
		if err != nil {
			return err
		}
		if len(r.Faults) == 0 && (r.Node || r.Shard == nil || *r.Shard != ShardReport{m.Cluster, part.Number, part.Slots.String()}) {
			return fmt.Errorf("%s is not shard %d as this backup has it", path, part.Number)
		}
		if err := a.printReport(path, r); err != nil {
			return err
		}
	}
	if m.Missing != nil {
		fmt.Fprintf(a.Out, "partial backup: it lacks %v\n", m.Missing)
	}
	return nil
}

// restoreShards copies all stores before it installs any, and installs shard 0 last.
func (a *App) restoreShards(from, dir string, m *backup.Manifest) error {
	if m.Missing != nil {
		return fmt.Errorf("%s is a partial backup, which lacks %v. evald cluster recover --from %[1]s --dir %[3]s starts a cluster "+
			"without their keys; add --from with an older backup to take them from there", from, m.Missing, dir)
	}
	if err := a.checkBackup(from, m); err != nil {
		return err
	}
	err := installStore(dir, func(scratch string) error {
		for i := range m.Shards {
			if err := files.CopyTree(filepath.Join(backup.Dir(from, i), "store"), filepath.Join(backup.Dir(scratch, i), "store")); err != nil {
				return err
			}
		}
		for i := 1; i < len(m.Shards); i++ {
			if err := os.Rename(backup.Dir(scratch, i), backup.Dir(dir, i)); err != nil {
				return err
			}
		}
		return files.SyncDir(os.Open, dir)
	})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(a.Out, "restored to %s; start it with --shards %d\n", dir, len(m.Shards))
	return err
}

// shardDirs returns the directories of the further shards in dir, in order.
func shardDirs(dir string) (dirs []string) {
	entries, _ := os.ReadDir(dir) // the caller reads dir too, and reports the error
	var numbers []int
	for _, e := range entries {
		digits, ok := strings.CutPrefix(e.Name(), "shard-")
		if n, err := strconv.Atoi(digits); ok && err == nil && n > 0 {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	for _, n := range numbers {
		dirs = append(dirs, backup.Dir(dir, n))
	}
	return dirs
}

// checkStores checks a backup, or every store of a data directory.
func (a *App) checkStores(dir string) error {
	switch m, err := backup.Read(dir); {
	case err == nil:
		return a.checkBackup(dir, m)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case backup.Unfinished(dir):
		return errNoManifest(dir)
	}
	err := a.checkStore(dir)
	for _, path := range shardDirs(dir) {
		err = errors.Join(err, a.checkStore(path))
	}
	if err == nil && a.CheckShards != nil {
		return a.CheckShards(dir)
	}
	return err
}
