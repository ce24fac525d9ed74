package wal

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/tests/testutil/testseed"
)

// TestRestartsWithoutWrites crashes a log whose owner has checkpointed every record that is on disk, and restarts it twice. A
// recycled file still holds old records, which must never become the newest ones of the log.
func TestRestartsWithoutWrites(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for seed := range testseed.Range(uint64(300)) {
		rng := rand.New(rand.NewPCG(seed, 3))
		fs := vfs.NewCrashableMem()
		l := New(testOptions(fs))
		check(l.Create(1))
		add := func(size int) {
			_, err := l.Append(Record{Kind: Commit, Data: make([]byte, size)})
			check(err)
		}
		for range rng.IntN(80) {
			if add(rng.IntN(1500)); rng.IntN(12) == 0 {
				check(errors.Join(l.Sync(), l.Release(l.Newest()+1)))
			}
		}
		add(30 << 10) // its file is too large to be recycled
		for range 1 + rng.IntN(3) {
			add(rng.IntN(3000))
		}
		check(l.SyncRotation())
		first := l.Closed() + 1
		fs = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * rng.IntN(2), RNG: rng})
		for restart := range 3 {
			check(l.Close())
			l = New(testOptions(fs))
			if err := l.Recover(first, func(Record) error { return nil }); err != nil {
				t.Fatalf("seed %d, restart %d: %v", seed, restart, err)
			}
			check(errors.Join(l.Open(), l.Release(first)))
		}
		if l.Wasteful() {
			add(0)
			check(errors.Join(l.Sync(), l.Release(first)))
		}
		for _, f := range l.files {
			if l.oversized(f) {
				t.Fatalf("seed %d: the space of the large record has not returned", seed)
			}
		}
	}
}
