package persistence

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rowpatch"
	"github.com/evald/evald/tests/testutil/crashfs"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testwait"
)

// patchRun writes random rows and patches to a store, and to a model of it.
type patchRun struct {
	t     *testing.T
	fs    *crashfs.FS
	s     *Store
	model enginetest.Rows
	rng   *rand.Rand
}

func (r *patchRun) options(fs vfs.FS) Options {
	o := testOptions(r.t, fs)
	o.LargeBytes = 2000
	return o
}

func rowsOf(scan engine.RowScanner) (rows []string, err error) {
	err = scan([]byte("a"), []byte("z"), func(key, value []byte) error {
		rows = append(rows, fmt.Sprintf("%q %x", key, value))
		return nil
	})
	return rows, err
}

// change writes to a row of its own, which may be in pieces or outside the write buffer's pages, or to some pages.
func (r *patchRun) change(w engine.PatchWriter) {
	key := []byte{'k', byte(r.rng.IntN(4))}
	var old []byte
	_ = r.model.Scan(key, append(key, 0), func(_, value []byte) error { old = value; return nil })
	page := []byte{'p', 0, 0, 0, byte(r.rng.IntN(4))}
	for _, w := range []engine.PatchWriter{w, &r.model} {
		rng := rand.New(rand.NewPCG(uint64(r.s.last), uint64(len(old)+r.model.Patches))) // the same for both
		switch n := rng.IntN(30); {
		case n == 0:
			w.Delete(page)
		case n == 1:
			w.Set(page, randomBytes(rng, rng.IntN(256)))
		case n == 2:
			w.DeleteRange(key, append(key, 0))
		case n == 3 || old == nil:
			w.Set(key, randomBytes(rng, []int{600, 1990, 5000, maxPaged}[rng.IntN(4)]))
		case n < 20:
			if patch, _, ok := rowpatch.Diff([]byte{0}, old, edited(rng, old)); ok {
				w.Patch(key, patch)
			}
		default:
			patch := []byte{8}
			for range rng.IntN(40) {
				patch = rowpatch.AppendWrite(patch, 256*rng.IntN(4)+rng.IntN(250), randomBytes(rng, rng.IntN(6)))
			}
			w.Patch(page[:1], patch)
		}
	}
}

func (r *patchRun) check(what string, s *Store) {
	r.t.Helper()
	want, _ := rowsOf(r.model.Scan)
	var got []string
	if err := s.ReadRows(func(scan engine.RowScanner) (err error) { got, err = rowsOf(scan); return err }); err != nil {
		r.t.Fatalf("%s: %v", what, err)
	}
	if len(want) == 0 || !slices.Equal(got, want) {
		r.t.Fatalf("%s has %d rows that differ from the model's %d", what, len(got), len(want))
	}
}

func (r *patchRun) checkCopy(what string, o Options) {
	r.t.Helper()
	s := mustOpen(r.t, o)
	defer mustClose(r.t, s)
	r.check(what, s)
}

// Patches lie on both sides of flushes, compactions, checkpoints and power losses.
func TestPatchedRowsSurviveEverything(t *testing.T) {
	for seed := range testseed.Range(uint64(4)) {
		r := &patchRun{t: t, fs: crashfs.New(), rng: rand.New(rand.NewPCG(seed, 1))}
		r.s = mustOpen(t, r.options(r.fs))
		for turn := range uint64(250) {
			w := r.s.Batch().(engine.PatchWriter)
			for range 1 + r.rng.IntN(3) {
				r.change(w)
			}
			commit(r.s, turn+1, true)
			waitDurable(r.s, turn+1)
			switch what := fmt.Sprintf("seed %d, turn %d: ", seed, turn); r.rng.IntN(50) {
			case 0, 1, 2, 3:
				r.check(what+"a flush", r.s)
			case 4:
				if err := r.s.db.Compact(context.Background(), []byte("a"), []byte("z"), false); err != nil {
					t.Fatal(err)
				}
			case 5:
				r.checkCopy(what+"the disk after a power loss", r.options(r.fs.CrashClone(vfs.CrashCloneCfg{})))
			case 6:
				o := r.options(r.fs)
				if o.Dir = fmt.Sprint("copy", turn); r.s.Checkpoint(o.Dir) != nil {
					t.Fatal(what + "no checkpoint")
				}
				r.checkCopy(what+"a checkpoint", o)
			}
		}
		r.check("the store", r.s)
		mustClose(t, r.s)
	}
}

