package engine_test

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/stream"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// entry is the rows of some turns, as one node gives them to another.
type entry []func(w engine.RowWriter)

func (e *entry) Set(key, value []byte) {
	key, value = append([]byte{}, key...), append([]byte{}, value...)
	*e = append(*e, func(w engine.RowWriter) { w.Set(key, value) })
}

func (e *entry) Patch(key, patch []byte) {
	key, patch = append([]byte{}, key...), append([]byte{}, patch...)
	*e = append(*e, func(w engine.RowWriter) { w.(engine.PatchWriter).Patch(key, patch) })
}

func (e *entry) Delete(key []byte) {
	key = append([]byte{}, key...)
	*e = append(*e, func(w engine.RowWriter) { w.Delete(key) })
}

func (e *entry) DeleteRange(from, to []byte) {
	from, to = append([]byte{}, from...), append([]byte{}, to...)
	*e = append(*e, func(w engine.RowWriter) { w.DeleteRange(from, to) })
}

func (e entry) apply(a *engine.Applier) error {
	a.Begin()
	for _, row := range e {
		row(a)
	}
	return a.End()
}

// both is a PatchWriter that passes every row to two others.
type both struct{ a, b engine.PatchWriter }

func (w both) Patch(key, patch []byte)     { w.a.Patch(key, patch); w.b.Patch(key, patch) }
func (w both) Set(key, value []byte)       { w.a.Set(key, value); w.b.Set(key, value) }
func (w both) Delete(key []byte)           { w.a.Delete(key); w.b.Delete(key) }
func (w both) DeleteRange(from, to []byte) { w.a.DeleteRange(from, to); w.b.DeleteRange(from, to) }

// TestApplierFollows runs random units on one keyspace and gives their rows to another. The two must be equal after every
// entry. An entry has the rows of up to three turns, some without patches are applied twice, and now and then the follower
// begins anew from what is stored.
func TestApplierFollows(t *testing.T) {
	testtier.Slow(t)
	seeds, turns := uint64(150), 100
	if testing.Short() {
		seeds = 60
	}
	for seed := range testseed.Range(seeds) {
		leader, follower, stored := enginetest.New(seed), enginetest.New(seed+1), &enginetest.Rows{}
		w, rng := enginetest.NewWorkload(leader, seed), rand.New(rand.NewPCG(seed, 4))
		w.Prepares = true
		w.Fault = func(what string) { t.Fatalf("seed %d: %s", seed, what) }
		applier := follower.NewApplier()
		for turn := 0; turn < turns; {
			if rng.IntN(30) == 0 {
				follower = enginetest.New(seed + 1)
				if err := stored.Load(follower); err != nil {
					t.Fatalf("seed %d turn %d: %v", seed, turn, err)
				}
				applier = follower.NewApplier()
			}
			var e entry
			patches := stored.Patches
			for range 1 + rng.IntN(3) {
				w.Turn()
				leader.EncodeTurn(both{&e, stored})
				turn++
			}
			for i := range 1 + rng.IntN(2) {
				if i > 0 && stored.Patches > patches {
					break
				}
				if err := errors.Join(append(follower.Check(), e.apply(applier))...); err != nil {
					t.Fatalf("seed %d turn %d: %v", seed, turn, err)
				}
				if follower.TurnTouched() {
					t.Fatalf("seed %d turn %d: the follower wants to store rows", seed, turn)
				}
				if err := errors.Join(follower.Check()...); err != nil {
					t.Fatalf("seed %d turn %d: %v", seed, turn, err)
				}
				if follower.Digest() != leader.Digest() {
					t.Fatalf("seed %d turn %d: the follower differs:\n%s", seed, turn, enginetest.Diff(leader, follower))
				}
			}
		}
	}
}

