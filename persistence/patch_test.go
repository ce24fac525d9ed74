package persistence

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/crashfs"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
)

// patchRun changes compact hashes of about 2 KB.
type patchRun struct {
	t   *testing.T
	fs  *crashfs.FS
	s   *Store
	ks  *engine.Keyspace
	rng *rand.Rand
}

func newPatchRun(t *testing.T, seed uint64) *patchRun {
	r := &patchRun{t: t, fs: crashfs.New(), ks: enginetest.New(1), rng: rand.New(rand.NewPCG(seed, 1))}
	r.s = mustOpen(t, testOptions(t, r.fs))
	t.Cleanup(func() { mustClose(t, r.s) })
	r.ks.Limits.HashMaxListpackEntries, r.ks.Limits.HashMaxListpackValue = 128, 64
	r.ks.BeginTurn(1)
	r.unit()
	r.ks.EncodeTurn(r.s.Batch())
	r.commit()
	return r
}

// set gives a field a value of that size, after it has filled an absent hash.
func (r *patchRun) set(key []byte, size int) {
	h, _ := r.ks.DB(0).HashForUpdate(key)
	for i := h.Len(); i < 40; i++ {
		h.Set(fmt.Append(nil, "f", i), fmt.Appendf(nil, "v%049x", r.rng.Uint64()))
	}
	h.SetAll([][]byte{fmt.Append(nil, "f", r.rng.IntN(40)), fmt.Appendf(nil, "v%0*x", size-1, r.rng.Uint64())})
}

func (r *patchRun) unit() {
	r.ks.Begin(true)
	r.set([]byte("0"), 50)
	r.ks.End()
}

// encode ends the turn, and reports whether it has a patch.
func (r *patchRun) encode() bool {
	w := r.s.Batch()
	before := r.s.rows.b.Len()
	r.ks.EncodeTurn(w)
	return r.s.rows.b.Len() > before && r.s.rows.b.Len()-before < 1000
}

// commit returns when the write buffer has the turn.
func (r *patchRun) commit() {
	seq := r.ks.Turn() - 1
	commit(r.s, seq, true)
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	for r.s.durable.Load() < seq || r.s.spare == nil {
		r.s.advanced.Wait()
	}
}

// encodePatch repeats a change until it is encoded as a patch, which a busy mutex can prevent.
func (r *patchRun) encodePatch() {
	for range 20 {
		if r.unit(); r.encode() {
			return
		}
		r.commit()
	}
	r.t.Fatal("changing one field always writes the whole hash")
}

func (r *patchRun) flush() {
	newest, _ := r.s.Applied()
	if err := r.s.applyThrough(newest); err != nil {
		r.t.Fatal(err)
	}
}

// check loads what a crash leaves: first with the WAL's version of the rows, and then with the write buffer's.
func (r *patchRun) check() {
	r.t.Helper()
	for _, source := range []string{"WAL", "write buffer"} {
		s := mustOpen(r.t, testOptions(r.t, r.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: r.rng})))
		if mustLoad(r.t, s).Digest() != r.ks.Digest() {
			r.t.Errorf("the %s has other data than the keyspace", source)
		}
		mustClose(r.t, s)
		r.flush()
	}
}

func TestPatchOutlivesAFlush(t *testing.T) {
	r := newPatchRun(t, 1)
	r.encodePatch()
	r.flush()
	r.commit()
	r.check()
}

// The row's flags change together with the field.
func TestPatchOfAHashThatOutgrowsItsEncoding(t *testing.T) {
	r := newPatchRun(t, 1)
	r.encodePatch()
	r.commit()
	r.ks.Begin(true)
	r.set([]byte("0"), 65)
	r.ks.End()
	r.encode()
	r.commit()
	r.check()
}

func TestPatchNeedsACurrentBase(t *testing.T) {
	r := newPatchRun(t, 1)
	r.encodePatch()
	r.s.mu.Lock()
	r.s.handOver(r.ks.Turn() - 1)
	b, seq := r.s.takeBatch()
	r.s.mu.Unlock()
	if r.unit(); r.encode() {
		t.Error("a patch was accepted while the previous commit had not reached the write buffer")
	}
	r.s.giveBack(b, r.s.commit(b, seq))
	r.commit()
	r.check()
}

func (r *patchRun) randomUnit() {
	r.ks.Begin(true)
	for range 1 + r.rng.IntN(2) {
		switch key, db := fmt.Append(nil, r.rng.IntN(8)), r.ks.DB(0); r.rng.IntN(12) {
		case 0:
			db.Delete(key)
		case 1, 2:
			save := r.ks.Savepoint()
			if r.set(key, 50); r.rng.IntN(2) == 0 {
				r.ks.RollbackTo(save)
			}
		case 6, 7:
			r.set(key, 50)
			h, _ := db.HashForUpdate(key)
			h.SetAll([][]byte{[]byte("f3"), fmt.Append(nil, r.rng.Uint64()), []byte("f30"), []byte("two fields")})
		case 3, 4, 5:
			r.set(key, 20+r.rng.IntN(44))
		default:
			r.set(key, 50)
		}
	}
	if r.rng.IntN(8) == 0 {
		r.ks.Rollback()
	} else {
		r.ks.End()
	}
}

func TestPatchedRowsSurviveACrash(t *testing.T) {
	for seed := range testseed.Range(uint64(10)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := newPatchRun(t, seed)
			r.encodePatch()
			r.commit()
			for range 100 {
				for range 1 + r.rng.IntN(3) {
					r.randomUnit()
				}
				if r.encode(); r.rng.IntN(30) == 0 {
					r.flush()
				}
				r.commit()
			}
			r.check()
		})
	}
}

func FuzzPatchInPlace(f *testing.F) {
	text := bytes.Repeat([]byte("0123456789abcdefghijklmnopqrstuvwxyz"), 20)
	f.Add(text, bytes.Replace(text, []byte("abc"), []byte("ABC"), 1))
	f.Add(text, append(text[7:len(text):len(text)], "shifted"...))
	f.Add(text, text[:700])
	f.Fuzz(func(t *testing.T, base, value []byte) {
		got, want := bytes.Clone(base), base
		if delta, ok := appendDelta(nil, base, value); ok && patchInPlace(got, delta[deltaHeader:]) {
			want = value
		}
		if !bytes.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
