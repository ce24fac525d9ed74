package engine_test

import (
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/enginetest"
)

func TestFieldExpiresFollowsKeys(t *testing.T) {
	ks := own(enginetest.New(2), slotsOf("a", "b"))
	first, second := ks.DB(0), ks.DB(1)
	a, b, foreign := []byte("a"), []byte("b"), []byte("foreign")
	expire := func(db *engine.DB, key []byte, at int64) {
		h, _ := db.HashForUpdate(key)
		h.Set([]byte("f"), []byte("v"))
		h.SetExpire([]byte("f"), at)
	}
	check := func(name string, want [2]int) {
		t.Helper()
		if got, faults := [2]int{first.FieldExpires(), second.FieldExpires()}, ks.Check(); got != want || len(faults) > 0 {
			t.Fatalf("%s: got %v, want %v; faults %v", name, got, want, faults)
		}
	}
	var before [2]int
	for _, step := range []struct {
		name string
		run  func()
		want [2]int
	}{
		{"expire", func() { expire(first, a, 100) }, [2]int{1, 0}},
		{"expire again", func() { expire(first, a, 200) }, [2]int{1, 0}},
		{"copy", func() { first.Copy(a, first, b) }, [2]int{2, 0}},
		{"rename to a foreign slot", func() { first.Rename(b, foreign) }, [2]int{1, 0}},
		{"swap", func() { ks.Swap(0, 1) }, [2]int{0, 1}},
		{"rename to an owned slot", func() { second.Rename(foreign, b) }, [2]int{0, 2}},
		{"move", func() { second.Move(a, first) }, [2]int{1, 1}},
		{"persist", func() { expire(first, a, 0) }, [2]int{0, 1}},
		{"replace", func() { second.Copy(b, first, a) }, [2]int{1, 1}},
		{"flush", func() { second.Flush() }, [2]int{1, 0}},
		{"delete", func() { first.Delete(a) }, [2]int{0, 0}},
	} {
		ks.BeginTurn(1)
		ks.Begin(true)
		step.run()
		ks.Rollback()
		check("undo "+step.name, before)
		inUnit(ks, step.run)
		check(step.name, step.want)
		before = step.want
	}
}
