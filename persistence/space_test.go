package persistence

// Disk space follows the live data, and a store on a full disk opens and recovers.

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

func TestPebbleFormat(t *testing.T) {
	s := mustOpen(t, testOptions(t, vfs.NewMem()))
	defer mustClose(t, s)
	if major, table := s.db.FormatMajorVersion(), s.db.TableFormat(); major != 24 || table != sstable.TableFormatPebblev7 {
		t.Errorf("Pebble writes format %d with tables of %v: released nodes read 24 and Pebblev7", major, table)
	}
}

// filesBytes returns the size of the store's files whose names contain part.
func filesBytes(fs vfs.FS, part string) (n int64) {
	names, _ := fs.List("d/store")
	for _, name := range names {
		if info, err := fs.Stat("d/store/" + name); err == nil && strings.Contains(name, part) {
			n += info.Size()
		}
	}
	return n
}

// A churn writes and deletes strings, and knows their sizes.
type churn struct {
	s     *Store
	ks    *engine.Keyspace
	rng   *rand.Rand
	sizes map[string]int
}

func (c *churn) begin() {
	c.ks.BeginTurn(1)
	c.ks.Begin(false)
}

func (c *churn) commit() { commitTurn(c.s, c.ks); waitDurable(c.s, c.s.last) }

func (c *churn) setMany(first, n int, size func() int) {
	for i := first; i < first+n; i += 20 {
		c.begin()
		for j := i; j < i+20; j++ {
			key, value := fmt.Sprint("k", j), randomBytes(c.rng, size())
			c.ks.DB(0).SetString([]byte(key), value, engine.NoTTL)
			c.sizes[key] = len(key) + len(value)
		}
		c.ks.End()
		c.commit()
	}
}

func (c *churn) remove(which func(size int) bool) {
	c.begin()
	for key, size := range c.sizes {
		if which(size) {
			c.ks.DB(0).Delete([]byte(key))
			delete(c.sizes, key)
		}
	}
	c.ks.End()
	c.commit()
}

func (c *churn) live() (n int64) {
	for _, size := range c.sizes {
		n += int64(size)
	}
	return n
}

func spaceOptions(t *testing.T, fs vfs.FS) Options {
	o := testOptions(t, fs)
	o.SyncEvery, o.Policy, o.LargeBytes, o.WillLoad = 5*time.Millisecond, No, 32<<10, true
	return o
}

func newChurn(t *testing.T, o Options, seed uint64) *churn {
	s := mustOpen(t, o)
	return &churn{s, mustLoad(t, s), rand.New(rand.NewPCG(seed, 61)), map[string]int{}}
}

func TestSpaceFollowsLiveData(t *testing.T) {
	testtier.Slow(t)
	for seed := range testseed.Range(uint64(4)) {
		fs := vfs.NewMem()
		o := spaceOptions(t, fs)
		c := newChurn(t, o, seed)
		defer func() {
			if t.Failed() {
				t.Logf("seed %d: %d bytes of tables, %d of WAL, %+v", seed, filesBytes(fs, ".sst"), filesBytes(fs, "wal."), c.s.Metrics())
			}
		}()
		size := func() int { // mostly rows, some long strings, and a few values in pieces
			return []int{100, 100, 1000, 1000, 1000, 3000, 9000, 1 + c.rng.IntN(2)*50_000}[c.rng.IntN(8)]
		}
		for step := range 8 {
			switch what := c.rng.IntN(6); {
			case step == 0 || what < 2:
				c.setMany(c.rng.IntN(1000), 2000, size)
			case what == 2:
				c.remove(func(size int) bool { return size > 2000 }) // few keys, most bytes
			case what == 3:
				c.remove(func(int) bool { return c.rng.IntN(10) > 0 })
			case what == 4:
				c.setMany(0, 3000, func() int { return 10 })
			default:
				c.begin()
				c.ks.FlushAll()
				c.ks.End()
				c.commit()
				clear(c.sizes)
			}
			if c.rng.IntN(3) == 0 { // a load must find the garbage too
				mustClose(t, c.s)
				c.s = mustOpen(t, o)
				want := c.ks.Digest()
				if c.ks = mustLoad(t, c.s); c.ks.Digest() != want {
					t.Fatalf("seed %d, step %d: a restart has changed the data", seed, step)
				}
			}
			proctest.Await(t, fmt.Sprintf("seed %d, step %d: the space of %d live bytes", seed, step, c.live()), func() bool {
				m, live := c.s.Metrics(), c.live()
				return filesBytes(fs, ".sst") <= live*3/2+o.MemTableSize && filesBytes(fs, "wal.") <= 3*o.MemTableSize &&
					max(m.LiveBytes-live, live-m.LiveBytes) <= live/6+o.MemTableSize
			})
		}
		mustClose(t, c.s)
	}
}

