package archive

// Slow and failing buckets. Most tests run the whole archiver on a fake clock, with commits from the test instead of a store.

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/archive/bucket"
	"github.com/evald/evald/persistence/archive/host"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// faulty delays or fails the requests to a bucket.
type faulty struct {
	bucket.Bucket
	fault    atomic.Pointer[func(method, name string) (time.Duration, error)]
	requests atomic.Int64
}

func (f *faulty) set(fault func(method, name string) (time.Duration, error)) { f.fault.Store(&fault) }

func (f *faulty) pass(ctx context.Context, method, name string) error {
	f.requests.Add(1)
	delay, err := (*f.fault.Load())(method, name)
	select {
	case <-time.After(delay):
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *faulty) Put(ctx context.Context, name string, data []byte) error {
	if err := f.pass(ctx, "PUT", name); err != nil {
		return err
	}
	return f.Bucket.Put(ctx, name, data)
}

func (f *faulty) Get(ctx context.Context, name string) ([]byte, error) {
	if err := f.pass(ctx, "GET", name); err != nil {
		return nil, err
	}
	return f.Bucket.Get(ctx, name)
}

func (f *faulty) List(ctx context.Context, dir, after string) ([]string, error) {
	if err := f.pass(ctx, "LIST", dir); err != nil {
		return nil, err
	}
	return f.Bucket.List(ctx, dir, after)
}

func (f *faulty) Delete(ctx context.Context, name string) error {
	if err := f.pass(ctx, "DELETE", name); err != nil {
		return err
	}
	return f.Bucket.Delete(ctx, name)
}

func healthy(string, string) (time.Duration, error) { return 0, nil }

func unavailable(string, string) (time.Duration, error) { return 0, bucket.ErrTemporary }

// A rig is a running archiver of an empty store, whose checkpoints are therefore those of position 0.
type rig struct {
	*testing.T
	*Archiver
	options Options
	bucket  *faulty
	empty   string // a checkpoint
	at      persistence.Position
	repeats []repeated // if set, a start begins after the first of these and adds the others, as a Raft log does
}

type repeated struct {
	persistence.Position
	rows []byte
}

// onFakeClock runs a test when the first checkpoint is in the archive.
func onFakeClock(t *testing.T, prepare func(*rig), test func(*rig)) {
	dir, empty := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	db, err := persistence.Open(persistence.Options{Dir: dir, Policy: persistence.No, BallastBytes: -1})
	if err != nil || db.Checkpoint(empty) != nil || db.Close() != nil {
		t.Fatal("no store: ", err)
	}
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, empty: empty, bucket: &faulty{Bucket: &memory{objects: map[string][]byte{}}}}
		r.options = Options{Bucket: r.bucket, Dir: dir, CheckpointEvery: 6 * time.Hour, Retention: 7 * 24 * time.Hour, BufferBytes: 64 << 20,
			Log: slog.New(slog.DiscardHandler)}
		r.bucket.set(healthy)
		prepare(r)
		r.start()
		defer func() { r.Close() }()
		for i := 0; r.status().LastCheckpoint == 0 || r.status().Error != ""; i++ {
			if r.run(time.Second, 0); i > 120 {
				t.Fatalf("no checkpoint: %+v", r.status())
			}
		}
		test(r)
	})
}

func (r *rig) start() {
	r.Archiver = Start(r.options)
	if len(r.repeats) == 0 {
		r.Tap().Begin(r.at, 1)
		return
	}
	r.Tap().Begin(r.repeats[0].Position, 1)
	for _, c := range r.repeats[1:] {
		r.Tap().Add(c.Number, c.rows)
	}
}

func (r *rig) status() host.Status { return r.Status(time.Now().UnixMicro()) }

// appendSet adds a row to a batch in Pebble's format, which begins with a header of 12 bytes.
func appendSet(batch []byte, key string, value []byte) []byte {
	batch = append(binary.AppendUvarint(append(batch, 1), uint64(len(key))), key...)
	return append(binary.AppendUvarint(batch, uint64(len(value))), value...)
}

// run lets time pass, with a commit of so many bytes ten times a second. It returns the largest lag.
func (r *rig) run(d time.Duration, size int) (lag time.Duration) {
	const step = 100 * time.Millisecond
	value, rows := make([]byte, size), make([]byte, 0, size+100)
	for range d / step {
		if size > 0 {
			r.at = persistence.Position{Number: r.at.Number + 1, Time: time.Now().UnixMicro()}
			rows = appendSet(append(rows[:0], make([]byte, 12)...), "U", value)
			rows = appendSet(rows, "!state", binary.BigEndian.AppendUint64(nil, uint64(r.at.Time)))
			if r.Tap().Add(r.at.Number, rows); r.repeats != nil {
				r.repeats = append(r.repeats, repeated{r.at, slices.Clone(rows)})
			}
		}
		time.Sleep(testwait.Virtual(step))
		r.Report(host.Progress{Identity: host.Identity{Shard: host.Unsharded}, Leads: true, Time: time.Now().UnixMicro(),
			Checkpoint: func(dir string) error { return files.CopyTree(r.empty, dir) }})
		lag = max(lag, time.Duration(r.status().Lag)*time.Microsecond)
	}
	return lag
}

