package engine_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

func (e entry) writeTo(w engine.RowWriter) {
	for _, row := range e {
		row(w)
	}
}

// Two nodes lead in turn. Each ends its term with uncommitted turns, and is repaired from a store in which the other has continued.
func TestRepair(t *testing.T) {
	testtier.Slow(t)
	seeds, repaired := uint64(40), 0
	if testing.Short() {
		seeds = 10
	}
	for seed := range testseed.Range(seeds) {
		nodes, stored := [2]*engine.Keyspace{enginetest.New(seed), enginetest.New(seed + 1)}, &enginetest.Rows{}
		rng, now := rand.New(rand.NewPCG(seed, 5)), int64(1_700_000_000_000_000)
		turns := func(ks *engine.Keyspace, n int) (e entry) {
			w := enginetest.NewWorkload(ks, rng.Uint64())
			w.Now, w.NoFlush, w.Prepares = now, true, true
			for range n {
				w.Turn()
				ks.EncodeTurn(&e)
			}
			now = w.Now
			return e
		}
		for term := range 12 {
			check := func(errs ...error) {
				if err := errors.Join(errs...); err != nil {
					t.Fatalf("seed %d, term %d: %v", seed, term, err)
				}
			}
			old, next := nodes[term%2], nodes[1-term%2]
			committed := turns(old, 1+rng.IntN(20))
			committed.writeTo(stored)
			check(committed.apply(next.NewApplier()))

			var d engine.Divergence
			survives := turns(old, rng.IntN(2))
			survives.writeTo(&d)
			turns(old, 1+rng.IntN(8)).writeTo(&d)
			d.Committed()
			check(survives.apply(next.NewApplier()))
			survives = append(survives, turns(next, rng.IntN(3))...)
			survives.writeTo(both{stored, &d})

			if d.Err() != nil {
				nodes[term%2] = enginetest.New(seed)
				check(stored.Load(nodes[term%2]))
				continue
			}
			a := old.NewApplier()
			a.Begin()
			check(a.Repair(&d, stored.Scan), a.End(), errors.Join(old.Check()...), stored.Verify(old))
			if old.TurnTouched() || old.Timestamp() != next.Timestamp() {
				check(fmt.Errorf("rows are left, or the timestamp is %d instead of %d", old.Timestamp(), next.Timestamp()))
			}
			repaired++
		}
	}
	if n := testseed.Count(int(seeds)); n > 1 && repaired < n*9 {
		t.Errorf("only %d of %d terms ended with a repair", repaired, n*12)
	}
}

func TestRepairRefusesWholeDatabases(t *testing.T) {
	for name, change := range map[string]func(*engine.Keyspace){
		"flush": func(ks *engine.Keyspace) { ks.DB(0).Flush() },
		"swap":  func(ks *engine.Keyspace) { ks.Swap(0, 1) },
	} {
		var d engine.Divergence
		ks := enginetest.New(1)
		ks.Begin(false)
		change(ks)
		ks.End()
		if ks.EncodeTurn(&d); d.Err() == nil {
			t.Errorf("a %s is accepted", name)
		}
	}
}
