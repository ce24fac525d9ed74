package persistence

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/crashfs"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// storedRows returns the rows of a store that are not its own.
func storedRows(t *testing.T, s *Store) map[string]string {
	t.Helper()
	got := map[string]string{}
	err := s.ReadRows(func(scan engine.RowScanner) error {
		return scan([]byte("a"), nil, func(key, value []byte) error {
			got[string(key)] = string(value)
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// TestRowsAgainstModel commits random rows, with flushes and kills in between. Keys share long prefixes and differ in trailing
// zeros. Values are edits of the previous ones, in every size that is stored differently. Some flushes need several tables.
func TestRowsAgainstModel(t *testing.T) {
	testtier.Slow(t)
	seeds := uint64(8)
	if testing.Short() {
		seeds = 4 // one for each choice of sizes
	}
	for seed := range testseed.Range(seeds) {
		rng, fs := rand.New(rand.NewPCG(seed, 1)), crashfs.New()
		o := testOptions(t, fs)
		o.MemTableSize, o.Memory, o.LargeBytes = 16<<10<<rng.IntN(13), 128<<20, 1<<10<<rng.IntN(10)
		sizes := []int{0, 5, 300, 3000, 3000}
		switch seed % 4 {
		case 0:
			sizes, o.MemTableSize = append(sizes, maxPaged, maxPaged+1, 3*maxPaged), 64<<20
		case 1:
			sizes = sizes[:2]
		}
		s, want := mustOpen(t, o), map[string]string{}
		key := func() string {
			k := "b" + strings.Repeat("p", []int{0, 6, 14, 70, 126}[rng.IntN(5)])
			for range rng.IntN(5) {
				k += string("\x00a\xff"[rng.IntN(3):][:1])
			}
			return k
		}
		for range 100 {
			w := s.Batch()
			for range rng.IntN(20) {
				switch k, n := key(), rng.IntN(100); {
				case n == 0:
					to := key()
					if seed%4 == 0 { // few rows, so that the tables stay large
						to = k + "\x01"
					}
					w.DeleteRange([]byte(k), []byte(to))
					maps.DeleteFunc(want, func(row, _ string) bool { return k <= row && row < to })
				case n < 15:
					w.Delete([]byte(k))
					delete(want, k)
				case n < 60 && want[k] != "":
					want[k] = string(edited(rng, []byte(want[k])))
					w.Set([]byte(k), []byte(want[k]))
				default:
					want[k] = string(randomBytes(rng, sizes[rng.IntN(len(sizes))]))
					w.Set([]byte(k), []byte(want[k]))
				}
			}
			s.Commit(s.last + 1)
			switch rng.IntN(100) {
			case 0:
				s.applySoon()
			case 1, 2:
				waitDurable(s, s.last)
				fs = fs.CrashClone(vfs.CrashCloneCfg{})
				mustClose(t, s)
				o.FS = fs
				s = mustOpen(t, o)
			default:
				if rng.IntN(2) == 0 {
					waitDurable(s, s.last)
				}
			}
		}
		if got := storedRows(t, s); !maps.Equal(got, want) {
			t.Fatalf("seed %d: the store has %d rows, want %d with the same values", seed, len(got), len(want))
		}
		if err := s.db.CheckLevels(nil); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		mustClose(t, s)
	}
}

// TestRangeDeleteAcrossTables: a range delete removes the older rows on both sides of the place where a flush begins a table.
func TestRangeDeleteAcrossTables(t *testing.T) {
	o := testOptions(t, vfs.NewMem())
	o.MemTableSize, o.Memory = 64<<20, 128<<20
	s, want := mustOpen(t, o), map[string]string{}
	defer mustClose(t, s)
	for round, value := range []string{"old", strings.Repeat("x", maxTableBytes/100)} {
		w := s.Batch()
		w.DeleteRange([]byte("b"), []byte("c"))
		clear(want)
		for i := round; i < 300; i += 1 + round {
			key := fmt.Sprintf("b%03d", i)
			w.Set([]byte(key), []byte(value))
			want[key] = value
		}
		s.Commit(s.last + 1)
		if got := storedRows(t, s); !maps.Equal(got, want) {
			t.Fatalf("round %d: %d rows, want %d", round, len(got), len(want))
		}
	}
}

// TestHotRowsAreCheap: a field of a 3 KB hash changes 5,000 times. The WAL gets little more than the field, and Pebble nothing yet.
func TestHotRowsAreCheap(t *testing.T) {
	fs := crashfs.New()
	o := testOptions(t, fs)
	o.MemTableSize = 4 << 20
	s, ks, rng := mustOpen(t, o), enginetest.New(1), rand.New(rand.NewPCG(1, 2))
	defer mustClose(t, s)
	ks.Limits.HashMaxListpackEntries, ks.Limits.HashMaxListpackValue = 128, 64
	set := func(db *engine.DB, key, field int) {
		h, _ := db.HashForUpdate([]byte{byte(key)})
		h.Set([]byte{'f', byte(field)}, randomBytes(rng, 55+rng.IntN(5)))
	}
	change(s, ks, func(db *engine.DB) {
		for i := range 20 * 50 {
			set(db, i/50, i%50)
		}
	})
	waitDurable(s, s.last)
	before := s.Metrics()
	const writes = 5000
	for range writes {
		change(s, ks, func(db *engine.DB) { set(db, rng.IntN(20), rng.IntN(50)) })
		waitDurable(s, s.last)
	}
	after := s.Metrics()
	if rows, logged := (after.Bytes-before.Bytes)/writes, (after.LogBytes-before.LogBytes)/writes; rows > 200 || logged > 250 {
		t.Errorf("a write has %d bytes of rows, and logs %d", rows, logged)
	}
	if after.Flushes != before.Flushes {
		t.Errorf("%d flushes", after.Flushes-before.Flushes)
	}
	o.FS = fs.CrashClone(vfs.CrashCloneCfg{})
	if r, err := Check(o, enginetest.New(1)); err != nil || len(r.Faults) > 0 || r.Keys != 20 {
		t.Errorf("the check says %+v, %v", r, err)
	}
	again := mustOpen(t, o)
	defer mustClose(t, again)
	if mustLoad(t, again).Digest() != ks.Digest() {
		t.Error("another state after a crash")
	}
}

func randomBytes(rng *rand.Rand, n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{byte(rng.Uint32()), byte(rng.Uint32()), byte(rng.Uint32())}).Read(b)
	return b
}

// edited replaces a few short parts of b.
func edited(rng *rand.Rand, b []byte) []byte {
	b = bytes.Clone(b)
	for range rng.IntN(4) {
		at := rng.IntN(len(b) + 1)
		b = slices.Replace(b, at, min(at+rng.IntN(60), len(b)), randomBytes(rng, rng.IntN(60))...)
	}
	return b
}

// A commit is durable a moment before the write buffer has it, and SAVE can ask for its flush then.
func TestRequestForALaterFlushIsKept(t *testing.T) {
	tables := mustOpenTables(t, testOptions(t, vfs.NewMem()))
	defer tables.Close()
	index, _ := tables.Applied()
	flushed := make(chan bool, 1)
	go func() { flushed <- tables.Persist(index + 1) }()
	testwait.For(t, "the request", func() bool {
		tables.applier.mu.Lock()
		defer tables.applier.mu.Unlock()
		return tables.applier.asked > index
	})
	tables.applySoon()
	tables.Apply(index+1, 1, nil)
	testwait.For(t, "the flush", func() bool { return len(flushed) > 0 })
}