// wantAll checks that the first checkpoint leads to every commit.
func (r *rig) wantAll() {
	r.Helper()
	r.bucket.set(healthy)
	r.run(3*time.Second, 0)
	streams, _ := Streams(r.Context(), r.bucket)
	c, err := ReadContents(r.Context(), r.bucket, streams[0], false)
	count := uint64(0)
	if err == nil {
		err = c.Replay(r.Context(), r.bucket, c.Checkpoints[0], c.Reach()[0].To, func(Commit) error { count++; return nil }, func(_, _ int64) {})
	}
	if s := r.status(); err != nil || count != r.at.Number || len(streams) != 1 || s.Gaps != 0 || s.Error != "" {
		r.Errorf("%d of %d commits in %d streams, %v; status %+v", count, r.at.Number, len(streams), err, s)
	}
}

func TestSlowBucketKeepsUp(t *testing.T) {
	testtier.Slow(t)
	onFakeClock(t, func(*rig) {}, func(r *rig) {
		var mu sync.Mutex
		random := mathrand.New(mathrand.NewPCG(1, 1))
		r.bucket.set(func(string, string) (time.Duration, error) {
			mu.Lock()
			defer mu.Unlock()
			if random.IntN(20) == 0 {
				return 200 * time.Millisecond, bucket.ErrTemporary
			}
			return 200 * time.Millisecond, nil
		})
		if lag := r.run(8*time.Second, 5<<20); lag > 5*time.Second {
			r.Errorf("the lag reached %v", lag)
		}
		r.wantAll()
	})
}

func TestStalledRequestHoldsUpNoOther(t *testing.T) {
	onFakeClock(t, func(*rig) {}, func(r *rig) {
		stall := func(stalled string) {
			r.bucket.set(func(method, _ string) (time.Duration, error) {
				if method == stalled {
					return 20 * time.Second, bucket.ErrTemporary
				}
				return 0, nil
			})
		}
		stall("GET")
		if lag := r.run(15*time.Second, 100); lag > 2*time.Second {
			r.Errorf("with a stalled GET the lag reached %v", lag)
		}
		r.bucket.set(healthy)
		r.run(15*time.Second, 100)
		stall("PUT")
		if r.run(12*time.Second, 100); !strings.Contains(r.status().Error, "too slow or silent") {
			r.Errorf("with stalled PUTs the status is %+v", r.status())
		}
		r.bucket.set(healthy)
		r.run(25*time.Second, 100)
		r.wantAll()
	})
}

func TestCheckpointSurvivesRepeatedOutages(t *testing.T) {
	onFakeClock(t, func(r *rig) {
		for i := range 150 {
			if err := os.WriteFile(fmt.Sprintf("%s/store/extra%d", r.empty, i), []byte(rand.Text()), 0o600); err != nil {
				r.Fatal(err)
			}
		}
		r.bucket.set(func(string, string) (time.Duration, error) {
			if time.Now().UnixMilli()%10_000 >= 8500 {
				return 0, bucket.ErrTemporary
			}
			return 500 * time.Millisecond, nil
		})
	}, func(r *rig) {
		if r.status().Errors == 0 {
			r.Error("the checkpoint has met no outage")
		}
		r.wantAll()
	})
}

func TestIdleWriterIsCheap(t *testing.T) {
	onFakeClock(t, func(*rig) {}, func(r *rig) {
		r.run(time.Second, 100)
		r.run(10*time.Minute, 0)
		before := r.bucket.requests.Load()
		lag := r.run(2*time.Hour, 0)
		if daily := 12 * (r.bucket.requests.Load() - before); daily >= 2000 || lag > 3*time.Second {
			r.Errorf("%d requests a day, and a lag of %v", daily, lag)
		}
		streams, _ := Streams(r.Context(), r.bucket)
		c, _ := ReadContents(r.Context(), r.bucket, streams[0], false)
		if now := time.Now(); c.IdleUntil() < now.UnixMicro() || c.IdleUntil() > now.Add(maxIdle+idleGrace).UnixMicro() {
			r.Errorf("at %v the head announces idle time until %s", now, host.FormatTime(c.IdleUntil()))
		}
		r.wantAll()
	})
}

