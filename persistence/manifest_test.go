package persistence

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/testwait"
)

// longKeys returns a closed store whose manifest takes several MB, and its data.
func longKeys(t *testing.T) (*smallFS, Options, *engine.Keyspace) {
	fs := newSmallFS(vfs.NewMem(), 1<<30)
	o := spaceOptions(t, fs)
	o.BallastBytes = -1
	c := newChurn(t, o, 1)
	for range 16 {
		c.begin()
		c.ks.DB(0).SetString(randomBytes(c.rng, 200<<10), []byte("v"), engine.NoTTL)
		c.ks.End()
		c.commit()
	}
	mustClose(t, c.s)
	mustClose(t, mustOpen(t, o)) // the previous manifest now lists every table too
	return fs, o, c.ks
}

func TestOpenOnFullDiskRemovesOldManifests(t *testing.T) {
	fs, o, want := longKeys(t)
	fs.size.Store(filesBytes(fs, "") + 256<<10)
	for start := range 3 {
		s := mustOpen(t, o)
		if s.manifestBytes() < 4<<20 {
			t.Fatalf("the manifest has only %d bytes", s.manifestBytes())
		}
		if mustLoad(t, s).Digest() != want.Digest() {
			t.Fatalf("start %d has changed the data", start)
		}
		mustClose(t, s)
	}
}

func TestOpenOnFullDiskRemovesTablesOfAnInterruptedCompaction(t *testing.T) {
	fs, o, want := longKeys(t)
	desc, err := pebble.Peek("d/store", fs)
	if err != nil {
		t.Fatal(err)
	}
	names, _ := fs.List("d/store")
	for _, name := range names { // the previous manifest's space now belongs to a table that no manifest lists
		if path := fs.PathJoin("d/store", name); isManifest(name) && path != desc.ManifestFilename {
			if err := fs.Rename(path, "d/store/900000.sst"); err != nil {
				t.Fatal(err)
			}
		}
	}
	fs.size.Store(filesBytes(fs, "") + 256<<10)
	s := mustOpen(t, o)
	defer mustClose(t, s)
	if mustLoad(t, s).Digest() != want.Digest() {
		t.Error("the start has changed the data")
	}
}

// rotateManifest makes edits, as compactions do, until Pebble has written a new manifest.
func rotateManifest(s *Store) (err error) {
	for first := s.currentManifest(); err == nil && s.currentManifest() == first; {
		err = errors.Join(s.db.Delete([]byte("!none"), pebble.NoSync), s.db.Flush())
	}
	return err
}

func TestCheckpointKeepsItsManifest(t *testing.T) {
	fs, o, _ := longKeys(t)
	var s *Store
	var once sync.Once
	o.FS = errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) (err error) {
		if op.Kind == errorfs.OpLink && strings.HasSuffix(op.Path, ".sst") {
			once.Do(func() {
				fs.size.Store(filesBytes(fs, "") + s.reserve()*3/4)
				defer fs.size.Store(1 << 30)
				err = errors.Join(rotateManifest(s), rotateManifest(s))
			})
		}
		return err
	}))
	s = mustOpen(t, o)
	defer mustClose(t, s)
	before := s.currentManifest()
	if err := s.Checkpoint("copy"); err != nil || s.currentManifest() == before {
		t.Errorf("a checkpoint beside rotations from %s to %s: %v", before, s.currentManifest(), err)
	}
}

func TestRotationOnFullDiskRemovesThePreviousManifest(t *testing.T) {
	fs, o, _ := longKeys(t)
	s := mustOpen(t, o)
	defer mustClose(t, s)
	defer fs.size.Store(1 << 30)
	fs.size.Store(filesBytes(fs, "") + 1<<20)
	rotated := make(chan error, 1)
	go func() { rotated <- rotateManifest(s) }()
	testwait.For(t, "a new manifest", func() bool { return len(rotated) > 0 || s.disk.blocked.Load() > 0 })
	if s.disk.blocked.Load() > 0 {
		t.Error("the new manifest waits for space")
		fs.size.Store(1 << 30)
	}
	if err := <-rotated; err != nil {
		t.Error(err)
	}
}

func TestOpenAsksForEnoughSpaceForTheManifest(t *testing.T) {
	fs, o, _ := longKeys(t)
	fs.size.Store(1)
	said := make(chan string, 2)
	stuck := o
	stuck.Fatal = func(line string) { said <- line; select {} } // Pebble calls it on a goroutine of its own
	go func() {
		_, err := Open(stuck)
		said <- fmt.Sprint(err)
	}()
	line := <-said
	m := regexp.MustCompile(`free at least (\d+) MB`).FindStringSubmatch(line)
	if m == nil {
		t.Fatalf("Open on a full disk: %s", line)
	}
	desc, err := pebble.Peek(fs.PathJoin(o.Dir, "store"), fs)
	if err != nil {
		t.Fatal(err)
	}
	current, err := fs.Stat(desc.ManifestFilename)
	if err != nil {
		t.Fatal(err)
	}
	if asked, _ := strconv.ParseInt(m[1], 10, 64); asked<<20 < current.Size() {
		t.Errorf("Open asks for %d MB, and the manifest has %d bytes", asked, current.Size())
	}
}

