package persistence

import (
	"runtime"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/crashfs"
	"github.com/evald/evald/tests/testutil/enginetest"
)

// Inline commits: the loop writes to the log itself.

// setTurn is a turn that sets one key to a value of n bytes.
func setTurn(s *Store, ks *engine.Keyspace, n int) uint64 {
	ks.BeginTurn(1)
	ks.Begin(false)
	ks.DB(0).SetString([]byte("k"), make([]byte, n), engine.NoTTL)
	ks.End()
	return commitTurn(s, ks)
}

// waitIdle waits until no commit is under way.
func waitIdle(s *Store) {
	for idle := false; !idle; runtime.Gosched() {
		s.mu.Lock()
		idle = s.spare != nil
		s.mu.Unlock()
	}
}

// TestInlineCommitWithoutSync: under everysec and no a turn is committed inline if no commit and no sync is under way.
func TestInlineCommitWithoutSync(t *testing.T) {
	fs := &stalledFS{FS: vfs.NewMem()}
	o := testOptions(t, fs)
	o.Policy, o.LogBytes = EverySec, 4<<20
	s, ks := mustOpen(t, o), enginetest.New(1)
	defer mustClose(t, s)
	settle := func() { // the log has room in its file, and the committer is idle
		waitDurable(s, setTurn(s, ks, 10))
		waitIdle(s)
	}
	atOnce := func(when string, size int, want bool) {
		t.Helper()
		settle()
		if seq := setTurn(s, ks, size); (s.Durable() == seq) != want {
			t.Errorf("%s: durable when Commit returned: %v", when, !want)
		}
		waitDurable(s, s.last)
	}
	for range 100 {
		atOnce("everysec", 100, true)
	}
	if err := s.SetFsync("no"); err != nil {
		t.Fatal(err)
	}
	atOnce("no", 100, true)
	s.wal.syncs.Add(1) // a write could wait for it
	atOnce("beside a sync", 100, false)
	s.wal.syncs.Add(-1)
	atOnce("after the sync", 100, true)

	settle()
	fs.stall.Lock() // turns are on disk before they are acknowledged from here on
	if err := s.SetFsync("always"); err != nil {
		t.Fatal(err)
	}
	seq := setTurn(s, ks, 100)
	for s.wal.syncs.Load() == 0 {
		runtime.Gosched()
	}
	if err := s.SetFsync("everysec"); err != nil {
		t.Fatal(err)
	}
	for range 100 {
		if next := setTurn(s, ks, 100); s.Durable() >= seq {
			t.Errorf("turn %d was acknowledged before turn %d, which waits for a sync", next, seq)
		}
	}
	fs.stall.Unlock()
	waitDurable(s, s.last)
	atOnce("everysec again", 100, true)
}

func TestInlineCommitAllocatesNothing(t *testing.T) {
	o := testOptions(t, vfs.NewMem())
	o.Policy, o.LogBytes = No, 4<<20
	s, ks := mustOpen(t, o), enginetest.New(1)
	defer mustClose(t, s)
	key, val := []byte("key"), []byte("some value")
	inline := 0
	turn := func() {
		ks.BeginTurn(1)
		ks.Begin(false)
		ks.DB(0).SetString(key, val, engine.NoTTL)
		ks.End()
		if commit(s, ks.EncodeTurn(s.Batch()), false) {
			inline++
			return
		}
		waitDurable(s, s.last) // the file was extended
		waitIdle(s)
	}
	for range 1000 {
		turn() // batches and buffers grow to their size
	}
	inline = 0
	if n := testing.AllocsPerRun(200, turn); n != 0 || inline < 190 {
		t.Errorf("%g allocations a turn, %d of 201 inline", n, inline)
	}
}

