package app

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/persistence/raftlog"
	"github.com/evald/evald/replica"
	"github.com/evald/evald/server"
)

// overtakingTables are at entry 5, and apply entries up to 9 while their node closes.
type overtakingTables struct {
	replica.Tables
	closed atomic.Bool
}

func (*overtakingTables) Members() []byte     { return nil }
func (*overtakingTables) Full() bool          { return false }
func (*overtakingTables) WriteError() error   { return nil }
func (*overtakingTables) Persist(uint64) bool { return false }

func (t *overtakingTables) Close() error {
	t.closed.Store(true)
	return nil
}

func (t *overtakingTables) Applied() (index, term uint64) {
	if t.closed.Load() {
		return 9, 1
	}
	return 5, 1
}

// TestSnapshotOvertakenDuringClose: the log may have been trimmed past such a snapshot, and the node could not start from it.
func TestSnapshotOvertakenDuringClose(t *testing.T) {
	for index, want := range map[int]string{7: "own", 9: "own", 10: "snapshot"} {
		dir := t.TempDir()
		files := map[string]string{"store/data": "own", "copy/store/data": "snapshot", "copy/origin": fmt.Sprintf(`{"Index":%d}`, index)}
		for name, content := range files {
			path := filepath.Join(dir, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		log, err := raftlog.Open(raftlog.Options{FS: vfs.NewMem(), Dir: "log", ID: 1, New: true, Index: 5, Term: 1,
			Members: &raftpb.ConfState{}})
		if err != nil {
			t.Fatal(err)
		}
		node, err := replica.Open(replica.Options{ID: 1, Log: log, Tables: new(overtakingTables)})
		if err != nil {
			t.Fatal(err)
		}
		r := localReplica{node: node, options: &server.Options{Dir: dir}}
		if err := r.installSnapshot(); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(filepath.Join(dir, "store/data")); string(got) != want {
			t.Errorf("after a snapshot of entry %d, the store is %q, want %q (%v)", index, got, want, err)
		}
	}
}