func TestRoomIsLeftForTheManifest(t *testing.T) {
	fs, o, _ := longKeys(t)
	o.SyncEvery = 0
	s := mustOpen(t, o)
	defer mustClose(t, s)
	defer fs.size.Store(1 << 30)
	s.removeOlderManifests() // else the compactor frees that space at any moment of the test
	manifest := s.manifestBytes()
	for free, full := range map[int64]bool{manifest: true, manifest + o.MemTableSize: false} {
		fs.size.Store(filesBytes(fs, "") + free)
		if s.checkDisk(); s.Full() != full {
			t.Errorf("with %d bytes free and a manifest of %d, Full() = %v, want %v", free, manifest, s.Full(), full)
		}
		if tables, entries := s.roomForTables(free), s.RoomForEntries(); max(tables, 2*entries) > free-manifest {
			t.Errorf("of %d free bytes, tables may take %d and entries %d, but the manifest needs %d", free, tables, entries, manifest)
		}
	}
}

func TestCompactionCountsItsEntriesInTheManifest(t *testing.T) {
	for keyBytes, fits := range map[int]bool{10: true, 500 << 10: false} {
		table := pebble.SSTableInfo{TableInfo: pebble.TableInfo{Size: 100 << 10}} // long keys can compress well
		table.Smallest.UserKey, table.Largest.UserKey = make([]byte, keyBytes), make([]byte, keyBytes)
		s := newSurvey([][]pebble.SSTableInfo{{table}}, 0, nil, new(liveRows))
		now := situation{unit: 1 << 20, buffer: 1 << 20, room: 1 << 20, forced: true}
		if chosen := now.choose(s) != nil; chosen != fits {
			t.Errorf("with keys of %d bytes and room for 1 MB: compaction %v, want %v", keyBytes, chosen, fits)
		}
	}
}

func TestCompactionFailsRatherThanWaitForItsManifest(t *testing.T) {
	for keyBytes, left := range map[int]int64{10: 0, 200 << 10: 100 << 10} {
		fs := newSmallFS(vfs.NewMem(), 1<<30)
		o := spaceOptions(t, fs)
		var store atomic.Pointer[Store]
		var filled atomic.Bool
		o.BallastBytes, o.FS = -1, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
			synced := (op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData) && strings.HasSuffix(op.Path, ".sst")
			if s := store.Load(); synced && s != nil && s.compactor.busy.Load() && !filled.Swap(true) {
				fs.size.Store(filesBytes(fs, "") + left)
			}
			return nil
		}))
		c := newChurn(t, o, 1)
		store.Store(c.s)
		key := randomBytes(c.rng, keyBytes)
		compact := func() {
			c.begin()
			c.ks.DB(0).SetString(key, randomBytes(c.rng, 100), engine.NoTTL)
			c.ks.End()
			c.commit()
			before := c.s.db.Metrics().Compact.Count
			c.s.CompactSoon()
			testwait.For(t, "the end of a compaction", func() bool {
				return c.s.disk.blocked.Load() > 0 || c.s.pebbleMetrics.Load().Compact.Count > before && !c.s.compactor.busy.Load()
			})
		}
		for !filled.Load() { // the first ones only move their tables
			compact()
		}
		if c.s.disk.blocked.Load() > 0 {
			t.Errorf("with keys of %d bytes and %d bytes left, the manifest waits for space", keyBytes, left)
		}
		fs.size.Store(1 << 30)
		testwait.For(t, "writes", func() bool { c.s.checkDisk(); return c.s.WriteError() == nil })
		compact()
		mustClose(t, c.s)
		s := mustOpen(t, o)
		if mustLoad(t, s).Digest() != c.ks.Digest() {
			t.Errorf("with keys of %d bytes, the failed compaction has changed the data", keyBytes)
		}
		mustClose(t, s)
	}
}

func TestFlushCountsItsEntriesInTheManifest(t *testing.T) {
	fs := newSmallFS(vfs.NewMem(), 1<<30)
	o := spaceOptions(t, fs)
	o.BallastBytes, o.SyncEvery, o.MemTableSize = -1, 0, 4<<20
	c := newChurn(t, o, 1)
	defer mustClose(t, c.s)
	defer fs.size.Store(1 << 30)
	c.begin()
	c.ks.DB(0).SetString(randomBytes(c.rng, 1<<20), []byte("v"), engine.NoTTL)
	c.ks.End()
	c.commit()
	fs.size.Store(filesBytes(fs, "") + 4<<20) // the table fits, but not with its key in this manifest and the next
	if err := c.s.Checkpoint("copy"); !errors.As(err, new(noRoom)) {
		t.Errorf("a flush without room for the manifest: %v", err)
	}
}
