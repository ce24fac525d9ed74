package engine_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
)

func openModule(db *engine.DB, size int) *engine.ModuleValue {
	m, _ := db.ModuleForUpdate(longKey, "filter")
	if !m.Exists() {
		m.Create(engine.ModuleType{Name: "filter", PageSize: 64})
		m.Set(1, longValue[:size])
	}
	return &m
}

func setField(db *engine.DB, field, value []byte) {
	h, _ := db.HashForUpdate(longKey)
	for i := h.Len(); i < 60; i++ {
		h.Set(fmt.Append(nil, "field", i), longValue[i:i+50])
	}
	h.Set(field, value)
}

func setByte(db *engine.DB, size, at int) {
	if !db.Has(longKey) {
		db.SetString(longKey, longValue[:size], engine.NoTTL)
	}
	db.GrowString(longKey, at+1, at, at+1)[at]++
}

// smallChanges each make a large value when they first run.
var smallChanges = map[string]func(db *engine.DB, i int){
	"a counter in a buffer":      func(db *engine.DB, i int) { openModule(db, 1e5).Edit(1, 400*i, 400*i+4)[400*i]++ },
	"a counter in a small value": func(db *engine.DB, i int) { openModule(db, 900).Edit(1, 4*i, 4*i+4)[4*i]++ },
	"bits of a buffer": func(db *engine.DB, i int) {
		openModule(db, 1e5).SetBits(1, []uint64{uint64(8*i + 7), uint64(4e5 + 8*i + 7)})
	},
	"the end of a buffer":        func(db *engine.DB, i int) { openModule(db, 1e5).Resize(1, 1e5-3*i) },
	"a byte of an inline string": func(db *engine.DB, i int) { setByte(db, 4000, 17*i) },
	"a byte of a long string":    func(db *engine.DB, i int) { setByte(db, 1e5, 3*i) },
	"the end of a long string":   func(db *engine.DB, i int) { setByte(db, 1e5, 1e5+i) },
	"a field of a hash": func(db *engine.DB, i int) {
		setField(db, fmt.Append(nil, "field", i%60), fmt.Appendf(nil, "%050d", i)[40:])
	},
	"the expiry of a hash": func(db *engine.DB, i int) { setField(db, []byte("field1"), nil); db.SetExpire(longKey, 1e14+int64(i)) },
	"the end of a string field": func(db *engine.DB, i int) {
		openModule(db, 8).Map(1).Set([]byte("text"), slices.Concat(longValue, longValue, longValue[:i]))
	},
	"a register of a HyperLogLog": func(db *engine.DB, i int) {
		if v, ok, _ := db.StringForUpdate(longKey, nil); ok {
			v = bytes.Clone(v)
			v[300+i]++
			db.SetRaw(longKey, v)
		} else {
			db.SetRaw(longKey, longValue[:12304])
		}
	},
}

func withCompactHashes(t *testing.T) *replicated {
	r := newReplicated(t)
	r.leader.Limits.HashMaxListpackEntries, r.leader.Limits.HashMaxListpackValue = 128, 64
	r.follower.Limits = r.leader.Limits
	return r
}

func TestSmallChangesAreSmallRecords(t *testing.T) {
	const turns, stateBytes = 100, 20
	for name, change := range smallChanges {
		r, size := withCompactHashes(t), 0
		r.turn(func(db *engine.DB) { change(db, 0) })
		for i := 1; i <= turns; i++ {
			size += r.turn(func(db *engine.DB) { change(db, i) }) - stateBytes
		}
		if size > 60*turns {
			t.Errorf("%s: a change writes %d bytes on average", name, size/turns)
		}
	}
}

// Until every member reads format 12, nothing may need it.
func TestNoPatchesBeforeTheirFormat(t *testing.T) {
	for name, change := range smallChanges {
		r := withCompactHashes(t)
		r.leader.MaxFormat = storeformat.V11
		for i := range 5 {
			r.turn(func(db *engine.DB) { change(db, i) })
		}
		if r.stored.Patches > 0 || r.leader.Format() > storeformat.V11 {
			t.Errorf("%s: %d patches, and format %d", name, r.stored.Patches, r.leader.Format())
		}
		r.leader.MaxFormat = storeformat.V12
		for i := range 5 {
			r.turn(func(db *engine.DB) { change(db, 5+i) })
		}
		if r.stored.Patches == 0 || r.follower.Format() != storeformat.V12 {
			t.Errorf("%s: after the upgrade %d patches, and format %d", name, r.stored.Patches, r.follower.Format())
		}
	}
}

// A row that only gets patches would take ever longer to read.
func TestPatchedRowsAreWrittenWholeAgain(t *testing.T) {
	r := newReplicated(t)
	for i := range 1000 {
		r.turn(func(db *engine.DB) { setByte(db, 300, i%300) })
	}
	if whole := 1000 - r.stored.Patches; whole < 4 || whole > 20 {
		t.Errorf("%d of 1000 changes wrote the row whole, want about 10", whole)
	}
}

