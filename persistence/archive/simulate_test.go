package archive

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/archive/host"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// memory is a bucket that can be down, or lose its replies.
type memory struct {
	mu         sync.Mutex
	objects    map[string][]byte
	down, mute bool
	noList     bool
	refuses    func(name string) bool // a Put
	replaced   []string
}

var errDown = errors.New("down")

func (m *memory) Put(_ context.Context, name string, data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.refuses != nil && m.refuses(name) {
		return errDown
	}
	if old := m.objects[name]; !m.down {
		if old != nil && string(old) != string(data) && strings.HasPrefix(name, "data/") && path.Base(name) != headObject {
			m.replaced = append(m.replaced, name)
		}
		m.objects[name] = data
	}
	if m.down || m.mute {
		return errDown
	}
	return nil
}

func (m *memory) Get(_ context.Context, name string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.down {
		return nil, errDown
	}
	if m.objects[name] == nil {
		return nil, fs.ErrNotExist
	}
	return m.objects[name], nil
}

func (m *memory) List(_ context.Context, dir, after string) (names []string, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.down || m.noList {
		return nil, errDown
	}
	for _, name := range slices.Sorted(maps.Keys(m.objects)) {
		if path.Dir(name) == dir && path.Base(name) > after {
			names = append(names, path.Base(name))
		}
	}
	return names, nil
}

func (m *memory) Delete(_ context.Context, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.objects, name)
	return nil
}

// A node is a real store and a real archiver, whose steps and clock belong to the test. Each commit sets a row of its own,
// named by its time, so the rows of a state list its commits.
type node struct {
	*testing.T
	*Archiver
	bucket  *memory
	db      *persistence.Store
	w       *writer
	now     *int64
	turn    uint64
	commits []int64

	logBytes    int64 // of a WAL file; 0: 4 MB
	bufferBytes int   // 0: 1 MB
}

const second = int64(time.Second / time.Microsecond)

func newNode(t *testing.T) *node {
	n := &node{T: t, bucket: &memory{objects: map[string][]byte{}}, now: new(int64(1000 * second))}
	n.start(t.TempDir())
	return n
}

func (n *node) must(err error) {
	if n.Helper(); err != nil {
		n.Fatal(err)
	}
}

func (n *node) start(dir string) {
	n.Archiver = &Archiver{wake: make(chan struct{}, 1), Options: Options{Bucket: n.bucket, Dir: dir, CheckpointEvery: 20 * time.Second,
		Log: slog.New(slog.DiscardHandler)}}
	n.Archiver.commits.limit, n.Archiver.commits.filled = cmp.Or(n.bufferBytes, 1<<20), func() {}
	db, err := persistence.Open(persistence.Options{Dir: dir, Policy: persistence.No, BallastBytes: -1, SyncEvery: -1,
		LogBytes: cmp.Or(n.logBytes, 4<<20), Tap: n.Tap()})
	n.must(err)
	n.db, n.w, n.turn = db, nil, 0
	n.Cleanup(sync.OnceFunc(func() {
		if n.db == db {
			n.stop()
		}
	}))
}

func (n *node) stop() {
	n.must(n.db.Close())
	n.db = nil
}

func (n *node) write(size int) {
	*n.now += 1000
	stamp := binary.BigEndian.AppendUint64(nil, uint64(*n.now))
	rows := n.db.Batch()
	rows.Set(append([]byte("S"), stamp...), nil)
	rows.Set([]byte("U"), make([]byte, size))
	rows.Set([]byte("!state"), stamp)
	n.turn++
	n.db.Commit(n.turn)
	n.must(n.db.Sync())
	n.commits = append(n.commits, *n.now)
}

