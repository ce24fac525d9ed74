package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/evald/evald/tests/testutil/testseed"
)

func testOptions(fs vfs.FS) Options { return Options{FS: fs, Seed: 5, FileSize: 8 << 10} }

// journal is a log in these tests. Its records are counted by their index, from 1 on. Their term says how often the log had
// been opened, and their data follows from both.
type journal struct {
	*Log
	term   uint64
	places []Place  // of record i+1
	terms  []uint64 // of record i+1
}

// content is the data of a record.
func content(index, term uint64) []byte {
	rng := rand.New(rand.NewPCG(index, term))
	data := make([]byte, rng.IntN(700))
	for i := range data {
		data[i] = byte(rng.Uint32())
	}
	return data
}

func newJournal(t *testing.T, o Options) *journal {
	t.Helper()
	j := &journal{Log: New(o)}
	if err := j.Create(1); err != nil {
		t.Fatal(err)
	}
	return j
}

func (j *journal) add(n int) error {
	records := make([]Record, n)
	for i := range records {
		index := uint64(len(j.places) + i + 1)
		records[i] = Record{Kind: Entry, Group: 3, Term: j.term, Index: index, Data: content(index, j.term)}
	}
	_, err := j.Append(records...)
	for _, r := range records {
		j.places, j.terms = append(j.places, r.At), append(j.terms, r.Term)
	}
	return err
}

// reopen opens the log again, perhaps on another disk. It returns the index of the oldest and the newest record.
func (j *journal) reopen(o Options) (again *journal, oldest, newest uint64, err error) {
	again = &journal{Log: New(o), term: j.term + 1}
	err = again.Recover(0, func(r Record) error {
		if oldest == 0 {
			oldest, newest = r.Index, r.Index-1
			again.places, again.terms = make([]Place, newest), make([]uint64, newest)
		}
		if newest++; r.Index != newest || r.Kind != Entry || r.Group != 3 || !bytes.Equal(r.Data, content(r.Index, r.Term)) {
			return fmt.Errorf("record %d follows record %d, or has changed", r.Index, newest-1)
		}
		if newest > uint64(len(j.terms)) || r.Term != j.terms[newest-1] {
			return fmt.Errorf("record %d of term %d is of an earlier life of the log", r.Index, r.Term)
		}
		again.places, again.terms = append(again.places, r.At), append(again.terms, r.Term)
		return nil
	})
	if err == nil {
		err = again.Open()
	}
	return again, oldest, newest, err
}

// TestCrashes: after a power failure the log has everything that was synced and not released, and no gap.
func TestCrashes(t *testing.T) {
	for seed := range testseed.Range(uint64(450)) {
		rng := rand.New(rand.NewPCG(seed, 2))
		fs := vfs.NewCrashableMem()
		j := newJournal(t, testOptions(fs))
		synced, released := 0, 0 // newest record that was
		for crash := range 5 {
			for range rng.IntN(60) {
				var err error
				switch rng.IntN(4 + 2*int(seed%3)) {
				case 0, 1, 4, 6:
					err = j.add(1 + rng.IntN(4))
				case 5, 7:
					err = j.Prepare()
				case 2:
					err = j.Sync()
					synced = len(j.places)
				case 3:
					if keep := len(j.places) - rng.IntN(60); keep > released && keep <= synced {
						released = keep
						err = j.Release(j.places[released-1].Number + 1)
					}
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			added := len(j.places)
			if rng.IntN(3) > 0 { // else only the process was killed, and the disk may still lose what was not synced
				fs = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: []int{0, 10, 50, 90, 100}[rng.IntN(5)], RNG: rng})
			}
			if err := j.Close(); err != nil {
				t.Fatal(err)
			}
			again, oldest, newest, err := j.reopen(testOptions(fs))
			if err != nil {
				t.Fatalf("seed %d, crash %d: %v", seed, crash, err)
			}
			if oldest == 0 { // all was released
				n := max(synced, released)
				again.places, again.terms, newest = j.places[:n], j.terms[:n], uint64(n)
			}
			if int(newest) < synced || int(newest) > added || int(oldest) > released+1 {
				t.Fatalf("seed %d, crash %d: records %d to %d are there, and %d were released, %d synced, %d added",
					seed, crash, oldest, newest, released, synced, added)
			}
			j, synced = again, int(newest)
		}
		if names, _ := fs.List(""); len(names) > 20 {
			t.Errorf("%d files", len(names))
		}
	}
}

