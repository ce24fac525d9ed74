package persistence

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Large rows need pages, and small ones an index and memory to be sorted in. The store must not keep a whole buffer's worth of each.
func TestBuffersFollowTheSizeOfRows(t *testing.T) {
	o := testOptions(t, vfs.NewMem())
	o.MemTableSize, o.LogBytes, o.SyncEvery = leastBuffer, 16<<20, time.Hour // never idle
	c := newChurn(t, o, 1)
	defer mustClose(t, c.s)
	a := &c.s.applier
	fillAndFlush := func(rows, size int) (held int64) {
		c.setMany(0, rows, func() int { return size })
		if err := c.s.Sync(); err != nil {
			t.Fatal(err)
		}
		held = a.held.Load()
		if newest, _ := c.s.Applied(); c.s.applyThrough(newest) != nil {
			t.Fatal("the flush failed")
		}
		return held
	}
	fillAndFlush(1800, 2000)
	if held, most := fillAndFlush(40_000, 1), int64(leastBuffer*9/8); held > most {
		t.Errorf("small rows after large ones: the buffers hold %d bytes, want at most %d", held, most)
	}
	if fillAndFlush(1800, 2000); cap(a.heads) > 8*1800 {
		t.Errorf("large rows after small ones: the sort keeps room for %d rows, and has had 1800", cap(a.heads)/2)
	}
}