// slowTables delays the writes of compactions, and counts them.
type slowTables struct {
	delay   atomic.Int64
	written atomic.Int64 // calls
}

func (s *slowTables) MaybeError(op errorfs.Op) error {
	if op.Kind == errorfs.OpFileWrite && strings.HasSuffix(op.Path, ".sst") {
		s.written.Add(1)
		time.Sleep(testwait.Workload(time.Duration(s.delay.Load())))
	}
	return nil
}
func (*slowTables) String() string { return "slow tables" }

func TestWritersWaitForCompactions(t *testing.T) {
	testtier.Slow(t)
	mem, slow := vfs.NewMem(), new(slowTables)
	slow.delay.Store(int64(2 * time.Millisecond))
	o := spaceOptions(t, errorfs.Wrap(mem, slow))
	o.SyncEvery = time.Hour // never idle
	c := newChurn(t, o, 1)
	defer mustClose(t, c.s)
	for round := range 80 {
		c.setMany(round%10*200, 200, func() int { return 1000 })
		if m, bound := c.s.Metrics(), c.live()*9/4+5*o.MemTableSize; m.LiveBytes+m.ReclaimableBytes > bound || m.L0Sublevels > 72 {
			t.Fatalf("round %d: %d bytes of tables in %d sublevels, want at most %d in 72", round, m.LiveBytes+m.ReclaimableBytes,
				m.L0Sublevels, bound)
		}
	}
	if c.s.Metrics().Throttled == 0 {
		t.Error("no commit was delayed")
	}
}

func TestFlushAllRewritesNothing(t *testing.T) {
	mem, tables := vfs.NewMem(), new(slowTables)
	c := newChurn(t, spaceOptions(t, errorfs.Wrap(mem, tables)), 1)
	defer mustClose(t, c.s)
	c.setMany(0, 2000, func() int { return 2000 })
	// A store counts as idle when no rows come, although it may still be flushing the earlier ones.
	waitIdle(c.s)
	newest, _ := c.s.Applied()
	if err := c.s.applyThrough(newest); err != nil {
		t.Fatal(err)
	}
	// An idle store compacts more eagerly, and idle is set before the compactor wakes up. So busy alone does not show that it is done.
	proctest.Await(t, "the compactions of an idle store", func() bool {
		c.s.live.mu.Lock()
		defer c.s.live.mu.Unlock()
		now := c.s.situation()
		return now.idle && now.choose(c.s.survey()) == nil && !c.s.compactor.busy.Load()
	})
	before := tables.written.Load()
	c.begin()
	c.ks.FlushAll()
	c.ks.End()
	commitTurn(c.s, c.ks)
	proctest.Await(t, "the removal of the tables", func() bool { return filesBytes(mem, ".sst") < 128<<10 })
	if n := tables.written.Load() - before; n > 20 { // the store's own rows; the data would take hundreds
		t.Errorf("FLUSHALL has caused %d writes to tables, want at most 20", n)
	}
}

// smallFS is a disk of a given size, which holds only the store.
type smallFS struct {
	vfs.FS
	size atomic.Int64
}

func newSmallFS(mem vfs.FS, size int64) *smallFS {
	f := new(smallFS)
	f.size.Store(size)
	f.FS = errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if (op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpFileWriteAt) && filesBytes(mem, "") >= f.size.Load() {
			return syscall.ENOSPC
		}
		return nil
	}))
	return f
}

func (f *smallFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: uint64(max(f.size.Load()-filesBytes(f.FS, ""), 0)), TotalBytes: uint64(f.size.Load())}, nil
}

