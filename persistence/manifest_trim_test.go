package persistence

import (
	"bytes"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/tests/testutil/testwait"
)

// ingestTombstones adds a table for each key.
func ingestTombstones(t *testing.T, s *Store, keys ...[]byte) {
	out := s.newTableWriter(new(writeBuffer), nil)
	for _, key := range keys {
		out.put(pebble.InternalKeyKindDelete, key, nil)
		out.end(nil)
	}
	out.sync()
	if err := out.ingest(); err != nil {
		t.Fatal(err)
	}
}

func TestWritesResumeWhenLongKeysHaveFilledTheManifest(t *testing.T) {
	for _, which := range []string{"current", "previous"} {
		t.Run(which, func(t *testing.T) {
			fs := newSmallFS(vfs.NewMem(), 1<<30)
			o := spaceOptions(t, fs)
			o.SyncEvery, o.LowDiskBytes = -1, 4<<20
			s := mustOpen(t, o) // it is not loaded, so no compaction makes further edits
			defer mustClose(t, s)
			var keys [][]byte
			for i := range 3 * paddingTables {
				keys = append(keys, []byte{1, byte(i)})
			}
			ingestTombstones(t, s, keys...)
			for range 12 {
				ingestTombstones(t, s, bytes.Repeat([]byte{2}, 100<<10))
				if err := s.db.Excise(t.Context(), pebble.KeyRange{Start: []byte{2}, End: []byte{3}}); err != nil {
					t.Fatal(err)
				}
			}
			for first := s.currentManifest(); which == "previous" && s.currentManifest() == first; {
				if err := s.padManifest(); err != nil {
					t.Fatal(err)
				}
			}
			manifests := filesBytes(fs, "MANIFEST")
			if manifests < 2<<20 {
				t.Fatalf("the manifests have only %d bytes", manifests)
			}
			fs.size.Store(filesBytes(fs, "") + o.LowDiskBytes*5/4 - manifests*3/4) // below the reserve
			testwait.For(t, "writes", func() bool { s.checkDisk(); return s.WriteError() == nil })
		})
	}
}

func TestPaddingRotatesTheManifest(t *testing.T) {
	_, o, want := longKeys(t)
	s := mustOpen(t, o) // it is not loaded, so nothing is compacted
	defer mustClose(t, s)
	tables := func() []pebble.SSTableInfo {
		levels, _ := s.db.SSTables()
		return slices.Concat(levels...)
	}
	before, manifest := len(tables()), s.currentManifest()
	for range before/paddingTables + 1 {
		if err := s.padManifest(); err != nil {
			t.Fatal(err)
		}
	}
	if after := len(tables()); s.currentManifest() == manifest || after != before {
		t.Errorf("%s with %d tables has become %s with %d", manifest, before, s.currentManifest(), after)
	}
	if slices.ContainsFunc(tables(), func(table pebble.SSTableInfo) bool { return table.Virtual }) {
		t.Error("the padding has split a table")
	}
	if mustLoad(t, s).Digest() != want.Digest() {
		t.Error("the padding has changed the data")
	}
}

func TestLongKeysInLevel0AreCompactedOnAFullDisk(t *testing.T) {
	for _, c := range []struct {
		keyBytes  int
		headroom  int64
		compacted bool
	}{{10, -1, false}, {100 << 10, 1 << 30, false}, {100 << 10, -1, true}} {
		table := pebble.SSTableInfo{TableInfo: pebble.TableInfo{Size: 10 << 10}}
		table.Smallest.UserKey, table.Largest.UserKey = make([]byte, c.keyBytes), make([]byte, c.keyBytes)
		s := newSurvey([][]pebble.SSTableInfo{{table, table, table}}, 0, nil, new(liveRows)) // without garbage
		now := situation{unit: 1 << 20, buffer: 1 << 20, room: 8 << 20, headroom: c.headroom}
		if got := now.choose(s) != nil; got != c.compacted {
			t.Errorf("with keys of %d bytes and a headroom of %d: compaction %v, want %v", c.keyBytes, c.headroom, got, c.compacted)
		}
	}
}