// TestApplierAllocatesNothing for rows of keys and elements that exist.
func TestApplierAllocatesNothing(t *testing.T) {
	leader, follower := enginetest.New(1), enginetest.New(2)
	a := follower.NewApplier()
	now := int64(1e15)
	turn := func() (e entry) {
		now++
		leader.BeginTurn(now)
		leader.Begin(true)
		db, value := leader.DB(0), strconv.AppendInt([]byte("value "), now, 10)
		db.SetString([]byte("string"), value, 1e14)
		h, _ := db.HashForUpdate([]byte("hash"))
		z, _ := db.ZSetForUpdate([]byte("zset"))
		for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
			h.Set([]byte(name), value)
			z.Set([]byte(name), float64(now))
		}
		leader.End()
		leader.EncodeTurn(&e)
		return e
	}
	entries := []entry{turn(), turn(), turn()}
	i := 0
	if n := testing.AllocsPerRun(100, func() {
		if err := entries[i%len(entries)].apply(a); err != nil {
			t.Fatal(err)
		}
		i++
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// TestApplierStreams covers orders of rows that random units meet too seldom.
func TestApplierStreams(t *testing.T) {
	id := func(ms uint64) stream.ID { return stream.ID{Ms: ms} }
	open := func(ks *engine.Keyspace, key string) engine.Stream {
		s, err := ks.DB(0).StreamForUpdate([]byte(key))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	pair := [][]byte{[]byte("f"), []byte("v")}
	prepare := func(ks *engine.Keyspace) {
		s := open(ks, "s")
		s.Create()
		s.Add(id(1), pair)
		s.CreateGroup([]byte("g"), stream.ID{}, 0)
		g := s.Data().Group([]byte("g"))
		s.Consumer(g, []byte("b"))
		c, _ := s.Consumer(g, []byte("old"))
		s.SetPending(g, stream.Pending{ID: id(1), Consumer: c, Time: 1, Count: 1})
	}
	claim := func(ks *engine.Keyspace, name string, count int64) {
		s := open(ks, "s")
		g := s.Data().Group([]byte("g"))
		s.Ack(g, id(1)) // the row of the pending entry comes before that of its new consumer
		c, _ := s.Consumer(g, []byte(name))
		s.SetPending(g, stream.Pending{ID: id(1), Consumer: c, Time: 2, Count: count})
	}
	leave := func(ks *engine.Keyspace, name string) {
		s := open(ks, "s")
		g := s.Data().Group([]byte("g"))
		s.DeleteConsumer(g, g.Consumer([]byte(name)))
	}
	for name, turns := range map[string][]func(ks *engine.Keyspace){
		"an entry added to a new copy": {
			func(ks *engine.Keyspace) { ks.DB(0).Copy([]byte("s"), ks.DB(0), []byte("copy")) },
			func(ks *engine.Keyspace) { s := open(ks, "copy"); s.Add(id(9), pair) },
		},
		"a pending entry that goes on to a third consumer": {
			func(ks *engine.Keyspace) { claim(ks, "b", 2) },
			func(ks *engine.Keyspace) { claim(ks, "c", 3); leave(ks, "b") }, // applied again, the first turn finds no b
		},
	} {
		leader, follower := enginetest.New(1), enginetest.New(2)
		a := follower.NewApplier()
		turn := func(e *entry, do func(ks *engine.Keyspace)) {
			leader.BeginTurn(1e15)
			leader.Begin(false)
			do(leader)
			leader.End()
			leader.EncodeTurn(e)
		}
		var first, e entry
		turn(&first, prepare)
		for _, do := range turns {
			turn(&e, do)
		}
		for i, e := range []entry{first, e, e} {
			if err := errors.Join(append(follower.Check(), e.apply(a))...); err != nil {
				t.Errorf("%s: entry %d: %v", name, i, err)
			}
		}
		if follower.Digest() != leader.Digest() {
			t.Errorf("%s: the follower differs:\n%s", name, enginetest.Diff(leader, follower))
		}
	}
}
