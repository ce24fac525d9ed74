package engine

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

// A list grows and shrinks through several size classes, so some edits happen in its block and others in a copy. Some of the new
// elements are views into the list itself.
func TestEditInPlace(t *testing.T) {
	ks, key, r := newTest(t), []byte("k"), rand.New(rand.NewPCG(1, 2))
	var kept [][]byte
	for round := range 3000 {
		ks.Begin(true)
		l, _ := ks.DB(0).ListForUpdate(key)
		want := slices.Clone(kept)
		for range 1 + r.IntN(3) {
			elem := bytes.Repeat([]byte{byte('a' + r.IntN(26))}, 1+r.IntN(60))
			if len(want) > 0 && r.IntN(3) == 0 {
				elem = l.At(r.IntN(len(want)), nil)
			}
			switch at := r.IntN(len(want) + 1); {
			case len(want) > 1 && r.IntN(100) < len(want):
				want = want[1:]
				l.Pop(true, nil)
			case at < len(want) && r.IntN(2) == 0:
				want[at] = bytes.Clone(elem)
				l.Set(at, elem)
			default:
				want = slices.Insert(want, at, bytes.Clone(elem))
				l.Insert(at, elem)
			}
		}
		if r.IntN(3) == 0 {
			ks.Rollback()
		} else {
			ks.End()
			kept = want
		}
		ks.EncodeTurn(rows{})
		ks.Begin(false)
		l, _ = ks.DB(0).List(key)
		var got [][]byte
		for i := range l.Len() {
			got = append(got, l.At(i, nil))
		}
		ks.End()
		if err := ks.Check(); err != nil || !slices.EqualFunc(got, kept, bytes.Equal) {
			t.Fatalf("round %d: the list is %q (%v), want %q", round, got, err, kept)
		}
	}
}

// The room that an edit gets ends with its block. That of a large block begins after a header.
func TestEditStaysInItsBlock(t *testing.T) {
	ks, key, large := newTest(t), []byte("k"), 0
	ks.Begin(true)
	defer ks.End()
	l, _ := ks.DB(0).ListForUpdate(key)
	for l.PushTail(key); l.small(); l.PushTail(key) {
		b := l.editInPlace(key)
		if &b[0] == &l.inline()[0] && *entryBlockWord(l.e)&blockPlace == 0 {
			large++
			if end, size := largeBytes+entryValueOffset(l.e)+cap(b), 8*int(*largeSize(l.e)); end != size {
				t.Fatalf("the edit ends at byte %d of a block of %d", end, size)
			}
		}
		l.setInline(KindListCompact, b)
	}
	if large < 1000 {
		t.Errorf("only %d edits were made in a large block", large)
	}
}
