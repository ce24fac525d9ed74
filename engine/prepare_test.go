package engine_test

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/stream"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// bulkWork makes changes of hundreds of elements.
type bulkWork struct {
	*rand.Rand
	db *engine.DB
}

func (w bulkWork) element() []byte {
	return fmt.Append(nil, w.IntN(2000), strings.Repeat("x", w.IntN(4)*w.IntN(40)))
}

func (w bulkWork) op() {
	kind := w.IntN(4)
	key, n := fmt.Appendf(nil, "%d:%d", kind, w.IntN(2)), w.IntN(1+w.IntN(700))
	other := fmt.Appendf(nil, "%d:%c", kind, '0'+'1'-key[2])
	switch {
	case w.IntN(25) == 0:
		w.db.Delete(key)
	case w.IntN(25) == 0 && w.db.Has(key):
		w.db.Rename(key, other)
	case w.IntN(25) == 0 && w.db.Has(key):
		w.db.Copy(key, w.db, other)
	default:
		[...]func([]byte, int){w.list, w.stream, w.zset, w.hash}[kind](key, n)
	}
}

func (w bulkWork) list(key []byte, n int) {
	l, _ := w.db.ListForUpdate(key)
	switch w.IntN(7) {
	case 0, 1:
		l.Trim(min(n, l.Len()), l.Len()-w.IntN(2)*w.IntN(1+l.Len()/2))
	case 2:
		l.Remove(w.element(), 0)
	default:
		for push := [...]func([]byte){l.PushHead, l.PushTail}[w.IntN(2)]; n > 0; n-- {
			push(w.element())
		}
	}
	l.Finish(engine.EventList, "change", 1)
}

func (w bulkWork) stream(key []byte, n int) {
	s, _ := w.db.StreamForUpdate(key)
	if !s.Exists() {
		s.Create()
	}
	spec := stream.TrimSpec{MaxLen: uint64(w.IntN(2) * n), ByID: w.IntN(2) == 0, MinID: stream.ID{Ms: s.Data().FirstID().Ms + uint64(n)}}
	if spec.Approximate = w.IntN(2) == 0; spec.Approximate {
		spec.Limit = int64(w.IntN(2) * w.IntN(300))
	}
	if w.IntN(3) == 0 {
		plain := s.Data().Clone(func(int) {})
		if got, want := s.Trim(spec), plain.Trim(spec, nil); got != want || s.Data().FirstID() != plain.FirstID() {
			panic(fmt.Sprintf("a trim by %+v has removed %d entries, want %d", spec, got, want))
		}
		return
	}
	for range n {
		s.Add(stream.ID{Ms: s.Data().Meta().LastID.Ms + 1}, [][]byte{[]byte("f"), w.element()})
	}
}

func (w bulkWork) zset(key []byte, n int) {
	z, _ := w.db.ZSetForUpdate(key)
	if from := w.IntN(1 + z.Len()/2); w.IntN(2) == 0 {
		z.RemoveRange(from, from+n)
	} else {
		for range n {
			z.Set(w.element(), float64(w.IntN(100)))
		}
	}
	z.Finish(engine.EventZSet, "change", 1)
}

func (w bulkWork) hash(key []byte, n int) {
	h, _ := w.db.HashForUpdate(key)
	for remove := w.IntN(2) == 0; n > 0; n-- {
		if field := fmt.Append(nil, w.IntN(500)); remove {
			h.Delete(field)
		} else {
			h.Set(field, w.element())
		}
	}
	h.Finish(engine.EventHash, "change", 1)
}

// unit runs a unit, which is rolled back now and then: at its end, or at a random yield point. At other yield points, it is suspended for a
// unit on another key, whose turn is written to rows.
func (w bulkWork) unit(ks *engine.Keyspace, rows engine.RowWriter) (err error) {
	before := ks.Digest()
	ks.Begin(true)
	ks.TrackReads()
	defer func() {
		ks.OnRest = nil
		if p := recover(); p == (engine.Conflict{}) {
			if ks.Rollback(); ks.Digest() != before {
				err = errors.New("a rollback has left something behind")
			}
		} else if p != nil {
			panic(p)
		}
	}()
	ks.OnRest = func() {
		if w.IntN(40) == 0 {
			panic(engine.Conflict{})
		}
		if a, _ := ks.Suspend(true); a != nil {
			hook := ks.OnRest
			ks.OnRest = nil
			ks.Begin(true)
			w.db.SetString([]byte("other"), w.element(), engine.NoTTL)
			w.db.Delete([]byte("other"))
			ks.End()
			ks.EncodeTurn(rows)
			ks.OnRest = hook
			ks.Resume(a)
		}
	}
	for range 1 + w.IntN(4) {
		w.op()
	}
	if w.IntN(3) > 0 {
		ks.Prepare(math.MaxInt64)
	}
	if w.IntN(8) == 0 {
		panic(engine.Conflict{})
	}
	ks.End()
	return nil
}

// Whatever way large changes take, the store, a follower and a repaired leader end up with the same data.
func TestBulkChanges(t *testing.T) {
	testtier.Slow(t)
	for seed := range testseed.Range(uint64(12)) {
		leader, follower, stored := enginetest.New(seed), enginetest.New(seed), &enginetest.Rows{}
		leader.MinBulk = 40
		w, applier := bulkWork{rand.New(rand.NewPCG(seed, 6)), leader.DB(0)}, follower.NewApplier()
		for turn := range int64(60) {
			check := func(errs ...error) {
				if err := errors.Join(errs...); err != nil {
					t.Fatalf("seed %d, turn %d: %v", seed, turn, err)
				}
			}
			var e entry
			leader.BeginTurn(1_700_000_000_000_000 + turn)
			leader.RaiseFormat()
			for left := 1 + w.IntN(3); left > 0 && !leader.TurnPrepared(); left-- {
				check(w.unit(leader, &e))
			}
			leader.EncodeTurn(&e)
			if turn > 0 && w.IntN(6) == 0 { // the turn is not committed
				var d engine.Divergence
				e.writeTo(&d)
				d.Committed()
				a := leader.NewApplier()
				a.Begin()
				check(a.Repair(&d, stored.Scan), a.End())
			} else {
				e.writeTo(stored)
				check(e.apply(applier))
			}
			check(errors.Join(leader.Check()...), errors.Join(follower.Check()...), stored.Verify(leader))
			if leader.Digest() != follower.Digest() {
				check(errors.New(enginetest.Diff(leader, follower)))
			}
		}
	}
}

type rowCount struct{ rows, ranges int }

func (c *rowCount) Set(_, _ []byte)         { c.rows++ }
func (c *rowCount) Delete([]byte)           { c.rows++ }
func (c *rowCount) DeleteRange(_, _ []byte) { c.ranges++ }

// A node of an older release would ignore a range within a list.
func TestTrimIsOneRange(t *testing.T) {
	ks, key := engine.New(engine.Options{Random: rand.Uint64}), []byte("list")
	ks.MinChunked = math.MaxInt
	change := func(f func(*engine.List)) (c rowCount) {
		ks.BeginTurn(1)
		ks.Begin(true)
		l, _ := ks.DB(0).ListForUpdate(key)
		f(&l)
		ks.End()
		ks.EncodeTurn(&c)
		return c
	}
	change(func(l *engine.List) {
		for range 100_000 {
			l.PushTail([]byte("element"))
		}
	})
	if got := change(func(l *engine.List) { l.Trim(50_000, l.Len()) }); got.ranges != 1 || got.rows >= 1000 {
		t.Errorf("a trim writes %d rows and %d ranges", got.rows, got.ranges)
	}
}