// letters is a log whose records hold a letter each.
type letters struct {
	*Log
	t *testing.T
}

func newLetters(t *testing.T, fs vfs.FS, text string) letters {
	l := letters{New(testOptions(fs)), t}
	if err := l.Create(1); err != nil {
		t.Fatal(err)
	}
	l.add(text)
	return l
}

func (l letters) add(text string) {
	for i := range text {
		if _, err := l.Append(Record{Data: []byte{text[i]}}); err != nil {
			l.t.Fatal(err)
		}
	}
}

// crash loses the record with a number, and returns the log and its text afterwards.
func (l letters) crash(lost int) (again letters, text string) {
	l.t.Helper()
	if _, err := l.active().WriteAt(make([]byte, 8), HeadSize+Size(1)*int64(lost-1)); err != nil {
		l.t.Fatal(err)
	}
	return l.restart()
}

func (l letters) restart() (again letters, text string) {
	l.t.Helper()
	again = letters{New(l.o), l.t}
	err := again.Recover(0, func(r Record) error { text += string(r.Data); return nil })
	if err := errors.Join(err, l.Close(), again.Open()); err != nil {
		l.t.Fatal(err)
	}
	return again, text
}

// TestWhatIsBehindAGapIsErased loses the second of three records. The third must not come back behind another second one.
func TestWhatIsBehindAGapIsErased(t *testing.T) {
	l, text := newLetters(t, vfs.NewMem(), "abc").crash(2)
	if text != "a" {
		t.Errorf("found %q", text)
	}
	l.add("d")
	if _, text = l.restart(); text != "ad" {
		t.Errorf("found %q", text)
	}
}

// TestReleaseWaitsForTheDisk: "c" takes the place of "a" and "b", and is lost, while "d" is not. Then the others are still needed.
func TestReleaseWaitsForTheDisk(t *testing.T) {
	l := newLetters(t, vfs.NewMem(), "ab")
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	l.add("c")
	if err := l.Release(3); err != nil {
		t.Fatal(err)
	}
	l.add("d")
	if _, text := l.crash(3); text != "ab" {
		t.Errorf("found %q", text)
	}
}