// The WAL has a value that the disk cannot take a second time, as 0.3.0 could leave it.
func TestOpenWithoutRoomForAFlush(t *testing.T) {
	testtier.Slow(t)
	for _, wayOut := range []string{"delete", "larger disk"} {
		fs := newSmallFS(vfs.NewMem(), 8<<20)
		o := spaceOptions(t, fs)
		c := newChurn(t, o, 1)
		c.setMany(0, 100, func() int { return 1000 })
		c.begin()
		c.ks.DB(0).SetString([]byte("big"), randomBytes(c.rng, 5<<20), engine.NoTTL)
		c.ks.End()
		c.commit()
		reopen := func() {
			t.Helper()
			mustClose(t, c.s)
			c.s = mustOpen(t, o)
			ks := mustLoad(t, c.s)
			if ks.Digest() != c.ks.Digest() {
				t.Fatalf("%s: %s", wayOut, enginetest.Diff(c.ks, ks))
			}
			c.ks = ks
		}
		reopen()
		if err := c.s.Checkpoint("copy"); !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "needs 6 MB") {
			t.Errorf("a checkpoint without the WAL's rows: %v", err)
		}
		if growth, removals := c.s.Room(); growth != 0 || removals == 0 {
			t.Errorf("room for %d bytes of data and %d of deletions, want only deletions", growth, removals)
		}
		c.remove(func(int) bool { return c.rng.IntN(2) == 0 })
		reopen()
		if wayOut == "delete" {
			c.sizes["big"] = 5 << 20
			c.remove(func(size int) bool { return size > 1<<20 })
		} else {
			fs.size.Store(16 << 20)
		}
		proctest.Await(t, "writes after: "+wayOut, func() bool { return c.s.WriteError() == nil && filesBytes(fs, "wal.") < 1<<20 })
		c.setMany(0, 100, func() int { return 100 })
		reopen()
		mustClose(t, c.s)
	}
}

func TestOpenSaysHowMuchSpaceItNeeds(t *testing.T) {
	fs := newSmallFS(vfs.NewMem(), 8<<20)
	o := spaceOptions(t, fs)
	mustClose(t, mustOpen(t, o))
	fs.size.Store(1)
	said := make(chan string, 2)
	o.Fatal = func(line string) { said <- line; select {} } // Pebble calls it on a goroutine of its own
	go func() {
		_, err := Open(o)
		said <- fmt.Sprint(err)
	}()
	if line := <-said; !strings.Contains(line, "free at least 3 MB") {
		t.Errorf("Open on a full disk: %s", line)
	}
}

func TestNoBackupKeepsTheDiskFull(t *testing.T) {
	testtier.Slow(t)
	fs := newSmallFS(vfs.NewMem(), 8<<20)
	c := newChurn(t, spaceOptions(t, fs), 1)
	defer mustClose(t, c.s)
	for n := 0; c.s.Checkpoint(fmt.Sprint("copy", n)) == nil || c.s.SaveCopy("copies", 1) == nil; n++ {
		c.setMany(n*100, 100, func() int { return 1000 })
		if n > 100 {
			t.Fatal("a full disk takes checkpoints")
		}
	}
	if err := c.s.WriteError(); err != nil {
		t.Errorf("WriteError = %v: checkpoints must be refused before writes are", err)
	}
}

func TestCommitWaitsForSpace(t *testing.T) {
	fs := newSmallFS(vfs.NewMem(), 8<<20)
	c := newChurn(t, spaceOptions(t, fs), 1)
	defer mustClose(t, c.s)
	fs.size.Store(1) // another program has taken everything
	c.begin()
	c.ks.DB(0).SetString([]byte("k"), []byte("v"), engine.NoTTL)
	c.ks.End()
	seq := commitTurn(c.s, c.ks)
	if err := c.s.Sync(); !errors.Is(err, syscall.ENOSPC) || c.s.Durable() >= seq || c.s.WriteError() == nil {
		t.Errorf("Sync = %v, durable turn %d of %d, WriteError = %v", err, c.s.Durable(), seq, c.s.WriteError())
	}
	fs.size.Store(8 << 20)
	proctest.Await(t, "the commit", func() bool { return c.s.Durable() >= seq && c.s.WriteError() == nil })
}

