package persistence

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

func TestBoundariesFollowTheData(t *testing.T) {
	testtier.Slow(t)
	for seed := range testseed.Range(uint64(20)) {
		rng := rand.New(rand.NewPCG(seed, 5))
		var live liveRows
		var b boundaries
		for range 20 {
			s, prefix := newSampler(weightOf(live.samples)+1<<20), byte(rng.IntN(4))
			for range rng.IntN(3000) {
				key := []byte{prefix, byte(rng.IntN(256)), byte(rng.IntN(256))}
				s.add(key, 1000, key, 1000)
			}
			if gone := byte(rng.IntN(12)); gone < 4 {
				live.remove(new(writeBuffer), []keyRange{{[]byte{gone}, []byte{gone + 1}}})
			}
			live.add(s.taken)
			size := max(weightOf(live.samples)/wantedSegments, 64<<10)
			b = b.rebalanced(&live, size)
			if !slices.IsSortedFunc(b, bytes.Compare) || len(slices.CompactFunc(slices.Clone(b), bytes.Equal)) != len(b) ||
				len(b) > 2*wantedSegments || len(live.samples) > 2*wantedSamples {
				t.Fatalf("seed %d: %d samples with the boundaries %q", seed, len(live.samples), b)
			}
			for i := range len(b) + 1 {
				if n := weightOf(live.within(b.span(i).from, b.span(i).to)); n > 2*size {
					t.Fatalf("seed %d: segment %d has %d live bytes, want at most %d", seed, i, n, 2*size)
				}
			}
		}
	}
}

func TestChoiceOfASegment(t *testing.T) {
	const mb = 1 << 20
	roomy := situation{unit: mb, buffer: mb, headroom: 1000 * mb, room: 1000 * mb}
	idle, full, cramped := roomy, roomy, roomy
	idle.idle, full.headroom, cramped.room = true, 0, 5*mb
	for _, c := range []struct {
		name   string
		now    situation
		gains  [2]int64 // in MB; the segments have 10 and 4 MB of live data
		level0 int      // of the second
		want   int
	}{
		{"little garbage", roomy, [2]int64{5, 1}, 1, -1},
		{"the same when idle", idle, [2]int64{5, 1}, 1, 0},
		{"the same on a full disk", full, [2]int64{5, 1}, 1, 0},
		{"the larger share, not the larger gain", roomy, [2]int64{10, 5}, 1, 1},
		{"only what fits", cramped, [2]int64{20, 1}, 1, 1},
		{"not worth it", full, [2]int64{1, 0}, 1, -1},
		{"many tables", roomy, [2]int64{0, 0}, maxBusyTables, 1},
	} {
		s := &survey{live: 14 * mb, bytes: (14 + c.gains[0] + c.gains[1]) * mb, segments: []segment{
			{last: []byte("a"), cost: 10 * mb, gain: c.gains[0] * mb, level0: 1},
			{last: []byte("b"), cost: 4 * mb, gain: c.gains[1] * mb, level0: c.level0}}}
		chosen := c.now.choose(s)
		if got := slices.Index([]*segment{&s.segments[0], &s.segments[1]}, chosen); got != c.want {
			t.Errorf("%s: segment %d, want %d", c.name, got, c.want)
		}
	}
}

