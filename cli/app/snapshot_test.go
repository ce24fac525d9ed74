package app

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// An overtakingReplica applies entries up to 9 while it closes.
type overtakingReplica struct{ applied uint64 }

func (r *overtakingReplica) Applied() uint64 { return r.applied }

func (r *overtakingReplica) Close() error {
	r.applied = 9
	return nil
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
		if err := installSnapshot(dir, &overtakingReplica{applied: 5}); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(filepath.Join(dir, "store/data")); string(got) != want {
			t.Errorf("after a snapshot of entry %d, the store is %q, want %q (%v)", index, got, want, err)
		}
	}
}