// step lets a second pass, and waits for the checkpoint that it begins.
func (n *node) step() (err error) {
	*n.now += second
	n.Report(host.Progress{Identity: host.Identity{Shard: host.Unsharded}, Leads: true, Time: *n.now, Checkpoint: n.db.Checkpoint})
	p, m := n.latest()
	if n.w == nil {
		if n.w, err = n.open(n.Context(), p, m, false); err != nil {
			return err
		}
	}
	for _, p := range []*pace{&n.w.checkpoints, &n.w.prunes} { // their rests count real time
		p.next = p.next.Add(-time.Second)
	}
	for tick := true; err == nil && (tick || len(n.w.jobs.results) > 0); tick = false {
		err = n.w.step(n.Context(), p, m, tick)
		n.w.jobs.running.Wait()
	}
	if errors.Is(err, errReopen) {
		n.w.close()
		n.w = nil
	}
	return err
}

func (n *node) settle() {
	n.bucket.down, n.bucket.mute, n.bucket.refuses = false, false, nil
	for range 3 {
		if n.w != nil {
			n.w.checkpoints.next = time.Time{}
		}
		n.must(n.step())
	}
}

func (n *node) contents() (list []*Contents) {
	streams, err := Streams(n.Context(), n.bucket)
	n.must(err)
	for _, s := range streams {
		c, err := ReadContents(n.Context(), n.bucket, s, false)
		n.must(err)
		if !n.bucket.down && n.w != nil && n.w.stream.Name == s.Name {
			c.PresumeIdle(*n.now)
		}
		list = append(list, c)
	}
	return list
}

// restore returns the commits of the state at an instant.
func (n *node) restore(c *Contents, from Checkpoint, instant int64) (commits []int64, _ error) {
	dir, quiet := n.TempDir(), func(_, _ int64) {}
	defer os.RemoveAll(dir)
	if err := c.Download(n.Context(), n.bucket, from, dir, quiet); err != nil {
		return nil, err
	}
	n.must(persistence.ReadStopped(dir, func(scan engine.RowScanner) error {
		return scan([]byte("S"), []byte("T"), func(key, _ []byte) error {
			commits = append(commits, int64(binary.BigEndian.Uint64(key[1:])))
			return nil
		})
	}))
	err := c.Replay(n.Context(), n.bucket, from, instant, func(c Commit) error {
		commits = append(commits, persistence.CommitTime(c.Rows))
		return nil
	}, quiet)
	return commits, err
}

// audit restores both ends and a random instant of what each checkpoint claims to reach.
func (n *node) audit(c *Contents, r *rand.Rand) {
	for i, span := range c.Reach() {
		for _, instant := range []int64{span.From, span.To, (span.From + r.Int64N(span.To-span.From+1)) / 1000 * 1000} {
			instant = max(instant, span.From)
			got, err := n.restore(c, c.Checkpoints[i], instant)
			n.must(err)
			if before, _ := slices.BinarySearch(n.commits, instant); !slices.Equal(got, n.commits[:before]) {
				n.Fatalf("the state at %d from checkpoint %d has %d commits, want %d", instant, i, len(got), before)
			}
		}
	}
}

func TestSimulate(t *testing.T) {
	testtier.Slow(t)
	for seed := range testseed.Range(uint64(2)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			n, r := newNode(t), rand.New(rand.NewPCG(seed, 1))
			n.settle()
			lossy, began := seed%2 == 1, *n.now
			for range 60 {
				switch k := r.IntN(20); {
				case k < 3:
					n.bucket.down, n.bucket.mute, n.bucket.refuses = k == 0, k == 1, nil
				case k == 6: // later segments overtake those that fail
					salt := fmt.Sprint(r.Uint64())
					n.bucket.refuses = func(name string) bool {
						return checksum(name, []byte(salt))%2 == 0 && strings.Contains(name, commitsDir)
					}
					if lossy {
						for range 4 {
							n.write(200 << 10)
						}
					}
				case k == 3: // as after a failover
					n.w = nil
				case k == 4 && lossy:
					n.stop()
					n.start(n.Dir)
				case k == 5 && lossy:
					for range 8 {
						n.write(200 << 10)
					}
				}
				for range r.IntN(3) * r.IntN(3) {
					n.write(r.IntN(9000))
				}
				_ = n.step()
			}
			n.settle()
			list := n.contents()
			if len(list) != 1 || len(n.bucket.replaced) > 0 {
				t.Fatalf("%d streams; replaced: %v", len(list), n.bucket.replaced)
			}
			n.audit(list[0], r)
			reach := list[0].Reach()
			if reach[len(reach)-1].To != *n.now || n.Status(*n.now).Lag != 0 {
				t.Errorf("the present, %d, is not restorable: %v", *n.now, reach)
			}
			if !lossy && (reach[0].From > began || reach[0].To != *n.now || n.Status(0).Gaps != 0) {
				t.Errorf("a gap although nothing was lost: %v", reach)
			}
		})
	}
}

