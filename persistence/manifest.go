package persistence

// Disk space for Pebble's manifest, which lists the first and the last key of every table. Long keys or members make it large.
//
// Pebble writes a new manifest at every start, and whenever the current one has had enough edits. Neither can be put off: without that
// space the store does not open, and no flush or compaction can finish, even one that would free space. So flushes, compactions and a
// follower's log leave room for it.

import (
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/evald/evald/internal/base/files"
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

// removeOldManifests makes room for the manifest of a start. Pebble keeps the previous one for debugging, and removes an unfinished one
// only after it has written another. The store must be closed, and have passed its inspection.
func (t *Tables) removeOldManifests() {
	desc, err := pebble.Peek(t.dir, t.fs)
	// After a crash, the marker that names the current manifest may not be durable yet.
	if err != nil || !desc.Exists || files.SyncDir(t.fs.OpenDir, t.dir) != nil {
		return // Open reports it
	}
	names, _ := t.fs.List(t.dir)
	for _, name := range names {
		if strings.HasPrefix(name, "MANIFEST-") && name != t.fs.PathBase(desc.ManifestFilename) {
			_ = t.fs.Remove(t.fs.PathJoin(t.dir, name)) // the start may fit without this space
		}
	}
}
