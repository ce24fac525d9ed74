package salvage

// tests/recovery runs the command on real processes. This file has the stores that those cannot be made to leave.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/cluster/shard/backup"
	"github.com/evald/evald/cluster/shard/mesh"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/persistence"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// makeStore writes the keys to database 19.
func makeStore(t *testing.T, dir string, time int64, own engine.Ownership, keys map[string]int64) {
	t.Helper()
	ks, rows := newKeyspace(20)
	store, err := persistence.Open(persistence.Options{Dir: dir, BallastBytes: -1})
	must(t, err)
	ks.BeginTurn(time)
	(&editor{ks, rows, store}).commit(func() {
		for key, value := range keys {
			ks.DB(19).SetInt([]byte(key), value, engine.NoTTL)
		}
		ks.SetOwnership(&own)
	})
	must(t, store.Sync())
	must(t, store.Close())
}

// The source of a move is lost, and the target has imported a part. The backup is older than both.
func TestFragmentsAddToABackup(t *testing.T) {
	saved, target, dir := t.TempDir(), t.TempDir(), t.TempDir()
	makeStore(t, saved, 1e15, engine.Ownership{Epoch: 1, Slots: slots.All()}, map[string]int64{"{a}old": 1, "{a}both": 1})
	makeStore(t, target, 2e15, engine.Ownership{Shard: 1, Leftover: slots.All()}, map[string]int64{"{a}both": 2, "{a}new": 2})
	must(t, os.WriteFile(filepath.Join(target, mesh.StateFile), []byte(`{"Group": "g", "Node": {"ID": 1}}`), 0o600))
	var out strings.Builder
	job := Job{From: []string{saved, target}, Dir: dir, Out: &out, Confirm: func(bool) error { return nil }}
	must(t, job.Run(t.Context()))
	if !strings.Contains(out.String(), "keys that it lacks are added from an interrupted move in "+target) {
		t.Error(out.String())
	}
	want := t.TempDir()
	makeStore(t, want, 1, engine.Ownership{Slots: slots.All()}, map[string]int64{"{a}old": 1, "{a}both": 1, "{a}new": 2})
	expected, _, err := load(want)
	must(t, err)
	got, _, err := load(dir)
	must(t, err)
	if got.Digest() != expected.Digest() || got.Databases() != 20 || got.NowMicros() < 2e15 {
		t.Errorf("shard 0 has %d keys in %d databases at time %d", got.DB(19).Len(), got.Databases(), got.NowMicros())
	}
	other, _, err := load(backup.Dir(dir, 1))
	must(t, err)
	if o := other.Ownership(); o.Slots.Len() != 0 || !o.Leftover.Has(15495) {
		t.Errorf("shard 1 would not purge its fragment: %+v", o)
	}
}
