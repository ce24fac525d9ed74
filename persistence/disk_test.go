package persistence

import (
	"errors"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A disk that gets full: writes are refused in time, taken again when there is space, and nothing is lost.

// sizedFS tells of a disk with as much free space as the test says.
type sizedFS struct {
	vfs.FS
	free atomic.Int64
}

func (f *sizedFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: uint64(f.free.Load()), TotalBytes: 1 << 30}, nil
}

func TestWritesAreRefusedWhileTheDiskIsLow(t *testing.T) {
	fs := &sizedFS{FS: vfs.NewMem()}
	fs.free.Store(1 << 29)
	o := testOptions(t, fs)
	o.MemTableSize, o.LowDiskBytes, o.BallastBytes = 256<<10, 10<<20, 1<<20
	s := mustOpen(t, o)
	defer mustClose(t, s)
	for _, step := range []struct {
		free    int64
		refused bool
	}{
		{1 << 29, false},
		{11 << 20, false},
		{9 << 20, true},
		{11 << 20, true}, // a little space does not make it flap
		{13 << 20, false},
	} {
		fs.free.Store(step.free)
		s.checkDisk()
		if err := s.WriteError(); (err != nil) != step.refused {
			t.Errorf("%d bytes free: %v", step.free, err)
		}
	}
	if _, err := fs.Stat(s.ballastName()); err != nil {
		t.Errorf("no ballast: %v", err)
	}
	for _, step := range []struct { // in 1/16 of a file of the log
		free int64
		full bool
	}{{64, false}, {2, false}, {0, true}, {2, true}, {64, false}} {
		fs.free.Store(step.free * s.opts.LogBytes / 16)
		s.checkDisk()
		if s.Full() != step.full {
			t.Errorf("with room for %d/16 of a file, the disk is full: %v", step.free, s.Full())
		}
	}
	fs.free.Store(13 << 20)
	s.checkDisk()
	s.diskFull()
	if _, err := fs.Stat(s.ballastName()); !errors.Is(err, os.ErrNotExist) || s.WriteError() == nil {
		t.Errorf("a full disk left the ballast (%v) or took writes", err)
	}
	s.checkDisk() // 13 MiB and no ballast: not yet enough for both
	if s.WriteError() == nil {
		t.Error("writes are taken without room for the ballast")
	}
	fs.free.Store(20 << 20)
	s.checkDisk()
	if _, err := fs.Stat(s.ballastName()); err != nil || s.WriteError() != nil {
		t.Errorf("after space was freed: ballast %v, writes %v", err, s.WriteError())
	}
}

// TestARealFullDisk fills a file system of 48 MB. Only root may mount one.
func TestARealFullDisk(t *testing.T) {
	testtier.Slow(t)
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=48m"); err != nil {
		t.Skipf("needs the right to mount a tmpfs: %v", err)
	}
	defer func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Errorf("unmount: %v", err)
		}
	}()
	o := testOptions(t, nil)
	o.Dir, o.FS, o.MemTableSize, o.BallastBytes = dir, nil, 0, 0
	o.WillLoad = true // as in a server: no compaction may take the space that opening needs
	s := mustOpen(t, o)
	ks := mustLoad(t, s)
	s.checkDisk()
	filler := dir + "/filler"
	value, random := make([]byte, 20<<10), rand.NewChaCha8([32]byte{})
	write := func(i int) {
		_, _ = random.Read(value) // compressible values would fill the disk only while compactions lag
		ks.BeginTurn(int64(i))
		ks.Begin(false)
		ks.DB(0).SetString([]byte{byte(i), byte(i >> 8)}, value, engine.NoTTL)
		ks.End()
		waitDurable(s, commitTurn(s, ks))
		s.checkDisk()
	}
	i, refusals := 0, 0
	for ; refusals < 3 && i < 20000; i++ {
		if s.WriteError() == nil {
			write(i)
			continue
		}
		// Refused, as a client would be. Another program takes the rest of the disk, ...
		refusals++
		before := ks.Digest()
		for tries := 0; tries == 0 || s.WriteError() == nil; tries++ { // a compaction that ends or fails meanwhile frees space
			if tries == 5 {
				t.Fatal("writes are taken by a full disk")
			}
			if err := fill(filler); !errors.Is(err, syscall.ENOSPC) {
				t.Fatalf("the disk is not full: %v", err)
			}
			s.checkDisk()
		}
		// ... which must not hurt what is there, and goes away again with everything that is old.
		if err := os.Remove(filler); err != nil {
			t.Fatal(err)
		}
		mustClose(t, s)
		s = mustOpen(t, o)
		if ks = mustLoad(t, s); ks.Digest() != before {
			t.Fatal("the full disk has changed the state")
		}
		ks.BeginTurn(0)
		ks.Begin(false)
		ks.FlushAll()
		ks.End()
		waitDurable(s, commitTurn(s, ks))
		s.applySoon() // as the compactor does after a tick
		proctest.Await(t, "writes after FLUSHALL", func() bool { s.checkDisk(); return s.WriteError() == nil })
	}
	if refusals < 3 || i < 100 {
		t.Errorf("%d refusals after %d writes", refusals, i)
	}
	mustClose(t, s)
}

// fill appends to a file until the disk is full and returns the error that says so.
func fill(name string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	block := make([]byte, 4096)
	for {
		if _, err := f.Write(block); err != nil {
			return err
		}
	}
}

func TestReplicaHasBallastFromTheStart(t *testing.T) {
	tables, err := OpenTables(Options{Dir: t.TempDir(), BallastBytes: 1 << 20, LowDiskBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer tables.Close()
	if _, err := tables.fs.Stat(tables.ballastName()); err != nil {
		t.Error(err)
	}
}

func TestWALIsReleasedOnAFullDisk(t *testing.T) {
	fs := &sizedFS{FS: vfs.NewMem()}
	fs.free.Store(1 << 29)
	c := newChurn(t, testOptions(t, fs), 1)
	defer mustClose(t, c.s)
	c.setMany(0, 20, func() int { return 200 << 10 })
	if !c.s.Persist(c.s.wal.Newest()) {
		t.Fatal("no flush")
	}
	fs.free.Store(0)
	c.s.checkDisk()
	fs.free.Store(c.s.disk.unit() / 5) // enough for a flush, but not to end the state
	if c.s.checkDisk(); !c.s.Full() || filesBytes(fs, "wal.") < 4e6 {
		t.Fatalf("Full() = %v, with a WAL of %d bytes", c.s.Full(), filesBytes(fs, "wal."))
	}
	testwait.For(t, "the WAL to shrink", func() bool {
		c.s.tick(0)
		return filesBytes(fs, "wal.") < 2e6
	})
}
