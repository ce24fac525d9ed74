package engine_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

func newValue(db *engine.DB, key string) *engine.ModuleValue {
	db.Delete([]byte(key))
	m, _ := db.ModuleForUpdate([]byte(key), "workload")
	m.Create(engine.ModuleType{Name: "workload", PageSize: 64})
	return &m
}

// dueValues fails to wake each value that is due, and returns the deadlines of those that have not expired.
func dueValues(ks *engine.Keyspace) map[string]int64 {
	due := map[string]int64{}
	for ks.NextWake() != 0 && ks.NextWake() <= ks.Now() {
		ks.WakeNext(nil, func(db *engine.DB, key []byte, typeName string) engine.WakeResult {
			if m := db.Peek(key, typeName).Module; m.Exists() {
				due[fmt.Sprint(db.Index(), key)] += m.Deadline()
			}
			return engine.WakeFailed
		})
	}
	ks.RetryWakes()
	return due
}

// A leader, a follower and a restarted keyspace must wake the same values while keys are renamed, moved, copied, flushed and rolled back.
func TestDeadlinesAgainstScan(t *testing.T) {
	testtier.Slow(t)
	woken := 0
	for seed := range testseed.Range(uint64(8)) {
		r, rng := newReplicated(t), rand.New(rand.NewPCG(seed, 9))
		w, applier := enginetest.NewWorkload(r.leader, seed), r.follower.NewApplier()
		for turn := range 60 {
			w.Turn()
			now := r.leader.Now()
			inUnit(r.leader, func() {
				newValue(r.leader.DB(rng.IntN(2)), fmt.Sprint("key:", rng.IntN(12))).SetDeadline(now + rng.Int64N(3))
			})
			var e entry
			r.leader.EncodeTurn(both{&e, &r.stored})
			loaded, want := enginetest.New(1), map[string]int64{}
			if err := errors.Join(e.apply(applier), r.stored.Load(loaded)); err != nil {
				t.Fatal(err)
			}
			for i := range r.leader.Databases() {
				db := r.leader.DB(i)
				visit := func(key []byte) {
					if m := db.Peek(key, "workload").Module; m.Exists() && m.Deadline() != 0 && m.Deadline() <= now {
						want[fmt.Sprint(i, key)] = m.Deadline()
					}
				}
				for cursor := db.PeekKeys(0, visit); cursor != 0; cursor = db.PeekKeys(cursor, visit) {
				}
			}
			for name, ks := range map[string]*engine.Keyspace{"leader": r.leader, "follower": r.follower, "restart": loaded} {
				ks.BeginTurn(r.leader.NowMicros())
				if got, faults := dueValues(ks), ks.Check(); !maps.Equal(got, want) || faults != nil {
					t.Fatalf("seed %d, turn %d: the %s wakes %v, want %v; faults: %v", seed, turn, name, got, want, faults)
				}
			}
			woken += len(want)
		}
	}
	if woken < 200 && testseed.AtLeast(8) {
		t.Errorf("only %d values were due", woken)
	}
}

func TestDeadlinesOfIdleSlots(t *testing.T) {
	ks, frozen := own(enginetest.New(1), slots.All()), slotsOf("a")
	ks.BeginTurn(5000)
	inUnit(ks, func() {
		newValue(ks.DB(0), "a").SetDeadline(1)
		newValue(ks.DB(0), "b").SetDeadline(2)
	})
	expect := func(state string, want int) {
		t.Helper()
		if got := dueValues(ks); len(got) != want {
			t.Errorf("%s: woke %v, want %d values", state, got, want)
		}
	}
	ks.Freeze(&frozen)
	expect("frozen", 1)
	ks.Freeze(&slots.Set{})
	expect("thawed", 2)
	own(ks, slots.Set{})
	expect("foreign", 0)
	own(ks, slots.All())
	expect("owned", 2)
}
