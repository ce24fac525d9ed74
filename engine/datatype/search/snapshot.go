package search

// Snapshots let writers continue while a query is preempted. The query is ordered before them.
//
// A snapshot is the set of documents that the index had when the query began. Until the last snapshot ends, a removed document only
// leaves index.all and the key table: its id, cells and terms stay. Keys are copied before their first change.

import (
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/datatype/jsondoc"
)

// A state is what a query knows of its index.
type state struct {
	all          *roaring.Bitmap
	count, words int
}

type snapshot struct {
	now    int64                    // the query's time, unix ms
	copies map[string]engine.Peeked // of the keys that have changed since
	bytes  int                      // of the copies
	record *record                  // the query's: its key must not change while it is open
}

// Beyond these sizes a writer waits for the query instead.
const (
	maxCopy   = 4 << 20
	maxCopies = 64 << 20
)

func (c *call) takeSnapshot() {
	c.snapshot = &snapshot{now: c.x.KS.Now(), record: &c.record}
	c.record.snapshot = c.snapshot
	c.ix.snapshots, c.ix.allShared = append(c.ix.snapshots, c.snapshot), true
}

func (c *call) releaseSnapshot() {
	if c.snapshot != nil {
		ix := c.ix
		ix.snapshots = slices.DeleteFunc(ix.snapshots, func(s *snapshot) bool { return s == c.snapshot })
		ix.allShared = ix.allShared && len(ix.snapshots) > 0
	}
}

// changeAll returns index.all for a change.
func (ix *index) changeAll() *roaring.Bitmap {
	if ix.allShared {
		ix.all, ix.allShared = ix.all.Clone(), false
	}
	return ix.all
}

// current reports whether set has every document that a term can have.
func (ix *index) current(set *roaring.Bitmap) bool { return set == ix.all && len(ix.retired) == 0 }

// Preserve implements engine.Observer.
func (cat *Catalog) Preserve(key []byte) bool {
	for ix := range cat.covering.Matches(key) {
		if len(ix.snapshots) == 0 {
			continue
		}
		for _, s := range ix.snapshots {
			if _, ok := s.copies[string(key)]; ok {
				continue
			}
			p, size, ok := cat.ks.DB(0).PeekCopy(key, jsondoc.TypeName, s.now, min(maxCopy, maxCopies-s.bytes))
			if !ok || string(s.record.key) == string(key) && (s.record.Hash.Exists() || s.record.Module.Exists()) {
				return false
			}
			if s.copies == nil {
				s.copies = map[string]engine.Peeked{}
			}
			s.copies[string(key)], s.bytes = p, s.bytes+size+len(key)+4*entrySize
		}
	}
	return true
}

// copyOf returns a key as the snapshot has it, if it has changed since. s may be nil.
func (s *snapshot) copyOf(key string) (p engine.Peeked, ok bool) {
	if s != nil {
		p, ok = s.copies[key]
	}
	return p, ok
}
