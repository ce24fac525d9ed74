package wal

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/evald/evald/tests/testutil/testseed"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// appendPrepared appends small records until done, with a call of Prepare before each.
func appendPrepared(l letters, done func() bool) {
	for !done() {
		must(l.t, l.Prepare())
		l.add("x")
	}
}

func TestPreparedAppendsOnlyWrite(t *testing.T) {
	for _, kept := range []uint64{0, 100, 130, 1000} { // a file has 134 records
		appending := false
		l := newLetters(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if appending && op.Kind != errorfs.OpFileWriteAt {
				t.Fatalf("with %d records kept, Append waits for operation %v on %s", kept, op.Kind, op.Path)
			}
			return nil
		})), "")
		for range 3000 {
			appending = true
			l.add("x")
			appending = false
			must(t, l.Release(min(l.Closed()+1, max(l.Newest(), kept)-kept)))
			must(t, l.Prepare())
		}
		if most := int(kept/134) + 3; len(l.files) > most {
			t.Errorf("%d files for %d records, want at most %d", len(l.files), kept, most)
		}
	}
}

func TestLossOfTheActiveFileIsNoticed(t *testing.T) {
	rotate := func(l letters) { appendPrepared(l, func() bool { return l.Closed() > 0 }) }
	for name, steps := range map[string]func(letters){
		"before a rotation":  func(l letters) { appendPrepared(l, func() bool { return len(l.files) > 1 }) },
		"after Sync":         func(l letters) { rotate(l); must(t, l.Sync()) },
		"after SyncRotation": func(l letters) { rotate(l); must(t, l.SyncRotation()) },
		"after a restart":    func(l letters) { rotate(l); l.restart() },
		"during a restart": func(l letters) {
			rotate(l)
			again := New(l.o)
			must(t, again.Recover(0, func(Record) error { return nil }))
			must(t, again.SyncRotation())
		},
	} {
		fs := vfs.NewCrashableMem()
		l := newLetters(t, fs, "")
		steps(l)
		fs = fs.CrashClone(vfs.CrashCloneCfg{})
		lost := l.path(l.active().id)
		must(t, fs.Remove(lost))
		err := New(testOptions(fs)).Recover(l.Newest()+1, func(Record) error { return nil })
		if _, ok := errors.AsType[Damage](err); !ok || !strings.Contains(err.Error(), lost) {
			t.Errorf("%s: Recover = %v, want that %s is missing", name, err, lost)
		}
	}
}

// A coldFile counts the blocks that the kernel would have to read for its writes.
type coldFile struct {
	vfs.File
	cached map[int64]bool
	reads  int
}

func (f *coldFile) WriteAt(p []byte, at int64) (int, error) {
	for b, end := at/block, at+int64(len(p)); b*block < end; b++ {
		if !f.cached[b] && (b*block < at || (b+1)*block > end) {
			f.reads++
		}
		f.cached[b] = true
	}
	return f.File.WriteAt(p, at)
}

func TestOverwritingReadsNothing(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.First(), 1))
	l := letters{New(Options{FS: vfs.NewMem(), FileSize: 16 << 20}), t}
	must(t, l.Create(1))
	f, err := l.room(l.o.FileSize)
	must(t, err)
	cold := &coldFile{File: f.File, cached: map[int64]bool{0: true}}
	f.File = cold
	var want strings.Builder
	for f.end < 15<<20 {
		toBlockEnd := 2*block - int(HeadSize+f.end+recordHeader)%block
		n := []int{rng.IntN(300), toBlockEnd, toBlockEnd + 1, toBlockEnd - 1 - rng.IntN(recordHeader)}[rng.IntN(4)]
		if rng.IntN(10) == 0 {
			n += retained
		}
		data := strings.Repeat(string(rune('a'+rng.IntN(26))), n)
		_, err := l.Append(Record{Data: []byte(data)})
		must(t, err)
		want.WriteString(data)
	}
	var got strings.Builder
	must(t, New(l.o).Recover(0, func(r Record) error { got.Write(r.Data); return nil }))
	if cold.reads > 0 || got.String() != want.String() {
		t.Errorf("%d blocks were read, and %d of %d bytes recovered", cold.reads, got.Len(), want.Len())
	}
}

// A log with many released files rotates several times between two syncs. The power fails after each append.
func TestRotationsWithoutSync(t *testing.T) {
	for seed := range testseed.Range(uint64(30)) {
		rng := rand.New(rand.NewPCG(seed, 4))
		fs := vfs.NewCrashableMem()
		j := newJournal(t, testOptions(fs))
		for range 25 {
			must(t, j.add(4))
		}
		must(t, j.Release(j.Newest()))
		synced := 0
		for i := range 30 {
			if i <= int(seed%2) || i == 20 { // the release counts after the second sync
				must(t, j.Sync())
				synced = len(j.places)
			}
			must(t, j.add(4))
			clone := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 30, RNG: rng})
			if _, oldest, newest, err := j.reopen(testOptions(clone)); err != nil || oldest > 100 || int(newest) < synced {
				t.Fatalf("seed %d, append %d: records %d to %d and error %v, want 100 to %d", seed, i, oldest, newest, err, synced)
			}
		}
	}
}

// A torn record destroys the old content of its file. Another record must then say that this was released.
func TestReuseWaitsForTheRelease(t *testing.T) {
	fs, rng := vfs.NewCrashableMem(), rand.New(rand.NewPCG(testseed.First(), 5))
	l := newLetters(t, fs, strings.Repeat("x", 200))
	must(t, errors.Join(l.Release(l.Newest()), l.Sync()))
	_, err := l.Append(Record{Data: make([]byte, block*3/2)})
	must(t, err)
	for range 100 {
		clone := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rng})
		must(t, New(testOptions(clone)).Recover(0, func(Record) error { return nil }))
	}
}
