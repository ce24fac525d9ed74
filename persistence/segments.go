package persistence

// Which part of the tables to compact next. This file has no I/O, and its callers hold liveRows.mu.
//
// The tables have two levels. Flushes add tables to level 0, and a compaction merges some of them into the bottom level. The key
// space is divided into about 32 segments with equal live data, and no flush or compaction writes a table across a boundary. So one
// segment can be compacted by itself. That takes a short time and little free space, which is what lets a nearly full disk recover.
//
// Boundaries are not stored, and they change as the store grows. An older table that crosses one links two segments, which can then
// only be compacted together. Linked segments are compacted early, before they outgrow the space that a full disk has left.
// Stores of releases up to 0.3.0 also have tables in the levels between, which are compacted away.

import (
	"bytes"
	"slices"
	"sort"

	"github.com/cockroachdb/pebble/v2"
)

const (
	wantedSegments = 32
	bottomLevel    = 6

	// A segment is compacted when it has so many tables in level 0, even without garbage, because a start must merge them all.
	maxTables     = 18 // while the store is idle
	maxBusyTables = 48 // under load; more in a large store: see tableLimit
	tableCeiling  = 256

	// A segment is also compacted when it has so many tombstones, and its compaction writes at most tombstoneWorth bytes for each.
	// They take little space, but a start steps over each in every table: see make partitions, where nodes load snapshots.
	maxTombstones  = 32 << 10
	tombstoneWorth = 64
)

// boundaries are the first keys of all segments but the first, in order. The slice is replaced, never changed.
type boundaries [][]byte

// index returns the number of the segment that has a key.
func (b boundaries) index(key []byte) int {
	return sort.Search(len(b), func(i int) bool { return bytes.Compare(b[i], key) > 0 })
}

// span returns the keys of a segment. The last ends at nil.
func (b boundaries) span(i int) (r keyRange) {
	if i > 0 {
		r.from = b[i-1]
	}
	if i < len(b) {
		r.to = b[i]
	}
	return r
}

// existingBoundaries returns boundaries that no table of level 0 crosses.
func existingBoundaries(level0 []pebble.SSTableInfo) (b boundaries) {
	slices.SortFunc(level0, func(x, y pebble.SSTableInfo) int { return bytes.Compare(x.Smallest.UserKey, y.Smallest.UserKey) })
	var reach []byte
	for i, t := range level0 {
		if first := t.Smallest.UserKey; i > 0 && bytes.Compare(first, reach) > 0 && len(first) <= maxSampleKey {
			b = append(b, bytes.Clone(first))
		}
		if bytes.Compare(t.Largest.UserKey, reach) > 0 {
			reach = t.Largest.UserKey
		}
	}
	return b
}

// rebalanced joins neighbours that together have at most size live bytes, and splits the segments with more than twice that.
func (b boundaries) rebalanced(live *liveRows, size int64) (next boundaries) {
	var joined int64 // live bytes since the last boundary of next
	for i := range len(b) + 1 {
		span := b.span(i)
		samples := live.within(span.from, span.to)
		left := weightOf(samples)
		if i > 0 && joined+left > size {
			next, joined = append(next, span.from), 0
		}
		for j, split := 0, left > 2*size; j < len(samples); j++ {
			if split && joined >= size && left >= size/2 && j > 0 && !bytes.Equal(samples[j].at, samples[j-1].at) {
				next, joined = append(next, samples[j].at), 0
			}
			joined, left = joined+samples[j].weight, left-samples[j].weight
		}
	}
	return next
}

// A segment describes the tables between two boundaries.
type segment struct {
	keyRange
	bytes, live int64
	bottom      int64  // bytes in the bottom level
	bounds      int64  // see survey.bounds
	upperBounds int64  // those of the tables above the bottom level
	level0      int    // tables
	tombstones  int64  // above the bottom level, in the tables whose statistics Pebble has read
	last        []byte // the highest key at which a table above the bottom level begins or enters; nil: there is none
	middle      bool   // it has tables between level 0 and the bottom
	linked      bool   // a table of level 0 continues in the next segment

	gain, cost int64 // the bytes that its compaction frees and writes
	listing    int64 // about what the new tables take in the manifest: in its edit, and again in the next manifest
}

// A survey is the state of the tables at one moment.
type survey struct {
	segments    []segment
	bytes, live int64
	level0      int           // the most tables that a segment has there
	newest      pebble.SeqNum // of any table
	flushes     int64         // so far
	bounds      int64         // bytes of the tables' first and last keys, which the manifest holds
}

func (s *survey) garbage() int64 { return s.bytes - s.live }

// newSurvey divides the tables up to a sequence number among the segments.
func newSurvey(levels [][]pebble.SSTableInfo, newest pebble.SeqNum, b boundaries, live *liveRows) *survey {
	s := &survey{segments: make([]segment, len(b)+1)}
	for i := range s.segments {
		s.segments[i].keyRange = b.span(i)
	}
	for level, tables := range levels {
		for i := range tables {
			if t := &tables[i]; t.LargestSeqNum <= newest {
				s.add(t, level, b)
			}
		}
	}
	for i := range s.segments {
		g := &s.segments[i]
		if g.live = g.bytes; g.last != nil && live.known { // the bottom level alone has no garbage
			g.live = min(g.bytes, weightOf(live.within(g.from, g.to)))
		}
		s.bytes, s.live, s.level0 = s.bytes+g.bytes, s.live+g.live, max(s.level0, g.level0)
	}
	for rest := s.segments; len(rest) > 0; {
		n := 1 + slices.IndexFunc(rest, func(g segment) bool { return !g.linked })
		price(rest[:n])
		rest = rest[n:]
	}
	return s
}

