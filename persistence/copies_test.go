package persistence

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/evald/evald/tests/testutil/crashfs"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// Copies that fail: whatever call fails while one is made, the store itself goes on.

func TestFailedCopyIsNoHarm(t *testing.T) {
	fs := vfs.NewMem()
	var failAt, calls atomic.Int64
	errno := syscall.ENOSPC
	o := testOptions(t, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if strings.HasPrefix(op.Path, "copy") && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && calls.Add(1) == failAt.Load() {
			return errno
		}
		return nil
	})))
	s, ks := mustOpen(t, o), enginetest.New(1)
	w := enginetest.NewWorkload(ks, 1)
	failed := 0
	for k := int64(1); ; k++ {
		for range 5 {
			w.Turn()
			commitTurn(s, ks)
		}
		errno = []syscall.Errno{syscall.ENOSPC, syscall.EIO}[k%2]
		calls.Store(0)
		failAt.Store(k)
		err := s.Checkpoint("copy")
		if s.failed.Load() {
			t.Fatalf("call %d: the process was ended", k)
		}
		if calls.Load() < k {
			if err != nil {
				t.Fatal(err)
			}
			break
		}
		if err != nil {
			failed++
		}
		if err := fs.RemoveAll("copy"); err != nil {
			t.Fatal(err)
		}
	}
	if failed < 10 {
		t.Errorf("only %d calls made a copy fail", failed)
	}
	want := ks.Digest()
	mustClose(t, s)
	for _, dir := range []string{"d", "copy"} {
		o := testOptions(t, fs)
		o.Dir = dir
		s := mustOpen(t, o)
		if mustLoad(t, s).Digest() != want {
			t.Errorf("%s has another state", dir)
		}
		mustClose(t, s)
	}
}