// TestInlineSync: under always a turn is committed inline if the caller allows a sync, syncs are quick, and no commit is
// under way.
func TestInlineSync(t *testing.T) {
	fs := &stalledFS{FS: vfs.NewMem()}
	o := testOptions(t, fs)
	o.LogBytes = 4 << 20
	s, ks := mustOpen(t, o), enginetest.New(1)
	defer mustClose(t, s)
	turn := func(maySync bool) (seq uint64, write func()) {
		ks.BeginTurn(1)
		ks.Begin(false)
		ks.DB(0).SetString([]byte("k"), []byte("v"), engine.NoTTL)
		ks.End()
		seq = ks.EncodeTurn(s.Batch())
		return seq, s.CommitInline(seq, maySync)
	}
	try := func(when string, took time.Duration, maySync, want bool) {
		t.Helper()
		waitIdle(s)
		s.wal.took.Store(int64(took))
		seq, write := turn(maySync)
		if write != nil {
			if s.Durable() == seq {
				t.Errorf("%s: durable before it was written", when)
			}
			if write(); s.Durable() != seq {
				t.Errorf("%s: not durable when it was written", when)
			}
		}
		if inline := write != nil; inline != want {
			t.Errorf("%s: inline %v", when, inline)
		}
		waitDurable(s, seq)
	}
	try("before the first sync", 0, true, false)
	try("on a quick disk", inlineSync, true, true)
	try("without leave to sync", inlineSync, false, false)
	try("on a slow disk", inlineSync+1, true, false)

	// While one goroutine writes, another hands turns over. They become durable in order.
	waitIdle(s)
	s.wal.took.Store(int64(inlineSync))
	fs.stall.Lock()
	before := s.Durable()
	_, write := turn(true)
	if write == nil {
		t.Fatal("no inline commit on a quick disk")
	}
	written := make(chan struct{})
	go func() {
		write()
		close(written)
	}()
	for range 100 {
		if _, write := turn(true); write != nil || s.Durable() != before {
			t.Fatal("a turn was committed before an earlier one")
		}
	}
	fs.stall.Unlock()
	waitDurable(s, s.last)
	<-written
}

// TestNoInlineCommitBehindAStall: while Pebble takes nothing, the committer has every turn, and the loop waits for none.
func TestNoInlineCommitBehindAStall(t *testing.T) {
	o := testOptions(t, vfs.NewMem())
	o.Policy = No
	s, ks := mustOpen(t, o), enginetest.New(1)
	defer mustClose(t, s)
	waitDurable(s, setTurn(s, ks, 10))
	s.applier.applying.Lock()     // Pebble takes nothing
	for s.Metrics().Stalls == 0 { // until Pebble's share is full and the committer waits
		setTurn(s, ks, 100<<10)
		for s.Metrics().Queued > 8<<20 && s.Metrics().Stalls == 0 { // the queue must not be full
			runtime.Gosched()
		}
	}
	before := s.Durable()
	for range 10 {
		if setTurn(s, ks, 100<<10); s.Durable() != before {
			t.Error("a turn went to the log before others that wait")
		}
	}
	s.applier.applying.Unlock()
	waitDurable(s, s.last)
}

// TestInlineCommitsBesideEverything commits inline while another goroutine changes the policy and syncs, and loads what
// is left. It is meant for the race detector.
func TestInlineCommitsBesideEverything(t *testing.T) {
	fs := crashfs.New()
	o := testOptions(t, fs)
	o.Policy, o.LogBytes, o.MemTableSize = No, 64<<10, 64<<10
	s, ks := mustOpen(t, o), enginetest.New(1)
	stop, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
			}
			if err := s.SetFsync(policyNames[i%3]); err != nil {
				t.Error(err)
			}
			if err := s.Sync(); err != nil {
				t.Error(err)
			}
			s.tick(noSyncTicks)
			s.Metrics()
		}
	}()
	w := enginetest.NewWorkload(ks, 3)
	var last uint64
	for range 600 {
		w.Turn()
		if ks.TurnTouched() {
			last = commitTurn(s, ks)
		} else {
			ks.EncodeTurn(nil)
		}
	}
	close(stop)
	<-ended
	waitDurable(s, last)
	clone := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: newCrashRun(1).rng})
	mustClose(t, s)
	o.FS = clone
	s = mustOpen(t, o)
	defer mustClose(t, s)
	if mustLoad(t, s).Digest() != ks.Digest() {
		t.Error("another state after the restart")
	}
}