// Releases up to 0.3.0 let Pebble fill several levels.
func TestLevelsOfOldStoresAreCompacted(t *testing.T) {
	fs := vfs.NewMem()
	o := spaceOptions(t, fs)
	c := newChurn(t, o, 1)
	c.setMany(0, 3000, func() int { return 1000 })
	mustClose(t, c.s)
	old, err := pebble.Open("d/store", &pebble.Options{FS: fs, Comparer: comparer, DisableWAL: true, LBaseMaxBytes: 64 << 10,
		L0CompactionThreshold: 1, TargetFileSizes: [7]int64{32 << 10}, Logger: logger{&c.s.Tables}})
	if err != nil {
		t.Fatal(err)
	}
	middle := func(m *pebble.Metrics) (n int64) {
		for _, level := range m.Levels[1:bottomLevel] {
			n += level.TablesCount
		}
		return n
	}
	proctest.Await(t, "tables in the levels between", func() bool {
		it, _ := old.NewIter(&pebble.IterOptions{LowerBound: []byte("k"), UpperBound: []byte("l")})
		for it.First(); it.Valid(); it.Next() {
			if c.rng.IntN(20) == 0 {
				_ = old.Set(it.Key(), it.Value(), pebble.NoSync)
			}
		}
		return it.Close() == nil && old.Flush() == nil && middle(old.Metrics()) > 2
	})
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	c.s = mustOpen(t, o)
	want := c.ks.Digest()
	if c.ks = mustLoad(t, c.s); c.ks.Digest() != want {
		t.Fatal("the store has changed")
	}
	c.setMany(0, 1000, func() int { return 1000 })
	proctest.Await(t, fmt.Sprint("the end of ", middle(c.s.db.Metrics()), " tables"), func() bool { return middle(c.s.db.Metrics()) == 0 })
	if mustLoad(t, c.s).Digest() != c.ks.Digest() {
		t.Error("compactions have changed the store")
	}
	mustClose(t, c.s)
}

// Garbage that compresses well must not make the live rows beside it look small, and so be compacted after every flush.
func TestMixedCompressionIsCalibrated(t *testing.T) {
	c := newChurn(t, spaceOptions(t, vfs.NewMem()), 1)
	defer mustClose(t, c.s)
	for i := range 2000 {
		c.begin()
		c.ks.DB(0).SetString(fmt.Append(nil, "zeros", i), make([]byte, 3000), engine.NoTTL)
		c.ks.End()
		c.sizes[fmt.Sprint("zeros", i)] = 3000
		c.commit()
		if i%20 == 0 {
			c.setMany(i, 20, func() int { return 1000 })
		}
	}
	c.remove(func(size int) bool { return size == 3000 })
	proctest.Await(t, "a sample that weighs what the live rows do", func() bool {
		c.s.live.mu.Lock()
		defer c.s.live.mu.Unlock()
		return weightOf(c.s.live.samples) > c.live()*2/3
	})
}

// The first flushes of a growing store cross the boundaries that it gets later. Left alone, they link all segments, and a full
// disk has no room to compact any.
func TestGrowthLeavesCompactionsSmall(t *testing.T) {
	o := spaceOptions(t, vfs.NewMem())
	c := newChurn(t, o, 1)
	defer mustClose(t, c.s)
	c.setMany(0, int(12*o.MemTableSize/2000), func() int { return 2000 })
	proctest.Await(t, "segments that can be compacted in a small space", func() bool {
		s, _ := c.s.nextSegment()
		return !slices.ContainsFunc(s.segments, func(g segment) bool { return g.cost > o.MemTableSize+c.live()/8 })
	})
}

// Collections that come and go leave range tombstones, which are far too small to count as garbage.
func TestTombstonesAreCompacted(t *testing.T) {
	tables, err := OpenTables(Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer tables.Close()
	var index uint64
	flush := func(tombstones int) {
		var b pebble.Batch
		index++
		for i := range tombstones {
			object := fmt.Appendf(nil, "o%06d-%06d", i, index)
			_ = b.DeleteRange(object, append(object, 0xff), nil)
		}
		tables.Apply(index, 1, b.Repr())
		tables.Persist(index)
	}
	for range 4 {
		flush(maxTombstones / 4)
	}
	proctest.Await(t, "tables without tombstones", func() bool {
		tables.compactor.wake.send() // as the next flush would
		levels, _ := tables.db.SSTables(pebble.WithProperties())
		return !slices.ContainsFunc(slices.Concat(levels...), func(t pebble.SSTableInfo) bool { return t.Properties.NumDeletions > 0 })
	})
}