func TestOverflowLeavesAGapAndBoundsMemory(t *testing.T) {
	n := newNode(t)
	n.write(1)
	n.settle()
	idleUntil := *n.now
	n.bucket.down = true
	for range 8 { // before the writer can take any
		n.write(200 << 10)
	}
	for range 20 {
		n.write(200 << 10)
		_ = n.step()
	}
	if s := n.Status(*n.now); s.Gaps != 1 || s.Lag < 20*second || s.Buffered > 1<<20+2*chunkBytes {
		t.Errorf("during the outage: %+v", s)
	}
	n.settle()
	c := n.contents()[0]
	if reach := c.Reach(); len(reach) != 2 || reach[0].To != idleUntil || reach[1].To != *n.now || n.Status(*n.now).Gaps != 1 {
		t.Errorf("reach %v, want up to %d and up to %d", reach, idleUntil, *n.now)
	}
	n.write(5 << 20) // larger than the buffer
	n.write(1)
	n.settle()
	if s := n.Status(*n.now); s.Gaps != 1 || s.Buffered > chunkBytes {
		t.Errorf("after a large commit: %+v", s)
	}
	n.audit(n.contents()[0], rand.New(rand.NewPCG(1, 1)))
}

// A disk snapshot keeps the store's identity. The archive then has commits that the store never made.
func TestRewoundStoreBeginsAnotherHistory(t *testing.T) {
	for _, writes := range []int{0, 2, 5} {
		n := newNode(t)
		n.write(1)
		n.settle()
		n.stop()
		store, saved := filepath.Join(n.Dir, "store"), filepath.Join(t.TempDir(), "store")
		n.must(files.CopyTree(store, saved))
		n.start(n.Dir)
		n.write(1)
		n.write(1)
		n.settle()
		n.stop()
		old := *n
		names, _ := filepath.Glob(store + "/*")
		for _, name := range names {
			n.must(os.Remove(name))
		}
		n.must(os.CopyFS(store, os.DirFS(saved)))
		n.commits = slices.Clone(n.commits[:1])
		n.start(n.Dir)
		for range writes {
			n.write(1)
		}
		n.settle()
		list, r := n.contents(), rand.New(rand.NewPCG(1, 1))
		if len(list) != 2 || list[0].History == list[1].History {
			t.Fatalf("after %d writes: %d streams", writes, len(list))
		}
		old.audit(list[0], r)
		n.audit(list[1], r)
	}
}

func TestForeignArchiveIsNotWritten(t *testing.T) {
	n, other := newNode(t), newNode(t)
	n.settle()
	before := len(n.bucket.objects)
	other.Bucket = n.bucket
	if err := other.step(); !errors.Is(err, ErrForeign) || len(n.bucket.objects) != before {
		t.Errorf("got %v", err)
	}
}

