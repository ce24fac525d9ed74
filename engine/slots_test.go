package engine_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

func inUnit(ks *engine.Keyspace, f func()) {
	ks.BeginTurn(1)
	ks.Begin(true)
	f()
	ks.End()
}

func own(ks *engine.Keyspace, set slots.Set) *engine.Keyspace {
	inUnit(ks, func() { ks.SetOwnership(&engine.Ownership{Slots: set}) })
	return ks
}

func purge(ks *engine.Keyspace, set slots.Set) {
	for scan, done := new(engine.SlotScan), false; !done; {
		inUnit(ks, func() { done = ks.Purge(scan, &set) })
	}
}

func slotsOf(keys ...string) (set slots.Set) {
	for _, key := range keys {
		set.Add(int(engine.Slot([]byte(key))))
	}
	return set
}

// Random units run between tiny chunks. The target, its store and its follower must end with the source's digest.
func TestExportUnderWrites(t *testing.T) {
	testtier.Slow(t)
	set := slotsOf("key:0", "key:1", "key:2", "key:3", "key:4", "key:5", "key:6", "key:7")
	for seed := range testseed.Range(uint64(60)) {
		must := func(errs ...error) {
			t.Helper()
			if err := errors.Join(errs...); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		source, target, follower := enginetest.New(seed), own(enginetest.New(1), slots.Set{}), enginetest.New(2)
		w, rng := enginetest.NewWorkload(source, seed), rand.New(rand.NewPCG(seed, 5))
		w.Prepares = true
		w.NoFlush = seed%8 != 0
		write := func() {
			if w.Turn(); source.TurnPrepared() {
				source.EncodeTurn(nil)
			}
			inUnit(source, func() {
				q, key := source.Queue('x', 0, "q"), fmt.Appendf(nil, "key:%d", rng.IntN(12))
				place := []engine.Place{0, 0, engine.Stays, engine.With([]byte("key:1")), engine.With([]byte("key:9"))}[rng.IntN(5)]
				if rng.IntN(3) == 0 {
					q.Delete(key)
				} else {
					q.Put(engine.Record{Key: key, Value: fmt.Append(nil, rng.Int()), Time: w.Now, Place: place})
				}
			})
			source.EncodeTurn(nil)
		}
		for range 40 {
			write()
		}
		x, im := own(source, slots.All()).Export(&set), target.Import(&set)
		stored, applier := &enginetest.Rows{}, follower.NewApplier()
		commit := func() {
			var e entry
			target.EncodeTurn(both{&e, stored})
			must(e.apply(applier))
		}
		for turns := rng.IntN(80); ; turns-- {
			for turns > 0 && rng.IntN(2) == 0 {
				write()
			}
			p, err := x.Progress()
			if err != nil {
				purge(target, set)
				x = source.Export(&set)
			} else if turns <= 0 && p.Scanned && p.Changed+p.Copying == 0 {
				break
			}
			inUnit(target, func() { must(im.Apply(x.Next(1 << rng.IntN(11)))) })
			if rng.IntN(2) == 0 {
				commit()
			}
			if turns == 10 {
				commit()
				must(stored.Verify(target))
			}
		}
		commit()
		must(im.Verify(source.Usage(&set)), stored.Verify(target))
		x.Close()
		purge(own(source, set), slots.All().Without(set))
		inUnit(source, func() {
			for i := range 12 {
				q, key := source.Queue('x', 0, "q"), fmt.Appendf(nil, "key:%d", i)
				if r, _ := q.Get(key); r.Place == engine.Stays {
					q.Delete(key)
				}
			}
		})
		for _, ks := range []*engine.Keyspace{source, target, follower} {
			must(ks.Check()...)
			if ks.Digest() != source.Digest() {
				t.Fatalf("seed %d:\n%s", seed, enginetest.Diff(source, own(ks, set)))
			}
		}
		purge(target, set)
		commit()
		if keys, size := follower.Foreign(); keys != 0 || size != 0 {
			t.Fatalf("seed %d: %d keys and %d bytes are left", seed, keys, size)
		}
	}
}

func TestHotBigKeyIsSentByElement(t *testing.T) {
	set, ks := slots.All(), own(enginetest.New(1), slots.All())
	write := func(n int) {
		inUnit(ks, func() {
			h, _ := ks.DB(0).HashForUpdate([]byte("hash"))
			for i := range n {
				h.Set(fmt.Append(nil, i), fmt.Append(nil, n))
			}
			copy(ks.DB(0).GrowString([]byte("text"), 10*n, 0, 10*n), bytes.Repeat([]byte{byte(n)}, 10*n))
		})
	}
	write(10_000)
	x := ks.Export(&set)
	for n := 1; n > 0; {
		if n = len(x.Next(1000)); n > 4000 {
			t.Fatalf("a chunk has %d bytes", n)
		}
	}
	for range 100 {
		write(2)
	}
	if n := len(x.Next(1 << 20)); n == 0 || n > 400 {
		t.Errorf("the changes took %d bytes", n)
	}
}

func TestIdleSlots(t *testing.T) {
	ks := enginetest.New(1)
	db, q := ks.DB(0), ks.Queue('x', 0, "q")
	inUnit(ks, func() {
		for i, tag := range []string{"{foreign}", "{frozen}", "{served}"} {
			db.SetString([]byte(tag), []byte("v"), engine.NoTTL)
			db.SetString([]byte(tag+"ttl"), []byte("v"), int64(10+i))
			h, _ := db.HashForUpdate([]byte(tag + "hash"))
			h.Set([]byte("f"), []byte("v"))
			h.SetExpire([]byte("f"), int64(10+i))
			q.Put(engine.Record{Key: []byte(tag), Time: int64(10 + i)})
		}
	})
	frozen := slotsOf("frozen")
	own(ks, slotsOf("frozen", "served")).Freeze(&frozen)
	want := func(when string, keys, foreign int) {
		t.Helper()
		if n, _ := ks.Foreign(); db.Len() != keys || n != foreign || len(ks.Check()) > 0 {
			t.Fatalf("%s: %d keys, %d foreign, faults %v", when, db.Len(), n, ks.Check())
		}
	}
	want("at first", 6, 4)
	inUnit(ks, func() {
		var shown []byte
		db.Keys(func(key []byte) bool { shown = append(shown, key...); return true })
		for i, cursor := 0, uint64(0); i < 50; i++ {
			shown, _ = db.RandomKey(shown)
			cursor = db.Scan(cursor, func(key []byte, _ engine.Type) { shown = append(shown, key...) })
		}
		p := db.Peek([]byte("{foreign}hash"), "")
		if bytes.Contains(shown, []byte("foreign")) || p.Hash.Exists() || db.Expires() != 2 || db.FieldExpires() != 2 {
			t.Errorf("a foreign key is visible: %s", shown)
		}
		if !q.Park([]byte("{foreign}")) || !q.Park([]byte("{frozen}")) || q.Park([]byte("{served}")) || q.Next() != 12 {
			t.Errorf("the next record is due at %d", q.Next())
		}
	})
	ks.BeginTurn(1e6)
	inUnit(ks, func() { ks.ExpireDue(100) })
	want("after expiry", 4, 4)
	for _, policy := range []engine.EvictPolicy{engine.VolatileTTL, engine.AllKeysLRU, engine.AllKeysRandom} {
		inUnit(ks, func() { ks.Evict(policy, 5, 0, 100) })
		if ks.EvictMissed() || ks.NextExpire() != 0 {
			t.Errorf("%v: the loop would spin", policy)
		}
	}
	want("after eviction", 3, 4)
	ks.Freeze(&slots.Set{})
	inUnit(ks, func() { ks.ExpireDue(100) })
	want("after the thaw", 1, 4)
	inUnit(own(ks, slots.All()), func() { ks.ExpireDue(100) })
	want("as the owner", 2, 0)
	if q.Next() != 10 {
		t.Errorf("the next record is due at %d", q.Next())
	}
}

func FuzzImport(f *testing.F) {
	set, source := slots.All(), own(enginetest.New(1), slots.All())
	w := enginetest.NewWorkload(source, 1)
	for range 60 {
		w.Turn()
	}
	x := source.Export(&set)
	for range 20 {
		f.Add(x.Next(200))
	}
	f.Fuzz(func(t *testing.T, records []byte) {
		ks := own(enginetest.New(1), slots.Set{})
		inUnit(ks, func() { _ = ks.Import(&set).Apply(records) })
		purge(ks, set)
		if err := errors.Join(ks.Check()...); err != nil {
			t.Fatal(err)
		}
	})
}

func TestSlotLen(t *testing.T) {
	ks, slot := engine.New(engine.Options{Random: func() uint64 { return 0 }}), int(engine.Slot([]byte("a")))
	check := func(db, want int, wantCounted bool) {
		t.Helper()
		if n, counted := ks.DB(db).SlotLen(slot); n != want || counted != wantCounted {
			t.Errorf("database %d: %d, %v; want %d, %v", db, n, counted, want, wantCounted)
		}
	}
	ks.BeginTurn(1)
	ks.Begin(false)
	defer ks.End()
	for _, key := range []string{"a", "{a}1", "b"} {
		ks.DB(1).SetInt([]byte(key), 1, engine.NoTTL)
	}
	check(1, 0, false)
	ks.SetOwnership(&engine.Ownership{Slots: slots.All()})
	check(0, 0, true)
	check(1, 2, true)
	ks.SetOwnership(&engine.Ownership{})
	check(1, 0, true)
}