func TestAbsorbKeepsTheOrder(t *testing.T) {
	testtier.Slow(t)
	for seed := range testseed.Range(uint64(300)) {
		rng, pool := rand.New(rand.NewPCG(seed, 7)), new(pagePool)
		whole, halves := &writeBuffer{pool: pool}, []*writeBuffer{{pool: pool}, {pool: pool}}
		for i := range 40 {
			b, key := new(pebble.Batch), []byte{byte(rng.IntN(8))}
			switch rng.IntN(4) {
			case 0:
				_ = b.Delete(key, nil)
			case 1:
				_ = b.DeleteRange(key, []byte{key[0] + byte(rng.IntN(4))}, nil)
			default:
				_ = b.Set(key, bytes.Repeat([]byte{byte(i)}, 1+rng.IntN(2)*maxPaged), nil)
			}
			_, _ = whole.add(b.Repr(), false), halves[i/20].add(b.Repr(), false)
		}
		_ = halves[0].absorb(halves[1]) // only a patch can fail
		halves[1].reset(1 << 30)
		got, want := new(pebble.Batch), new(pebble.Batch)
		if err := errors.Join(halves[0].copyTo(got, nil), whole.copyTo(want, nil)); err != nil || !bytes.Equal(got.Repr(), want.Repr()) {
			t.Fatalf("seed %d: two buffers give other rows than one; error %v", seed, err)
		}
	}
}

func TestBallastIsIncompressible(t *testing.T) {
	fs := newSmallFS(vfs.NewMem(), 64<<20)
	o := testOptions(t, fs)
	o.BallastBytes = 1 << 20
	mustClose(t, mustOpen(t, o))
	f, _ := fs.Create("d/store/ballast", vfs.WriteCategoryUnspecified)
	_, _ = f.Write(make([]byte, o.BallastBytes)) // as 0.3.0 wrote it
	f.Close()
	s := mustOpen(t, o)
	defer mustClose(t, s)
	s.checkDisk()
	f, err := fs.Open(s.ballastName())
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	data, blocks := make([]byte, o.BallastBytes), map[string]bool{}
	_, _ = f.ReadAt(data, 0)
	for i := 0; i < len(data); i += 16 {
		blocks[string(data[i:i+16])] = true
	}
	if len(blocks) != len(data)/16 {
		t.Errorf("%d of %d blocks differ", len(blocks), len(data)/16)
	}
}

// What the event loop calls must not wait while a flush syncs the manifest.
func TestLoopDoesNotWaitForTheManifest(t *testing.T) {
	var stalled atomic.Bool
	reached, resume := make(chan struct{}), make(chan struct{})
	reach := sync.OnceFunc(func() { close(reached) })
	c := newChurn(t, spaceOptions(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if stalled.Load() && strings.Contains(op.Path, "MANIFEST") && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			reach()
			<-resume
		}
		return nil
	}))), 1)
	defer mustClose(t, c.s)
	defer close(resume)
	stalled.Store(true)
	c.setMany(0, 20, func() int { return 100 })
	proctest.Await(t, "the flush", func() bool { c.s.applySoon(); return isClosed(reached) })
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.s.AppendInfo(nil)
		c.s.Memory()
		c.s.Room()
		c.s.FitBuffers(0)
		c.setMany(0, 20, func() int { return 100 })
	}()
	proctest.Await(t, "the loop's calls", func() bool { return isClosed(done) })
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// The sample lacks the rows of a running flush, so their deletion seems to free nothing until that flush has ended.
func TestDeletionDuringAFlushFreesSpace(t *testing.T) {
	var stalled atomic.Bool
	reached, resume := make(chan struct{}), make(chan struct{})
	mem, reach := vfs.NewMem(), sync.OnceFunc(func() { close(reached) })
	o := spaceOptions(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if stalled.Load() && strings.HasSuffix(op.Path, ".dbtmp") {
			reach()
			<-resume
		}
		return nil
	})))
	o.MemTableSize, o.Memory, o.SyncEvery = 4<<20, 64<<20, -1
	c := newChurn(t, o, 1)
	defer mustClose(t, c.s)
	stalled.Store(true)
	c.setMany(0, 100, func() int { return 30_000 })
	proctest.Await(t, "the flush", func() bool { c.s.applySoon(); return isClosed(reached) })
	c.remove(func(int) bool { return true })
	c.s.compactor.idle.Store(true) // what the next periods would do
	c.s.applier.unexamined.Store(true)
	c.s.flushDeletions()
	before := c.s.compactions.flushed.Load()
	close(resume)
	proctest.Await(t, "the space of the deleted rows", func() bool {
		return c.s.compactions.flushed.Load() > before && filesBytes(mem, ".sst") < 100<<10
	})
}
