package persistence

// Disk space for Pebble's manifest, which lists the first and the last key of every table. Long keys or members make it large.
//
// Pebble writes a new manifest at every start, and whenever the current one has had enough edits. Neither can be put off: without that
// space the store does not open, and no flush or compaction can finish, even one that would free space. So flushes, compactions and a
// follower's log leave room for it.

import (
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/evald/evald/internal/base/files"
)

// manifestBytes returns about how large a new manifest is, without a few hundred bytes per table. Any goroutine may call it.
func (t *Tables) manifestBytes() int64 { return t.compactor.bounds.Load() }

// usable returns how much of so much free space is not needed for a new manifest.
func (t *Tables) usable(free int64) int64 { return free - t.manifestBytes() }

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