// The store has lost the row by then, so its base is of no use.
func TestChangeAndFlushInOneTurn(t *testing.T) {
	r := newReplicated(t)
	r.turn(func(db *engine.DB) { setByte(db, 1000, 0) })
	r.turn(func(db *engine.DB) {
		setByte(db, 1000, 1)
		db.Flush()
		setByte(db, 1000, 2)
	})
}

// A unit that was suspended may put its touches before earlier ones.
func TestRowsChangedBesideASuspendedUnit(t *testing.T) {
	for _, change := range []func(db *engine.DB, key []byte, n int){
		func(db *engine.DB, key []byte, n int) { openModule(db, 8).Map(1).Set(key, longValue[n:2000]) },
		func(db *engine.DB, key []byte, n int) { db.GrowString(key, 1000, n, n+1)[n]++ },
	} {
		r, a, b := newReplicated(t), []byte("a"), []byte("b")
		r.turn(func(db *engine.DB) { change(db, a, 0); change(db, b, 0) })
		r.turn(func(db *engine.DB) {
			r.leader.TrackReads()
			for i := range 20 {
				db.SetInt([]byte{byte(i)}, 1, engine.NoTTL)
			}
			suspended, _ := r.leader.Suspend(false)
			r.leader.Begin(true)
			change(db, a, 3)
			change(db, b, 3)
			r.leader.End()
			r.leader.Resume(suspended)
			change(db, a, 7)
		})
	}
}

func TestSlowOrLargeUnitsPatchEntries(t *testing.T) {
	for name, end := range map[string]func(ks *engine.Keyspace){
		"prepared": func(ks *engine.Keyspace) { ks.Prepare(1 << 30) },
		"suspended": func(ks *engine.Keyspace) {
			ks.TrackReads()
			suspended, _ := ks.Suspend(false)
			ks.EncodeTurn(nil)
			ks.Resume(suspended)
			ks.Prepare(1 << 30)
		},
	} {
		r := newReplicated(t)
		for n := range 3 {
			size := r.turn(func(db *engine.DB) {
				openModule(db, 8).Map(1).Set([]byte("text"), longValue[:5000+2*n])
				openModule(db, 8).Map(1).Set([]byte("text"), longValue[:5001+2*n])
				end(r.leader)
			})
			if n > 0 && size > 100 {
				t.Errorf("%s: appending 2 bytes wrote %d", name, size)
			}
		}
	}
}

// The base of the second touch is not what the store has.
func TestPreparedEntryThatGrowsInTwoSteps(t *testing.T) {
	r := newReplicated(t)
	set := func(db *engine.DB, key string, n int) { openModule(db, 5000).Map(1).Set([]byte(key), longValue[:n]) }
	r.turn(func(db *engine.DB) { set(db, "text", 10) })
	r.turn(func(db *engine.DB) {
		set(db, "text", 2000)
		set(db, "text", 2001)
		r.leader.Prepare(1 << 30)
	})
}

func TestEntryOfAValueFromTheSameTurn(t *testing.T) {
	r := newReplicated(t)
	r.turn(func(db *engine.DB) { db.SetInt([]byte("first turn"), 1, engine.NoTTL) })
	r.turn(func(db *engine.DB) {
		openModule(db, 8).Map(1).Set([]byte("text"), longValue[:2000])
		r.leader.End()
		r.leader.Begin(true)
		openModule(db, 8).Map(1).Set([]byte("text"), longValue[1:2000])
	})
}

// The leader changes after any turn, and the next one continues from its own keyspace or from the store.
func TestPatchesAcrossLeaders(t *testing.T) {
	for seed := range testseed.Range(uint64(6)) {
		r := newReplicated(t)
		w, applier := enginetest.NewWorkload(r.leader, seed), r.follower.NewApplier()
		w.Prepares = true
		for turn := range 300 {
			var e entry
			w.Turn()
			r.leader.EncodeTurn(both{&e, &r.stored})
			if err := e.apply(applier); err != nil || r.leader.Digest() != r.follower.Digest() {
				t.Fatalf("seed %d turn %d: %v\n%s", seed, turn, err, enginetest.Diff(r.leader, r.follower))
			}
			if turn%20 != 0 {
				continue
			}
			if err := r.stored.Verify(r.leader); err != nil {
				t.Fatalf("seed %d turn %d: %v", seed, turn, err)
			}
			if r.leader, r.follower = r.follower, r.leader; turn%40 == 0 {
				r.leader = enginetest.New(seed)
				_ = r.stored.Load(r.leader) // Verify has
			}
			w.KS, applier = r.leader, r.follower.NewApplier()
		}
		if r.stored.Patches < 30 {
			t.Errorf("seed %d: only %d patches", seed, r.stored.Patches)
		}
	}
}

func TestPatchingAllocatesNothing(t *testing.T) {
	for _, name := range []string{"a byte of an inline string", "a byte of a long string"} {
		ks, i := enginetest.New(1), 0
		var written valueBytes
		turn := func() {
			ks.Begin(true)
			smallChanges[name](ks.DB(0), i)
			ks.End()
			ks.EncodeTurn(&written)
			i++
		}
		for range 5 {
			turn()
		}
		if n := testing.AllocsPerRun(50, turn); n != 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}
