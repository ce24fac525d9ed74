package persistence

// A flush writes the rows of a write buffer as sorted tables, which Pebble ingests all at once. They never pass through
// Pebble's memtable. Runs on the applier.

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableBytes is how many bytes of rows a table gets, before compression.
const tableBytes = 8 << 20

// flushStep is how long a flush works between two pauses.
const flushStep = 500 * time.Microsecond

// stamp adds the number of the newest commit in the buffer, and its term in a replica.
func (w *writeBuffer) stamp(number, term uint64) {
	w.reserve(2)
	w.put(&batchRow{pebble.InternalKeyKindSet, commitRow, u64(number), rowHash(commitRow)}, false)
	if term > 0 {
		w.put(&batchRow{pebble.InternalKeyKindSet, termRow, u64(term), rowHash(termRow)}, false)
	}
}

// flush gives Pebble the rows of a stamped buffer. They are durable when it returns nil. On a full disk it tries again
// until the store is closed.
func (t *Tables) flush(w *writeBuffer) error {
	t.applier.applying.Lock()
	defer t.applier.applying.Unlock()
	var rows []rowHead
	rows, t.applier.heads = w.sorted(t.applier.heads)
	for {
		err := t.ingest(w, rows)
		if !errors.Is(err, syscall.ENOSPC) || !t.opened.Load() {
			return err
		}
		t.diskFull()
		select {
		case <-t.stop:
			return err
		case <-time.After(retryPause):
		}
	}
}

// ingest is one attempt of a flush. If it fails, nothing has changed.
func (t *Tables) ingest(w *writeBuffer, rows []rowHead) error {
	p := &t.pieces
	cover := newCoverage(w.ranges)
	out := tableWriter{t: t, ranges: cover.union(), rested: time.Now()}
	var replaced []string // keys whose pieces go
	for key := range p.of {
		if w.find([]byte(key)) != nil || covers(out.ranges, []byte(key)) {
			replaced = append(replaced, key)
		}
	}
	var large []record
	w.eachLive(rows, cover, func(r record) {
		value, set := w.value(r)
		if len(value) >= t.opts.LargeBytes && r.key()[0] != '!' {
			large = append(large, r)
			value = p.reference(p.last+uint64(len(large)), len(value))
		}
		out.add(r.key(), value, set)
	})
	slices.SortFunc(replaced, func(a, b string) int { return int(int64(p.of[a] - p.of[b])) })
	for _, key := range replaced {
		out.ranges = append(out.ranges, keyRange{pieceKey(p.of[key]), pieceKey(p.of[key] + 1)})
	}
	for i, r := range large {
		value, _ := w.value(r)
		eachPiece(p.last+uint64(i+1), r.key(), value, max(t.opts.LargeBytes/4, 1), func(k, v []byte) { out.add(k, v, true) })
	}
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
	t.compactions.flushed.Add(1)
	return nil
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

// tableWriter writes rows in order to as many tables as they need. A range delete in an ingested table covers only older tables.
type tableWriter struct {
	t      *Tables
	ranges []keyRange // left to write: disjoint and in order
	table  *sstable.Writer
	size   int
	paths  []string
	err    error // the first

	rows   int
	rested time.Time
}

// pace makes a flush sleep for about as long as it has worked, so that the loop finds a free CPU. It does not while a caller
// waits for the flush, or new rows pile up behind it.
func (w *tableWriter) pace() {
	a := &w.t.applier
	if worked := time.Since(w.rested); worked >= flushStep {
		if a.urgent.Load() == 0 && a.waiting.Load() < maxBacklog/8 && w.t.opened.Load() {
			time.Sleep(min(worked, 2*flushStep))
		}
		w.rested = time.Now()
	}
}

func (w *tableWriter) add(key, value []byte, set bool) {
	if w.rows++; w.rows%64 == 0 {
		w.pace()
	}
	if w.size >= tableBytes {
		w.end(key)
	}
	if w.table == nil && w.err == nil {
		w.begin()
	}
	switch w.size += len(key) + len(value); {
	case w.err != nil:
	case set:
		w.err = w.table.Set(key, value)
	default:
		w.err = w.table.Delete(key)
	}
}

// begin opens a table under a name that Pebble removes at a start, in case of a crash.
func (w *tableWriter) begin() {
	o := w.t.pebble
	path := o.FS.PathJoin(w.t.dir, fmt.Sprintf("temporary.%06d.dbtmp", len(w.paths)))
	f, err := o.FS.Create(path, vfs.WriteCategoryUnspecified)
	if w.err = err; err != nil {
		return
	}
	f = vfs.NewSyncingFile(f, vfs.SyncingFileOptions{BytesPerSync: o.BytesPerSync})
	w.paths = append(w.paths, path)
	w.table = sstable.NewWriter(tableFile{f, bufio.NewWriterSize(f, 128<<10)}, o.MakeWriterOptions(0, w.t.db.TableFormat()))
}

// end closes the table, with the range deletes before the key next. A nil key takes all of them.
func (w *tableWriter) end(next []byte) {
	if w.size = 0; w.table == nil {
		return
	}
	for len(w.ranges) > 0 && w.err == nil && (next == nil || bytes.Compare(w.ranges[0].from, next) < 0) {
		r := w.ranges[0]
		if next != nil && bytes.Compare(next, r.to) < 0 {
			r.to, w.ranges[0].from = next, next
		} else {
			w.ranges = w.ranges[1:]
		}
		w.err = w.table.DeleteRange(r.from, r.to)
	}
	if err := w.table.Close(); w.err == nil {
		w.err = err
	}
	w.table = nil
}

// ingest hands the tables to Pebble, or removes them.
func (w *tableWriter) ingest() error {
	if w.end(nil); w.err == nil {
		w.err = w.t.db.Ingest(context.Background(), w.paths)
	}
	if w.err != nil {
		for _, path := range w.paths {
			_ = w.t.fs.Remove(path) // the next attempt or start removes what is left
		}
	}
	return w.err
}

// tableFile is the file of a table. Pebble's own writes each block with two system calls.
type tableFile struct {
	f vfs.File
	w *bufio.Writer
}

func (f tableFile) Write(p []byte) error {
	_, err := f.w.Write(p)
	return err
}

func (f tableFile) Finish() error { return errors.Join(f.w.Flush(), f.f.Sync(), f.f.Close()) }
func (f tableFile) Abort()        { _ = f.f.Close() }