func TestRetention(t *testing.T) {
	n := newNode(t)
	n.Retention = 50 * time.Second
	run := func(seconds int) {
		for range seconds {
			n.write(1)
			n.must(n.step())
		}
	}
	run(120)
	c := n.contents()[0]
	if first := c.Reach()[0]; first.From > *n.now-50*second || first.From < *n.now-95*second || first.To != *n.now {
		t.Errorf("restorable: %v at %d", first, *n.now)
	}
	parts, _ := n.bucket.List(t.Context(), c.path(partsDir), "")
	if c.Segments[0].Last.Number < c.Checkpoints[0].Number || !strings.HasPrefix(parts[0], c.Checkpoints[0].name()) {
		t.Errorf("kept %v and %s before %v", c.Segments[0], parts[0], c.Checkpoints[0])
	}
	n.audit(c, rand.New(rand.NewPCG(1, 1)))

	// A copy with a shorter retention leaves the original history until that one's own retention has passed.
	n.stop()
	dir := t.TempDir()
	n.must(files.CopyTree(filepath.Join(n.Dir, "store"), filepath.Join(dir, "store")))
	n.start(dir)
	n.Retention, n.CheckpointEvery = time.Second, 10*time.Second
	run(45)
	if list := n.contents(); len(list) != 2 || !slices.Equal(list[0].Reach(), c.Reach()) {
		t.Fatal("the original history has changed")
	}
	run(40)
	for name := range n.bucket.objects {
		if strings.Contains(name, c.Name) {
			t.Fatalf("%s was not pruned", name)
		}
	}
}

func TestFailedPruningIsRetriedSoon(t *testing.T) {
	n := newNode(t)
	n.Retention, n.CheckpointEvery = time.Hour, time.Hour
	n.must(n.step())
	n.bucket.noList, n.w.prunes.next = true, time.Time{}
	if n.must(n.step()); n.Status(0).Error == "" {
		t.Fatal("the failure is not shown")
	}
	n.bucket.noList = false
	if n.settle(); n.Status(0).Error != "" {
		t.Error("the failure is still shown")
	}
}

func TestDamageIsRefused(t *testing.T) {
	n := newNode(t)
	n.settle()
	for range 3 {
		n.write(1)
		n.settle()
	}
	c := n.contents()[0]
	for name, data := range n.bucket.objects {
		if dir := path.Base(path.Dir(name)); dir == streamsDir || path.Base(name) == headObject {
			continue
		}
		flipped := slices.Clone(data)
		flipped[len(data)/2] ^= 1
		for _, bad := range [][]byte{flipped, data[:len(data)-1], seal("another name", nil)} {
			n.bucket.objects[name] = bad
			if _, err := n.restore(c, c.Checkpoints[0], *n.now); !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrForeign) {
				t.Errorf("%s: %v", name, err)
			}
		}
		n.bucket.objects[name] = data
	}
	name := c.path(commitsDir + "/" + c.Segments[1].name())
	data := n.bucket.objects[name]
	content, _, _ := unseal(name, data)
	content[7]++
	n.bucket.objects[name] = seal(name, content)
	if _, err := n.restore(c, c.Checkpoints[0], *n.now); !errors.Is(err, ErrForeign) {
		t.Errorf("a segment that follows another state: %v", err)
	}
	data = data[:len(data)-8]
	data[len(magic)+1]++
	n.bucket.objects[name] = binary.BigEndian.AppendUint64(data, checksum(name, data))
	if _, err := n.restore(c, c.Checkpoints[0], *n.now); err == nil || !strings.Contains(err.Error(), "use a newer evald") {
		t.Errorf("a newer store format: %v", err)
	}
}

func TestAddDoesNotAllocate(t *testing.T) {
	b, rows := buffer{limit: 1 << 20, filled: func() {}}, make([]byte, 100)
	b.Begin(persistence.Position{}, 0)
	if n := testing.AllocsPerRun(1000, func() { b.Add(1, rows) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func FuzzSegment(f *testing.F) {
	f.Add(Segment{Last: persistence.Position{Number: 2}}.name(), appendCommit(make([]byte, 8), 1, make([]byte, 20)))
	f.Fuzz(func(t *testing.T, name string, content []byte) {
		s, _ := parseSegment(name)
		parseCheckpoint(name)
		decodeSegment(s, content, persistence.Position{})
		unseal(name, content)
		_ = parsePending(content, func(pendingHeader) {}, func(uint64, []byte) {})
		if got, _, err := unseal(name, seal(name, content)); err != nil || string(got) != string(content) {
			t.Errorf("round trip: %v", err)
		}
	})
}