// TestDamage changes a log of several files of which everything was synced. Whatever is lost is missed.
func TestDamage(t *testing.T) {
	fs := vfs.NewMem()
	j := newJournal(t, testOptions(fs))
	for i := range 100 {
		if err := errors.Join(j.add(1), j.Sync()); err != nil {
			t.Fatal(err)
		}
		if i == 60 {
			if err := j.Release(j.places[40].Number); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	names, err := fs.List("")
	if err != nil || len(names) < 3 {
		t.Fatal(names, err)
	}
	log := map[string][]byte{}
	for _, name := range names {
		if log[name], err = readWhole(fs, j.path(int(name[4]-'0'))); err != nil {
			t.Fatal(err)
		}
	}
	last := fmt.Sprintf("wal.%d", j.active().id)
	try := func(what, name string, data []byte) {
		t.Helper()
		fs := vfs.NewMem()
		for other, whole := range log {
			if other == name {
				whole = data
			}
			if whole == nil {
				continue
			}
			f, err := fs.Create(other, vfs.WriteCategoryUnspecified)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := f.Write(whole); err != nil {
				t.Fatal(err)
			}
		}
		var damage Damage
		_, oldest, newest, err := j.reopen(testOptions(fs))
		cut := len(data) > 0 && len(data) < len(log[name]) && name == last // that and damage of the last record look like a torn end
		if err == nil && (newest < 99 && !cut || oldest > 41) {
			t.Errorf("%s: opened with the records from %d to %d", what, oldest, newest)
		}
		if err != nil && !errors.As(err, &damage) {
			t.Errorf("%s: %v", what, err)
		}
	}
	for name, whole := range log {
		try(name+" deleted", name, nil)
		try(name+" emptied", name, []byte{})
		for at := 0; at < len(whole); at += 37 {
			changed := bytes.Clone(whole)
			changed[at] ^= 8
			try(fmt.Sprintf("%s changed at %d", name, at), name, changed)
			try(fmt.Sprintf("%s cut at %d", name, at), name, whole[:at])
		}
	}
	o := testOptions(fs)
	o.Seed++
	if _, _, _, err := j.reopen(o); err == nil || !strings.Contains(err.Error(), "belongs to another log") {
		t.Errorf("another log's files: %v", err)
	}
}

// TestReadsBesideWrites reads records while the files are overwritten: what comes is whole, or was released.
func TestReadsBesideWrites(t *testing.T) {
	j := newJournal(t, testOptions(vfs.NewMem()))
	defer j.Close()
	type known struct {
		index uint64
		at    Place
	}
	var newest atomic.Pointer[[]known]
	newest.Store(&[]known{})
	stop, ended := make(chan struct{}), make(chan error)
	var reads, gone atomic.Int64
	go func() {
		defer close(ended)
		for {
			for _, k := range *newest.Load() {
				list, err := j.Read(k.at, int(k.index%3)*500)
				switch {
				case errors.Is(err, ErrReleased):
					gone.Add(1)
				case err != nil:
					ended <- fmt.Errorf("record %d: %w", k.index, err)
					return
				}
				for i, r := range list {
					if index := k.index + uint64(i); r.Kind != Next && (r.Index != index || !bytes.Equal(r.Data, content(index, 0))) {
						ended <- fmt.Errorf("record %d is %+v", index, r)
						return
					}
				}
				reads.Add(1)
			}
			select {
			case <-stop:
				return
			default:
			}
		}
	}()
	for i := 0; i < 3000 || reads.Load() < 3000 || gone.Load() == 0; i++ {
		if err := j.add(1); err != nil {
			t.Fatal(err)
		}
		n := len(j.places)
		if n < 100 {
			continue
		}
		if i%40 == 0 {
			if err := j.Release(j.places[n-50].Number); err != nil {
				t.Fatal(err)
			}
		}
		list := make([]known, 0, 100)
		for at := n - 100; at < n; at++ {
			list = append(list, known{uint64(at + 1), j.places[at]})
		}
		newest.Store(&list)
		select {
		case err := <-ended:
			t.Fatal(err)
		default:
		}
	}
	close(stop)
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// TestNothingAfterAFailure: when a write or a sync has failed, nobody knows what the disk has. So the log takes nothing more.
func TestNothingAfterAFailure(t *testing.T) {
	for _, kind := range []errorfs.OpKind{errorfs.OpFileWriteAt, errorfs.OpFileSyncData} {
		var broken atomic.Bool
		fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == kind && broken.Load() {
				return syscall.EIO
			}
			return nil
		}))
		j := newJournal(t, testOptions(fs))
		if err := errors.Join(j.add(1), j.Sync()); err != nil {
			t.Fatal(err)
		}
		broken.Store(true)
		if err := errors.Join(j.add(1), j.Sync()); !errors.Is(err, syscall.EIO) {
			t.Errorf("a failure was not reported: %v", err)
		}
		broken.Store(false)
		if err := j.add(1); !errors.Is(err, syscall.EIO) {
			t.Errorf("written after a failure: %v", err)
		}
		if err := j.Sync(); !errors.Is(err, syscall.EIO) {
			t.Errorf("synced after a failure: %v", err)
		}
	}
}

func readWhole(fs vfs.FS, path string) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

// TestSlowRemovalSparesNewFiles: Release removes files without the lock, so a new file must not take the name of one of them.
func TestSlowRemovalSparesNewFiles(t *testing.T) {
	var meanwhile func()
	fs := vfs.NewMem()
	o := testOptions(errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if f := meanwhile; op.Kind == errorfs.OpRemove && f != nil {
			meanwhile = nil
			f()
		}
		return nil
	})))
	j := newJournal(t, o)
	nextFiles := func(n int) {
		for range n {
			for id := j.active().id; j.active().id == id; {
				if err := errors.Join(j.add(1), j.Sync()); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	release := func(first uint64) {
		if err := j.Release(first); err != nil {
			t.Fatal(err)
		}
	}
	nextFiles(2)
	release(j.Newest())
	nextFiles(2) // reuses files 0 and 1, so file 2 is the oldest
	first := j.Newest()
	j.unneeded = first // as a later change of files would note
	meanwhile = func() { nextFiles(3) }
	release(first)
	again := New(testOptions(fs))
	if err := again.Recover(first, func(Record) error { return nil }); err != nil || meanwhile != nil || again.Newest() != j.Newest() {
		t.Errorf("%v; the newest record is %d, want %d", err, again.Newest(), j.Newest())
	}
}
