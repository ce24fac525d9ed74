package persistence

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/tests/testutil/crashfs"
)

// The WAL rotates without a sync. The flush that follows must not get ahead of the record that names the new file.
func TestRotationIsSyncedOnlyByTheFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := crashfs.New()
		o := testOptions(t, fs)
		o.LogBytes, o.SyncEvery, o.Policy = 32<<10, -1, EverySec
		s := mustOpen(t, o)
		defer mustClose(t, s)
		for s.wal.Bytes() < o.LogBytes*15/16 {
			s.Batch().Delete([]byte("k"))
			s.Commit(s.last + 1)
			synctest.Wait()
		}
		s.applier.applying.Lock()
		for s.wal.Closed() == 0 {
			s.Batch().Delete([]byte("k"))
			s.Commit(s.last + 1)
			waitDurable(s, s.last)
		}
		if n := len(contents(t, fs.CrashClone(vfs.CrashCloneCfg{}), "d/store/wal.0")); int64(n) > o.LogBytes/2 {
			t.Errorf("the rotation has synced %d bytes", n)
		}
		s.applier.applying.Unlock()
		s.Persist(s.wal.Newest())

		o.FS = fs.CrashClone(vfs.CrashCloneCfg{})
		if err := o.FS.Remove("d/store/wal.1"); err != nil {
			t.Fatal(err)
		}
		again, err := Open(o)
		if err == nil {
			mustClose(t, again)
		}
		if err == nil || !strings.Contains(err.Error(), "wal.1 is missing") {
			t.Errorf("Open = %v, want that wal.1 is missing", err)
		}
	})
}
