package replica

import (
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/persistence/raftlog"
)

// CheckLog reads the log of a node that does not run, and returns how many entries were read. It changes nothing. applied is the
// newest entry that the node's tables have.
func CheckLog(dir string, id, applied uint64) (entries int, err error) {
	var r reader
	o := raftlog.Options{FS: vfs.Default, Dir: filepath.Join(dir, "log"), ID: id, Index: applied}
	err = raftlog.Check(o, func(e *raftpb.Entry) error {
		entries++
		rows, _, err := r.next(e)
		if err != nil || rows == nil {
			return err
		}
		return writeRows(noRows{}, rows)
	})
	return entries, err
}

// noRows drops all rows.
type noRows struct{}

func (noRows) Set(key, value []byte)       {}
func (noRows) Patch(key, patch []byte)     {}
func (noRows) Delete(key []byte)           {}
func (noRows) DeleteRange(from, to []byte) {}