func (s *survey) add(t *pebble.SSTableInfo, level int, b boundaries) {
	first, last := b.index(t.Smallest.UserKey), b.index(t.Largest.UserKey)
	if last > first && t.Largest.IsExclusiveSentinel() && bytes.Equal(t.Largest.UserKey, b[last-1]) {
		last--
	}
	s.newest = max(s.newest, t.LargestSeqNum)
	bounds := int64(len(t.Smallest.UserKey) + len(t.Largest.UserKey))
	s.bounds += bounds
	for i := first; i <= last; i++ {
		g, share := &s.segments[i], int64(t.Size)/int64(last-first+1)
		g.bounds += bounds / int64(last-first+1)
		if g.bytes += share; level == bottomLevel {
			g.bottom += share
			continue
		}
		g.last = slices.MaxFunc([][]byte{t.Smallest.UserKey, g.from, g.last}, bytes.Compare)
		g.upperBounds += bounds / int64(last-first+1)
		g.tombstones += int64(t.TableStats.NumDeletions) / int64(last-first+1)
		if level == 0 {
			g.level0, g.linked = g.level0+1, g.linked || i < last
		} else {
			g.middle = true
		}
	}
}

// price sets gain and cost of linked segments. Pebble compacts overlapping tables of level 0 together, so to compact one of these
// segments is to compact all, unless a level in between takes the output.
func price(group []segment) {
	var all segment
	for _, g := range group {
		all.bytes, all.live, all.bottom, all.middle = all.bytes+g.bytes, all.live+g.live, all.bottom+g.bottom, all.middle || g.middle
		all.bounds += g.bounds
	}
	for i := range group {
		g := &group[i]
		if g.gain, g.cost = all.bytes-all.live, all.live; all.middle {
			g.cost = min(all.live, all.bytes-all.bottom+g.live)
		}
		g.listing = int64(2 * float64(all.bounds) * float64(g.cost) / float64(all.bytes+1))
	}
}

// A situation is what the choice of a compaction depends on besides the tables.
type situation struct {
	unit     int64 // see disk.unit
	buffer   int64 // capacity of the write buffer
	idle     bool  // hardly anything has been written for a while
	forced   bool  // see CompactSoon
	headroom int64 // free bytes above the level at which writes are refused
	room     int64 // bytes that a compaction may write
}

// allowance returns how much garbage may stay. The more that is, the fewer live rows a compaction rewrites for each byte it frees.
func (c situation) allowance(s *survey) int64 {
	allowed := s.live*3/4 + c.unit
	if c.idle {
		allowed = s.live*3/10 + c.unit/2
	}
	return min(allowed, max(c.headroom, 0)/2+s.garbage()/2)
}

// tableLimit returns at how many tables in level 0 a segment is compacted. If all segments reach it, the whole store is rewritten
// once in so many flushes, so the limit grows with the store.
func (c situation) tableLimit(s *survey) int {
	limit := min(max(int(s.live/(8*c.buffer)), maxBusyTables), tableCeiling)
	if c.idle {
		return limit * maxTables / maxBusyTables
	}
	return limit
}

// choose returns the segment to compact, or nil.
func (c situation) choose(s *survey) *segment {
	var deepest, cheapest, old, oversized, littered, listed *segment
	var reserved int64 // for the manifest entries that compactions would remove
	for i := range s.segments {
		g := &s.segments[i]
		if g.last == nil || g.cost+g.listing > c.room {
			continue
		}
		if deepest == nil || g.level0 > deepest.level0 {
			deepest = g
		}
		if cheapest == nil || float64(g.gain)*float64(cheapest.cost+1) > float64(cheapest.gain)*float64(g.cost+1) {
			cheapest = g
		}
		if g.middle {
			old = g
		}
		if g.linked && g.cost > c.unit+2*s.live/wantedSegments {
			oversized = g
		}
		if g.tombstones >= max(maxTombstones, g.cost/tombstoneWorth) {
			littered = g
		}
		// Long keys can compress so well that their tables are no garbage to speak of. The manifest has them uncompressed.
		if gain := manifestReserve * g.upperBounds; 10*gain > g.cost {
			if reserved += gain; listed == nil || g.upperBounds > listed.upperBounds {
				listed = g
			}
		}
	}
	worthwhile := int64(10) // bytes written for each byte freed
	if c.idle && c.headroom <= 0 {
		worthwhile = 50
	}
	switch {
	case deepest == nil:
		return nil
	case oversized != nil:
		return oversized
	case deepest.level0 >= c.tableLimit(s) || c.forced:
		return deepest
	case s.garbage() > c.allowance(s) && cheapest.gain*worthwhile > cheapest.cost:
		return cheapest
	case littered != nil:
		return littered
	case reserved > max(c.headroom, c.unit/4):
		return listed
	case c.idle:
		return old
	}
	return nil
}

// lag says how far compactions are behind: 0 where they begin, and 1 at the bound of the tables' size or number. peak is the most
// live data since they last caught up. Garbage counts against that, so that a mass deletion slows no writer down.
func (c situation) lag(s *survey, peak int64) float64 {
	c.idle = false
	limit := float64(c.tableLimit(s))
	return max(0, float64(s.bytes-peak*7/4-c.unit)/float64(peak/4+2*c.unit), (float64(s.level0)-limit)/(limit/2))
}
