package persistence

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// Large values in Pebble.

func pieceOptions(t *testing.T) Options {
	o := testOptions(t, vfs.NewMem())
	o.LargeBytes = 1000
	return o
}

// pieceRows returns how many rows Pebble has for pieces.
func pieceRows(t *testing.T, s *Store) (n int) {
	t.Helper()
	if err := s.settle(); err != nil {
		t.Fatal(err)
	}
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{pieceRow}})
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		n++
	}
	return n
}

// change runs f as a turn of its own, and commits it.
func change(s *Store, ks *engine.Keyspace, f func(db *engine.DB)) {
	ks.BeginTurn(ks.NowMicros() + 1)
	ks.Begin(false)
	f(ks.DB(0))
	ks.End()
	commitTurn(s, ks)
}

// TestPiecesGoWithTheirValue: whatever takes the place of a large value, nothing is left of its pieces, before a restart and after one.
func TestPiecesGoWithTheirValue(t *testing.T) {
	set := func(key string, size int) func(*engine.DB) {
		return func(db *engine.DB) { db.SetString([]byte(key), bytes.Repeat([]byte{'x'}, size), engine.NoTTL) }
	}
	const rows = 1 + 9 // the key, and pieces of 250 bytes: the row has two bytes more than the value
	for what, c := range map[string]struct {
		then func(*engine.DB)
		left int
	}{
		"nothing":             {func(*engine.DB) {}, 2 * rows},
		"a small value":       {set("a", 3), rows},
		"another large value": {set("a", 2248), 2 * rows},
		"a shorter one":       {set("a", 1248), rows + 1 + 5},
		"DEL":                 {func(db *engine.DB) { db.Delete([]byte("a")) }, rows},
		"FLUSHDB":             {func(db *engine.DB) { db.Flush() }, 0},
	} {
		for _, restart := range []bool{false, true} {
			o := pieceOptions(t)
			s, ks := mustOpen(t, o), enginetest.New(1)
			change(s, ks, set("a", 2248))
			change(s, ks, set("b", 2248))
			if n := pieceRows(t, s); n != 2*rows {
				t.Fatalf("%d rows of pieces, want %d", n, 2*rows)
			}
			if restart {
				mustClose(t, s)
				s = mustOpen(t, o)
				ks = mustLoad(t, s)
			}
			change(s, ks, c.then)
			if n := pieceRows(t, s); n != c.left {
				t.Errorf("after %s, restart %v: %d rows of pieces, want %d", what, restart, n, c.left)
			}
			mustClose(t, s)
			s = mustOpen(t, o)
			if mustLoad(t, s).Digest() != ks.Digest() {
				t.Errorf("after %s, restart %v: another state", what, restart)
			}
			mustClose(t, s)
		}
	}
}

// TestHugeBatch: the values of a batch that is never copied lie in pieces, too.
func TestHugeBatch(t *testing.T) {
	testtier.Slow(t)
	o := pieceOptions(t)
	o.LargeBytes = 1 << 20
	s, ks := mustOpen(t, o), enginetest.New(1)
	value := make([]byte, largeBatch)
	rand.NewChaCha8([32]byte{}).Read(value)
	change(s, ks, func(db *engine.DB) {
		db.SetString([]byte("huge"), value, engine.NoTTL)
		db.SetString([]byte("small"), []byte("value"), engine.NoTTL)
	})
	if n := pieceRows(t, s); n != 1+largeBatch/(o.LargeBytes/4) {
		t.Errorf("%d rows of pieces", n)
	}
	mustClose(t, s)
	s = mustOpen(t, o)
	defer mustClose(t, s)
	if mustLoad(t, s).Digest() != ks.Digest() {
		t.Error("another state")
	}
}

// TestPiecesWithoutReference: in an older format, a crash has come when Pebble had the pieces, and not yet the row that refers to them.
func TestPiecesWithoutReference(t *testing.T) {
	o := pieceOptions(t)
	s, ks := mustOpen(t, o), enginetest.New(1)
	change(s, ks, func(db *engine.DB) { db.SetString([]byte("a"), make([]byte, 3000), engine.NoTTL) })
	want := pieceRows(t, s)
	for i, key := range []string{"k\x00\x00\x00b", "k\x00\x00\x00a"} {
		s.eachPiece(uint64(2+i), []byte(key), make([]byte, 3000), func(k, v []byte) { _ = s.db.Set(k, v, pebble.NoSync) })
	}
	if err := s.db.Flush(); err != nil {
		t.Fatal(err)
	}
	if pieceRows(t, s) <= want {
		t.Fatal("there are no pieces")
	}
	mustClose(t, s)
	s = mustOpen(t, o)
	defer mustClose(t, s)
	if n := pieceRows(t, s); n != want {
		t.Errorf("%d rows of pieces, want %d", n, want)
	}
	if mustLoad(t, s).Digest() != ks.Digest() {
		t.Error("another state")
	}
}

// TestLostPieces: a load and a check tell that a piece is missing.
func TestLostPieces(t *testing.T) {
	o := pieceOptions(t)
	s, ks := mustOpen(t, o), enginetest.New(1)
	change(s, ks, func(db *engine.DB) { db.SetString([]byte("a"), make([]byte, 2998), engine.NoTTL) })
	if n := pieceRows(t, s); n != 1+12 {
		t.Fatalf("%d rows of pieces", n)
	}
	if err := errors.Join(s.db.Delete(append(pieceKey(1), 0, 0, 0, 3), pebble.NoSync), s.db.Flush()); err != nil {
		t.Fatal(err)
	}
	const want = "the store in d is corrupt: a value of 3000 bytes is truncated to 2750"
	if err := s.Load(enginetest.New(1), nil); err == nil || err.Error() != want {
		t.Errorf("the load says %v", err)
	}
	mustClose(t, s)
	r, err := Check(o, enginetest.New(1))
	if err != nil || !strings.Contains(fmt.Sprint(r.Faults), want) {
		t.Errorf("the check says %v, %v", r.Faults, err)
	}
}

// TestStoreWithoutPieces opens one of version 3, in which large values lay whole.
func TestStoreWithoutPieces(t *testing.T) {
	o := pieceOptions(t)
	o.LargeBytes = 1 << 20
	s, ks := mustOpen(t, o), enginetest.New(1)
	change(s, ks, func(db *engine.DB) { db.SetString([]byte("a"), make([]byte, 3000), engine.NoTTL) })
	if n := pieceRows(t, s); n != 0 {
		t.Fatalf("%d rows of pieces", n)
	}
	b := s.db.NewBatch()
	_ = b.Set(formatRow, []byte{3}, nil)
	_ = b.Delete(markRow, nil)
	if err := errors.Join(b.Commit(pebble.NoSync), s.db.Flush()); err != nil {
		t.Fatal(err)
	}
	mustClose(t, s)
	o.LargeBytes = 1000
	s = mustOpen(t, o)
	defer func() { mustClose(t, s) }()
	if s.version != rowVersion || pieceRows(t, s) != 0 {
		t.Errorf("version %d, %d rows of pieces", s.version, pieceRows(t, s))
	}
	if ks = mustLoad(t, s); ks.DB(0).Len() != 1 {
		t.Fatal("the value is lost")
	}
	change(s, ks, func(db *engine.DB) { db.SetString([]byte("b"), make([]byte, 3000), engine.NoTTL) })
	mustClose(t, s)
	s = mustOpen(t, o)
	if mustLoad(t, s).Digest() != ks.Digest() {
		t.Error("another state")
	}
}
