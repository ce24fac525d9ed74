package rdbfile

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
)

// contents returns a digest of each live key that does not depend on its encoding.
func contents(ks *engine.Keyspace) map[string]engine.ValueSum {
	all := map[string]engine.ValueSum{}
	ks.Begin(false) // lookups remove expired hash fields
	defer ks.End()
	for i := range ks.Databases() {
		var keys [][]byte
		ks.DB(i).Keys(func(key []byte) bool { keys = append(keys, bytes.Clone(key)); return true })
		for _, key := range keys {
			var sum engine.ValueSum
			ks.DB(i).ValueDigest(key, &sum)
			all[fmt.Sprintf("%d %s", i, key)] = sum
		}
	}
	return all
}

// TestRoundTrip writes random keyspaces from memory and from a store, and loads both files.
func TestRoundTrip(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for seed := range testseed.Range(uint64(12)) {
		store, err := persistence.Open(persistence.Options{Dir: "d", FS: vfs.NewMem(), BallastBytes: -1})
		must(err)
		store.Notify(func() {})
		ks := enginetest.New(seed)
		w := enginetest.NewWorkload(ks, seed)
		for range 200 {
			w.Turn()
			store.Commit(ks.EncodeTurn(store.Batch()))
		}
		ks.Begin(false)
		for i := range 5 { // more than RowsToRDB converts at once
			ks.DB(0).SetString([]byte{'L', byte(i)}, make([]byte, 600<<10), engine.NoTTL)
		}
		ks.End()
		store.Commit(ks.EncodeTurn(store.Batch()))
		fromStore := func(w *rdb.FileWriter) error {
			return store.ReadRows(func(scan engine.RowScanner) error { return engine.RowsToRDB(w, scan, ks.Databases(), nil) })
		}
		for i, keys := range []func(*rdb.FileWriter) error{ks.WriteRDB, fromStore} {
			path := filepath.Join(t.TempDir(), "dump.rdb")
			must(Write(path, "7.4.0", new(rdb.Writer).Functions(func(func([]byte) bool) {}), keys))
			file, err := os.ReadFile(path)
			must(err)
			loaded := enginetest.New(seed)
			loaded.BeginTurn(ks.NowMicros())
			_, err = Load(rdb.NewFileReader(bytes.NewReader(file)), loaded, nil, func() error { return nil })
			must(err)
			if got, want := contents(loaded), contents(ks); !maps.Equal(got, want) {
				t.Errorf("seed %d, writer %d: the %d loaded keys differ from the %d saved", seed, i, len(got), len(want))
			}
		}
		must(store.Close())
	}
}
