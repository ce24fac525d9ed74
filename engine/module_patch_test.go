package engine

import (
	"math/rand/v2"
	"testing"
)

func FuzzApplyPatch(f *testing.F) {
	for _, operations := range []string{"r\x01\x7fw\x01\x02\x01x", "w\x01\x7f\x01x", "s\x01\x01k\x01vd\x01\x01k", "s\x00\x01k\x00", "t\x02\x01a", "?"} {
		f.Add([]byte("\x01t\x02" + operations))
	}
	f.Fuzz(func(t *testing.T, patch []byte) {
		ks := New(Options{Random: rand.Uint64})
		ks.BeginTurn(1)
		ks.Begin(true)
		defer ks.End()
		db, key := ks.DB(0), []byte("k")
		m, _ := db.ModuleForUpdate(key, "t")
		m.Create(ModuleType{"t", 1, 64})
		if db.ApplyPatch(key, patch) != nil {
			return
		}
		if m, _ = db.Module(key, "t"); m.o == nil && validInlineModule(m.v.inline()) != nil {
			t.Error("the patch has left an invalid value")
		}
	})
}