func TestCleanRestartsDuringAnOutageLeaveNoGap(t *testing.T) {
	onFakeClock(t, func(*rig) {}, func(r *rig) {
		r.run(time.Second, 100)
		r.bucket.set(unavailable)
		r.Note(host.Event{Time: time.Now().UnixMicro(), Command: "FLUSHALL"})
		for range 2 {
			r.run(3*time.Second, 100_000)
			r.Close()
			r.start()
		}
		r.run(time.Second, 100)
		r.wantAll()
		streams, _ := Streams(r.Context(), r.bucket)
		events, _ := streams[0].Events(r.Context(), r.bucket)
		if _, err := os.Stat(r.pendingPath()); err == nil || len(events) != 1 {
			r.Errorf("the file stays (%v), or the events are %v", err == nil, events)
		}
	})
}

func TestPendingCommitsThatTheStoreRepeats(t *testing.T) {
	for _, released := range []int{0, 45} { // the log begins before the file's first commit, or after it
		onFakeClock(t, func(r *rig) { r.repeats = []repeated{} }, func(r *rig) {
			r.run(2*time.Second, 100_000)
			r.run(2*time.Second, 0)
			r.bucket.set(unavailable)
			r.Note(host.Event{Time: time.Now().UnixMicro(), Command: "FLUSHALL"})
			r.run(3*time.Second, 100)
			r.Close()
			r.repeats = r.repeats[released:]
			r.start()
			r.run(3*time.Second, 0)
			if _, err := os.Stat(r.pendingPath()); err != nil {
				r.Errorf("the file is gone before its commits are archived: %v", err)
			}
			r.wantAll()
			streams, _ := Streams(r.Context(), r.bucket)
			events, _ := streams[0].Events(r.Context(), r.bucket)
			if _, err := os.Stat(r.pendingPath()); err == nil || len(events) != 1 {
				r.Errorf("the file stays (%v), or the events are %v", err == nil, events)
			}
		})
	}
}

func TestMissingMountBeginsNoArchive(t *testing.T) {
	mount := filepath.Join(t.TempDir(), "mount")
	open := func(r *rig) {
		r.options.Path = mount
		r.bucket.Bucket, _ = bucket.Open(bucket.Options{URL: "file://" + mount})
	}
	onFakeClock(t, open, func(r *rig) {
		r.Close()
		if os.Rename(mount, mount+".away") != nil || os.Mkdir(mount, 0o700) != nil {
			r.Fatal("cannot unmount")
		}
		open(r)
		r.start()
		r.run(3*time.Second, 100)
		if err := os.Remove(mount); err != nil || !strings.Contains(r.status().Error, "mount its file system") {
			r.Fatalf("the mount point: %v; status %+v", err, r.status())
		}
		if err := os.Rename(mount+".away", mount); err != nil {
			r.Fatal(err)
		}
		r.wantAll()
	})
}

// The process dies when a later segment has arrived, and an earlier one has not.
func TestOvertakingSegmentIsNoGap(t *testing.T) {
	n := newNode(t)
	n.CheckpointEvery = time.Hour
	n.settle()
	end := n.contents()[0].End()
	for range 4 {
		n.write(200 << 10)
	}
	first := fmt.Sprintf("-%016x-", n.w.cut.Last.Number)
	n.bucket.refuses = func(name string) bool { return strings.Contains(name, commitsDir+"/") && strings.Contains(name, first) }
	n.must(n.step())
	n.w = nil
	if c := n.contents()[0]; len(c.Segments) == 0 || c.End() > end {
		t.Errorf("with the segments %v the stream ends at %d, want at most %d", c.Segments, c.End(), end)
	}
	n.settle()
	c := n.contents()[0]
	if reach := c.Reach(); len(reach) != 1 || reach[0].To != *n.now || n.Status(0).Gaps != 0 {
		t.Errorf("reach %v at %d", reach, *n.now)
	}
	n.audit(c, mathrand.New(mathrand.NewPCG(1, 1)))
}

// The leader dies when the parts of a checkpoint have arrived, and the commits before it have not.
func TestCheckpointDoesNotOvertakeCommits(t *testing.T) {
	n := newNode(t)
	n.settle()
	n.write(1)
	n.must(n.step())
	n.write(1)
	n.CheckpointEvery = time.Second
	n.bucket.refuses = func(name string) bool { return strings.Contains(name, commitsDir) }
	n.must(n.step())
	n.w = nil
	n.settle()
	if reach := n.contents()[0].Reach(); reach[0].To != *n.now {
		t.Errorf("reach %v at %d", reach, *n.now)
	}
}

func TestCheckpointDoesNotWaitForPruning(t *testing.T) {
	onFakeClock(t, func(r *rig) { r.options.CheckpointEvery = 5 * time.Second }, func(r *rig) {
		r.bucket.set(func(method, name string) (time.Duration, error) {
			if method == "LIST" && strings.HasSuffix(name, checkpointsDir) {
				return time.Hour, nil
			}
			return 0, nil
		})
		r.run(10*time.Second, 100)
		last := r.status().LastCheckpoint
		if r.run(10*time.Second, 100); r.status().LastCheckpoint == last {
			r.Error("no checkpoint was taken")
		}
	})
}
