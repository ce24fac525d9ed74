package persistence

// A flush writes the rows of a write buffer as sorted tables, which Pebble ingests all at once. They never pass through
// Pebble's memtable. Runs on the applier.

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"syscall"

	"github.com/evald/evald/persistence/rowbatch"
)

// stamp adds the number of the newest commit in the buffer, and its term in a replica.
func (w *writeBuffer) stamp(number, term uint64) {
	w.reserve(2)
	w.put(&batchRow{rowbatch.Set, commitRow, u64(number), rowHash(commitRow)}, false)
	if term > 0 {
		w.put(&batchRow{rowbatch.Set, termRow, u64(term), rowHash(termRow)}, false)
	}
}

// noRoom is the error of a flush that needs so many free bytes.
type noRoom int64

func (n noRoom) Error() string {
	return fmt.Sprintf("the disk is full: the store needs %d MB of free space", n>>20+1)
}
func (noRoom) Unwrap() error { return syscall.ENOSPC }

// flush gives Pebble the rows of a stamped buffer. They are durable when it returns nil. If it fails, nothing has changed.
func (t *Tables) flush(w *writeBuffer) error {
	a, p := &t.applier, &t.pieces
	a.applying.Lock()
	defer a.applying.Unlock()
	if t.beforeFlush != nil {
		if err := t.beforeFlush(); err != nil {
			return err
		}
	}
	var rows []rowHead
	rows, a.heads = w.sorted(a.heads, t.newPacer())
	ranges := newCoverage(w.ranges).union()
	var replaced []string // keys whose pieces go
	for key := range p.of {
		if r := w.find([]byte(key)); r != nil && !r.isEdit() || covers(ranges, []byte(key)) {
			replaced = append(replaced, key)
		}
	}
	slices.SortFunc(replaced, func(a, b string) int { return cmp.Compare(p.of[a], p.of[b]) })
	for _, key := range replaced {
		ranges = append(ranges, keyRange{pieceKey(p.of[key]), pieceKey(p.of[key] + 1)})
	}
	if err := t.checkRoom(w, rows, ranges); err != nil {
		return err
	}
	a.needed.Store(0)
	out := t.newTableWriter(w, ranges)
	large := out.write(w, rows)

	t.live.mu.Lock()
	defer t.live.mu.Unlock()
	if err := out.ingest(); err != nil {
		return err
	}
	for _, key := range replaced {
		delete(p.of, key)
	}
	for _, r := range large {
		p.last++
		p.of[string(r.key())] = p.last
	}
	flushes := t.compactions.flushed.Add(1)
	for i := range out.taken {
		out.taken[i].flush = flushes
	}
	t.live.remove(w, ranges)
	t.live.add(out.taken)
	t.survey()
	return nil
}

// checkRoom returns noRoom if a flush would take the space that the WAL needs for deletions. When that is in doubt, it builds
// the tables without writing them, because only that shows how well the rows compress.
func (t *Tables) checkRoom(w *writeBuffer, rows []rowHead, ranges []keyRange) error {
	d := &t.disk
	spare := t.roomForTables(t.measureDisk().free) - int64(w.size) - int64(len(*t.compactor.boundaries.Load())+1)*fileBlock
	if spare >= 4*int64(w.size) || spare >= mostManifestGrowth(w, rows) {
		return nil
	}
	trial := t.newTableWriter(w, ranges)
	trial.dry = true
	if trial.write(w, rows); trial.written > t.roomForTables(t.measureDisk().free) {
		t.diskFull()
	}
	if trial.written <= t.roomForTables(d.measured.Load().free) {
		return nil
	}
	t.applier.needed.Store(trial.written + min(trial.written, d.unit()/2) + t.manifestBytes())
	return noRoom(t.applier.needed.Load())
}

// eachLive calls f for those of the sorted rows that the range deletes leave to be written.
func (w *writeBuffer) eachLive(rows []rowHead, cover *coverage, f func(record)) {
	for _, h := range rows {
		r := w.record(h.ref)
		if newest := cover.newest(r.key()); newest < 0 || newest < r.ranges() && r.length() != valueDeleted {
			f(r)
		}
	}
}

// coverage finds the range deletes that cover each of an ascending sequence of keys.
type coverage struct {
	ranges []keyRange
	next   []int // indexes of the ranges that begin after the last key, by their beginning
	begun  []int // indexes of the others, ascending
}

func newCoverage(ranges []keyRange) *coverage {
	c := &coverage{ranges: ranges, next: make([]int, len(ranges))}
	for i := range c.next {
		c.next[i] = i
	}
	slices.SortStableFunc(c.next, func(a, b int) int { return bytes.Compare(ranges[a].from, ranges[b].from) })
	return c
}

// union returns the same rows as disjoint ranges in order. It must be called before newest.
func (c *coverage) union() (all []keyRange) {
	for _, i := range c.next {
		r, n := c.ranges[i], len(all)
		if n == 0 || bytes.Compare(all[n-1].to, r.from) < 0 {
			all = append(all, r)
		} else if bytes.Compare(all[n-1].to, r.to) < 0 {
			all[n-1].to = r.to
		}
	}
	return all
}

// newest returns the highest index of a range that covers key, or -1.
func (c *coverage) newest(key []byte) int {
	for ; len(c.next) > 0 && bytes.Compare(c.ranges[c.next[0]].from, key) <= 0; c.next = c.next[1:] {
		if i := c.next[0]; bytes.Compare(key, c.ranges[i].to) < 0 {
			at, _ := slices.BinarySearch(c.begun, i)
			c.begun = slices.Insert(c.begun, at, i)
		}
	}
	for n := len(c.begun); n > 0; n-- {
		if i := c.begun[n-1]; bytes.Compare(key, c.ranges[i].to) < 0 {
			return i
		}
		c.begun = c.begun[:n-1]
	}
	return -1
}

// covers reports whether one of the disjoint, ordered ranges has the key.
func covers(ranges []keyRange, key []byte) bool {
	i, found := slices.BinarySearchFunc(ranges, key, func(r keyRange, key []byte) int { return bytes.Compare(r.from, key) })
	return found || i > 0 && bytes.Compare(key, ranges[i-1].to) < 0
}
