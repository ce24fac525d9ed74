package persistence

// Taking space back from Pebble's manifests when the disk gets full. Runs on the compactor.
//
// Pebble rotates its manifest when the edits have named more tables than the store has, however many bytes they took. With long keys, the
// current and the previous manifest can so hold the space that writes need. Refused writes cause no further edits, and so no rotation.
// Pebble has no call that forces one. Instead, we ingest and drop tiny tables until it has counted enough.

import (
	"cmp"
	"context"
	"errors"
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"github.com/evald/evald/internal/files"
)

const (
	// manifestEntry bounds the bytes that a table takes in a new manifest besides its keys, including its share of the padding.
	manifestEntry = 512
	// paddingRow begins the keys of the tiny tables, which sort before all rows. They hold only tombstones, so a crash leaves no data.
	paddingRow    = 0
	paddingTables = maxUnsynced // in one ingestion
)

// trimManifests frees the space of obsolete manifests and edits, if that is more than writes have left.
func (t *Tables) trimManifests() {
	headroom := t.headroom()
	if headroom >= 8*t.disk.unit() {
		return
	}
	tables := t.pebbleMetrics.Load().Total().TablesCount
	fresh := t.manifestBytes() + tables*manifestEntry
	least := max(2*t.pebble.MaxManifestFileSize, fresh/4) // bytes for which a rotation is worth its cost
	name := t.currentManifest()
	if name == "" {
		return
	}
	current, older := t.manifestSizes(name)
	if current+older-fresh <= max(headroom, least) && older <= max(headroom, least) {
		return
	}
	t.removeOlderManifests()
	if current-fresh > least && t.roomForTables(t.measureDisk().free) > tables*manifestEntry+paddingTables*fileBlock {
		// A round adds and drops its tables, and Pebble counts both.
		for round := int64(0); round <= tables/paddingTables && t.currentManifest() == name && !t.stopping(); round++ {
			if err := t.padManifest(); errors.Is(err, syscall.ENOSPC) {
				break
			} else if t.must("rotate the manifest", err); t.failed.Load() {
				return
			}
		}
		t.removeOlderManifests()
	}
	t.measureDisk() // the next check of the disk resumes writes
}

// manifestSizes returns the bytes of a manifest, and of all before it.
func (t *Tables) manifestSizes(current string) (own, older int64) {
	names, _ := t.fs.List(t.dir)
	for _, name := range names {
		if name != current && !isOlderManifest(name, current) {
			continue
		}
		if info, err := t.fs.Stat(t.fs.PathJoin(t.dir, name)); err == nil && name == current {
			own = info.Size()
		} else if err == nil {
			older += info.Size()
		}
	}
	return own, older
}

// isOlderManifest is false for a manifest that a concurrent rotation is writing.
func isOlderManifest(name, current string) bool {
	return isManifest(name) && cmp.Or(len(name)-len(current), cmp.Compare(name, current)) < 0
}

func (t *Tables) removeOlderManifests() {
	t.applier.applying.Lock() // a checkpoint copies the manifest that was current at its beginning
	defer t.applier.applying.Unlock()
	current := t.currentManifest()
	// A concurrent rotation may not have synced the marker yet.
	if current != "" && files.SyncDir(t.pebble.FS.OpenDir, t.dir) == nil {
		t.removeFiles(func(name string) bool { return isOlderManifest(name, current) })
	}
}

// padManifest makes two small edits that name many tables, and change no row.
func (t *Tables) padManifest() error {
	t.applier.applying.Lock() // a flush uses the same temporary files
	defer t.applier.applying.Unlock()
	out := t.newTableWriter(new(writeBuffer), nil)
	out.bounds = nil
	for i := range paddingTables {
		out.put(pebble.InternalKeyKindDelete, []byte{paddingRow, byte(i)}, nil)
		out.end(nil)
	}
	out.sync()
	if err := out.ingest(); err != nil {
		return err
	}
	return t.db.Excise(context.Background(), pebble.KeyRange{Start: []byte{paddingRow}, End: []byte{paddingRow + 1}})
}