// TestIncompleteCopiesAreRefused removes each file of a copy, or cuts it at every few bytes: what is left opens with the whole state or is
// refused, in one line, and then nothing in it has changed.
func TestIncompleteCopiesAreRefused(t *testing.T) {
	testtier.Slow(t)
	fs := vfs.NewMem()
	s, ks := mustOpen(t, testOptions(t, fs)), enginetest.New(1)
	w := enginetest.NewWorkload(ks, 1)
	for i := range 60 {
		w.Turn()
		commitTurn(s, ks)
		if i%20 == 0 {
			s.applyThrough(s.wal.Newest())
			if err := s.settle(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := s.Checkpoint("copy"); err != nil {
		t.Fatal(err)
	}
	want := ks.Digest()
	mustClose(t, s)
	names, err := fs.List("copy/store")
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for _, name := range names {
		files[name] = contents(t, fs, "copy/store/"+name)
	}
	refused := 0
	open := func(what, changed string, data []byte, removed bool) {
		t.Helper()
		part := vfs.NewMem()
		if err := part.MkdirAll("copy/store", 0o755); err != nil {
			t.Fatal(err)
		}
		for name, whole := range files {
			switch {
			case name != changed:
				overwrite(t, part, "copy/store/"+name, bytes.Clone(whole)) // under the race detector a write scrambles what it was given
			case !removed:
				overwrite(t, part, "copy/store/"+name, bytes.Clone(data))
			}
		}
		o := testOptions(t, part)
		o.Dir = "copy"
		s, err := Open(o)
		if err == nil {
			if mustLoad(t, s).Digest() != want {
				t.Errorf("%s: opened with another state", what)
			}
			mustClose(t, s)
			return
		}
		refused++
		if strings.Contains(err.Error(), "\n") || !strings.Contains(err.Error(), "copy") {
			t.Errorf("%s: %q", what, err)
		}
		for name, whole := range files {
			if now := contents(t, part, "copy/store/"+name); name != changed && !bytes.Equal(now, whole) {
				t.Errorf("%s: %s was changed by a refused start", what, name)
			}
		}
	}
	for name, whole := range files {
		open(name+" removed", name, nil, true)
		for n := 0; n < len(whole); n += max(1, min(len(whole)/40, 37)) {
			open(fmt.Sprintf("%s cut to %d of %d bytes", name, n, len(whole)), name, whole[:n], false)
		}
	}
	if refused < 20 {
		t.Errorf("only %d were refused", refused)
	}
}

// copyNames lists what is in dir.
func copyNames(t *testing.T, fs vfs.FS, dir string) []string {
	t.Helper()
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	return names
}

// TestSaveCopyKeepsTheNewest: older copies go, and so do those that a crash has left half made. Other files stay.
func TestSaveCopyKeepsTheNewest(t *testing.T) {
	fs := crashfs.New()
	o := testOptions(t, fs)
	s, ks := mustOpen(t, o), enginetest.New(1)
	w := enginetest.NewWorkload(ks, 1)
	for _, dir := range []string{"d/backup/mine", "d/backup/mine.part", "d/backup/20200101-000000.000.part/store"} {
		if err := fs.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	overwrite(t, fs, "d/backup/20200101-000000.000", []byte("a file"))
	others := []string{"20200101-000000.000", "mine", "mine.part"}
	var all []string // as if none were removed
	save := func(keep, want int) {
		t.Helper()
		w.Turn()
		commitTurn(s, ks)
		if err := s.SaveCopy("d/backup", keep); err != nil {
			t.Fatal(err)
		}
		now := slices.DeleteFunc(copyNames(t, fs, "d/backup"), func(name string) bool { return slices.Contains(others, name) })
		if len(now) != want || slices.Contains(all, now[want-1]) {
			t.Fatalf("keep %d: %q after %q", keep, now, all)
		}
		all = append(all, now[want-1])
		if !slices.Equal(now, all[len(all)-want:]) {
			t.Errorf("keep %d: %q are left of %q", keep, now, all)
		}
	}
	for range 3 {
		save(1, 1)
	}
	save(3, 2)
	save(3, 3)
	save(3, 3)
	save(0, 4)
	if names := copyNames(t, fs, "d/backup"); len(names) != 4+len(others) {
		t.Errorf("there are %q", names)
	}
	if err := fs.MkdirAll("d/backup/20990101-000000.000", 0o755); err != nil { // the clock has been set back
		t.Fatal(err)
	}
	all = append(all, "20990101-000000.000")
	save(2, 2)
	save(0, 3)
	if names := copyNames(t, fs, "d/backup"); len(names) != 3+len(others) {
		t.Errorf("there are %q", names)
	}

	s.disk.refuse.Store(true)
	if err := s.SaveCopy("d/backup", 1); err == nil || err.Error() != "the disk is nearly full" {
		t.Error(err)
	}
	s.disk.refuse.Store(false)
	want := ks.Digest()
	o.FS, o.Dir = fs.CrashClone(vfs.CrashCloneCfg{}), "d/backup/"+all[len(all)-1] // a power failure right after the last one
	mustClose(t, s)
	s = mustOpen(t, o)
	defer mustClose(t, s)
	if mustLoad(t, s).Digest() != want {
		t.Error("the copy has another state")
	}
}

// TestFailedSaveLeavesNothing lets each write to the folder of copies fail once.
func TestFailedSaveLeavesNothing(t *testing.T) {
	fs := vfs.NewMem()
	var failAt, calls atomic.Int64
	s := mustOpen(t, testOptions(t, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if strings.HasPrefix(op.Path, "backup") && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && calls.Add(1) == failAt.Load() {
			return syscall.EIO
		}
		return nil
	}))))
	defer mustClose(t, s)
	waitDurable(s, setTurn(s, enginetest.New(1), 100))
	failed := 0
	for k := int64(1); ; k++ {
		calls.Store(0)
		failAt.Store(k)
		err := s.SaveCopy("backup", 1)
		if calls.Load() < k {
			if err != nil {
				t.Fatal(err)
			}
			break
		}
		if err != nil {
			failed++
		}
		if names, _ := fs.List("backup"); slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, partSuffix) }) {
			t.Errorf("call %d: %v has left %q", k, err, names)
		}
	}
	if failed < 10 {
		t.Errorf("only %d calls made a copy fail", failed)
	}
}
