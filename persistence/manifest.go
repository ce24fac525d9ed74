package persistence

// Disk space for Pebble's manifest, which lists the first and the last key of every table. Long keys or members make it large.
//
// Pebble writes a new manifest at every start, and whenever the current one has had enough edits. Neither can be put off: without that
// space the store does not open, and no flush or compaction can finish, even one that would free space. So flushes, compactions and a
// follower's log leave room for it.

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/internal/files"
)

// manifestBytes returns about how large a new manifest is, without a few hundred bytes per table. Any goroutine may call it.
func (t *Tables) manifestBytes() int64 { return t.compactor.bounds.Load() }

// usable returns how much of so much free space is not needed for a new manifest.
func (t *Tables) usable(free int64) int64 { return free - t.manifestBytes() }

// RoomForEntries is Room's figure for removals, less what a new manifest needs. A follower takes no more from its leader.
func (t *Tables) RoomForEntries() int64 {
	_, removals := t.Room()
	return max(removals-t.manifestBytes()/2, 0) // rows need space twice
}

// manifestGrowth returns the space that a new table takes besides its file: in an edit of the manifest, and again in the next manifest.
func manifestGrowth(table *sstable.WriterMetadata) int64 {
	first := max(len(table.SmallestPoint.UserKey), len(table.SmallestRangeDel.UserKey))
	last := max(len(table.LargestPoint.UserKey), len(table.LargestRangeDel.UserKey))
	return 2 * int64(first+last)
}

// mostManifestGrowth bounds manifestGrowth for the tables of a flush. A row can be both the first and the last of a table. Short keys are
// left out, because the rounding of each table to whole blocks covers them.
func mostManifestGrowth(w *writeBuffer, rows []rowHead) (bytes int64) {
	for _, h := range rows {
		if n := len(w.record(h.ref).key()); n > fileBlock/8 {
			bytes += 4 * int64(n)
		}
	}
	return bytes
}

// manifestFS makes room for each new manifest on a nearly full disk. Pebble keeps the previous one for debugging, and removes it, or an
// unfinished one, only after it has written another.
type manifestFS struct {
	vfs.FS
	t *Tables
}

func (f manifestFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if t := f.t; t.opened.Load() && isManifest(f.PathBase(name)) && f.PathDir(name) == t.dir && t.lacksReserve() {
		// A checkpoint copies the manifest that was current at its beginning.
		if current := t.currentManifest(); current != "" && !t.copying.Load() {
			t.removeFiles(func(name string) bool { return isManifest(name) && name != current })
		}
	}
	file, err := f.FS.Create(name, c)
	if err == nil && c == "pebble-compaction" {
		file = compactedTable{file, f.t}
	}
	return file, err
}

// compactedTable fails a compaction that no longer leaves room for the manifest, because writes or another program have taken space since
// it began. A failed compaction removes its tables. One that waits to write the manifest keeps them, and so waits for ever.
type compactedTable struct {
	vfs.File
	t *Tables
}

func (f compactedTable) Close() error {
	if err := f.File.Close(); err != nil {
		return err
	}
	if spare := f.t.compactor.spare.Load(); spare > 0 && f.t.usable(f.t.measureDisk().free) < spare {
		return syscall.ENOSPC
	}
	return nil
}

// spareFor returns the space that the compaction of g must leave besides a new manifest: for its edit, and for what manifestBytes leaves
// out. It is less than choose has left, so that the compaction succeeds if nothing else takes space.
func (c situation) spareFor(g *segment) int64 { return g.listing + min(c.unit/16, c.room/4) }

func (f manifestFS) Unwrap() vfs.FS { return f.FS }

func isManifest(name string) bool { return strings.HasPrefix(name, "MANIFEST-") }

func (t *Tables) lacksReserve() bool { return t.measureDisk().free < t.reserve() }

// currentManifest returns the name of the manifest in use, or "" if that cannot be read.
func (t *Tables) currentManifest() string {
	desc, err := pebble.Peek(t.dir, t.fs)
	if err != nil || !desc.Exists {
		return ""
	}
	return t.fs.PathBase(desc.ManifestFilename)
}

// tableFiles returns the names of the tables that the manifest lists.
func (t *Tables) tableFiles() (map[string]bool, error) {
	levels, err := t.db.SSTables()
	names := map[string]bool{}
	for _, table := range slices.Concat(levels...) {
		names[fmt.Sprintf("%06d.sst", uint64(table.BackingSSTNum))] = true
	}
	return names, err
}

// removeLeftovers makes room for the manifest of a start. It removes the other manifests, and the tables of a compaction that a crash
// has interrupted, which Pebble would remove only afterwards. The store must be closed, and have passed its inspection.
func (t *Tables) removeLeftovers(tables map[string]bool) error {
	current := t.currentManifest()
	if current == "" {
		return nil // Open reports it
	}
	// After a crash, the manifest's last edit and the marker that names it may not be durable yet.
	manifest, err := t.fs.Open(t.fs.PathJoin(t.dir, current))
	if err == nil {
		err = errors.Join(manifest.Sync(), manifest.Close(), files.SyncDir(t.fs.OpenDir, t.dir))
	}
	if err != nil {
		return t.openError(err)
	}
	t.removeFiles(func(name string) bool {
		return isManifest(name) && name != current || strings.HasSuffix(name, ".sst") && !tables[name]
	})
	return nil
}

// removeFiles ignores errors, because the new manifest may fit without that space.
func (t *Tables) removeFiles(obsolete func(name string) bool) {
	names, _ := t.fs.List(t.dir)
	for _, name := range names {
		if obsolete(name) {
			_ = t.fs.Remove(t.fs.PathJoin(t.dir, name))
		}
	}
}
