package cli

// This file has the verification of several shards, for `evald restore` and `evald check`.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/cluster/shard/backup"
)

// ShardReport says which shard a store belongs to.
type ShardReport struct {
	Cluster string
	Number  int
	Slots   string // ranges
}

func errNoManifest(dir string) error {
	return fmt.Errorf("%s has data of a shard, but no %s: it is an unfinished backup or only a part of a cluster",
		dir, backup.ManifestFile)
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
