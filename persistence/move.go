package persistence

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/persistence/wal"
)

// Exists reports whether the data directory dir has a store, whatever is in it.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "store"))
	return err == nil
}

// Move makes the store of the data directory from that of the directory to, which has none, and removes from. It happens
// at once: a process that is killed leaves the store in one place or the other.
func Move(from, to string) error {
	return errors.Join(os.Rename(filepath.Join(from, "store"), filepath.Join(to, "store")), files.SyncDir(os.Open, to), os.RemoveAll(from))
}

// NeedsRaftLog reports whether the store in dir is the live store of a cluster node. Its newest writes are in the node's
// Raft log, so by itself it is incomplete. A backup taken on a node is complete.
func NeedsRaftLog(dir string) (bool, error) {
	s, err := Open(Options{Dir: dir, ReadOnly: true})
	if err != nil {
		return false, err
	}
	defer s.Close()
	return s.needsRaftLog(), nil
}

func (s *Store) needsRaftLog() bool {
	ids, _, err := wal.Files(s.fs, s.dir)
	return err == nil && len(ids) == 0 && s.isReplica()
}