func TestManyEditsCauseAFlush(t *testing.T) {
	o := testOptions(t, vfs.NewMem())
	o.MemTableSize, o.LogBytes = 64<<20, 64<<20
	s := mustOpen(t, o)
	defer mustClose(t, s)
	w := s.Batch().(engine.PatchWriter)
	w.Set([]byte("p\x00\x00\x00\x00"), nil)
	w.Patch([]byte("p"), append([]byte{8}, bytes.Repeat(rowpatch.AppendWrite(nil, 0, []byte("x")), maxEdits)...))
	s.Commit(1)
	testwait.For(t, "the flush", func() bool { return s.Metrics().Flushes > 0 })
}

// A compaction that does not reach the row leaves one operand.
func TestMergeWithoutTheRow(t *testing.T) {
	p := &pieces{mark: newSalt()}
	merged := func(includesBase bool, newest []byte, older ...[]byte) []byte {
		m, _ := p.merger().Merge(nil, newest)
		for _, value := range older {
			_ = m.MergeOlder(value)
		}
		value, _, err := m.Finish(includesBase)
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	write := func(at int, text string) []byte {
		return p.appendOperand(nil, rowpatch.AppendWrite(nil, at, []byte(text)))
	}
	operand := merged(false, write(2, "new"), write(1, "old"))
	if got := merged(true, operand, []byte("0123456")); string(got) != "0onew56" {
		t.Errorf("with the row: %q", got)
	}
	if got := merged(true, operand); string(got) != "\x00onew" {
		t.Errorf("without a row: %q", got)
	}
}

// While a flush waits for disk space, its buffer absorbs the later commits.
func TestAbsorbedPatches(t *testing.T) {
	buffer := func(write func(w engine.PatchWriter)) *writeBuffer {
		w, b := &writeBuffer{pool: &pagePool{}}, newBatch()
		if write(b); w.add(b.Batch(), false) != nil {
			t.Fatal("a bad batch")
		}
		return w
	}
	first, second := rowpatch.AppendWrite([]byte{0}, 0, []byte("a")), rowpatch.AppendWrite([]byte{0}, 1, []byte("b"))
	w := buffer(func(w engine.PatchWriter) {
		w.Set([]byte("whole"), []byte("xyz"))
		w.Patch([]byte("edited"), first)
	})
	if err := w.absorb(buffer(func(w engine.PatchWriter) {
		for _, key := range []string{"whole", "edited", "new"} {
			w.Patch([]byte(key), second)
		}
	})); err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string][]byte{"whole": []byte("xbz"), "edited": slices.Concat(first[1:], second[1:]), "new": second[1:]} {
		r := w.find([]byte(key))
		if got, _ := w.value(r); !bytes.Equal(got, want) || r.isEdit() != (key != "whole") {
			t.Errorf("%s = %q, an edit: %v; want %q", key, got, r.isEdit(), want)
		}
	}
}

// Edits that fill empty pages are live data. If they stayed garbage, every flush would be followed by a compaction of all of them.
func TestFilledPagesBecomeLive(t *testing.T) {
	for _, c := range []struct{ rows, merged, want int64 }{{0, 1 << 20, 1 << 20}, {1 << 20, 1 << 20, 1 << 20}, {1 << 20, 3 << 19, 3 << 19}} {
		var l liveRows
		s := newSampler(0)
		for i := range 4096 {
			key := fmt.Append(nil, i)
			if s.addEdit(key, 300); c.rows > 0 {
				s.add(key, int(c.rows/4096), key, 0)
			}
		}
		l.add(s.taken)
		l.calibrate(nil, nil, 0, weightOf(l.samples), c.merged)
		if got := weightOf(l.samples); got < c.want*9/10 || got > c.want || pendingOf(l.samples) > 0 {
			t.Errorf("%+v: %d bytes are live", c, got)
		}
	}
}
