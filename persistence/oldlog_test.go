package persistence

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/evald/evald/persistence/wal"
	"github.com/evald/evald/tests/testutil/crashfs"
	"github.com/evald/evald/tests/testutil/enginetest"
)

// oldStore returns a store of version 1 or 2 as a power failure leaves it, with everything in its log, and its state.
func oldStore(t *testing.T, version byte) (*crashfs.FS, [32]byte) {
	t.Helper()
	fs := crashfs.New()
	s, ks := mustOpen(t, testOptions(t, fs)), enginetest.New(1)
	if err := errors.Join(s.db.Set(formatRow, []byte{version}, pebble.NoSync), s.db.Flush()); err != nil {
		t.Fatal(err)
	}
	ks.RaiseFormat()
	ks.EncodeTurn(&enginetest.Rows{}) // an old log has no format row
	w := enginetest.NewWorkload(ks, 4)
	for range 30 {
		w.Turn()
		commitTurn(s, ks)
	}
	if err := s.Sync(); err != nil {
		t.Fatal(err)
	}
	old := fs.CrashClone(vfs.CrashCloneCfg{})
	var log []byte
	reader := wal.New(wal.Options{FS: old, Dir: "d/store", Seed: s.salt})
	err := reader.Recover(1, func(r wal.Record) error {
		record := binary.BigEndian.AppendUint32(nil, oldMagic)
		record = binary.BigEndian.AppendUint32(record, uint32(len(r.Data)))
		record = append(record, make([]byte, 8)...)
		record = binary.BigEndian.AppendUint64(record, r.At.Number)
		record = binary.BigEndian.AppendUint64(record, r.At.Number-1)
		record = append(record, r.Data...)
		binary.BigEndian.PutUint64(record[8:], s.oldChecksum(record[16:]))
		log = append(log, record...)
		return nil
	})
	if err != nil || len(log) == 0 {
		t.Fatalf("%d bytes of log: %v", len(log), err)
	}
	log = append(log, make([]byte, 5000)...)
	for i, records := range [][]byte{log, nil} {
		if version > 1 {
			records = append(s.oldHead(i), records...)
		}
		overwrite(t, old, fmt.Sprintf("d/store/wal.%d", i), records)
	}
	mustClose(t, s)
	return old.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: newCrashRun(1).rng}), ks.Digest()
}

// TestStoresOfOldVersions opens stores of versions 1 and 2, and lets the power fail at every step of their change to today's form.
func TestStoresOfOldVersions(t *testing.T) {
	for _, version := range []byte{1, 2} {
		fs, want := oldStore(t, version)
		var failures []*crashfs.FS
		var mu sync.Mutex // Pebble works in the background, too
		o := testOptions(t, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
				mu.Lock()
				defer mu.Unlock()
				failures = append(failures, fs.CrashClone(vfs.CrashCloneCfg{}))
			}
			return nil
		})))
		s := mustOpen(t, o)
		if s.version != rowVersion {
			t.Errorf("version %d", s.version)
		}
		if mustLoad(t, s).Digest() != want {
			t.Errorf("a store of version %d has another state", version)
		}
		mustClose(t, s)
		if len(failures) < 20 {
			t.Errorf("only %d steps", len(failures))
		}
		for i, fs := range append(failures, fs) {
			s, err := Open(testOptions(t, fs))
			if err != nil {
				t.Fatalf("version %d, power failure at step %d: %v", version, i, err)
			}
			if mustLoad(t, s).Digest() != want {
				t.Errorf("version %d, power failure at step %d: another state", version, i)
			}
			mustClose(t, s)
		}
	}
}

// TestDamagedStoreOfVersion2: the old log is looked at as closely as ever.
func TestDamagedStoreOfVersion2(t *testing.T) {
	intact, _ := oldStore(t, 2)
	whole := contents(t, intact, "d/store/wal.0")
	last := bytes.LastIndex(whole, binary.BigEndian.AppendUint32(nil, oldMagic)) // its damage looks like a torn end
	for at := 0; at < last; at += 1 + last/200 {
		fs := intact.CrashClone(vfs.CrashCloneCfg{})
		damaged := bytes.Clone(whole)
		damaged[at] ^= 1
		overwrite(t, fs, "d/store/wal.0", damaged)
		if s, err := Open(testOptions(t, fs)); err == nil {
			t.Errorf("byte %d: opened", at)
			mustClose(t, s)
		} else if !strings.Contains(err.Error(), "is corrupt") {
			t.Errorf("byte %d: %v", at, err)
		}
	}
}
