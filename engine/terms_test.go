package engine_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

func setTerms(db *engine.DB, key string, terms ...[]byte) {
	m, _ := db.ModuleForUpdate([]byte(key), "workload")
	if !m.Exists() {
		m.Create(engine.ModuleType{Name: "workload", PageSize: 64})
	}
	m.SetTerms(terms)
}

// scanForTerms is FindByTerms without the index.
func scanForTerms(db *engine.DB, q engine.TermQuery) (keys [][]byte) {
	visit := func(key []byte) {
		m := db.Peek(key, q.Type).Module
		has := func(group []engine.Term) (found bool) {
			m.Terms(func(term []byte) bool {
				found = slices.ContainsFunc(group, func(t engine.Term) bool {
					return bytes.Equal(term, t.Text) || t.Prefix && bytes.HasPrefix(term, t.Text)
				})
				return !found
			})
			return found
		}
		lacks := func(group []engine.Term) bool { return !has(group) }
		if m.Exists() && has([]engine.Term{{Prefix: true}}) && !has(q.None) && !slices.ContainsFunc(q.All, lacks) {
			keys = append(keys, bytes.Clone(key))
		}
	}
	for cursor := db.PeekKeys(0, visit); cursor != 0; cursor = db.PeekKeys(cursor, visit) {
	}
	slices.SortFunc(keys, bytes.Compare)
	return slices.CompactFunc(keys, bytes.Equal)
}

// TestTermsAgainstScan queries a leader, a follower and a restarted keyspace while keys are renamed, moved, expired, flushed and rolled back.
func TestTermsAgainstScan(t *testing.T) {
	testtier.Slow(t)
	matches := 0
	for seed := range testseed.Range(uint64(12)) {
		r, rng := newReplicated(t), rand.New(rand.NewPCG(seed, 9))
		w, applier := enginetest.NewWorkload(r.leader, seed), r.follower.NewApplier()
		text := func() (b []byte) {
			for range rng.IntN(3) {
				b = append(b, "a\x00\xff"[rng.IntN(3)])
			}
			return b
		}
		group := func(most int) (terms []engine.Term) {
			for range rng.IntN(most + 1) {
				terms = append(terms, engine.Term{Text: text(), Prefix: rng.IntN(3) == 0})
			}
			return terms
		}
		for turn := range 60 {
			w.Turn()
			r.leader.Begin(false)
			key, db := fmt.Sprint("key:", rng.IntN(12)), r.leader.DB(rng.IntN(2))
			db.Delete([]byte(key))
			setTerms(db, key, text(), text(), text())
			r.leader.End()
			var e entry
			r.leader.EncodeTurn(both{&e, &r.stored})
			loaded := enginetest.New(1)
			if err, loadErr := e.apply(applier), r.stored.Load(loaded); err != nil || loadErr != nil {
				t.Fatal(err, loadErr)
			}
			q := engine.TermQuery{Type: "workload", All: [][]engine.Term{group(3), group(20)}[:rng.IntN(3)], None: group(1)}
			want := scanForTerms(db, q)
			matches += len(want)
			for name, ks := range map[string]*engine.Keyspace{"leader": r.leader, "follower": r.follower, "restart": loaded} {
				if got, _ := ks.DB(db.Index()).FindByTerms(q); !slices.EqualFunc(got, want, bytes.Equal) || ks.Check() != nil {
					t.Fatalf("seed %d, turn %d, %s: found %q, want %q; faults: %v", seed, turn, name, got, want, ks.Check())
				}
			}
		}
	}
	if matches < 200 && testseed.AtLeast(12) {
		t.Errorf("only %d matches", matches)
	}
}

// TestTermsAndPreemption: a query and a change of its result never interleave, whichever of them is preempted.
func TestTermsAndPreemption(t *testing.T) {
	term, key := []byte("t"), []byte("key")
	query := func(ks *engine.Keyspace) {
		ks.DB(0).FindByTerms(engine.TermQuery{Type: "workload", All: [][]engine.Term{{{Text: term}}}})
	}
	for name, c := range map[string]struct {
		change    func(ks *engine.Keyspace)
		conflicts bool
	}{
		"a new value":    {func(ks *engine.Keyspace) { setTerms(ks.DB(0), "new", term) }, true},
		"a removed term": {func(ks *engine.Keyspace) { setTerms(ks.DB(0), "key") }, true},
		"DEL":            {func(ks *engine.Keyspace) { ks.DB(0).Delete(key) }, true},
		"COPY":           {func(ks *engine.Keyspace) { ks.DB(0).Copy(key, ks.DB(0), []byte("copy")) }, true},
		"MOVE":           {func(ks *engine.Keyspace) { ks.DB(1).Move([]byte("elsewhere"), ks.DB(0)) }, true},
		"FLUSHDB":        {func(ks *engine.Keyspace) { ks.DB(0).Flush() }, true},
		"SET":            {func(ks *engine.Keyspace) { ks.DB(0).SetInt([]byte("other"), 1, engine.NoTTL) }, false},
	} {
		for order, units := range [][2]func(*engine.Keyspace){{query, c.change}, {c.change, query}} {
			r := newReplicated(t)
			ks := r.leader
			r.turn(func(db *engine.DB) {
				setTerms(db, "key", term)
				setTerms(ks.DB(1), "elsewhere", term)
			})
			ks.Begin(true)
			ks.TrackReads()
			units[0](ks)
			if a, _ := ks.Suspend(false); a == nil {
				t.Fatalf("%s: not suspended", name)
			}
			func() {
				defer func() {
					if _, got := recover().(engine.Conflict); got != c.conflicts {
						t.Errorf("%s, order %d: conflict %v", name, order, got)
					}
				}()
				ks.Begin(true)
				units[1](ks)
			}()
		}
	}
}
